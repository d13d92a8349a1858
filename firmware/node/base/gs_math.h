/* Binary32 functions that give the same bits everywhere (SPEC.md 1). No libm. */
#ifndef GS_MATH_H
#define GS_MATH_H

#include <stdbool.h>

#include "gs_bytes.h"
#include "gs_spec.h"

#if defined(__FAST_MATH__)
#error "-ffast-math changes results: build without it (SPEC.md 1.1)"
#endif
#if defined(__FLT_EVAL_METHOD__) && __FLT_EVAL_METHOD__ != 0 && __FLT_EVAL_METHOD__ != 16
#error "floats are evaluated in a wider format: build for SSE (-mfpmath=sse -msse2) or another unit (SPEC.md 1.1)"
#endif

/* e^x: +0 below -87, +inf above 88, NaN for NaN; below 1 ulp of error. */
float gs_expf(float x);

/* Natural logarithm: -inf for x <= 0, +inf and NaN unchanged; below 1 ulp of error. */
float gs_logf(float x);

/* Correctly rounded square root; NaN for x < 0, -0 for -0. */
float gs_sqrtf(float x);

/* Nearest whole number, halves to even; |x| < 2^22. */
static inline float gs_rintf(float x)
{
    return (x + 12582912.0f) - 12582912.0f;
}

static inline float gs_absf(float x)
{
    return gs_float_of(gs_bits_of(x) & 0x7fffffffu);
}

static inline bool gs_is_finite(float x)
{
    return (gs_bits_of(x) & 0x7f800000u) != 0x7f800000u;
}

/* The three functions in place. exp and log have choices instead of ways out, so that loops of them become vectors. */

static inline float gs_exp(float x)
{
    const bool inside = x >= -87.0f && x <= 88.0f;
    const float t = inside ? x : 0.0f;
    /* The range keeps k in [-126, 127], so 2^k and the result are normal. */
    const float k = gs_rintf(t * GS_FMATH_LOG2E);
    const float r = (t - k * GS_FMATH_LN2_HI) - k * GS_FMATH_LN2_LO;
    const float p = (((GS_FMATH_E6 * r + GS_FMATH_E5) * r + GS_FMATH_E4) * r + GS_FMATH_E3) * r + GS_FMATH_E2;
    const float y = ((p * r) * r + r) + 1.0f;
    const float power = y * gs_float_of((uint32_t)((int32_t)k + 127) << 23);
    const float outside = x > 88.0f ? gs_float_of(0x7f800000u) : x < -87.0f ? 0.0f : x;
    return inside ? power : outside;
}

static inline float gs_log(float x)
{
    const bool subnormal = x < 0x1p-126f;
    /* Taking SQRT_HALF's bits off first makes the exponent step at SQRT_HALF instead of at 1. The difference may be
       negative: adding 128 steps keeps the shift unsigned, that is, defined. */
    const uint32_t bits = gs_bits_of(subnormal ? x * 0x1p23f : x);
    const uint32_t steps = (bits - gs_bits_of(GS_FMATH_SQRT_HALF) + (128u << 23)) >> 23;
    const float m = gs_float_of(bits - ((steps - 128u) << 23));
    const float e = (float)((int32_t)steps - (subnormal ? 151 : 128));
    const float f = m - 1.0f;
    const float s = f / (2.0f + f);
    const float z = s * s;
    const float q = z * (GS_FMATH_L1 + z * (GS_FMATH_L2 + z * (GS_FMATH_L3 + z * GS_FMATH_L4)));
    const float h = (0.5f * f) * f;
    const float y = e * GS_FMATH_LN2_HI - ((h - (s * (h + q) + e * GS_FMATH_LN2_LO)) - f);
    return x <= 0.0f ? gs_float_of(0xff800000u) : gs_is_finite(x) ? y : x;
}

static inline float gs_sqrt(float x)
{
    uint32_t mantissa = gs_bits_of(x) & 0x7fffffu;
    int32_t exponent = (int32_t)(gs_bits_of(x) >> 23 & 0xffu);
    if (x == 0.0f || x != x) {
        return x;
    }
    if (gs_bits_of(x) >> 31) {
        return gs_float_of(GS_CANONICAL_NAN);
    }
    if (exponent == 0xff) {
        return x;
    }
    if (exponent == 0) {
        for (exponent = 1; !(mantissa & 0x800000u); --exponent) {
            mantissa <<= 1;
        }
    }
    mantissa |= 0x800000u;
    exponent -= 127 + 23; /* x = mantissa * 2^exponent */

    /* Find the integer root, rounded, of `square` in [2^46, 2^48), whose exponent is even: it has 24 bits. Three steps of
       Newton's for 1 / sqrt (no division) leave at most a few units of error; what counts is decided in integers:
       (root + 1/2)^2 = root^2 + root + 1/4 is no integer, so there is no tie. */
    const int32_t shift = (exponent & 1) ? 23 : 24;
    const uint32_t square = mantissa << shift;                                     /* its low bits */
    const float approximate = (float)mantissa * (shift == 23 ? 0x1p23f : 0x1p24f); /* exact */
    const float half = 0.5f * approximate;
    float inverse = gs_float_of(0x5f3759dfu - (gs_bits_of(approximate) >> 1));
    for (int step = 0; step < 3; ++step) {
        inverse = inverse * (1.5f - half * inverse * inverse);
    }
    uint32_t root = (uint32_t)(approximate * inverse);
    /* The differences are far below 2^31, so their low 32 bits tell their signs. */
    while ((root * root + root - square) >> 31) {
        ++root;
    }
    while (!((root * root - root - square) >> 31)) {
        --root;
    }
    const int32_t result_exponent = (exponent - shift) / 2 + 127 + 23;
    /* Adding instead of or-ing carries a root of 2^24 into the exponent. */
    return gs_float_of(((uint32_t)(result_exponent - 1) << 23) + root);
}

#endif
