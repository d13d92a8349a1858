/* The innermost loops of the tuned training code (gs_tuned.h). The C here defines them; gs_loops_xtensa.h has the same
   functions as hardware loops. Every product and every sum is rounded, and a count may be 0. Distances are in bytes, as
   instructions take them. */
#ifndef GS_LOOPS_H
#define GS_LOOPS_H

#include "../../base/gs_inline.h"
#include "../../base/gs_math.h"
#include "../../base/gs_tuned.h"
#include "../gs_samples.h"

#define GS_LOOP_SUMS 8u /* that gs_loop_dot holds in registers */
#define GS_LOOP_ROWS 4u /* that gs_loop_outer updates at a time */
#define GS_LOOP_TAPS 4u /* that the loops of max pooling compare */

/* Weights of GS_LOOP_SUMS outputs for one input, aligned for loads of 128 bits. */
typedef struct {
    _Alignas(16) float column[GS_LOOP_SUMS];
} gs_loop_row_t;

/* What a step of ADAM multiplies by (SPEC.md 3.7). */
typedef struct {
    float beta1, rest1, beta2, rest2, a, c;
} gs_loop_adam_t;

/* A factor that is not zero, and the place of what it multiplies. */
typedef struct {
    float factor;
    uint32_t at_bytes;
} gs_term_t;

GS_INLINE const float *gs_loop_from(const float *base, size_t bytes)
{
    return (const float *)(const void *)((const char *)base + bytes);
}

GS_INLINE float *gs_loop_to(float *base, size_t bytes)
{
    return (float *)(void *)((char *)base + bytes);
}

/* The same for a distance that may be negative. */
GS_INLINE const float *gs_loop_step(const float *base, int32_t bytes)
{
    return (const float *)(const void *)((const char *)base + bytes);
}

#if defined(__XTENSA__) && __XCHAL_HAVE_LOOPS && __XCHAL_HAVE_FP
#define GS_LOOPS_IN_HARDWARE 1
#else
#define GS_LOOPS_IN_HARDWARE 0
#endif

#if GS_LOOPS_IN_HARDWARE && defined(GS_WIDE_LOADS)
#define GS_LOOPS_LOAD_WIDE 1
#else
#define GS_LOOPS_LOAD_WIDE 0
#endif

/* Whether loads and stores of 128 bits suit some addresses and distances, which are combined with `|`. */
#define GS_LOOP_IS_WIDE(bytes) (GS_LOOPS_LOAD_WIDE && (bytes) % 16 == 0)

#if GS_LOOPS_IN_HARDWARE
#include "gs_loops_xtensa.h"
#else

GS_INLINE float gs_loop_pass(float gate, float x)
{
    return gate > 0.0f ? x : 0.0f;
}

GS_INLINE float gs_loop_relu(float x)
{
    return x > 0.0f ? x : 0.0f;
}

/* Append the numbers that are not zero to a list with room for all; number i gets the place at_bytes + i * step_bytes.
   Returns the new end of the list. */
GS_INLINE gs_term_t *gs_loop_list_spaced(gs_term_t *end, const float *x, uint32_t x_step_bytes, uint32_t count,
                                         uint32_t at_bytes, uint32_t step_bytes)
{
    for (uint32_t i = 0; i < count; ++i) {
        *end = (gs_term_t){*gs_loop_from(x, i * x_step_bytes), at_bytes + i * step_bytes};
        end += gs_bits_of(end->factor) << 1 != 0;
    }
    return end;
}

/* The same for `fours` times 4 adjacent numbers of which most are zero. */
GS_INLINE gs_term_t *gs_loop_list_few(gs_term_t *end, const float *x, uint32_t fours, uint32_t at_bytes,
                                      uint32_t step_bytes)
{
    return gs_loop_list_spaced(end, x, sizeof *x, 4 * fours, at_bytes, step_bytes);
}

/* The sum of the factors, in any order. */
GS_INLINE float gs_loop_sum_terms(const gs_term_t *terms, uint32_t count)
{
    float sum = 0.0f;
    for (uint32_t k = 0; k < count; ++k) {
        sum = sum + terms[k].factor;
    }
    return sum;
}

/* For each term in order, sum[i] += factor * column[i](at_bytes * width). */
GS_INLINE void gs_loop_dot_columns(float sum[GS_LOOP_ROWS], const float *const column[GS_LOOP_ROWS], uint32_t width,
                                   const gs_term_t *terms, uint32_t count)
{
    for (uint32_t k = 0; k < count; ++k) {
        for (uint32_t i = 0; i < GS_LOOP_ROWS; ++i) {
            sum[i] = sum[i] + terms[k].factor * *gs_loop_from(column[i], (size_t)terms[k].at_bytes * width);
        }
    }
}

/* to[i] += scale * from[i] for each of some lines. `width` is a constant: 1 to 4. */
GS_INLINE void gs_loop_add_lines(float *to, size_t to_line_bytes, float scale, const float *from,
                                 size_t from_line_bytes, const uint32_t width, uint32_t lines)
{
    for (uint32_t line = 0; line < lines; ++line) {
        float *sum = gs_loop_to(to, line * to_line_bytes);
        for (uint32_t i = 0; i < width; ++i) {
            sum[i] = sum[i] + scale * gs_loop_from(from, line * from_line_bytes)[i];
        }
    }
}

/* For each term in order, sum[i] += factor * b(at_bytes - origin_bytes + i * step_bytes). `sums` is a constant, 1 to
   GS_LOOP_SUMS. */
GS_INLINE void gs_loop_dot(float sum[GS_LOOP_SUMS], const uint32_t sums, const gs_term_t *terms, uint32_t count,
                           const float *b, uint32_t origin_bytes, size_t step_bytes)
{
    for (uint32_t k = 0; k < count; ++k) {
        for (uint32_t i = 0; i < sums; ++i) {
            sum[i] = sum[i] + terms[k].factor * *gs_loop_from(b, (terms[k].at_bytes - origin_bytes) + i * step_bytes);
        }
    }
}

/* panel[k].column[i] = from(i * step_bytes)[k]. */
GS_INLINE void gs_loop_fill(gs_loop_row_t *panel, const float *from, size_t step_bytes, uint32_t count)
{
    for (uint32_t k = 0; k < count; ++k) {
        for (uint32_t i = 0; i < GS_LOOP_SUMS; ++i) {
            panel[k].column[i] = gs_loop_from(from, i * step_bytes)[k];
        }
    }
}

/* Update ADAM's moments, and write the pair a * m, v * c per parameter. */
GS_INLINE void gs_loop_moments(const gs_loop_adam_t *adam, const float *g, float *m, float *v, float *pairs,
                               uint32_t count)
{
    for (uint32_t p = 0; p < count; ++p) {
        m[p] = adam->beta1 * m[p] + adam->rest1 * g[p];
        v[p] = adam->beta2 * v[p] + adam->rest2 * (g[p] * g[p]);
        pairs[2 * p] = adam->a * m[p];
        pairs[2 * p + 1] = v[p] * adam->c;
    }
}

/* For each term, row[i](at_bytes) += scale[i] * factor. `rows` is a constant, 1 to GS_LOOP_ROWS. */
GS_INLINE void gs_loop_outer(float *const row[GS_LOOP_ROWS], const float scale[GS_LOOP_ROWS], const uint32_t rows,
                             const gs_term_t *terms, uint32_t count)
{
    for (uint32_t k = 0; k < count; ++k) {
        for (uint32_t i = 0; i < rows; ++i) {
            float *to = gs_loop_to(row[i], terms[k].at_bytes);
            *to = *to + scale[i] * terms[k].factor;
        }
    }
}

/* For each term, to(at_bytes) += factor. */
GS_INLINE void gs_loop_scatter(float *to, const gs_term_t *terms, uint32_t count)
{
    for (uint32_t k = 0; k < count; ++k) {
        *gs_loop_to(to, terms[k].at_bytes) = *gs_loop_to(to, terms[k].at_bytes) + terms[k].factor;
    }
}

/* to[i] = a[i] + scale * b[i] for `fours` times 4 numbers; `to` may be a or b. */
GS_INLINE void gs_loop_add_fours(float *to, const float *a, float scale, const float *b, uint32_t fours)
{
    for (uint32_t i = 0; i < 4 * fours; ++i) {
        to[i] = a[i] + scale * b[i];
    }
}

/* The sum of `fours` times 4 numbers, in any order. */
GS_INLINE float gs_loop_sum_fours(const float *x, uint32_t fours)
{
    float sum = 0.0f;
    for (uint32_t i = 0; i < 4 * fours; ++i) {
        sum = sum + x[i];
    }
    return sum;
}

GS_INLINE void gs_loop_clear_fours(float *to, uint32_t fours)
{
    memset(to, 0, 4 * fours * sizeof *to);
}

GS_INLINE void gs_loop_copy_fours(float *to, const float *from, uint32_t fours)
{
    memmove(to, from, 4 * fours * sizeof *to);
}

/* to[i] = bytes[i] * scale + offset for `fours` times 4 numbers. */
GS_INLINE void gs_loop_convert_fours(float *to, const uint8_t *bytes, float scale, float offset, uint32_t fours)
{
    for (uint32_t i = 0; i < 4 * fours; ++i) {
        to[i] = (float)bytes[i] * scale + offset;
    }
}

/* values[i] = values[i] > 0 ? passed[i] : 0. With passed = values this is ReLU. */
GS_INLINE void gs_loop_gate(float *values, const float *passed, uint32_t count)
{
    for (uint32_t i = 0; i < count; ++i) {
        values[i] = values[i] > 0.0f ? passed[i] : 0.0f;
    }
}

/* to[i] = gates[i] > 0 ? from[i] : from[i] * slope: a leaky ReLU, or its gradient. `to` may be either. */
GS_INLINE void gs_loop_leak(float *to, const float *gates, const float *from, float slope, uint32_t count)
{
    for (uint32_t i = 0; i < count; ++i) {
        to[i] = gates[i] > 0.0f ? from[i] : from[i] * slope;
    }
}

/* to[i] = RELU6(from[i]). */
GS_INLINE void gs_loop_relu6(float *to, const float *from, uint32_t count)
{
    for (uint32_t i = 0; i < count; ++i) {
        to[i] = from[i] > 0.0f ? (from[i] < 6.0f ? from[i] : 6.0f) : 0.0f;
    }
}

/* Multiply dz[i] by the derivative of RELU6 at x[i]. */
GS_INLINE void gs_loop_relu6_back(float *dz, const float *x, uint32_t count)
{
    for (uint32_t i = 0; i < count; ++i) {
        dz[i] = dz[i] * (x[i] > 0.0f && x[i] < 6.0f ? 1.0f : 0.0f);
    }
}

/* to[i] = 0 where bit i of the mask is set, else from[i] * scale; for up to 32 numbers. `to` may be `from`. */
GS_INLINE void gs_loop_drop(float *to, const float *from, float scale, uint32_t mask, uint32_t count)
{
    for (uint32_t i = 0; i < count; ++i) {
        to[i] = mask >> i & 1 ? 0.0f : from[i] * scale;
    }
}

/* Four numbers side by side: a vector where there are any. */
typedef float gs_loop_four_t __attribute__((vector_size(16), aligned(4), may_alias));

/* z[i] = the mean of x[i], x(right_bytes)[i] and the two that are line_bytes behind them, for `fours` times 4 numbers.
   `wide` is a constant, which may be true where GS_LOOP_IS_WIDE is. */
GS_INLINE void gs_loop_average_squares(float *z, const float *x, size_t right_bytes, size_t line_bytes, uint32_t fours,
                                       const bool wide)
{
    (void)wide;
    const size_t tap_bytes[4] = {0, right_bytes, line_bytes, line_bytes + right_bytes};
    for (size_t i = 0; i < 4 * (size_t)fours; i += 4) {
        gs_loop_four_t sum = {0};
        GS_UNROLL for (uint32_t t = 0; t < 4; ++t)
        {
            sum = sum + *(const gs_loop_four_t *)gs_loop_from(x + i, tap_bytes[t]);
        }
        *(gs_loop_four_t *)(z + i) = sum * 0.25f;
    }
}

/* Write a quarter of dz[i] to the same four places of dx. It is a sum of one term, so -0 becomes 0. */
GS_INLINE void gs_loop_spread_squares(float *dx, const float *dz, size_t right_bytes, size_t line_bytes, uint32_t fours,
                                      const bool wide)
{
    (void)wide;
    const size_t tap_bytes[4] = {0, right_bytes, line_bytes, line_bytes + right_bytes};
    for (size_t i = 0; i < 4 * (size_t)fours; i += 4) {
        const gs_loop_four_t share = 0.0f + *(const gs_loop_four_t *)(dz + i) * 0.25f;
        GS_UNROLL for (uint32_t t = 0; t < 4; ++t)
        {
            *(gs_loop_four_t *)gs_loop_to(dx + i, tap_bytes[t]) = share;
        }
    }
}

/* to[i] starts as first[i] and becomes x(tap_bytes[t])[i] wherever that is greater, for t = 1, 2, 3; `to` may be `first`. */
GS_INLINE void gs_loop_maxima(float *to, const float *first, const float *x, const uint32_t tap_bytes[GS_LOOP_TAPS],
                              uint32_t count)
{
    for (uint32_t i = 0; i < count; ++i) {
        float greatest = first[i];
        for (uint32_t t = 1; t < GS_LOOP_TAPS; ++t) {
            const float value = *gs_loop_from(x + i, tap_bytes[t]);
            greatest = value > greatest ? value : greatest;
        }
        to[i] = greatest;
    }
}

/* Replace the taps x(tap_bytes[t])[i] by their gradients: 0 + dz[i] for the first of the greatest, and 0 for the others.
   tap_bytes[0] is 0, and taps may repeat. With `relu`, a maximum that is not above 0 gets 0 too. */
GS_INLINE void gs_loop_pass_to_maxima(float *x, const uint32_t tap_bytes[GS_LOOP_TAPS], const float *dz, uint32_t count,
                                      bool relu)
{
    for (uint32_t i = 0; i < count; ++i) {
        float *best = x + i;
        for (uint32_t t = 1; t < GS_LOOP_TAPS; ++t) {
            best = *gs_loop_to(x + i, tap_bytes[t]) > *best ? gs_loop_to(x + i, tap_bytes[t]) : best;
        }
        const bool passes = !relu || *best > 0.0f;
        for (uint32_t t = 0; t < GS_LOOP_TAPS; ++t) {
            *gs_loop_to(x + i, tap_bytes[t]) = 0.0f;
        }
        *best = passes ? 0.0f + dz[i] : 0.0f;
    }
}

#endif

/* gs_loop_list_spaced for adjacent numbers. */
GS_INLINE gs_term_t *gs_loop_list(gs_term_t *end, const float *x, uint32_t count, uint32_t at_bytes,
                                  uint32_t step_bytes)
{
    return gs_loop_list_spaced(end, x, sizeof *x, count, at_bytes, step_bytes);
}

/* to[i] = a[i] + scale * b[i]; `to` may be a or b. */
static inline void gs_loop_add(float *to, const float *a, float scale, const float *b, uint32_t count)
{
    gs_loop_add_fours(to, a, scale, b, count / 4);
    for (uint32_t i = count / 4 * 4; i < count; ++i) {
        to[i] = a[i] + scale * b[i];
    }
}

static inline void gs_loop_clear(float *to, uint32_t count)
{
    gs_loop_clear_fours(to, count / 4);
    if (count % 4 != 0) {
        memset(to + count / 4 * 4, 0, count % 4 * sizeof *to);
    }
}

/* gs_samples_read. */
static inline void gs_loop_read(const gs_samples_t *samples, size_t at, uint32_t count, float *out)
{
    uint32_t done = 0;
    if (samples->type == GS_FEATURE_U8) {
        gs_loop_convert_fours(out, samples->features + at, samples->scale, samples->offset, count / 4);
        done = count / 4 * 4;
    } else if ((uintptr_t)samples->features % sizeof *out == 0) {
        gs_loop_copy_fours(out, (const float *)(const void *)samples->features + at, count / 4);
        done = count / 4 * 4;
    }
    if (done < count) {
        gs_samples_read(samples, at + done, count - done, out + done);
    }
}

/* True only if all numbers are finite. It is also false for finite numbers whose sum overflows. */
static inline bool gs_loop_are_finite(const float *x, uint32_t count)
{
    float sum = gs_loop_sum_fours(x, count / 4);
    for (uint32_t i = count / 4 * 4; i < count; ++i) {
        sum = sum + x[i];
    }
    return gs_is_finite(sum);
}

#endif
