/* The arithmetic of an author's rules where C leaves it open, or does otherwise (SPEC.md 14.2, 14.6): for the C that
   gossamer.rules writes. */
#ifndef GS_RULES_MATH_H
#define GS_RULES_MATH_H

#include "gs_rules.h"

/* --- whole numbers that are certain to fit 32 bits -------------------------------------------------------------- */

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

/* --- whole numbers that may be negative, or need more than 32 bits ------------------------------------------------ */

/* An element of an array, since the memory of rules is aligned to only 4 bytes. It must not be the type of an argument:
   gcc for Xtensa would pass it in other registers than the function expects. */
typedef int64_t __attribute__((aligned(4))) gs_rules_whole_t;

/* Like all these functions with a `where`, this one returns 0 after a fault. Only a divisor becomes 1. */
static inline int64_t gs_rules_whole_if(gs_rules_node_t *node, bool fits, int64_t a, const char *where)
{
    if (__builtin_expect(fits, 1)) {
        return a;
    }
    gs_rules_fail(node, GS_RULES_FAULT_RANGE, where);
    return 0;
}

static inline bool gs_rules_is_i32(int64_t a)
{
    return a >= INT32_MIN && a <= INT32_MAX;
}

static inline uint32_t gs_rules_to_u16(gs_rules_node_t *node, int64_t a, const char *where)
{
    return (uint32_t)gs_rules_whole_if(node, (uint64_t)a <= UINT16_MAX, a, where);
}

static inline uint32_t gs_rules_to_u32(gs_rules_node_t *node, int64_t a, const char *where)
{
    return (uint32_t)gs_rules_whole_if(node, (uint64_t)a <= UINT32_MAX, a, where);
}

/* A signed word is stored as its bits. */
static inline uint32_t gs_rules_to_i32(gs_rules_node_t *node, int64_t a, const char *where)
{
    return (uint32_t)gs_rules_whole_if(node, gs_rules_is_i32(a), a, where);
}

static inline int64_t gs_rules_whole_of_i32(uint32_t word)
{
    return (int32_t)word;
}

static inline uint64_t gs_rules_whole_size(int64_t a)
{
    return a < 0 ? 0u - (uint64_t)a : (uint64_t)a;
}

static inline float gs_rules_small_float(int64_t a)
{
    return (float)(int32_t)a;
}

/* The bare firmware has no library for signed divisions and conversions of 64 bits, so those here use 32 or no sign.
   A bit that is shifted out stays in the lowest one, so that the number is rounded only once. */
static inline float gs_rules_whole_float(int64_t a)
{
    if (gs_rules_is_i32(a)) {
        return gs_rules_small_float(a);
    }
    uint64_t size = gs_rules_whole_size(a);
    float scale = a < 0 ? -1.0f : 1.0f;
    for (; size > INT32_MAX; scale *= 2.0f) {
        size = size >> 1 | (size & 1u);
    }
    return (float)(int32_t)size * scale;
}

static inline int64_t gs_rules_whole_of_float(gs_rules_node_t *node, float x, const char *where)
{
    if (!(x >= -0x1p63f && x < 0x1p63f)) {
        return gs_rules_whole_if(node, false, 0, where);
    }
    if (gs_absf(x) < 1.0f) { /* Otherwise gcc 12 would make -0 of (float)(int32_t)-0.5f. */
        return 0;
    }
    int64_t scale = 1;
    for (; gs_absf(x) >= 0x1p31f; x *= 0.5f) { /* Such a float is even. */
        scale *= 2;
    }
    return (int32_t)x * scale;
}

static inline int64_t gs_rules_wrapping_add(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a + (uint64_t)b);
}

static inline int64_t gs_rules_wrapping_sub(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a - (uint64_t)b);
}

static inline int64_t gs_rules_wrapping_mul(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a * (uint64_t)b);
}

static inline int64_t gs_rules_wrapping_left(gs_rules_node_t *node, int64_t a, int64_t b, const char *where)
{
    return gs_rules_whole_if(node, b >= 0, (uint64_t)b < 64 ? (int64_t)((uint64_t)a << b) : 0, where);
}

/* A sum has overflowed if its sign is that of neither term. */
static inline int64_t gs_rules_whole_add(gs_rules_node_t *node, int64_t a, int64_t b, const char *where)
{
    const int64_t sum = gs_rules_wrapping_add(a, b);
    return gs_rules_whole_if(node, ((a ^ sum) & (b ^ sum)) >= 0, sum, where);
}

static inline int64_t gs_rules_whole_sub(gs_rules_node_t *node, int64_t a, int64_t b, const char *where)
{
    const int64_t difference = gs_rules_wrapping_sub(a, b);
    return gs_rules_whole_if(node, ((a ^ b) & (a ^ difference)) >= 0, difference, where);
}

static inline int64_t gs_rules_whole_mul(gs_rules_node_t *node, int64_t a, int64_t b, const char *where)
{
    if (gs_rules_is_i32(a) && gs_rules_is_i32(b)) {
        return (int64_t)(int32_t)a * (int32_t)b;
    }
    const uint64_t most = (uint64_t)INT64_MAX + ((a < 0) != (b < 0));
    const bool fits = b == 0 || gs_rules_whole_size(a) <= most / gs_rules_whole_size(b);
    return gs_rules_whole_if(node, fits, gs_rules_wrapping_mul(a, b), where);
}

static inline int64_t gs_rules_whole_divisor(gs_rules_node_t *node, int64_t a, const char *where)
{
    if (a == 0) {
        gs_rules_fail(node, GS_RULES_FAULT_ZERO, where);
    }
    return a == 0 ? 1 : a;
}

static inline uint32_t gs_rules_divisor(gs_rules_node_t *node, uint32_t a, const char *where)
{
    return (uint32_t)gs_rules_whole_divisor(node, a, where);
}

/* a / b rounded down, modulo 2^64. It needs b != 0. */
static inline int64_t gs_rules_whole_quotient(int64_t a, int64_t b)
{
    const bool is_negative = a != 0 && (a < 0) != (b < 0);
    const uint64_t x = gs_rules_whole_size(a) - is_negative, y = gs_rules_whole_size(b);
    const uint64_t size = (x | y) <= UINT32_MAX ? (uint32_t)x / (uint32_t)y : x / y;
    return (int64_t)(is_negative ? ~size : size);
}

static inline int64_t gs_rules_whole_div(gs_rules_node_t *node, int64_t a, int64_t b, const char *where)
{
    b = gs_rules_whole_divisor(node, b, where);
    return gs_rules_whole_if(node, a != INT64_MIN || b != -1, gs_rules_whole_quotient(a, b), where);
}

/* As Python's, the remainder has the sign of the divisor. */
static inline int64_t gs_rules_whole_mod(gs_rules_node_t *node, int64_t a, int64_t b, const char *where)
{
    b = gs_rules_whole_divisor(node, b, where);
    return gs_rules_wrapping_sub(a, gs_rules_wrapping_mul(gs_rules_whole_quotient(a, b), b));
}

static inline int64_t gs_rules_whole_right(gs_rules_node_t *node, int64_t a, int64_t b, const char *where)
{
    return gs_rules_whole_if(node, b >= 0, a >> ((uint64_t)b < 63 ? b : 63), where);
}

static inline int64_t gs_rules_whole_left(gs_rules_node_t *node, int64_t a, int64_t b, const char *where)
{
    const int64_t shifted = gs_rules_wrapping_left(node, a, b, where);
    return gs_rules_whole_if(node, gs_rules_whole_right(node, shifted, b, where) == a, shifted, where);
}

static inline int64_t gs_rules_whole_power(gs_rules_node_t *node, int64_t base, int64_t exponent, const char *where)
{
    int64_t result = gs_rules_whole_if(node, exponent >= 0, 1, where);
    for (; exponent > 0; exponent >>= 1) {
        result = exponent & 1 ? gs_rules_whole_mul(node, result, base, where) : result;
        base = exponent > 1 ? gs_rules_whole_mul(node, base, base, where) : base;
    }
    return result;
}

static inline int64_t gs_rules_whole_magnitude(gs_rules_node_t *node, int64_t a, const char *where)
{
    return a < 0 ? gs_rules_whole_sub(node, 0, a, where) : a;
}

static inline int64_t gs_rules_whole_min(int64_t a, int64_t b)
{
    return b < a ? b : a;
}

static inline int64_t gs_rules_whole_max(int64_t a, int64_t b)
{
    return b > a ? b : a;
}

/* These three are faults unless their result is a u32. */
static inline uint32_t gs_rules_checked_add(gs_rules_node_t *node, uint32_t a, uint32_t b, const char *where)
{
    return (uint32_t)gs_rules_whole_if(node, a + b >= a, a + b, where);
}

static inline uint32_t gs_rules_checked_sub(gs_rules_node_t *node, uint32_t a, uint32_t b, const char *where)
{
    return (uint32_t)gs_rules_whole_if(node, a >= b, a - b, where);
}

static inline uint32_t gs_rules_checked_mul_div(gs_rules_node_t *node, uint32_t a, uint32_t b, uint32_t c,
                                                const char *where)
{
    return gs_rules_to_u32(node, (int64_t)((uint64_t)a * b / gs_rules_divisor(node, c, where)), where);
}

/* How many numbers a range has, or the greatest u32. */
static inline uint32_t gs_rules_distance(int64_t first, int64_t end)
{
    const uint64_t count = end > first ? (uint64_t)end - (uint64_t)first : 0;
    return count < UINT32_MAX ? (uint32_t)count : UINT32_MAX;
}

static inline uint32_t gs_rules_whole_count(int64_t end)
{
    return gs_rules_distance(0, end);
}

/* The position that an index names in an array of `count`, or one that no array has. */
static inline uint32_t gs_rules_from_end(int64_t index, uint32_t count)
{
    const uint64_t position = (uint64_t)(index < 0 ? index + count : index);
    return position >> 32 ? UINT32_MAX : (uint32_t)position;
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
