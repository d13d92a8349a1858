#include "gs_terms.h"

#if defined(GS_PARTS) && GS_TUNED /* a part of gs_product.c */

/* Fewer than four sums would wait for each other, so 10 columns are 5 and 5, not 8 and 2. */
void gs_terms_sum(const gs_terms_sums_t *sums, gs_terms_t terms)
{
    uint32_t first = 0;
    do {
        const uint32_t left = sums->columns - first;
        if (left == 8 || left > 10) {
            gs_terms_sum_columns(sums, terms, first, 8);
            first += 8;
        } else if (left >= 5) {
            gs_terms_sum_columns(sums, terms, first, 5);
            first += 5;
        } else if (left == 4) {
            gs_terms_sum_columns(sums, terms, first, 4);
            first += 4;
        } else if (left >= 2) {
            gs_terms_sum_columns(sums, terms, first, 2);
            first += 2;
        } else {
            gs_terms_sum_columns(sums, terms, first, 1);
            first += 1;
        }
    } while (first < sums->columns);
}

GS_INLINE void add_rows(float *matrix, uint32_t width, const gs_term_t *terms, const uint32_t rows, gs_terms_t columns)
{
    float *row[GS_LOOP_ROWS];
    float scale[GS_LOOP_ROWS];
    GS_UNROLL for (uint32_t i = 0; i < GS_LOOP_ROWS; ++i)
    {
        row[i] = gs_loop_to(matrix, (size_t)terms[i < rows ? i : 0].at_bytes * width);
        scale[i] = terms[i < rows ? i : 0].factor;
    }
    gs_loop_outer(row, scale, rows, columns.first, columns.count);
}

void gs_terms_outer(float *matrix, uint32_t width, gs_terms_t rows, gs_terms_t columns)
{
    for (; rows.count >= GS_LOOP_ROWS; rows.count -= GS_LOOP_ROWS, rows.first += GS_LOOP_ROWS) {
        add_rows(matrix, width, rows.first, GS_LOOP_ROWS, columns);
    }
    if (rows.count == 1) {
        add_rows(matrix, width, rows.first, 1, columns);
    } else if (rows.count == 2) {
        add_rows(matrix, width, rows.first, 2, columns);
    } else if (rows.count == 3) {
        add_rows(matrix, width, rows.first, 3, columns);
    }
}

bool gs_terms_may_skip(const gs_layer_t *layer, const float *w)
{
    for (uint32_t o = 0; o < gs_layer_biases(layer); ++o) {
        if (gs_bits_of(w[layer->weights + o]) == 0x80000000u) {
            return false;
        }
    }
    return gs_loop_are_finite(w, layer->weights);
}

uint32_t gs_terms_density(const float *x, uint32_t count)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < count; ++i) {
        found += gs_bits_of(x[i]) << 1 != 0;
    }
    return (16 * found + count - 1) / count;
}

#endif
