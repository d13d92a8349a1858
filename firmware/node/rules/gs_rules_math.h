/* The arithmetic of an author's rules where C leaves it open, or does otherwise (SPEC.md 14.2, 14.6): for the C that
   gossamer.rules writes. */
#ifndef GS_RULES_MATH_H
#define GS_RULES_MATH_H

#include "gs_rules.h"

/* --- whole numbers ---------------------------------------------------------------------------------------------- */

static inline uint32_t gs_rules_div(uint32_t a, uint32_t b)
{
    return b ? a / b : 0;
}

static inline uint32_t gs_rules_mod(uint32_t a, uint32_t b)
{
    return b ? a % b : 0;
}

static inline uint32_t gs_rules_left(uint32_t a, uint32_t b)
{
    return b < 32 ? a << b : 0;
}

static inline uint32_t gs_rules_right(uint32_t a, uint32_t b)
{
    return b < 32 ? a >> b : 0;
}

static inline uint32_t gs_rules_mul_div(uint32_t a, uint32_t b, uint32_t c)
{
    return c ? (uint32_t)((uint64_t)a * b / c) : 0;
}

static inline uint32_t gs_rules_min(uint32_t a, uint32_t b)
{
    return b < a ? b : a;
}

static inline uint32_t gs_rules_max(uint32_t a, uint32_t b)
{
    return b > a ? b : a;
}

/* Toward 0, into 0 .. 2^32 - 1; 0 for NaN. */
static inline uint32_t gs_rules_u32(float x)
{
    return x >= 0x1p32f ? UINT32_MAX : x > 0.0f ? (uint32_t)x : 0;
}

/* --- floats ----------------------------------------------------------------------------------------------------- */

/* a - b. Written in place, gcc 12 and 13 make -(float)u of 0.0f - (float)u, which is -0 for 0. */
static inline float gs_rules_sub(float a, float b)
{
    return a - b;
}

/* As Python's: the second only if it is less, or greater. */
static inline float gs_rules_fmin(float a, float b)
{
    return b < a ? b : a;
}

static inline float gs_rules_fmax(float a, float b)
{
    return b > a ? b : a;
}

/* What others may see of a float: every NaN is the same one. */
static inline float gs_rules_settled(float x)
{
    return x == x ? x : gs_float_of(GS_CANONICAL_NAN);
}

/* --- bounds ----------------------------------------------------------------------------------------------------- */

/* A place in an array of `count`; place 0 after a fault. */
static inline uint32_t gs_rules_at(gs_rules_node_t *node, uint32_t i, uint32_t count, const char *where)
{
    if (i < count) {
        return i;
    }
    gs_rules_fail(node, GS_RULES_FAULT_INDEX, where);
    return 0;
}

/* Take steps off what a call may take; false where they do not last. */
static inline bool gs_rules_take(gs_rules_node_t *node, uint32_t steps, const char *where)
{
    if (steps > node->steps) {
        gs_rules_fail(node, GS_RULES_FAULT_STEPS, where);
        return false;
    }
    node->steps -= steps;
    return true;
}

/* The steps that `merge` may take: it may compare every message with every other one. */
static inline uint32_t gs_rules_merge_steps(const gs_rules_node_t *node)
{
    const uint64_t each = GS_RULES_STEPS_EACH + 4 * (uint64_t)node->messages * (node->messages + 10);
    const uint64_t steps = GS_RULES_STEPS + each * node->parameters;
    return steps < UINT32_MAX ? (uint32_t)steps : UINT32_MAX;
}

/* --- draws ------------------------------------------------------------------------------------------------------ */

static inline uint32_t gs_rules_next(gs_rules_node_t *node)
{
    return gs_rng_at(&node->rng, node->next++);
}

/* A standard normal number, by Marsaglia's polar method. */
static inline float gs_rules_normal(gs_rules_node_t *node)
{
    for (;;) {
        const float x = 2.0f * gs_rng_unit(gs_rules_next(node)) - 1.0f;
        const float y = 2.0f * gs_rng_unit(gs_rules_next(node)) - 1.0f;
        const float radius = x * x + y * y;
        if (radius > 0.0f && radius < 1.0f) {
            return x * gs_sqrtf(-2.0f * gs_logf(radius) / radius);
        }
    }
}

/* Hash a key of `count` words into a block that comes as zeros (SPEC.md 14.3). */
static inline void gs_rules_hash_key(const gs_rules_node_t *node, const uint32_t *key, uint32_t count,
                                     uint32_t block[4])
{
    for (uint32_t i = 0; i < count; ++i) {
        const uint32_t counter[4] = {key[i], GS_STREAM_COMMON_KEY, block[0], block[1]};
        gs_rng_philox(node->rng.seed, counter, block);
    }
}

static inline uint32_t gs_rules_common_draw(const gs_rules_node_t *node, const uint32_t *key, uint32_t count)
{
    uint32_t block[4] = {0};
    gs_rules_hash_key(node, key, count, block);
    return block[2];
}

/* The same, and fill out[len] with the key's standard normal numbers. */
static inline uint32_t gs_rules_common_fill(gs_rules_node_t *node, const uint32_t *key, uint32_t count, float *out,
                                            uint32_t len, const char *where)
{
    uint32_t block[4] = {0};
    gs_rng_t rng;
    gs_rules_hash_key(node, key, count, block);
    gs_rng_init(&rng, node->rng.seed, GS_STREAM_COMMON, block[0], block[1]);
    const uint32_t wanted = gs_rules_take(node, len, where) ? len : 0;
    for (uint32_t filled = 0, index = 0; filled < wanted; index += 2) {
        const float x = 2.0f * gs_rng_unit(gs_rng_at(&rng, index)) - 1.0f;
        const float y = 2.0f * gs_rng_unit(gs_rng_at(&rng, index + 1)) - 1.0f;
        const float radius = x * x + y * y;
        if (radius > 0.0f && radius < 1.0f) {
            const float factor = gs_sqrtf(-2.0f * gs_logf(radius) / radius);
            out[filled++] = x * factor;
            if (filled < wanted) {
                out[filled++] = y * factor;
            }
        }
    }
    return block[2];
}

/* Choose `count` peers, or all, with draws `first` and following; `room` is what `out` holds. */
static inline uint32_t gs_rules_choose_at(gs_rules_node_t *node, uint32_t count, uint32_t first, uint16_t *out,
                                          uint32_t room, const char *where)
{
    if (gs_rules_min(count, node->peers) > room) {
        gs_rules_fail(node, GS_RULES_FAULT_INDEX, where);
        return 0;
    }
    return gs_rng_choose(&node->rng, node->peers, count, first, out);
}

static inline uint32_t gs_rules_choose(gs_rules_node_t *node, uint32_t count, uint16_t *out, uint32_t room,
                                       const char *where)
{
    const uint32_t first = node->next;
    node->next += count;
    return gs_rules_choose_at(node, count, first, out, room, where);
}

#endif

/* The C of a rule that uses arrays defines this macro. */
#ifdef GS_RULES_WITH_ARRAYS
#include "gs_rules_arrays.h"
#endif
