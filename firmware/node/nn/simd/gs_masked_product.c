#include "gs_masked_product.h"

#include "../../base/gs_bytes.h"
#include "gs_lanes.h"

#if GS_LANES > 1

#define MODERATE_BITS ((127u + 28u) << 23)

#if defined(GS_NO_UNROLLING) || defined(__clang__)
#define UNROLL_A_LITTLE
#else
#define UNROLL_A_LITTLE _Pragma("GCC unroll 4")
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

/* With stores by memcpy, gcc would keep the last sum of a row in memory. */
typedef gs_lanes_t unaligned_t __attribute__((aligned(4), may_alias));

GS_INLINE void finish_row(const gs_masked_product_t *p, float *c, const gs_lanes_t *sum, const uint32_t vectors)
{
    const uint32_t rest = p->columns % GS_LANES;
    const gs_lanes_t last = sum[vectors - 1];
    unaligned_t *row = (unaligned_t *)c;
    if (p->rate) {
        const float rate = *p->rate;
        EACH_SUM(vectors - 1) row[v] -= rate * sum[v];
    } else {
        EACH_SUM(vectors - 1) row[v] = sum[v];
    }
    c += (vectors - 1) * GS_LANES;
    if (rest) {
        float sums[GS_LANES];
        *(unaligned_t *)sums = last;
        gs_masked_finish(c, sums, rest, p->rate);
    } else {
        *(unaligned_t *)c = p->rate ? gs_lanes_load(c) - *p->rate * last : last;
    }
}

GS_INLINE void add_terms(const gs_masked_product_t *p, uint64_t mask, const size_t *a,
                         gs_lanes_t sum[][GS_MASKED_VECTORS], const uint32_t vectors, const bool has_bytes)
{
    const uint8_t *bytes = p->a.elements;
    const float *floats = p->a.elements;
    for (; mask; mask &= mask - 1) {
        const size_t k = (size_t)__builtin_ctzll(mask);
        const float *b = p->b + k * p->b_term;
        __asm__("" : "+r"(b)); /* Otherwise gcc keeps an address for each vector, and runs out of registers. */
        GS_UNROLL for (uint32_t y = 0; y < gs_masked_rows_together(vectors); ++y)
        {
            const float factor = has_bytes ? p->a.table[(bytes + a[y])[k * p->a.term]] : (floats + a[y])[k * p->a.term];
            EACH_SUM(vectors) sum[y][v] = sum[y][v] + gs_lanes_load(b + v * GS_LANES) * factor;
        }
    }
}

/* Each addition waits for the one before it. So narrow rows go `together`, with the terms that any of them needs. */
GS_INLINE void masked_rows(const gs_masked_product_t *product, const uint32_t vectors)
{
    const gs_masked_product_t p = *product; /* No store to c can change a copy. */
    const uint32_t together = gs_masked_rows_together(vectors);
    const bool keeps_empty_rows = p.rate ? !p.start : p.start == p.c;
    for (size_t first = 0; first < p.rows; first += together) {
        size_t row[GS_MASKED_ROWS];
        uint64_t mask = 0;
        GS_UNROLL for (uint32_t y = 0; y < together; ++y)
        {
            row[y] = first + y < p.rows ? first + y : first;
            mask |= p.masks[row[y]];
        }
        if (!mask && keeps_empty_rows) {
            continue;
        }
        size_t a[GS_MASKED_ROWS];
        gs_lanes_t sum[GS_MASKED_ROWS][GS_MASKED_VECTORS];
        GS_UNROLL for (uint32_t y = 0; y < together; ++y)
        {
            a[y] = p.a.first + row[y] * p.a.row;
            EACH_SUM(vectors) sum[y][v] = (gs_lanes_t){0};
        }
        if (p.start) {
            GS_UNROLL for (uint32_t y = 0; y < together; ++y)
            {
                EACH_SUM(vectors) sum[y][v] = gs_lanes_load(p.start + row[y] * p.start_row + v * GS_LANES);
            }
        }
        if (p.a.table) {
            add_terms(&p, mask, a, sum, vectors, true);
        } else {
            add_terms(&p, mask, a, sum, vectors, false);
        }
        GS_UNROLL for (uint32_t y = 0; y < together; ++y)
        {
            if (y == 0 || first + y < p.rows) {
                finish_row(&p, p.c + (first + y) * p.c_row, sum[y], vectors);
            }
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

/* --- masks ------------------------------------------------------------------------------------------------------ */

/* The mask of GS_MASKED_TERMS consecutive floats. */
GS_INLINE uint64_t mask_of_floats(const float *a)
{
    uint64_t mask = 0;
    GS_UNROLL for (uint32_t k = 0; k < GS_MASKED_TERMS; k += GS_LANES)
    {
        const gs_lanes_mask_t is_nonzero = gs_lanes_load(a + k) != 0.0f;
        mask |= (uint64_t)gs_lanes_bits(&is_nonzero) << k;
    }
    return mask;
}

GS_INLINE uint64_t mask_of_bytes(const uint8_t *a)
{
    uint64_t zeros = 0;
#ifdef __SSE2__
    typedef char sixteen_t __attribute__((vector_size(16), aligned(1), may_alias));
    GS_UNROLL for (uint32_t k = 0; k < GS_MASKED_TERMS; k += 16)
    {
        zeros |= (uint64_t)(uint32_t)__builtin_ia32_pmovmskb128((sixteen_t)(*(const sixteen_t *)(a + k) == 0)) << k;
    }
#else
    const uint64_t low = 0x7f7f7f7f7f7f7f7fu;
    for (uint32_t k = 0; k < GS_MASKED_TERMS; k += 8) {
        uint64_t word;
        memcpy(&word, a + k, sizeof word);
        const uint64_t tops = ~(((word & low) + low) | word | low); /* the top bit of each byte that is 0 */
        zeros |= (tops * 0x0002040810204081u) >> 56 << k;           /* The product gathers them in its top byte. */
    }
#endif
    return ~zeros;
}

/* The masks of GS_LANES consecutive rows of floats. Each lane collects 32 bits at a time. */
GS_INLINE void masks_of_float_columns(const float *a, size_t stride, uint32_t terms, uint64_t *masks)
{
    typedef uint32_t bits_t __attribute__((vector_size(4 * GS_LANES)));
    uint32_t halves[2][GS_LANES];
    for (uint32_t half = 0; half < 2; ++half) {
        bits_t bits = {0};
        for (uint32_t k = terms < 32 * half + 32 ? terms : 32 * half + 32; k-- > 32 * half;) {
            bits = bits + bits - (bits_t)(gs_lanes_load(a + k * stride) != 0.0f);
        }
        memcpy(halves[half], &bits, sizeof bits);
    }
    GS_SIDE_BY_SIDE for (uint32_t i = 0; i < GS_LANES; ++i)
    {
        masks[i] = halves[0][i] | (uint64_t)halves[1][i] << 32;
    }
}

/* The same for 4 * GS_LANES rows of bytes, with 8 bits at a time. */
GS_INLINE void masks_of_byte_columns(const uint8_t *a, size_t stride, uint32_t terms, uint8_t *restrict masks)
{
    typedef uint8_t bits_t __attribute__((vector_size(4 * GS_LANES), aligned(1), may_alias));
    uint8_t eighths[8][4 * GS_LANES];
    GS_UNROLL for (uint32_t eighth = 0; eighth < 8; ++eighth)
    {
        bits_t bits = {0};
        for (uint32_t k = terms < 8 * eighth + 8 ? terms : 8 * eighth + 8; k-- > 8 * eighth;) {
            bits = bits + bits - (bits_t)(*(const bits_t *)(a + k * stride) != 0);
        }
        *(bits_t *)eighths[eighth] = bits;
    }
    GS_SIDE_BY_SIDE for (size_t i = 0; i < 4 * GS_LANES; ++i)
    {
        GS_UNROLL for (size_t eighth = 0; eighth < 8; ++eighth)
        {
            masks[8 * i + eighth] = eighths[eighth][i];
        }
    }
}

void gs_write_masks(const gs_factors_t *factors, uint32_t rows, uint32_t terms, bool skips, uint64_t *masks)
{
    const gs_factors_t a = *factors;
    const uint64_t all = terms < 64 ? ((uint64_t)1 << terms) - 1 : UINT64_MAX;
    const uint8_t *bytes = (const uint8_t *)a.elements + a.first;
    const float *floats = a.table ? NULL : (const float *)a.elements + a.first;
    if (!skips || a.term == 1) {
        for (size_t r = 0; r < rows; ++r) {
            masks[r] =
                !skips ? all : all & (a.table ? mask_of_bytes(bytes + r * a.row) : mask_of_floats(floats + r * a.row));
        }
    } else if (a.table) {
        for (size_t r = 0; r < rows; r += 4 * GS_LANES) {
            masks_of_byte_columns(bytes + r, a.term, terms, (uint8_t *)(masks + r));
        }
    } else {
        for (size_t r = 0; r < rows; r += GS_LANES) {
            masks_of_float_columns(floats + r, a.term, terms, masks + r);
        }
    }
}

bool gs_are_moderate(const float *numbers, size_t count)
{
    uint32_t greatest = 0;
    UNROLL_A_LITTLE for (size_t i = 0; i < count; ++i)
    {
        const uint32_t magnitude = gs_bits_of(numbers[i]) & 0x7fffffffu;
        greatest = magnitude > greatest ? magnitude : greatest;
    }
    return greatest < MODERATE_BITS;
}

#endif
