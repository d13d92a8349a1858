/* The functions of numpy that rules can apply to an element (SPEC.md 14.8): for the C that gossamer.rules writes. */
#ifndef GS_RULES_ELEMENTS_H
#define GS_RULES_ELEMENTS_H

#include "gs_rules_math.h"

#define GS_RULES_SIGN 0x80000000u /* of a float or a signed word */

/* Where an element lies in a matrix, or a position that no array has. */
static inline uint32_t gs_rules_position(uint32_t i, uint32_t j, uint32_t rows, uint32_t columns)
{
    return i < rows && j < columns ? i * columns + j : UINT32_MAX;
}

/* As numpy's: NaN wins. */
static inline float gs_rules_minimum(float a, float b)
{
    return b < a || b != b ? b : a;
}

static inline float gs_rules_maximum(float a, float b)
{
    return b > a || b != b ? b : a;
}

static inline float gs_rules_sign(float x)
{
    return x > 0.0f ? 1.0f : x < 0.0f ? -1.0f : x == 0.0f ? 0.0f : x;
}

static inline float gs_rules_with_sign(float x, float of)
{
    return gs_float_of(gs_bits_of(gs_absf(x)) | (gs_bits_of(of) & GS_RULES_SIGN));
}

/* From 2^23 on, all floats are whole. Below that, adding it rounds the fraction away. */
static inline float gs_rules_rint(float x)
{
    const float size = gs_absf(x);
    return size < 0x1p23f ? gs_rules_with_sign((size + 0x1p23f) - 0x1p23f, x) : x;
}

static inline float gs_rules_floor(float x)
{
    const float nearest = gs_rules_rint(x);
    return nearest > x ? nearest - 1.0f : nearest;
}

static inline float gs_rules_ceil(float x)
{
    const float nearest = gs_rules_rint(x);
    return nearest < x ? gs_rules_with_sign(nearest + 1.0f, x) : nearest;
}

/* Squaring is exact where the power is representable, but its error grows with the exponent. */
static inline float gs_rules_power(float x, float y)
{
    const float size = gs_absf(y);
    const bool is_whole = gs_rules_rint(y) == y;
    if (y == 0.5f) {
        return gs_sqrtf(x);
    }
    if (is_whole && size <= 64.0f) {
        float result = 1.0f;
        for (uint32_t exponent = (uint32_t)size; exponent != 0; exponent >>= 1, x *= x) {
            result = exponent & 1u ? result * x : result;
        }
        return y < 0.0f ? 1.0f / result : result;
    }
    if (x < 0.0f && !is_whole && gs_is_finite(x)) {
        return gs_float_of(GS_CANONICAL_NAN);
    }
    const float result = gs_absf(x) == 1.0f ? 1.0f : gs_expf(y * gs_logf(gs_absf(x)));
    return x < 0.0f && is_whole && size < 0x1p24f && (uint32_t)size % 2 == 1 ? -result : result;
}

/* Exact for the powers of two from 2^-64 to 2^64, so that int(log2(n)) is right. */
static inline float gs_rules_log2(float x)
{
    const float near = gs_logf(x) * GS_FMATH_LOG2E;
    return gs_rules_power(2.0f, gs_rules_rint(near)) == x ? gs_rules_rint(near) : near;
}

/* The quotient undoes the rounding of 1 + x. */
static inline float gs_rules_log1p(float x)
{
    const float total = 1.0f + x;
    return total == 1.0f || x == gs_float_of(0x7f800000u) ? x : gs_logf(total) * (x / (total - 1.0f));
}

/* The layer TANH of SPEC.md 3.4. Its header needs those of a model, which the C of rules does not know. */
static inline float gs_rules_tanh(float x)
{
    const float z = x * x, power = gs_expf(-2.0f * gs_absf(x)), far = (1.0f - power) / (1.0f + power);
    return gs_absf(x) < 0.5f ? x * ((10.0f * z + 105.0f) / ((z + 45.0f) * z + 105.0f)) : x < 0.0f ? -far : far;
}

/* The sine of |x| plus so many quarter turns, by Taylor's series around the nearest quarter turn. Pi / 2 is split into
   three parts, the first two so short that their products are exact up to the limit. Beyond that, the result is NaN. */
static inline float gs_rules_wave(float x, uint32_t turns)
{
    const float size = gs_absf(x);
    if (!(size <= 8192.0f)) {
        return gs_float_of(GS_CANONICAL_NAN);
    }
    const float quarters = gs_rules_rint(size * 0x1.45f306p-1f);
    const float r = ((size - quarters * 0x1.92p0f) - quarters * 0x1.fb4p-12f) - quarters * 0x1.4442d2p-24f;
    const float z = r * r;
    const uint32_t quadrant = (uint32_t)quarters + turns;
    const float sine = r * (1.0f - z / 6.0f * (1.0f - z / 20.0f * (1.0f - z / 42.0f * (1.0f - z / 72.0f))));
    const float cosine =
        1.0f - z / 2.0f * (1.0f - z / 12.0f * (1.0f - z / 30.0f * (1.0f - z / 56.0f * (1.0f - z / 90.0f))));
    const float found = quadrant & 1u ? cosine : sine;
    return quadrant & 2u ? -found : found;
}

static inline float gs_rules_sin(float x)
{
    return gs_bits_of(x) & GS_RULES_SIGN ? -gs_rules_wave(x, 0) : gs_rules_wave(x, 0);
}

static inline float gs_rules_cos(float x)
{
    return gs_rules_wave(x, 1);
}

/* By Taylor's series of the arcsine, whose argument the half-angle formula keeps within 1/2. */
static inline float gs_rules_arccos(float x)
{
    const float pi = 0x1.921fb6p1f;
    const bool is_small = gs_absf(x) <= 0.5f;
    const float t = is_small ? x : gs_sqrtf((1.0f - gs_absf(x)) / 2.0f);
    float series = 1.0f;
    for (int k = 19; k > 0; k -= 2) {
        series = 1.0f + (float)(k * k) / (float)((k + 1) * (k + 2)) * (t * t) * series;
    }
    const float angle = t * series;
    return is_small ? pi / 2.0f - angle : x < 0.0f ? pi - 2.0f * angle : 2.0f * angle;
}

#endif
