/* No product may be fused with a sum, whatever flags an application is built with. */
#if defined(__clang__)
#pragma STDC FP_CONTRACT OFF
#elif defined(__GNUC__)
#pragma GCC optimize("fp-contract=off", "no-tree-vectorize") /* gcc's vectors fuse complex products regardless */
#endif

#include "gs_signal_fft_float32.h"

#include "gs_inline.h"

#define TURNS_BY_ONE 1 /* for the signs of zeros */

typedef float sample_t;
typedef float value_t;

GS_INLINE float plus(float a, float b)
{
    return a + b;
}

GS_INLINE float minus(float a, float b)
{
    return a - b;
}

GS_INLINE float times(float a, float b)
{
    return a * b;
}

GS_INLINE float dot(float a, float b, float c, float d)
{
    return a * b + c * d;
}

GS_INLINE float cross(float a, float b, float c, float d)
{
    return a * b - c * d;
}

GS_INLINE float share(float x, int32_t terms)
{
    (void)terms;
    return x;
}

GS_INLINE float halved(float x)
{
    return x * 0.5f;
}

#include "gs_signal_fft_passes.h"

void gs_signal_rfft_float32(const gs_signal_fft_t *p, const float *in, float *out)
{
    transform(p, in, out);
}

void gs_signal_irfft_float32(const gs_signal_fft_t *p, const float *in, float *out)
{
    transform_back(p, in, out);
    const float size = (float)p->size;
    const float factor = 1.0f / size;
    const bool is_exact = (p->size & (p->size - 1)) == 0;
    for (uint32_t i = 0; i < p->frames * p->size; ++i) {
        out[i] = is_exact ? out[i] * factor : out[i] / size;
    }
}
