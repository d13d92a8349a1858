/* The kernel behind gs_conv_product.h. Two files instantiate it, so that dense layers need not wait for the compiler to
   optimize the instances of depthwise ones. */
#ifndef GS_CONV_KERNEL_H
#define GS_CONV_KERNEL_H

#include "gs_conv_product.h"
#include "gs_lanes.h"

#if GS_LANES > 1

#define LANES ((uint32_t)GS_LANES)

/* A row of a product. Rows do not depend on each other, so those of all samples at one place come together. */
typedef struct {
    uint32_t line;
    uint32_t place;
    uint32_t sample;
    size_t a_at;
    float *c;
} row_t;

GS_INLINE void next_row(const gs_conv_product_t *p, row_t *row)
{
    if (row->sample++ < p->more_row_samples) {
        row->a_at += p->a_r.sample;
        row->c += p->c_r.sample;
        return;
    }
    row->sample = 0;
    if (++row->place == p->rows) {
        row->place = 0;
        ++row->line;
    }
    row->a_at = row->line * p->a_r.line + row->place * p->a_r.next;
    row->c = p->c + row->line * p->c_r.line + row->place * p->c_r.next;
}

/* Write the first `count` lanes of each row's last vector. Inlined into every block, its branches would double the time
   that this file takes to compile. */
__attribute__((noinline)) static void put_ends(float *const *to, size_t at, const gs_lanes_t *ends, uint32_t rows,
                                               uint32_t count)
{
    for (uint32_t r = 0; r < rows; ++r) {
        if (count == LANES / 2) {
            memcpy(to[r] + at, &ends[r], sizeof ends[r] / 2);
        } else {
            gs_lanes_copy(to[r] + at, (const float *)&ends[r], count);
        }
    }
}

/* Compute `rows` rows of `vectors` * LANES columns, held in registers over all terms. */
GS_INLINE void conv_block(const gs_conv_product_t *p, const size_t *a_at, float *const *c, const uint32_t rows,
                          const uint32_t vectors, const bool each)
{
    gs_lanes_t sum[16];
    GS_UNROLL for (uint32_t r = 0; r < rows; ++r)
    {
        GS_UNROLL for (uint32_t v = 0; v < vectors; ++v)
        {
            sum[r * vectors + v] = gs_lanes_load((p->start ? p->start : c[r]) + v * LANES);
        }
    }
    const size_t a_turn = p->a_k.sample - (p->term_lines - 1) * p->a_k.line;
    const size_t b_turn = p->b_k.sample - (p->term_lines - 1) * p->b_k.line;
    size_t a_line = 0;
    size_t b_line = 0;
    for (uint32_t lines = p->term_lines, to_go = lines * (p->more_term_samples + 1); to_go > 0; --to_go) {
        const float *a = p->a + a_line;
        const float *b = p->b + b_line;
        const bool is_last = --lines == 0; /* of its sample */
        a_line += is_last ? a_turn : p->a_k.line;
        b_line += is_last ? b_turn : p->b_k.line;
        lines = is_last ? p->term_lines : lines;
        for (uint32_t k = p->terms; k > 0; --k) {
            gs_lanes_t right[2];
            GS_UNROLL for (uint32_t v = 0; v < vectors; ++v)
            {
                right[v] = gs_lanes_load_once(b + v * LANES);
            }
            GS_UNROLL for (uint32_t r = 0; r < rows; ++r)
            {
                GS_UNROLL for (uint32_t v = 0; v < vectors; ++v)
                {
                    const float *left = a + a_at[r];
                    const gs_lanes_t product = each ? right[v] * gs_lanes_load(left + v * LANES) : right[v] * *left;
                    sum[r * vectors + v] = sum[r * vectors + v] + product;
                }
            }
            a += p->a_k.next;
            b += p->b_k.next;
        }
    }
    if (p->gate) {
        GS_UNROLL for (uint32_t i = 0; i < rows * vectors; ++i)
        {
            sum[i] = GS_LANES_GATE(gs_lanes_load(c[i / vectors] + i % vectors * LANES), sum[i]);
        }
    }
    const uint32_t last = vectors - 1;
    const uint32_t rest = p->columns - last * LANES;
    gs_lanes_t ends[8];
    GS_UNROLL for (uint32_t r = 0; r < rows; ++r)
    {
        if (last > 0) {
            gs_lanes_put(c[r], &sum[r * vectors], LANES);
        }
    }
    if (rest >= LANES) {
        GS_UNROLL for (uint32_t r = 0; r < rows; ++r)
        {
            gs_lanes_put(c[r] + last * LANES, &sum[r * vectors + last], LANES);
        }
        return;
    }
    GS_UNROLL for (uint32_t r = 0; r < rows; ++r)
    {
        ends[r] = sum[r * vectors + last];
    }
    put_ends(c, last * LANES, ends, rows, rest);
}

/* The last two blocks share their rows evenly, since one of few rows waits for each of its sums. */
GS_INLINE void conv_blocks(const gs_conv_product_t *p, const uint32_t vectors, const bool each)
{
    const uint32_t most = vectors == 1 || LANES == 16 ? 8 : LANES == 8 ? 6 : 4; /* as many as there are registers for */
    row_t row = {.c = p->c};
    uint32_t rows;
    for (uint32_t left = (p->more_row_samples + 1) * p->row_lines * p->rows; left > 0; left -= rows) {
        size_t a_at[8];
        float *c[8];
        rows = left >= 2 * most ? most : left > most ? left / 2 : left;
        for (uint32_t r = 0; r < rows; ++r, next_row(p, &row)) {
            a_at[r] = row.a_at;
            c[r] = row.c;
            gs_lanes_expect_next(row.c);
        }
        switch (rows) {
        case 1:
            conv_block(p, a_at, c, 1, vectors, each);
            break;
        case 2:
            conv_block(p, a_at, c, 2, vectors, each);
            break;
        case 3:
            conv_block(p, a_at, c, 3, vectors, each);
            break;
        case 4:
            conv_block(p, a_at, c, 4, vectors, each);
            break;
        case 5:
            conv_block(p, a_at, c, 5, vectors, each);
            break;
        case 6:
            conv_block(p, a_at, c, 6, vectors, each);
            break;
        case 7:
            conv_block(p, a_at, c, 7, vectors, each);
            break;
        default:
            conv_block(p, a_at, c, 8, vectors, each);
            break;
        }
    }
}

/* gs_conv_multiply for a product with `each`. */
void gs_depthwise_multiply(const gs_conv_product_t *p);

#endif

#endif
