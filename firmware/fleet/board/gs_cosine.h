/* How alike two rows of feature bytes are (SPEC.md 15.13). */
#ifndef GS_COSINE_H
#define GS_COSINE_H

#include "gs_math.h"

/* Return the cosine between two rows, in which a byte of 128 stands for 0. It is 0 if a row has no length. */
static inline float gs_cosine_of_bytes(const uint8_t *a, const uint8_t *b, uint32_t count)
{
    int32_t both = 0;
    int32_t a_squared = 0;
    int32_t b_squared = 0;
    for (uint32_t i = 0; i < count; ++i) {
        const int32_t x = a[i] - 128;
        const int32_t y = b[i] - 128;
        both += x * y;
        a_squared += x * x;
        b_squared += y * y;
    }
    const float lengths = gs_sqrtf((float)a_squared * (float)b_squared);
    return lengths > 0.0f ? (float)both / lengths : 0.0f;
}

#endif
