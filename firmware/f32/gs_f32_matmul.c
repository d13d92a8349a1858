#include "gs_f32_matmul.h"

#include "gs_f32.h"

void gs_f32_matmul(const gs_f32_matmul_t *p, const float *in0, const float *in1, float *out)
{
    for (uint32_t n = 0; n < p->products; ++n) {
        for (uint32_t i = 0; i < p->rows.lines; ++i) {
            const float *x = in0 + p->rows.starts[n] + i * p->rows.line_step;
            for (uint32_t j = 0; j < p->columns.lines; ++j) {
                const float *y = in1 + p->columns.starts[n] + j * p->columns.line_step;
                float sum = 0.0f;
                for (uint32_t k = 0; k < p->terms; ++k) {
                    sum += x[k * p->rows.term_step] * y[k * p->columns.term_step];
                }
                *out++ = sum;
            }
        }
    }
}
