#include "gs_q8_matmul.h"

#include "gs_q8.h"

void gs_q8_matmul(const gs_q8_matmul_t *p, const int8_t *in0, const int8_t *in1, int8_t *out)
{
    const gs_q8_lines_t rows = p->rows;
    const gs_q8_lines_t columns = p->columns;
    const uint32_t terms = p->terms;
    for (uint32_t n = 0; n < p->products; ++n) {
        for (uint32_t i = 0; i < rows.lines; ++i) {
            const int8_t *x = in0 + rows.starts[n] + i * rows.line_step;
            for (uint32_t j = 0; j < columns.lines; ++j) {
                const int8_t *y = in1 + columns.starts[n] + j * columns.line_step;
                int32_t sum = 0;
                for (uint32_t k = 0; k < terms; ++k) {
                    sum += (x[k * rows.term_step] - rows.zero_point) * (y[k * columns.term_step] - columns.zero_point);
                }
                *out++ = (int8_t)gs_q8_clamp(gs_q8_rescale(sum, p->multiplier, p->shift) + p->zero_point, -128, 127);
            }
        }
    }
}

void gs_q8_vector_matmul(const gs_q8_vector_matmul_t *p, const int8_t *in0, const int8_t *in1, int8_t *out,
                         void *scratch)
{
    for (uint32_t n = 0; n < p->products; ++n, out += p->rows * p->columns) {
        for (uint32_t first = 0; first < p->columns; first += p->tile) {
            const int8_t *columns = in1 + p->column_starts[n] + first * p->column_step;
            p->multiply(p->constants, in0 + p->row_starts[n], columns, out + first, scratch);
        }
    }
}
