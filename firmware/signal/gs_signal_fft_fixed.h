/* The arithmetic that gs_signal_fft_passes.h asks for, in fixed point. A file first defines sample_t, and product_t of
   twice its bits. */
#ifndef GS_SIGNAL_FFT_FIXED_H
#define GS_SIGNAL_FFT_FIXED_H

#include <stdint.h>

#include "gs_inline.h"

#define FRACTION_BITS (8 * sizeof(sample_t) - 1)
#define ONE ((product_t)1 << FRACTION_BITS)
#define TURNS_BY_ONE 0 /* a share is below ONE / 2: times ONE - 1 it rounds to itself */

typedef int32_t value_t;

GS_INLINE value_t plus(value_t a, value_t b)
{
    return (value_t)((uint32_t)a + (uint32_t)b);
}

GS_INLINE value_t minus(value_t a, value_t b)
{
    return (value_t)((uint32_t)a - (uint32_t)b);
}

GS_INLINE value_t rounded(product_t x)
{
    return (value_t)((x + ONE / 2) >> FRACTION_BITS);
}

GS_INLINE value_t times(value_t a, value_t b)
{
    return rounded((product_t)a * b);
}

GS_INLINE value_t dot(value_t a, value_t b, value_t c, value_t d)
{
    return rounded((product_t)a * b + (product_t)c * d);
}

GS_INLINE value_t cross(value_t a, value_t b, value_t c, value_t d)
{
    return rounded((product_t)a * b - (product_t)c * d);
}

GS_INLINE value_t share(value_t x, int32_t terms)
{
    return rounded((product_t)x * ((value_t)(ONE - 1) / terms));
}

GS_INLINE value_t halved(value_t x)
{
    return x >> 1;
}

#endif
