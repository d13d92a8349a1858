#include "gs_product.h"

#include <string.h>

#include "simd/gs_lanes.h"

#if GS_LANES > 1

#define LANES ((uint32_t)GS_LANES)

/* Compute `rows` rows of `vectors` * LANES outputs, held in registers over all terms. */
GS_INLINE void block(const gs_product_t *p, uint32_t r, const uint32_t rows, const uint32_t vectors)
{
    gs_lanes_t sum[GS_LANES >= 16 ? 16 : 12]; /* such vectors come with 32 registers */
    const float *a[8];
    const size_t c_r = p->c_r;
    float *c = p->c + r * c_r;
    GS_UNROLL for (uint32_t y = 0; y < rows; ++y)
    {
        a[y] = p->a + (r + y) * p->a_r;
        GS_UNROLL for (uint32_t x = 0; x < vectors; ++x)
        {
            sum[y * vectors + x] = gs_lanes_load(c + y * c_r + x * LANES);
        }
    }
    for (size_t k = 0; k < p->terms; ++k) {
        const float *b = p->b + k * p->b_k;
        gs_lanes_t right[2];
        GS_UNROLL for (uint32_t x = 0; x < vectors; ++x)
        {
            right[x] = gs_lanes_load_once(b + x * LANES);
        }
        GS_UNROLL for (uint32_t y = 0; y < rows; ++y)
        {
            GS_UNROLL for (uint32_t x = 0; x < vectors; ++x)
            {
                sum[y * vectors + x] = sum[y * vectors + x] + right[x] * a[y][k];
            }
        }
    }
    GS_UNROLL for (uint32_t y = 0; y < rows; ++y)
    {
        GS_UNROLL for (uint32_t x = 0; x < vectors; ++x)
        {
            gs_lanes_put(c + y * c_r + x * LANES, &sum[y * vectors + x], LANES);
        }
    }
}

GS_INLINE void blocks(const gs_product_t *p)
{
    uint32_t r = 0;
    if (p->width == GS_PANEL_COLUMNS) {
        for (; GS_LANES >= 16 && r + 8 <= p->rows; r += 8) {
            block(p, r, 8, 2);
        }
        for (; GS_LANES == 8 && r + 6 <= p->rows; r += 6) {
            block(p, r, 6, 2);
        }
        for (; r + 4 <= p->rows; r += 4) {
            block(p, r, 4, 2);
        }
        for (; r + 2 <= p->rows; r += 2) {
            block(p, r, 2, 2);
        }
        for (; r < p->rows; ++r) {
            block(p, r, 1, 2);
        }
        return;
    }
    for (; r + 8 <= p->rows; r += 8) {
        block(p, r, 8, 1);
    }
    for (; r + 2 <= p->rows; r += 2) {
        block(p, r, 2, 1);
    }
    for (; r < p->rows; ++r) {
        block(p, r, 1, 1);
    }
}

void gs_product_add(const gs_product_t *product)
{
    const gs_product_t p = *product; /* which no store to c can change */
    blocks(&p);
}

#endif
