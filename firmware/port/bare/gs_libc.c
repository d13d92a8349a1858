/* What the compiler and the core take for granted. The compilers' own libraries are not linked: they are made for another
   processor, or for functions that pass arguments by register windows. */
#include <stdint.h>
#include <string.h>

#include "gs_bytes.h"
#include "gs_double.h"

/* The compiler calls this for the upper half of a product, which the emulated processor has no instruction for. Each
   partial product fits 32 bits. */
uint64_t __umulsidi3(uint32_t a, uint32_t b);
uint64_t __umulsidi3(uint32_t a, uint32_t b)
{
    const uint32_t low = (a & 0xFFFF) * (b & 0xFFFF);
    const uint32_t cross = (a >> 16) * (b & 0xFFFF);
    const uint32_t other = (a & 0xFFFF) * (b >> 16);
    const uint32_t middle = (low >> 16) + (cross & 0xFFFF) + (other & 0xFFFF);
    const uint32_t high = (a >> 16) * (b >> 16) + (cross >> 16) + (other >> 16) + (middle >> 16);
    return (uint64_t)high << 32 | (middle << 16 | (low & 0xFFFF));
}

/* 64-bit shifts by 0 to 63 bits, which the compiler calls where it takes code to be cold. */
uint64_t __ashldi3(uint64_t a, int bits);
uint64_t __ashldi3(uint64_t a, int bits)
{
    const uint32_t low = (uint32_t)a;
    const uint32_t high = (uint32_t)(a >> 32);
    if (bits >= 32) {
        return (uint64_t)(low << (bits - 32)) << 32;
    }
    return bits == 0 ? a : (uint64_t)(high << bits | low >> (32 - bits)) << 32 | low << bits;
}

uint64_t __lshrdi3(uint64_t a, int bits);
uint64_t __lshrdi3(uint64_t a, int bits)
{
    const uint32_t low = (uint32_t)a;
    const uint32_t high = (uint32_t)(a >> 32);
    if (bits >= 32) {
        return high >> (bits - 32);
    }
    return bits == 0 ? a : (uint64_t)(high >> bits) << 32 | (low >> bits | high << (32 - bits));
}

int64_t __ashrdi3(int64_t a, int bits);
int64_t __ashrdi3(int64_t a, int bits)
{
    return (int64_t)(a < 0 ? ~__lshrdi3(~(uint64_t)a, bits) : __lshrdi3((uint64_t)a, bits));
}

/* 64-bit division: a bit at a time, from the first that can be set. */
uint64_t __udivmoddi4(uint64_t a, uint64_t b, uint64_t *rest);
uint64_t __udivmoddi4(uint64_t a, uint64_t b, uint64_t *rest)
{
    uint64_t quotient = 0;
    if ((a | b) >> 32 == 0) {
        quotient = (uint32_t)a / (uint32_t)b;
        a = (uint32_t)a % (uint32_t)b;
    } else if (a >= b) {
        for (int bit = __builtin_clzll(b) - __builtin_clzll(a); bit >= 0; --bit) {
            if (a >= b << bit) {
                a -= b << bit;
                quotient |= (uint64_t)1 << bit;
            }
        }
    }
    if (rest) {
        *rest = a;
    }
    return quotient;
}

uint64_t __udivdi3(uint64_t a, uint64_t b);
uint64_t __udivdi3(uint64_t a, uint64_t b)
{
    return __udivmoddi4(a, b, NULL);
}

uint64_t __umoddi3(uint64_t a, uint64_t b);
uint64_t __umoddi3(uint64_t a, uint64_t b)
{
    uint64_t rest;
    (void)__udivmoddi4(a, b, &rest);
    return rest;
}

#define SIGN 0x80000000u
#define ENDLESS 0x7F800000u
#define NO_NUMBER 0x7FC00000u
#define ONE_MANTISSA 0x00800000u /* the bit that stands for itself, and the least exponent */

/* Returns the mantissa, and takes what it was shifted by from the exponent. */
static uint32_t whole_mantissa(uint32_t bits, int32_t *exponent)
{
    if (bits >= ONE_MANTISSA) {
        *exponent += (int32_t)(bits >> 23);
        return (bits & (ONE_MANTISSA - 1)) | ONE_MANTISSA;
    }
    const int shift = __builtin_clz(bits) - 8;
    *exponent += 1 - shift;
    return bits << shift;
}

/* Division, rounded to the nearest, ties to even: the floating-point unit has but steps towards it. */
float __divsf3(float a, float b);
float __divsf3(float a, float b)
{
    const uint32_t sign = (gs_bits_of(a) ^ gs_bits_of(b)) & SIGN;
    const uint32_t x = gs_bits_of(a) & ~SIGN;
    const uint32_t y = gs_bits_of(b) & ~SIGN;
    if (x > ENDLESS || y > ENDLESS || (x == y && (x == 0 || x == ENDLESS))) {
        return gs_float_of(NO_NUMBER);
    }
    if (x == 0 || y == ENDLESS) {
        return gs_float_of(sign);
    }
    if (y == 0 || x == ENDLESS) {
        return gs_float_of(sign | ENDLESS);
    }
    int32_t below = 0;
    int32_t exponent = 127;
    const uint32_t divisor = whole_mantissa(y, &below);
    uint32_t rest = whole_mantissa(x, &exponent);
    exponent -= below;
    if (rest < divisor) {
        rest <<= 1;
        exponent -= 1;
    }
    rest -= divisor;
    uint32_t quotient = 1; /* then 24 bits more, the last of which rounds */
    for (int i = 0; i < 3; ++i) {
        rest <<= 8;
        quotient = quotient << 8 | rest / divisor;
        rest %= divisor;
    }
    if (exponent >= 255) {
        return gs_float_of(sign | ENDLESS);
    }
    uint32_t found = (uint32_t)(exponent - 1) << 23;
    if (exponent <= 0) { /* subnormal */
        const int32_t shift = exponent > -25 ? 1 - exponent : 26;
        rest |= quotient & ((1u << shift) - 1);
        quotient >>= shift;
        found = 0;
    }
    found += quotient >> 1;
    return gs_float_of(sign | (found + (quotient & 1 & (found | (rest != 0)))));
}

/* From a number that is not negative and fits. */
uint64_t __fixunssfdi(float x);
uint64_t __fixunssfdi(float x)
{
    const uint32_t bits = gs_bits_of(x);
    const uint32_t mantissa = (bits & (ONE_MANTISSA - 1)) | ONE_MANTISSA;
    const int32_t exponent = (int32_t)(bits >> 23) - 150;
    return exponent >= 0 ? (uint64_t)mantissa << exponent : exponent > -24 ? mantissa >> -exponent : 0;
}

/* The compiler must not turn these loops into calls of what they define. */
#define PLAIN __attribute__((optimize("no-tree-loop-distribute-patterns")))

PLAIN void *memcpy(void *restrict to, const void *restrict from, size_t count)
{
    uint8_t *a = to;
    const uint8_t *b = from;
    if ((((uintptr_t)a | (uintptr_t)b) & 3) == 0) {
        for (; count >= 4; count -= 4, a += 4, b += 4) {
            *(uint32_t *)(void *)a = *(const uint32_t *)(const void *)b;
        }
    }
    while (count-- > 0) {
        *a++ = *b++;
    }
    return to;
}

PLAIN void *memmove(void *to, const void *from, size_t count)
{
    uint8_t *a = to;
    const uint8_t *b = from;
    if (a <= b || a >= b + count) {
        return memcpy(to, from, count);
    }
    while (count-- > 0) {
        a[count] = b[count];
    }
    return to;
}

PLAIN void *memset(void *to, int value, size_t count)
{
    uint8_t *a = to;
    const uint32_t word = (uint8_t)value * 0x01010101u;
    if (((uintptr_t)a & 3) == 0) {
        for (; count >= 4; count -= 4, a += 4) {
            *(uint32_t *)(void *)a = word;
        }
    }
    while (count-- > 0) {
        *a++ = (uint8_t)value;
    }
    return to;
}

PLAIN int memcmp(const void *a, const void *b, size_t count)
{
    const uint8_t *x = a;
    const uint8_t *y = b;
    for (; count > 0; --count, ++x, ++y) {
        if (*x != *y) {
            return *x < *y ? -1 : 1;
        }
    }
    return 0;
}

PLAIN void *memchr(const void *bytes, int value, size_t count)
{
    for (const uint8_t *at = bytes; count > 0; --count, ++at) {
        if (*at == (uint8_t)value) {
            return (void *)(uintptr_t)at;
        }
    }
    return NULL;
}
