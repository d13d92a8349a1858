/* Loops that add up floats, for the C that gossamer.rules writes:

       GS_RULES_SUM_FOR(total, i, first, end) {
           GS_RULES_SUM_ADD(total, a[i] * b[i]);
       }

   Each pass must add one term, and must not otherwise use `total` or change `i`. The terms are added in their order, with a
   rounding each (SPEC.md 14.8). Processors with vectors get those same bits without waiting for each addition. */
#ifndef GS_RULES_SUMS_H
#define GS_RULES_SUMS_H

#include <stddef.h>
#include <string.h>

#include "../base/gs_inline.h"
#include "../base/gs_lane_count.h"
#include "../base/gs_math.h"

#if GS_LANES == 1

#define GS_RULES_SUM_FOR(total, i, first, end) for (uint32_t i = first; i < end; ++i)
#define GS_RULES_SUM_ADD(total, term) total += term

#else

#define GS_RULES_TERMS 256u
#define GS_RULES_SUM_VECTORS 2u /* They hide the latency of an addition. */
#define GS_RULES_MANTISSA 0x7fffffu

/* The outer loop only declares the buffer. The middle one adds up each block of terms that the inner one wrote there. */
#define GS_RULES_SUM_FOR(total, i, first, end) \
    for (float gs_terms[GS_RULES_TERMS], *gs_term = gs_terms; gs_term; gs_term = NULL) \
        for (uint32_t gs_from = first, gs_to = gs_from; gs_from < end; \
             total = gs_rules_add_terms(total, gs_term = gs_terms, gs_to - gs_from), gs_from = gs_to) \
            for (uint32_t i = (gs_to = end - gs_from < GS_RULES_TERMS ? end : gs_from + GS_RULES_TERMS, gs_from); \
                 i < gs_to; ++i)
#define GS_RULES_SUM_ADD(total, term) *gs_term++ = term

/* Term i is terms[i] or, if there are `others`, the square of its difference from others[i]. */
GS_INLINE float gs_rules_term(const float *terms, const float *others, size_t i)
{
    return others ? (terms[i] - others[i]) * (terms[i] - others[i]) : terms[i];
}

/* Add a full block of terms to *total in parallel, or return false if that might change the result.

   Between two powers of 2, floats are evenly spaced. While a sum stays there, each term moves it by the same number of steps
   wherever it stands, unless the term ends halfway between two floats and the rounding goes to the even one. So each lane
   adds some of the terms to the total, and the lanes' steps are added as integers. Each lane does so from an even and from
   an odd start, which stay one step apart unless there is such a tie. No term may be negative, so that a sum which ends
   in the range has never left it. */
GS_INLINE bool gs_rules_add_block(float *total, const float *terms, const float *others)
{
    typedef float gs_floats_t __attribute__((vector_size(4 * GS_LANES)));
    typedef uint32_t gs_steps_t __attribute__((vector_size(4 * GS_LANES)));
    if (!(*total > 0.0f && gs_is_finite(*total))) {
        uint32_t any = gs_bits_of(*total); /* Zeros, as between equal models, add up to zero. */
        for (size_t i = 0; i < GS_RULES_TERMS; ++i) {
            any |= gs_bits_of(gs_rules_term(terms, others, i));
        }
        return any == 0;
    }
    if (!others && (gs_bits_of(terms[0]) | gs_bits_of(terms[1]) | gs_bits_of(terms[2]) | gs_bits_of(terms[3])) >> 31) {
        return false; /* Most blocks with mixed signs give up here, before any work is wasted. */
    }
    const uint32_t bits = gs_bits_of(*total);
    const gs_steps_t start = (gs_steps_t){0} + (bits & ~1u);
    gs_steps_t signs = {0};
    gs_floats_t even[GS_RULES_SUM_VECTORS];
    gs_floats_t odd[GS_RULES_SUM_VECTORS];
    for (size_t v = 0; v < GS_RULES_SUM_VECTORS; ++v) {
        even[v] = (gs_floats_t)start;
        odd[v] = (gs_floats_t)(start + 1);
    }
    GS_UNROLL for (size_t i = 0; i < GS_RULES_TERMS; i += GS_RULES_SUM_VECTORS * GS_LANES)
    {
        GS_UNROLL for (size_t v = 0; v < GS_RULES_SUM_VECTORS; ++v)
        {
            gs_floats_t lanes;
            memcpy(&lanes, terms + i + v * GS_LANES, sizeof lanes);
            if (others) {
                gs_floats_t other;
                memcpy(&other, others + i + v * GS_LANES, sizeof other);
                lanes = (lanes - other) * (lanes - other);
            } else {
                signs |= (gs_steps_t)lanes;
            }
            even[v] = even[v] + lanes;
            odd[v] = odd[v] + lanes;
        }
    }
    /* A lane with a negative term, a tie or too many steps counts so many that the sum leaves its range. */
    gs_steps_t steps = (signs >> 31) * GS_RULES_MANTISSA;
    for (size_t v = 0; v < GS_RULES_SUM_VECTORS; ++v) {
        const gs_steps_t own = (gs_steps_t)even[v] - start;
        const gs_steps_t is_wrong =
            (gs_steps_t)((own > GS_RULES_MANTISSA) | ((gs_steps_t)odd[v] - (gs_steps_t)even[v] != 1));
        steps += (own | is_wrong) & GS_RULES_MANTISSA;
    }
    uint32_t lanes[GS_LANES];
    uint32_t all_steps = 0;
    memcpy(lanes, &steps, sizeof lanes);
    GS_SIDE_BY_SIDE for (size_t lane = 0; lane < GS_LANES; ++lane)
    {
        all_steps += lanes[lane];
    }
    if ((bits & GS_RULES_MANTISSA) + all_steps >= GS_RULES_MANTISSA) {
        return false;
    }
    *total = gs_float_of(bits + all_steps);
    return true;
}

/* Add up to GS_RULES_TERMS terms of gs_rules_term to a total, in their order. */
GS_INLINE float gs_rules_add_some(float total, const float *terms, const float *others, uint32_t count)
{
    if (count < GS_RULES_TERMS || !gs_rules_add_block(&total, terms, others)) {
        for (uint32_t i = 0; i < count; ++i) {
            total = total + gs_rules_term(terms, others, i);
        }
    }
    return total;
}

/* `terms` is not const, or gcc would take the call for a read of the whole buffer, and warn that it may be uninitialized. */
static inline float gs_rules_add_terms(float total, float *terms, uint32_t count)
{
    return gs_rules_add_some(total, terms, NULL, count);
}

#endif

#endif
