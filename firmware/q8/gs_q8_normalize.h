/* Group normalization from int8 to int8, with the bits of the binary32 operators that it stands for
   (codegen/lower/normalization.py), and without their tensors. It is defined here, so that a build which lists the
   sources of those operators needs no further one. */
#ifndef GS_Q8_NORMALIZE_H
#define GS_Q8_NORMALIZE_H

/* No product may be fused with a sum, whatever flags an application is built with. */
#if defined(__clang__)
#pragma STDC FP_CONTRACT OFF
#elif defined(__GNUC__)
#pragma GCC optimize("fp-contract=off")
#endif

#include <stddef.h>
#include <stdint.h>

#include "gs_math.h"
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

#define GS_NORM_LANES 16u
#define GS_NORM_MOST 0x1.fffffep+127f

/* The vector unit's line differs from the binary32 operators' result by less than this many of its units. `gs_norm_reach`
   bounds every term, and is below 2^30 units. The operators round four times and the line's constants three times, each
   by at most 2^-24 of a term: 7 * 64 units. Cutting the constants to integers adds 255 and 1. */
#define GS_NORM_MARGIN 720
#define GS_NORM_SHIFT_LEAST 13 /* with fewer bits, most vectors would have a lane within the margin of a step */

/* A channel's output is its real input times `factor`, plus `offset`. */
typedef struct {
    float factor;
    float offset;
} gs_norm_line_t;

typedef struct {
    gs_q8_normalize_lanes_t lanes[2];
    int8_t versions[2][GS_NORM_LANES];
    gs_norm_line_t lines[];
} gs_norm_scratch_t;

/* What ADD, SUB and MUL do with their results. */
static inline float gs_norm_finite(float x)
{
    return x < -GS_NORM_MOST ? -GS_NORM_MOST : x > GS_NORM_MOST ? GS_NORM_MOST : x;
}

static inline float gs_norm_real(const gs_q8_normalize_t *p, int8_t x)
{
    return (float)(x - p->source.zero_point) * p->source.scale;
}

/* Return the mean of a group's values, or that of their squared distances from `*centre`. */
static inline float gs_norm_mean(const gs_q8_normalize_t *p, const int8_t *in, const float *centre)
{
    gs_q8_normalize_sum_fn *const routine = centre != NULL ? p->sum_squares : p->sum;
    float sum = 0.0f;
    if (routine != NULL) {
        sum = centre != NULL ? *centre : 0.0f;
        routine(&p->source, in, &sum);
    }
    for (uint32_t pixel = 0; routine == NULL && pixel < p->pixels; ++pixel) {
        for (uint32_t i = 0; i < p->run; ++i) {
            const float x = gs_norm_real(p, in[pixel * p->groups * p->run + i]);
            sum = sum + (centre != NULL ? (x - *centre) * (x - *centre) : x);
        }
    }
    return sum / (float)(p->pixels * p->run);
}

/* Tell whether all values of a group are surely equal. Two that differ by a step would give twice this sum of squares,
   around any mean, unless the squares underflow. */
static inline int gs_norm_is_flat(const gs_q8_normalize_t *p, float variance)
{
    const float half_step = 0.5f * p->source.scale;
    return half_step > 0x1p-40f && variance * (float)(p->pixels * p->run) < half_step * half_step;
}

static inline float gs_norm_result(const gs_q8_normalize_t *p, const gs_norm_line_t *line, int8_t x)
{
    return gs_norm_finite(gs_norm_real(p, x) * line->factor) + line->offset;
}

static inline int8_t gs_norm_output(const gs_q8_normalize_t *p, const gs_norm_line_t *line, int8_t x)
{
    return (int8_t)gs_q8_nearest(&p->result, gs_norm_result(p, line, x), p->least, 127);
}

/* Compute the elements first, first + step, ... Equal neighbours, as in flat parts of a picture, are computed once. */
static inline void gs_norm_apply_exactly(const gs_q8_normalize_t *p, const gs_norm_line_t *lines, const int8_t *in,
                                         int8_t *out, uint32_t first, uint32_t step)
{
    const gs_norm_line_t *line = &lines[first % (p->groups * p->run)];
    int32_t last = 128;
    int8_t output = 0;
    for (uint32_t at = first; at < p->source.count; at += step) {
        if (in[at] != last) {
            last = in[at];
            output = gs_norm_output(p, line, in[at]);
        }
        out[at] = output;
    }
}

/* Bound a line's terms and its unclamped results, in steps of the output. */
static inline float gs_norm_reach(const gs_norm_line_t *in_steps)
{
    return 255.0f * gs_absf(in_steps->factor) + gs_absf(in_steps->offset) + 256.0f;
}

/* Set the constants of the 16 elements from `first` on, and return their shift; 0 if they would be too coarse. */
static inline int32_t gs_norm_set_lanes(const gs_q8_normalize_t *p, gs_norm_scratch_t *scratch, uint32_t first)
{
    const float inverse = 1.0f / p->result.scale;
    gs_norm_line_t lines[GS_NORM_LANES];
    int32_t shift = 21;
    for (uint32_t i = 0; i < GS_NORM_LANES; ++i) {
        const gs_norm_line_t *line = &scratch->lines[(first + i) % (p->groups * p->run)];
        lines[i] = (gs_norm_line_t){p->source.scale * line->factor * inverse, line->offset * inverse};
        while (!(gs_norm_reach(&lines[i]) < (float)(1 << (30 - shift)))) { /* written so for a NaN */
            if (--shift < GS_NORM_SHIFT_LEAST) {
                return 0;
            }
        }
    }
    const int32_t unit = 1 << shift;
    for (uint32_t i = 0; i < GS_NORM_LANES; ++i) {
        const int32_t slope = (int32_t)(lines[i].factor * (float)unit);
        const int32_t start = (int32_t)(lines[i].offset * (float)unit) - p->source.zero_point * slope +
                              p->result.zero_point * unit + unit / 2;
        const int32_t more = (start + 16384) >> 15;
        const int32_t rest = start - more * 32768;
        gs_q8_normalize_lanes_t *lanes = &scratch->lanes[i / 8];
        lanes->starts[0][i % 8] = (int16_t)(rest - GS_NORM_MARGIN);
        lanes->starts[1][i % 8] = (int16_t)(rest + GS_NORM_MARGIN);
        lanes->more_start[i % 8] = (int16_t)-more;
        lanes->high_slope[i % 8] = (int16_t)(slope >> 8);
        lanes->low_slope[i % 8] = (int16_t)(-(slope & 255));
    }
    return shift;
}

/* Compute the vectors at first, first + period, ... that are whole; return where the others begin. */
static inline uint32_t gs_norm_apply_in_lanes(const gs_q8_normalize_t *p, gs_norm_scratch_t *scratch, const int8_t *in,
                                              int8_t *out, uint32_t first)
{
    const int32_t shift = first + GS_NORM_LANES <= p->source.count ? gs_norm_set_lanes(p, scratch, first) : 0;
    if (shift == 0) {
        return first;
    }
    uint32_t left = (p->source.count - GS_NORM_LANES - first) / p->period + 1;
    const uint32_t end = first + left * p->period;
    while (left > 0) {
        uint32_t at = end - left * p->period;
        left = (uint32_t)p->apply(scratch->lanes, in + at, out + at, (int32_t)left, shift, p->least);
        if (left > 0) {
            at = end - left-- * p->period;
            for (uint32_t i = 0; i < GS_NORM_LANES; ++i, ++at) {
                const int8_t output = scratch->versions[0][i];
                const gs_norm_line_t *line = &scratch->lines[at % (p->groups * p->run)];
                out[at] = output == scratch->versions[1][i] ? output : gs_norm_output(p, line, in[at]);
            }
        }
    }
    return end;
}

/* in[pixels][groups][run] to the same shape; `in` may be `out`. The scratch has 192 bytes and 8 for each channel. */
static inline void gs_q8_normalize(const gs_q8_normalize_t *p, const int8_t *in, int8_t *out, int8_t *scratch)
{
    gs_norm_scratch_t *own = (gs_norm_scratch_t *)(void *)scratch;
    const uint32_t channels = p->groups * p->run;
    for (uint32_t first = 0; first < channels; first += p->run) {
        const float mean = gs_norm_mean(p, in + first, NULL);
        const float variance = gs_norm_mean(p, in + first, &mean);
        const float inverse = 1.0f / gs_sqrt(gs_norm_finite(variance + p->epsilon));
        const int is_flat = gs_norm_is_flat(p, variance);
        for (uint32_t c = first; c < first + p->run; ++c) {
            const float factor = gs_norm_finite(p->gamma[c] * inverse);
            own->lines[c] = (gs_norm_line_t){factor, gs_norm_finite(p->beta[c] - gs_norm_finite(factor * mean))};
            if (is_flat) { /* its line is too steep for the vector unit, and only one point of it is needed */
                own->lines[c] = (gs_norm_line_t){0.0f, gs_norm_result(p, &own->lines[c], in[first])};
            }
        }
    }
    for (uint32_t first = 0; p->apply != NULL && first < p->period; first += GS_NORM_LANES) {
        const uint32_t rest = gs_norm_apply_in_lanes(p, own, in, out, first);
        for (uint32_t i = 0; i < GS_NORM_LANES && rest + i < p->source.count; ++i) {
            gs_norm_apply_exactly(p, own->lines, in, out, rest + i, p->period);
        }
    }
    for (uint32_t c = 0; p->apply == NULL && c < channels; ++c) {
        gs_norm_apply_exactly(p, own->lines, in, out, c, channels);
    }
}

#endif
