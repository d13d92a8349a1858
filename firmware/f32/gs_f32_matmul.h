/* Products of matrices of which both may be computed, as attention has them. */
#ifndef GS_F32_MATMUL_H
#define GS_F32_MATMUL_H

#include <stdint.h>

/* Term k of line i (a row of input 0, a column of input 1) of product n is at starts[n] + i * line_step + k * term_step. */
typedef struct {
    const uint32_t *starts;
    uint32_t lines;
    uint32_t line_step;
    uint32_t term_step;
} gs_f32_lines_t;

typedef struct {
    gs_f32_lines_t rows;
    gs_f32_lines_t columns;
    uint32_t products;
    uint32_t terms;
} gs_f32_matmul_t;

/* To out[products][rows.lines][columns.lines]. */
void gs_f32_matmul(const gs_f32_matmul_t *p, const float *in0, const float *in1, float *out);

#endif
