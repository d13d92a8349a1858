#include "gs_masked_product.h"

#include "../../base/gs_bytes.h"
#include "gs_lanes.h"

#if GS_LANES > 1

#define MODERATE_BITS ((127u + 28u) << 23)

/* GS_UNROLL stops at 8 with gcc. */
#if defined(GS_NO_UNROLLING) || defined(__clang__)
#define EACH_SUM(count) GS_UNROLL for (uint32_t v = 0; v < (count); ++v)
#else
#define EACH_SUM(count) _Pragma("GCC unroll 13") for (uint32_t v = 0; v < (count); ++v)
#endif

__attribute__((noinline)) void gs_masked_finish(float *c, const float *sums, uint32_t count, const float *rate)
{
    if (!rate) {
        gs_lanes_copy(c, sums, count);
        return;
    }
    GS_SIDE_BY_SIDE for (uint32_t i = 0; i < count; ++i)
    {
        c[i] = c[i] - *rate * sums[i];
    }
}

typedef gs_lanes_t unaligned_t __attribute__((aligned(4), may_alias));

GS_INLINE void masked_rows(const gs_masked_product_t *product, const uint32_t vectors)
{
    const gs_masked_product_t p = *product; /* No store to c can change a copy. */
    const uint32_t rest = p.columns % GS_LANES;
    const bool keeps_empty_rows = p.rate ? !p.start : p.start == p.c;
    for (size_t r = 0; r < p.rows; ++r) {
        uint64_t mask = p.masks[r];
        if (!mask && keeps_empty_rows) {
            continue;
        }
        const float *a = p.a + r * p.a_row;
        float *c = p.c + r * p.c_row;
        gs_lanes_t sum[GS_MASKED_VECTORS];
        EACH_SUM(vectors) sum[v] = (gs_lanes_t){0};
        if (p.start) {
            const float *start = p.start + r * p.start_row;
            EACH_SUM(vectors) sum[v] = gs_lanes_load(start + v * GS_LANES);
        }
        for (; mask; mask &= mask - 1) {
            const size_t k = (size_t)__builtin_ctzll(mask);
            const float factor = a[k * p.a_term];
            const float *b = p.b + k * p.b_term;
            __asm__("" : "+r"(b)); /* Otherwise gcc keeps an address for each vector, and runs out of registers. */
            EACH_SUM(vectors) sum[v] = sum[v] + gs_lanes_load(b + v * GS_LANES) * factor;
        }
        const gs_lanes_t last = sum[vectors - 1];
        if (p.rate) {
            const float rate = *p.rate;
            EACH_SUM(vectors - 1) sum[v] = gs_lanes_load(c + v * GS_LANES) - rate * sum[v];
        }
        EACH_SUM(vectors - 1) * (unaligned_t *)(c + v * GS_LANES) = sum[v];
        c += (vectors - 1) * GS_LANES;
        if (rest) {
            float sums[GS_LANES];
            *(unaligned_t *)sums = last;
            gs_masked_finish(c, sums, rest, p.rate);
        } else {
            const gs_lanes_t finished = p.rate ? gs_lanes_load(c) - *p.rate * last : last;
            *(unaligned_t *)c = finished;
        }
    }
}

void gs_masked_product(const gs_masked_product_t *product)
{
#define WIDTH(vectors) \
    case vectors: \
        masked_rows(product, vectors); \
        break
    switch ((product->columns + GS_LANES - 1) / GS_LANES) {
        WIDTH(1);
        WIDTH(2);
        WIDTH(3);
        WIDTH(4);
        WIDTH(5);
        WIDTH(6);
        WIDTH(7);
        WIDTH(8);
#if GS_MASKED_VECTORS > 8
        WIDTH(9);
        WIDTH(10);
        WIDTH(11);
        WIDTH(12);
        WIDTH(13);
#endif
    }
#undef WIDTH
}

static uint64_t lowest_bits(uint32_t count)
{
    return count < 64 ? ((uint64_t)1 << count) - 1 : UINT64_MAX;
}

/* The mask of GS_MASKED_TERMS consecutive factors. */
GS_INLINE uint64_t mask_of_row(const float *a)
{
    uint64_t mask = 0;
    GS_UNROLL for (uint32_t k = 0; k < GS_MASKED_TERMS; k += GS_LANES)
    {
        const gs_lanes_mask_t is_nonzero = gs_lanes_load(a + k) != 0.0f;
        mask |= (uint64_t)gs_lanes_bits(&is_nonzero) << k;
    }
    return mask;
}

/* For GS_LANES consecutive rows, the masks of the terms from `first` up to `end`, at most 32 of them. */
GS_INLINE void masks_of_columns(const float *a, size_t a_term, uint32_t first, uint32_t end, uint32_t masks[GS_LANES])
{
    typedef uint32_t bits_t __attribute__((vector_size(4 * GS_LANES)));
    bits_t bits = {0};
    for (uint32_t k = end; k-- > first;) {
        bits = bits + bits - (bits_t)(gs_lanes_load(a + k * a_term) != 0.0f);
    }
    memcpy(masks, &bits, sizeof bits);
}

void gs_masks_of_nonzeros(const float *a, size_t a_row, size_t a_term, uint32_t rows, uint32_t terms, uint64_t *masks)
{
    if (a_term == 1) {
        for (size_t r = 0; r < rows; ++r) {
            masks[r] = mask_of_row(a + r * a_row) & lowest_bits(terms);
        }
        return;
    }
    for (size_t r = 0; r < rows; r += GS_LANES) {
        uint32_t low[GS_LANES];
        uint32_t high[GS_LANES];
        masks_of_columns(a + r, a_term, 0, terms < 32 ? terms : 32, low);
        masks_of_columns(a + r, a_term, 32, terms, high);
        GS_SIDE_BY_SIDE for (uint32_t i = 0; i < GS_LANES; ++i)
        {
            masks[r + i] = low[i] | (uint64_t)high[i] << 32;
        }
    }
}

void gs_masks_of_all(uint32_t rows, uint32_t terms, uint64_t *masks)
{
    for (uint32_t r = 0; r < rows; ++r) {
        masks[r] = lowest_bits(terms);
    }
}

bool gs_are_moderate(const float *numbers, size_t count)
{
    uint32_t greatest = 0;
    for (size_t i = 0; i < count; ++i) {
        const uint32_t magnitude = gs_bits_of(numbers[i]) & 0x7fffffffu;
        greatest = magnitude > greatest ? magnitude : greatest;
    }
    return greatest < MODERATE_BITS;
}

#endif
