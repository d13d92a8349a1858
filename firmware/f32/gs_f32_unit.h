/* Rows scaled to length 1. */
#ifndef GS_F32_UNIT_H
#define GS_F32_UNIT_H

#include <stdint.h>

typedef struct {
    uint32_t rows;
    uint32_t depth;
} gs_f32_unit_t;

/* Divide each row by its Euclidean length, or by 1e-6 if that is more. `in` may be `out`. */
void gs_f32_unit(const gs_f32_unit_t *p, const float *in, float *out);

#endif
