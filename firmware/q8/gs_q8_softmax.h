/* Softmax of rows, in fixed point. */
#ifndef GS_Q8_SOFTMAX_H
#define GS_Q8_SOFTMAX_H

#include <stdint.h>

/* exps[i] is exp(-i * beta * scale) in units of 2^-31, for i < levels; what lies further below the greatest of its row
   does not count. */
typedef struct {
    const int32_t *exps;
    uint32_t levels; /* 1..256 */
    uint32_t rows;
    uint32_t depth; /* 1..4095, so that 19 binary places of the sum fit */
} gs_q8_softmax_t;

/* in[rows][depth] to out[rows][depth], in units of 1/256 from a zero point of -128; `in` may be `out`. */
void gs_q8_softmax(const gs_q8_softmax_t *p, const int8_t *in, int8_t *out);

/* The same to int16, in units of 2^-16 from a zero point of -32768; `out` lies apart. */
void gs_q8_softmax_to16(const gs_q8_softmax_t *p, const int8_t *in, int16_t *out);

/* --- The same by routines that are written for one layer on the ESP32-S3 (codegen/vector/). --- */

typedef void gs_q8_vector_softmax_fn(const int32_t *constants, const void *in, void *out);

typedef struct {
    gs_q8_vector_softmax_fn *compute;
    const int32_t *constants;
} gs_q8_vector_softmax_t;

void gs_q8_vector_softmax(const gs_q8_vector_softmax_t *p, const void *in, void *out);

#endif
