/* Vectors of GS_LANES floats, where there are any. A row of channels seldom fills its last one: that is read whole, with what
   stands behind the row, and written in part. */
#ifndef GS_LANES_H
#define GS_LANES_H

#include <string.h>

#include "../../base/gs_inline.h"
#include "../gs_below.h"
#include "../gs_product.h"

#if GS_LANES > 1

/* gcc warns of how vectors are handed over. Nobody does: these functions are inlined, and take them by their place. */
#pragma GCC diagnostic ignored "-Wpsabi"

#ifdef GS_NO_UNROLLING
#define GS_UNROLL_TWICE
#else
#define GS_UNROLL_TWICE _Pragma("GCC unroll 2")
#endif

/* A loop of v over sums that stay in registers. */
#if defined(GS_NO_UNROLLING) || defined(__clang__)
#define EACH_SUM(count) GS_UNROLL for (uint32_t v = 0; v < (count); ++v)
#else
#define EACH_SUM(count) _Pragma("GCC unroll 13") for (uint32_t v = 0; v < (count); ++v) /* GS_UNROLL stops at 8. */
#endif

typedef float gs_lanes_t __attribute__((vector_size(4 * GS_LANES)));
typedef int32_t gs_lanes_mask_t __attribute__((vector_size(4 * GS_LANES))); /* -1 where a comparison holds, else 0 */

GS_INLINE gs_lanes_t gs_lanes_load(const float *from)
{
    gs_lanes_t lanes;
    memcpy(&lanes, from, sizeof lanes);
    return lanes;
}

/* Load a vector that several products use. Left to itself, gcc loads it again for each, and x86 cannot load that fast. */
GS_INLINE gs_lanes_t gs_lanes_load_once(const float *from)
{
    gs_lanes_t lanes = gs_lanes_load(from);
#if (GS_LANES == 8 && defined(__AVX__)) || (GS_LANES == 16 && defined(__AVX512F__))
    __asm__("" : "+v"(lanes));
#endif
    return lanes;
}

/* Ask the cache for the panel that follows the one at `panel` in its row. No processor foresees a walk down the columns. */
GS_INLINE void gs_lanes_expect_next(const float *panel)
{
    __builtin_prefetch((const void *)((uintptr_t)panel + 2 * GS_PANEL_COLUMNS * sizeof *panel - 1), 0, 2);
}

/* The lanes of `yes` where the mask is set, else those of `no`; both are bits. */
#define GS_LANES_CHOOSE(mask, yes, no) (((mask) & (yes)) | (~(mask) & (no)))

/* The lanes of `values` where `gate` is positive, else 0: ReLU, and its gradient. */
#define GS_LANES_GATE(gate, values) ((gs_lanes_t)(((gate) > 0.0f) & (gs_lanes_mask_t)(values)))

/* Copy `count` floats, up to GS_PANEL_COLUMNS, without a call. */
GS_INLINE void gs_lanes_copy(float *to, const float *from, uint32_t count)
{
    GS_UNROLL for (uint32_t part = GS_PANEL_COLUMNS; part > 0; part /= 2)
    {
        if (count & part) {
            memcpy(to, from, part * sizeof *to);
            to += part;
            from += part;
        }
    }
}

/* Write the first `count` lanes; all if it is more. */
GS_INLINE void gs_lanes_put(float *to, const gs_lanes_t *lanes, uint32_t count)
{
    if (count >= GS_LANES) {
        memcpy(to, lanes, sizeof *lanes);
    } else {
        gs_lanes_copy(to, (const float *)lanes, count % GS_LANES); /* At -O1, gcc warns without the remainder. */
    }
}

/* Load the first `count` lanes without reading past them; all if it is more. The others are 0. */
GS_INLINE gs_lanes_t gs_lanes_load_some(const float *from, uint32_t count)
{
    if (count >= GS_LANES) {
        return gs_lanes_load(from);
    }
    float some[GS_PANEL_COLUMNS] = {0};
    gs_lanes_copy(some, from, count);
    return gs_lanes_load(some);
}

/* gs_below_take for the first `count` lanes; all if it is more. */
GS_INLINE void gs_lanes_take(const gs_below_t *below, size_t at, const gs_lanes_t *gradients, uint32_t count)
{
    const gs_lanes_t sum = below->others ? gs_lanes_load(below->others + at) + *gradients : *gradients;
    const gs_lanes_t result = below->relu ? GS_LANES_GATE(gs_lanes_load(below->values + at), sum) : sum;
    gs_lanes_put(below->values + at, &result, count);
}

/* gs_below_take, a vector at a time. It reads up to the end of the last vector. */
static inline void gs_lanes_take_all(const gs_below_t *below, size_t at, const float *gradients, size_t count)
{
    const gs_below_t own = *below;
    size_t i = 0;
    for (; i + GS_LANES <= count; i += GS_LANES) {
        const gs_lanes_t lanes = gs_lanes_load(gradients + i);
        gs_lanes_take(&own, at + i, &lanes, GS_LANES);
    }
    if (i < count) {
        const gs_lanes_t lanes = gs_lanes_load(gradients + i);
        gs_lanes_take(&own, at + i, &lanes, (uint32_t)(count - i));
    }
}

GS_INLINE gs_lanes_t gs_lanes_all(float value)
{
    return value - (gs_lanes_t){0}; /* An addition would turn -0 into +0. */
}

/* a > b ? a : b in each lane. */
GS_INLINE gs_lanes_t gs_lanes_max(const gs_lanes_t *a, const gs_lanes_t *b)
{
#if GS_LANES == 8 && defined(__AVX__)
    return __builtin_ia32_maxps256(*a, *b);
#else
    return (gs_lanes_t)GS_LANES_CHOOSE(*a > *b, (gs_lanes_mask_t)*a, (gs_lanes_mask_t)*b);
#endif
}

/* A bit for each lane of a mask. */
GS_INLINE uint32_t gs_lanes_bits(const gs_lanes_mask_t *mask)
{
#if GS_LANES == 8 && defined(__AVX__)
    return (uint32_t)__builtin_ia32_movmskps256((gs_lanes_t)*mask);
#elif GS_LANES == 16 && defined(__AVX512DQ__)
    return __builtin_ia32_cvtd2mask512(*mask);
#else
    uint32_t bits = 0;
    for (uint32_t i = 0; i < GS_LANES; ++i) {
        bits |= (uint32_t)(*mask)[i] & 1u << i;
    }
    return bits;
#endif
}

/* The vectors that hold `floats` floats. */
GS_INLINE size_t gs_lanes_count(size_t floats)
{
    return (floats + GS_LANES - 1) / GS_LANES;
}

/* The first address from `floats` on at which a vector is aligned. */
GS_INLINE float *gs_lanes_aligned(float *floats)
{
    return floats + (0 - (uintptr_t)floats) % sizeof(gs_lanes_t) / sizeof *floats;
}

#endif

#endif
