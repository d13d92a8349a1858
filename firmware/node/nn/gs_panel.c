#include "gs_panel.h"

#include <string.h>

#include "../base/gs_inline.h"

#if GS_LANES == 1

#if defined(__XTENSA__) && __XCHAL_HAVE_LOOPS && __XCHAL_HAVE_FP
#include "esp32s3/gs_panel_xtensa.h"
#else

/* Distances are bytes here, as instructions take them. */
GS_INLINE float load(const float *from, size_t bytes)
{
    return *(const float *)(const void *)((const char *)from + bytes);
}

GS_INLINE void store(float *to, size_t bytes, float value)
{
    *(float *)(void *)((char *)to + bytes) = value;
}

/* Add a line's terms to sum[rows][columns], which is 2 x 4, 1 x 4, 4 x 2 or 4 x 1. */
GS_INLINE void add_terms(float *sum, const uint32_t rows, const uint32_t columns, const float *a, size_t a_r_bytes,
                         size_t a_k_bytes, const gs_panel_row_t *b, uint32_t terms)
{
    for (uint32_t k = 0; k < terms; ++k) {
        GS_UNROLL for (uint32_t s = 0; s < rows * columns; ++s)
        {
            sum[s] = sum[s] + b[k].column[s % columns] * load(a, s / columns * a_r_bytes + k * a_k_bytes);
        }
    }
}

#endif

/* Where the columns of a row are, in bytes. Those that are missing have the place of the last. */
GS_INLINE void find_columns(size_t step, uint32_t columns, size_t at[GS_PANEL_WIDTH])
{
    const size_t bytes = step * sizeof(float);
    const size_t last = (columns - 1) * bytes;
    at[0] = 0;
    at[1] = bytes < last ? bytes : last;
    at[2] = 2 * bytes < last ? 2 * bytes : last;
    at[3] = last;
}

void gs_panel_fill(gs_panel_row_t *panel, const float *from, size_t from_k, size_t from_i, uint32_t terms,
                   uint32_t columns)
{
    size_t at[GS_PANEL_WIDTH];
    find_columns(from_i, columns, at);
    for (uint32_t k = 0; k < terms; ++k) {
        const float *row = from + k * from_k;
        panel[k] = (gs_panel_row_t){{*row, load(row, at[1]), load(row, at[2]), load(row, at[3])}};
    }
}

GS_INLINE const void *behind(const void *place, size_t bytes)
{
    return (const char *)place + bytes;
}

/* Compute rows from `first` on in blocks, each held in registers over all terms; returns the first row that is left. */
GS_INLINE uint32_t add_blocks(const gs_panel_product_t *p, const size_t at[GS_PANEL_WIDTH], uint32_t first,
                              const uint32_t rows, const uint32_t columns)
{
    uint32_t blocks = (p->rows - first) / rows;
    if (blocks == 0) {
        return first;
    }
    const size_t a_r_bytes = p->a_r * sizeof(float);
    const size_t a_k_bytes = p->a_k * sizeof(float);
    const float *a = p->a + first * p->a_r;
    float *c = p->c + first * p->c_r;
    for (;; a = behind(a, rows * a_r_bytes), c += rows * p->c_r) {
        float sum[8];
        const float *from = c;
        GS_UNROLL for (uint32_t s = 0; s < rows * columns; ++s)
        {
            from += s > 0 && s % columns == 0 ? p->c_r : 0;
            sum[s] = s % columns ? load(from, at[s % columns]) : *from;
        }
        add_terms(sum, rows, columns, a, a_r_bytes, a_k_bytes, p->b, p->terms);
        for (uint32_t line = 0; line++ < p->more_lines;) {
            add_terms(sum, rows, columns, a + line * p->a_line, a_r_bytes, a_k_bytes, p->b + line * p->b_line,
                      p->terms);
        }
        GS_UNROLL for (uint32_t y = 0; y < rows; ++y)
        {
            float *to = c + y * p->c_r;
            /* Backwards, so that the last column overwrites what the missing ones put in its place. */
            GS_UNROLL for (uint32_t i = columns - 1; i > 0; --i)
            {
                store(to, at[i], sum[y * columns + i]);
            }
            *to = sum[y * columns];
        }
        if (--blocks == 0) {
            return p->rows / rows * rows;
        }
    }
}

void gs_panel_add(const gs_panel_product_t *p)
{
    size_t at[GS_PANEL_WIDTH];
    uint32_t r = 0;
    find_columns(p->c_i, p->columns, at);
    if (p->columns <= 2) {
        r = p->columns == 1 ? add_blocks(p, at, r, 4, 1) : add_blocks(p, at, r, 4, 2);
    }
    add_blocks(p, at, r, 2, GS_PANEL_WIDTH);
    if (p->rows % 2) {
        add_blocks(p, at, p->rows - 1, 1, GS_PANEL_WIDTH);
    }
}

void gs_panel_add_strips(gs_panel_product_t *p, const float *a, const float *b, size_t b_k, size_t b_i, uint32_t terms,
                         gs_panel_row_t *panel)
{
    p->b = panel;
    for (uint32_t k = 0; k < terms; k += GS_PANEL_TERMS) {
        p->a = a + k * p->a_k;
        p->terms = gs_panel_next(terms, k, GS_PANEL_TERMS);
        gs_panel_fill(panel, b + k * b_k, b_k, b_i, p->terms, p->columns);
        gs_panel_add(p);
    }
}

#endif
