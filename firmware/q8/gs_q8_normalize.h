/* Group normalization from int8 to int8, with the bits of the binary32 operators that it stands for
   (codegen/lower/_normalization.py), and without their tensors. */
#ifndef GS_Q8_NORMALIZE_H
#define GS_Q8_NORMALIZE_H

#include <stdint.h>

#include "gs_q8_convert.h"

/* The constants of eight elements that follow each other. In units of 2^-shift steps, the output for an input x lies
   between the two values of starts[i] - 32768 * more_start + 256 * x * high_slope - x * low_slope. */
typedef struct {
    int16_t starts[2][8];
    int16_t more_start[8];
    int16_t high_slope[8];
    int16_t low_slope[8];
} gs_q8_normalize_lanes_t;

/* Replace `*value` by the sum of a group's real values, or by that of their squared distances from `*value`. */
typedef void gs_q8_normalize_sum_fn(const gs_q8_convert_t *source, const int8_t *in, float *value);

/* Compute `count` vectors that have the same constants, as far as both values of each lane give one output. Returns how
   many are left; the first of those is not stored, and its two versions are put behind lanes[1]. */
typedef int32_t gs_q8_normalize_apply_fn(gs_q8_normalize_lanes_t *lanes, const int8_t *in, int8_t *out, int32_t count,
                                         int32_t shift, int32_t least);

typedef struct {
    const float *gamma; /* [groups * run] */
    const float *beta;
    uint32_t pixels;
    uint32_t groups;
    uint32_t run; /* channels of a group */
    gs_q8_convert_t source;
    gs_q8_convert_t result;
    float epsilon;
    int32_t least; /* output: -128, or the zero point for a ReLU */
    /* Routines that are written for the layer on the ESP32-S3 (codegen/vector/), or NULL. */
    gs_q8_normalize_sum_fn *sum;
    gs_q8_normalize_sum_fn *sum_squares;
    gs_q8_normalize_apply_fn *apply; /* needs tensors that are aligned to 16 */
    uint32_t period;                 /* from one of its vectors to the next: a multiple of 16 and of the channels */
} gs_q8_normalize_t;

/* in[pixels][groups][run] to the same shape; `in` may be `out`. The scratch has 192 bytes and 8 for each channel. */
void gs_q8_normalize(const gs_q8_normalize_t *p, const int8_t *in, int8_t *out, int8_t *scratch);

#endif
