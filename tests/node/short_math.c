/* Hold gs_short_math.h against the processor's own division and square root; print how many results differ. */
#include "gs_short_math.h"

#include <stdio.h>

static uint32_t differs(float found, float expected)
{
    return gs_bits_of(found) != gs_bits_of(expected) && (found == found || expected == expected);
}

static uint32_t quotient_differs(uint32_t a, uint32_t b)
{
    return differs(gs_short_divide(gs_float_of(a), gs_float_of(b)), gs_float_of(a) / gs_float_of(b));
}

int main(void)
{
    static const uint32_t mantissas[] = {0, 1, 7, 8, 0xff, 0x100, 0x400000, 0x555555, 0x7fff00, 0x7ffffe, 0x7fffff};
    const uint32_t count = sizeof mantissas / sizeof *mantissas;
    uint64_t random = 1;
    uint32_t wrong = 0;
    for (uint32_t bits = 0x3f000000; bits < 0x40000000; ++bits) { /* every mantissa, with an odd and an even exponent */
        wrong += differs(gs_short_sqrt(gs_float_of(bits)), __builtin_sqrtf(gs_float_of(bits)));
        random = random * 6364136223846793005u + 1442695040888963407u;
        wrong += quotient_differs((uint32_t)(random >> 32), bits) + quotient_differs(0x3fffffff, bits);
        /* This dividend makes the quotient lie next to a float, or next to the middle between two. */
        const double quotient = (double)(random >> 39 | 1u << 24) * 0x1p-24;
        wrong += quotient_differs(gs_bits_of((float)(quotient * gs_float_of(bits))), bits);
    }
    for (uint32_t i = 0; i < 512 * count; ++i) { /* every sign and exponent */
        const uint32_t a = i / count << 23 | mantissas[i % count];
        wrong += differs(gs_short_sqrt(gs_float_of(a)), __builtin_sqrtf(gs_float_of(a)));
        for (uint32_t k = 0; k < 512 * count; ++k) {
            wrong += quotient_differs(a, k / count << 23 | mantissas[k % count]);
        }
    }
    printf("%u\n", wrong);
    return 0;
}
