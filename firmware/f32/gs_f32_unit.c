#include "gs_f32_unit.h"

#include "gs_f32.h"

#define SHORTEST 1e-6f

void gs_f32_unit(const gs_f32_unit_t *p, const float *in, float *out)
{
    for (uint32_t row = 0; row < p->rows; ++row) {
        float squares = 0.0f;
        for (uint32_t i = 0; i < p->depth; ++i) {
            squares += in[i] * in[i];
        }
        const float length = gs_sqrt(squares);
        const float divisor = length < SHORTEST ? SHORTEST : length;
        for (uint32_t i = 0; i < p->depth; ++i) {
            out[i] = in[i] / divisor;
        }
        in += p->depth;
        out += p->depth;
    }
}
