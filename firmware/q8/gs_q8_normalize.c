/* No product may be fused with a sum, whatever flags an application is built with. */
#if defined(__clang__)
#pragma STDC FP_CONTRACT OFF
#elif defined(__GNUC__)
#pragma GCC optimize("fp-contract=off")
#endif

#include "gs_q8_normalize.h"

#include <stddef.h>

#include "gs_math.h"

#define LANES 16u
#define MOST 0x1.fffffep+127f

/* The vector unit's line differs from the binary32 operators' result by less than this many of its units. `reach_of`
   bounds every term, and is below 2^30 units. The operators round four times and the line's constants three times, each
   by at most 2^-24 of a term: 7 * 64 units. Cutting the constants to integers adds 255 and 1. */
#define MARGIN 720
#define SHIFT_LEAST 13 /* with fewer bits, most vectors would have a lane within the margin of a step */

/* A channel's output is its real input times `factor`, plus `offset`. */
typedef struct {
    float factor;
    float offset;
} line_t;

typedef struct {
    gs_q8_normalize_lanes_t lanes[2];
    int8_t versions[2][LANES];
    line_t lines[];
} scratch_t;

/* What ADD, SUB and MUL do with their results. */
static float finite_of(float x)
{
    return x < -MOST ? -MOST : x > MOST ? MOST : x;
}

static float real_of(const gs_q8_normalize_t *p, int8_t x)
{
    return (float)(x - p->source.zero_point) * p->source.scale;
}

/* Return the mean of a group's values, or that of their squared distances from `*centre`. */
static float mean_of(const gs_q8_normalize_t *p, const int8_t *in, const float *centre)
{
    gs_q8_normalize_sum_fn *const routine = centre != NULL ? p->sum_squares : p->sum;
    float sum = 0.0f;
    if (routine != NULL) {
        sum = centre != NULL ? *centre : 0.0f;
        routine(&p->source, in, &sum);
    }
    for (uint32_t pixel = 0; routine == NULL && pixel < p->pixels; ++pixel) {
        for (uint32_t i = 0; i < p->run; ++i) {
            const float x = real_of(p, in[pixel * p->groups * p->run + i]);
            sum = sum + (centre != NULL ? (x - *centre) * (x - *centre) : x);
        }
    }
    return sum / (float)(p->pixels * p->run);
}

static int8_t output_of(const gs_q8_normalize_t *p, const line_t *line, int8_t x)
{
    return (int8_t)gs_q8_nearest(&p->result, finite_of(real_of(p, x) * line->factor) + line->offset, p->least, 127);
}

/* Compute the elements first, first + step, ... Equal neighbours, as in flat parts of a picture, are computed once. */
static void apply_exactly(const gs_q8_normalize_t *p, const line_t *lines, const int8_t *in, int8_t *out,
                          uint32_t first, uint32_t step)
{
    const line_t *line = &lines[first % (p->groups * p->run)];
    int32_t last = 128;
    int8_t output = 0;
    for (uint32_t at = first; at < p->source.count; at += step) {
        if (in[at] != last) {
            last = in[at];
            output = output_of(p, line, in[at]);
        }
        out[at] = output;
    }
}

/* Bound a line's terms and its unclamped results, in steps of the output. */
static float reach_of(const line_t *in_steps)
{
    return 255.0f * gs_absf(in_steps->factor) + gs_absf(in_steps->offset) + 256.0f;
}

/* Set the constants of the 16 elements from `first` on, and return their shift; 0 if they would be too coarse. */
static int32_t set_lanes(const gs_q8_normalize_t *p, scratch_t *scratch, uint32_t first)
{
    const float inverse = 1.0f / p->result.scale;
    line_t lines[LANES];
    int32_t shift = 21;
    for (uint32_t i = 0; i < LANES; ++i) {
        const line_t *line = &scratch->lines[(first + i) % (p->groups * p->run)];
        lines[i] = (line_t){p->source.scale * line->factor * inverse, line->offset * inverse};
        while (!(reach_of(&lines[i]) < (float)(1 << (30 - shift)))) { /* written so for a NaN */
            if (--shift < SHIFT_LEAST) {
                return 0;
            }
        }
    }
    const int32_t unit = 1 << shift;
    for (uint32_t i = 0; i < LANES; ++i) {
        const int32_t slope = (int32_t)(lines[i].factor * (float)unit);
        const int32_t start = (int32_t)(lines[i].offset * (float)unit) - p->source.zero_point * slope +
                              p->result.zero_point * unit + unit / 2;
        const int32_t more = (start + 16384) >> 15;
        const int32_t rest = start - more * 32768;
        gs_q8_normalize_lanes_t *lanes = &scratch->lanes[i / 8];
        lanes->starts[0][i % 8] = (int16_t)(rest - MARGIN);
        lanes->starts[1][i % 8] = (int16_t)(rest + MARGIN);
        lanes->more_start[i % 8] = (int16_t)-more;
        lanes->high_slope[i % 8] = (int16_t)(slope >> 8);
        lanes->low_slope[i % 8] = (int16_t)(-(slope & 255));
    }
    return shift;
}

/* Compute the vectors at first, first + period, ... that are whole; return where the others begin. */
static uint32_t apply_in_lanes(const gs_q8_normalize_t *p, scratch_t *scratch, const int8_t *in, int8_t *out,
                               uint32_t first)
{
    const int32_t shift = first + LANES <= p->source.count ? set_lanes(p, scratch, first) : 0;
    if (shift == 0) {
        return first;
    }
    uint32_t left = (p->source.count - LANES - first) / p->period + 1;
    const uint32_t end = first + left * p->period;
    while (left > 0) {
        uint32_t at = end - left * p->period;
        left = (uint32_t)p->apply(scratch->lanes, in + at, out + at, (int32_t)left, shift, p->least);
        if (left > 0) {
            at = end - left-- * p->period;
            for (uint32_t i = 0; i < LANES; ++i, ++at) {
                const int8_t output = scratch->versions[0][i];
                const line_t *line = &scratch->lines[at % (p->groups * p->run)];
                out[at] = output == scratch->versions[1][i] ? output : output_of(p, line, in[at]);
            }
        }
    }
    return end;
}

void gs_q8_normalize(const gs_q8_normalize_t *p, const int8_t *in, int8_t *out, int8_t *scratch)
{
    scratch_t *own = (scratch_t *)(void *)scratch;
    const uint32_t channels = p->groups * p->run;
    for (uint32_t first = 0; first < channels; first += p->run) {
        const float mean = mean_of(p, in + first, NULL);
        const float inverse = 1.0f / gs_sqrt(finite_of(mean_of(p, in + first, &mean) + p->epsilon));
        for (uint32_t c = first; c < first + p->run; ++c) {
            const float factor = finite_of(p->gamma[c] * inverse);
            own->lines[c] = (line_t){factor, finite_of(p->beta[c] - finite_of(factor * mean))};
        }
    }
    for (uint32_t first = 0; p->apply != NULL && first < p->period; first += LANES) {
        const uint32_t rest = apply_in_lanes(p, own, in, out, first);
        for (uint32_t i = 0; i < LANES && rest + i < p->source.count; ++i) {
            apply_exactly(p, own->lines, in, out, rest + i, p->period);
        }
    }
    for (uint32_t c = 0; p->apply == NULL && c < channels; ++c) {
        apply_exactly(p, own->lines, in, out, c, channels);
    }
}
