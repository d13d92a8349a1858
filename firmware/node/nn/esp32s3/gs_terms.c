#include "gs_terms.h"

#include "gs_blocks.h"

#if GS_TUNED

/* Sum the next `columns`, a constant up to GS_LOOP_SUMS. Returns whether any are left, and then moves on to them. */
GS_INLINE bool sum_next(gs_terms_sums_t *sums, gs_terms_t terms, const uint32_t columns)
{
    float sum[GS_LOOP_SUMS] = {0.0f};
    GS_UNROLL for (uint32_t i = 0; i < columns; ++i)
    {
        sum[i] = sums->start[i];
    }
    gs_loop_dot(sum, columns, terms.first, terms.count, sums->b, sums->origin_bytes, sums->step_bytes);
    if (sums->relu) {
        GS_UNROLL for (uint32_t i = 0; i < columns; ++i)
        {
            sum[i] = gs_loop_relu(sum[i]);
        }
    }
    GS_UNROLL for (uint32_t i = 0; i < columns; ++i)
    {
        sums->c[i] = sum[i];
    }
    sums->columns -= columns;
    if (sums->columns == 0) {
        return false;
    }
    sums->start += columns;
    sums->b = gs_loop_from(sums->b, columns * sums->step_bytes);
    sums->c += columns;
    return true;
}

/* Fewer than four sums would wait for each other, so 10 columns are 5 and 5, not 8 and 2. */
void gs_terms_sum(const gs_terms_sums_t *sums, gs_terms_t terms)
{
    gs_terms_sums_t left = *sums;
    while (left.columns == 8 || left.columns > 10) {
        if (!sum_next(&left, terms, 8)) {
            return;
        }
    }
    for (bool has_more = true; has_more;) {
        has_more = left.columns >= 5   ? sum_next(&left, terms, 5)
                   : left.columns == 4 ? sum_next(&left, terms, 4)
                   : left.columns >= 2 ? sum_next(&left, terms, 2)
                                       : sum_next(&left, terms, 1);
    }
}

void gs_terms_add_rows(float *c, uint32_t columns, const float *rows, uint32_t row_bytes, gs_terms_t terms)
{
    if (columns % GS_LOOP_SUMS == 0) {
        const gs_blocks_list_t list = {terms.first, terms.count, columns / GS_LOOP_SUMS, 1, 0, row_bytes};
        gs_blocks_add_to_window(&list, c, rows);
    } else {
        gs_terms_sum(&(gs_terms_sums_t){c, rows, c, GS_FLOAT_BYTES, columns, false, 0}, terms);
    }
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
