/* CRC-32 and SHA-256 by the processor's own instructions, where it has them: ahead of gs_crc.c and
   gs_sha256.c (-include). They change speed, never results. */
#ifndef GS_NATIVE_DIGEST_H
#define GS_NATIVE_DIGEST_H

#include <stddef.h>
#include <stdint.h>

#include "gs_inline.h"

#if defined(__clang__)
#define GS_UNROLL_16 _Pragma("clang loop unroll(full)")
#else
#define GS_UNROLL_16 _Pragma("GCC unroll 16")
#endif

#if defined(__PCLMUL__) && defined(__SSE4_1__)
#include <immintrin.h>

#define GS_CRC32_BULK gs_native_crc32_bulk

/* Multiply both halves of `low` by what shifts them to where `next` stands, and add that. */
GS_INLINE __m128i gs_native_fold(__m128i low, __m128i shift, __m128i next)
{
    const __m128i a = _mm_clmulepi64_si128(low, shift, 0x00);
    const __m128i b = _mm_clmulepi64_si128(low, shift, 0x11);
    return _mm_xor_si128(_mm_xor_si128(a, b), next);
}

#if defined(__VPCLMULQDQ__) && defined(__AVX512F__)
GS_INLINE __m512i gs_native_fold_wide(__m512i low, __m512i shift, __m512i next)
{
    const __m512i a = _mm512_clmulepi64_epi128(low, shift, 0x00);
    const __m512i b = _mm512_clmulepi64_epi128(low, shift, 0x11);
    return _mm512_xor_si512(_mm512_xor_si512(a, b), next);
}

/* Fold what follows the 64 bytes in `sum` to them, 256 bytes at a time; returns where it ends. */
GS_INLINE const __m128i *gs_native_fold_most(__m128i sum[4], const __m128i *block, const __m128i *end)
{
    const __m512i by_256 = _mm512_broadcast_i32x4(_mm_set_epi64x(0x01322d1430, 0x011542778a));
    const __m512i by_64 = _mm512_broadcast_i32x4(_mm_set_epi64x(0x01c6e41596, 0x0154442bd4));
    if (end - block < 12) {
        return block;
    }
    __m512i wide[4] = {_mm512_loadu_si512(sum)};
    GS_UNROLL for (int i = 1; i < 4; ++i, block += 4)
    {
        wide[i] = _mm512_loadu_si512(block);
    }
    for (; end - block >= 16; block += 16) {
        GS_UNROLL for (int i = 0; i < 4; ++i)
        {
            wide[i] = gs_native_fold_wide(wide[i], by_256, _mm512_loadu_si512(block + 4 * i));
        }
    }
    GS_UNROLL for (int i = 1; i < 4; ++i)
    {
        wide[i] = gs_native_fold_wide(wide[i - 1], by_64, wide[i]);
    }
    _mm512_storeu_si512(sum, wide[3]);
    return block;
}
#elif defined(__VPCLMULQDQ__) && defined(__AVX2__)
/* The same, 64 bytes at a time in two vectors. */
GS_INLINE const __m128i *gs_native_fold_most(__m128i sum[4], const __m128i *block, const __m128i *end)
{
    const __m256i by_64 = _mm256_broadcastsi128_si256(_mm_set_epi64x(0x01c6e41596, 0x0154442bd4));
    __m256i wide[2] = {_mm256_set_m128i(sum[1], sum[0]), _mm256_set_m128i(sum[3], sum[2])};
    for (; end - block >= 4; block += 4) {
        GS_UNROLL for (int i = 0; i < 2; ++i)
        {
            const __m256i a = _mm256_clmulepi64_epi128(wide[i], by_64, 0x00);
            const __m256i b = _mm256_clmulepi64_epi128(wide[i], by_64, 0x11);
            const __m256i next = _mm256_loadu_si256((const __m256i *)(const void *)(block + 2 * i));
            wide[i] = _mm256_xor_si256(_mm256_xor_si256(a, next), b);
        }
    }
    GS_UNROLL for (int i = 0; i < 2; ++i)
    {
        _mm256_storeu_si256((__m256i *)(void *)(sum + 2 * i), wide[i]);
    }
    return block;
}
#else
GS_INLINE const __m128i *gs_native_fold_most(__m128i sum[4], const __m128i *block, const __m128i *end)
{
    (void)sum;
    (void)end;
    return block;
}
#endif

/* Take as many bytes of data as are done in bulk into *crc (inverted); returns how many those are.
   Source: V. Gopal et al., Fast CRC Computation for Generic Polynomials Using PCLMULQDQ Instruction, Intel, 2009; the
   constants are those of the reflected polynomial 0xEDB88320. */
static inline size_t gs_native_crc32_bulk(uint32_t *crc, const uint8_t *data, size_t len)
{
    const __m128i by_64 = _mm_set_epi64x(0x01c6e41596, 0x0154442bd4);
    const __m128i by_16 = _mm_set_epi64x(0x00ccaa009e, 0x01751997d0);
    const __m128i by_8 = _mm_set_epi64x(0, 0x0163cd6124);
    const __m128i barrett = _mm_set_epi64x(0x01f7011641, 0x01db710641);
    const __m128i low_words = _mm_setr_epi32(~0, 0, ~0, 0);
    const __m128i *block = (const __m128i *)(const void *)data;
    const __m128i *const end = block + len / 16;
    if (block == end) {
        return 0;
    }
    __m128i all = _mm_xor_si128(_mm_loadu_si128(block++), _mm_cvtsi32_si128((int)*crc));
    if (end - block >= 3) {
        __m128i sum[4] = {all};
        GS_UNROLL for (int i = 1; i < 4; ++i)
        {
            sum[i] = _mm_loadu_si128(block++);
        }
        for (block = gs_native_fold_most(sum, block, end); end - block >= 4; block += 4) {
            GS_UNROLL for (int i = 0; i < 4; ++i)
            {
                sum[i] = gs_native_fold(sum[i], by_64, _mm_loadu_si128(block + i));
            }
        }
        all = sum[0];
        GS_UNROLL for (int i = 1; i < 4; ++i)
        {
            all = gs_native_fold(all, by_16, sum[i]);
        }
    }
    for (; block != end; ++block) {
        all = gs_native_fold(all, by_16, _mm_loadu_si128(block));
    }
    /* 128 bits to 64, those to 32 (Barrett). */
    all = _mm_xor_si128(_mm_srli_si128(all, 8), _mm_clmulepi64_si128(all, by_16, 0x10));
    all = _mm_xor_si128(_mm_srli_si128(all, 4), _mm_clmulepi64_si128(_mm_and_si128(all, low_words), by_8, 0x00));
    __m128i quotient = _mm_clmulepi64_si128(_mm_and_si128(all, low_words), barrett, 0x10);
    quotient = _mm_clmulepi64_si128(_mm_and_si128(quotient, low_words), barrett, 0x00);
    *crc = (uint32_t)_mm_extract_epi32(_mm_xor_si128(all, quotient), 1);
    return len / 16 * 16;
}
#endif

#if defined(__SHA__) && defined(__SSE4_1__)
#include <immintrin.h>

#define GS_SHA256_COMPRESS gs_native_sha256_compress

/* One block; `constants` are the 64 of FIPS 180-4. The instructions want the state as (a, b, e, f) and (c, d, g, h). */
static inline void gs_native_sha256_compress(uint32_t state[8], const uint8_t *block, const uint32_t constants[64])
{
    const __m128i big_endian = _mm_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203);
    const __m128i abcd = _mm_shuffle_epi32(_mm_loadu_si128((const __m128i *)(const void *)state), 0xb1);
    const __m128i efgh = _mm_shuffle_epi32(_mm_loadu_si128((const __m128i *)(const void *)(state + 4)), 0x1b);
    const __m128i abef_before = _mm_alignr_epi8(abcd, efgh, 8);
    const __m128i cdgh_before = _mm_blend_epi16(efgh, abcd, 0xf0);
    __m128i abef = abef_before;
    __m128i cdgh = cdgh_before;
    __m128i w[4];
    GS_UNROLL_16 for (int i = 0; i < 16; ++i)
    {
        __m128i *own = &w[i % 4];
        if (i < 4) {
            *own = _mm_shuffle_epi8(_mm_loadu_si128((const __m128i *)(const void *)(block + 16 * i)), big_endian);
        } else {
            const __m128i last = w[(i + 3) % 4];
            const __m128i sum =
                _mm_add_epi32(_mm_sha256msg1_epu32(*own, w[(i + 1) % 4]), _mm_alignr_epi8(last, w[(i + 2) % 4], 4));
            *own = _mm_sha256msg2_epu32(sum, last);
        }
        const __m128i k = _mm_loadu_si128((const __m128i *)(const void *)(constants + 4 * i));
        const __m128i term = _mm_add_epi32(*own, k);
        cdgh = _mm_sha256rnds2_epu32(cdgh, abef, term);
        abef = _mm_sha256rnds2_epu32(abef, cdgh, _mm_shuffle_epi32(term, 0x0e));
    }
    abef = _mm_shuffle_epi32(_mm_add_epi32(abef, abef_before), 0x1b);
    cdgh = _mm_shuffle_epi32(_mm_add_epi32(cdgh, cdgh_before), 0xb1);
    _mm_storeu_si128((__m128i *)(void *)state, _mm_blend_epi16(abef, cdgh, 0xf0));
    _mm_storeu_si128((__m128i *)(void *)(state + 4), _mm_alignr_epi8(cdgh, abef, 8));
}
#endif

#endif
