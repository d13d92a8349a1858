#include "gs_blocks.h"

#if GS_TUNED

#define SUMS GS_LOOP_SUMS
#define NEXT ((int32_t)sizeof(float))

#if GS_LOOPS_IN_HARDWARE
#include "gs_blocks_xtensa.h"
#else

GS_INLINE void load_sums(float sum[SUMS], const float *from, int32_t step)
{
    for (int32_t i = 0; i < (int32_t)SUMS; ++i) {
        sum[i] = *gs_loop_step(from, i * step);
    }
}

GS_INLINE void store_sums(float *to, int32_t step, const float sum[SUMS])
{
    for (int32_t i = 0; i < (int32_t)SUMS; ++i) {
        to[i * step / NEXT] = sum[i];
    }
}

/* Add the terms of one plane. The chip reads a row in so many `loads`: 2 or 3 wide ones, or SUMS. */
GS_INLINE void add_lines(float sum[SUMS], const gs_blocks_factor_t factor, const uint32_t loads, const float *a,
                         const float *b, gs_blocks_terms_t terms, gs_blocks_terms_t lines, uint32_t columns)
{
    (void)loads;
    for (int32_t line = 0; line < (int32_t)lines.count; ++line) {
        for (int32_t k = 0; k < (int32_t)terms.count; ++k) {
            const float *left = gs_loop_step(a, line * lines.a + k * terms.a);
            const float *right = gs_loop_step(b, line * lines.b + k * terms.b);
            for (uint32_t i = 0; i < columns && (factor != GS_BLOCKS_NONZERO || *left != 0.0f); ++i) {
                sum[i] = sum[i] + left[factor == GS_BLOCKS_ROW ? i : 0] * right[i];
            }
        }
    }
}

/* For each term in order, sum[i] += factor * rows(at_bytes - origin_bytes)[i]. */
GS_INLINE void gather_rows(float sum[SUMS], const uint32_t loads, const float *rows, uint32_t origin_bytes,
                           const gs_term_t *terms, uint32_t count)
{
    (void)loads;
    gs_loop_dot(sum, SUMS, terms, count, rows, origin_bytes, sizeof *rows);
}

/* For each term, rows(at_bytes)[i] += factor * x[i]. */
GS_INLINE void scatter_row(float *rows, const uint32_t loads, const float x[SUMS], const gs_term_t *terms,
                           uint32_t count)
{
    (void)loads;
    for (uint32_t k = 0; k < count; ++k) {
        float *row = gs_loop_to(rows, terms[k].at_bytes);
        gs_loop_add(row, row, terms[k].factor, x, SUMS);
    }
}

#endif

/* Apply the ReLU to finished sums, or do to them what gs_below_take does. */
GS_INLINE void finish_sums(float sum[SUMS], const gs_blocks_t *p, const float *c)
{
    if (p->finish == GS_BLOCKS_RELU) {
        GS_UNROLL for (uint32_t i = 0; i < SUMS; ++i)
        {
            sum[i] = gs_loop_relu(sum[i]);
        }
        return;
    }
    if (p->others) {
        const float *others = p->others + (c - p->c);
        GS_UNROLL for (uint32_t i = 0; i < SUMS; ++i)
        {
            sum[i] = others[i] + sum[i];
        }
    }
    if (p->finish == GS_BLOCKS_GATE) {
        GS_UNROLL for (uint32_t i = 0; i < SUMS; ++i)
        {
            sum[i] = gs_loop_pass(c[i], sum[i]);
        }
    }
}

/* Rows that no wide load suits are rare. With `is_plain`, they share the loops around the terms, which saves code. */
GS_INLINE void add_all(const gs_blocks_t *p, const gs_blocks_factor_t factor, const uint32_t loads, bool is_plain)
{
    const gs_blocks_terms_t terms = p->terms;
    const gs_blocks_terms_t lines = p->lines;
    const bool has_more = p->planes.count > 1 || p->others || p->finish != GS_BLOCKS_KEEP;
    const float *a = p->a;
    float *c = p->c;
    uint32_t rows = p->rows.count;
    for (uint32_t places = p->places.count;;) {
        float sum[SUMS];
        const float *start = p->start;
        load_sums(sum, start ? start : c, start ? NEXT : p->c_column);
        const float *plane_a = a;
        const float *plane_b = p->b;
        for (int32_t plane = 1;; ++plane) {
            if (GS_RARELY(is_plain)) {
                add_lines(sum, factor, SUMS, plane_a, plane_b, terms, lines, p->columns);
            } else {
                add_lines(sum, factor, loads, plane_a, plane_b, terms, lines, p->columns);
            }
            if (!GS_RARELY(has_more)) {
                break;
            }
            if (factor == GS_BLOCKS_ROW || plane >= (int32_t)p->planes.count) {
                finish_sums(sum, p, c);
                break;
            }
            plane_a = gs_loop_step(a, plane * p->planes.a);
            plane_b = gs_loop_step(p->b, plane * p->planes.b);
        }
        store_sums(c, p->c_column, sum);
        if (GS_RARELY(--places == 0)) {
            if (--rows == 0) {
                return;
            }
            const int32_t row = (int32_t)(p->rows.count - rows);
            places = p->places.count;
            a = gs_loop_step(p->a, row * p->rows.a);
            c = gs_loop_to(p->c, (size_t)(row * p->rows.c));
        } else {
            a = gs_loop_step(a, p->places.a);
            c = gs_loop_to(c, (size_t)p->places.c);
        }
    }
}

/* Choose the loads by where the rows of b lie within 16 bytes. */
GS_INLINE void add_numbers(const gs_blocks_t *p, const gs_blocks_factor_t factor, uint32_t offset)
{
    if (offset == 0) {
        add_all(p, factor, 2, false);
    } else {
        add_all(p, factor, GS_LOOPS_LOAD_WIDE ? 3 : SUMS, offset != 8);
    }
}

void gs_blocks_add_whole(const gs_blocks_t *p)
{
    const bool is_regular = GS_LOOPS_LOAD_WIDE && (uint32_t)(p->terms.b | p->lines.b | p->planes.b) % 16 == 0;
    const uint32_t offset = is_regular ? (uint32_t)((uintptr_t)p->b % 16) : 1;
    if (p->factor == GS_BLOCKS_NONZERO) {
        add_numbers(p, GS_BLOCKS_NONZERO, offset);
    } else if (p->factor == GS_BLOCKS_NUMBER) {
        add_numbers(p, GS_BLOCKS_NUMBER, offset);
    } else {
        const int32_t steps = p->terms.a | p->lines.a | p->places.a | p->rows.a;
        const bool is_aligned = offset == 0 && ((uintptr_t)p->a | (uintptr_t)steps) % 16 == 0;
        is_aligned ? add_all(p, GS_BLOCKS_ROW, 2, false) : add_all(p, GS_BLOCKS_ROW, SUMS, false);
    }
}

/* Blocks that lack columns are computed one by one, in a copy that has all of them. */
void gs_blocks_add_narrow(const gs_blocks_t *p)
{
    float c[SUMS] = {0.0f};
    float start[SUMS] = {0.0f};
    float others[SUMS] = {0.0f};
    gs_blocks_t one = *p;
    one.c = c;
    one.start = p->start ? memcpy(start, p->start, p->columns * sizeof *start) : NULL;
    one.others = p->others ? others : NULL;
    one.c_column = NEXT;
    one.rows.count = one.places.count = 1;
    const size_t step = (size_t)(p->c_column / NEXT);
    for (int32_t row = 0; row < (int32_t)p->rows.count; ++row) {
        for (int32_t place = 0; place < (int32_t)p->places.count; ++place) {
            const size_t at = (size_t)((row * p->rows.c + place * p->places.c) / NEXT);
            for (uint32_t i = 0; i < p->columns; ++i) {
                c[i] = p->c[at + i * step];
                others[i] = p->others ? p->others[at + i] : 0.0f;
            }
            one.a = gs_loop_step(p->a, row * p->rows.a + place * p->places.a);
            gs_blocks_add_whole(&one);
            for (uint32_t i = 0; i < p->columns; ++i) {
                p->c[at + i * step] = c[i];
            }
        }
    }
}

/* Either way, a block of the window stays in registers for all terms. */
GS_INLINE void add_listed(const gs_blocks_list_t *list, const bool to_filters, const uint32_t loads, float *to,
                          const float *from)
{
    const gs_term_t *terms = list->terms;
    const uint32_t count = list->count;
    const uint32_t run = list->blocks * SUMS;
    for (uint32_t lines = list->lines;;) {
        const float *end = from + run;
        do {
            float block[SUMS];
            GS_UNROLL for (uint32_t i = 0; i < SUMS; ++i)
            {
                block[i] = (to_filters ? from : to)[i];
            }
            if (to_filters) {
                scatter_row(to, loads, block, terms, count);
            } else {
                gather_rows(block, loads, from, 0, terms, count);
                GS_UNROLL for (uint32_t i = 0; i < SUMS; ++i)
                {
                    to[i] = block[i];
                }
            }
            to += SUMS;
            from += SUMS;
        } while (from != end);
        if (--lines == 0) {
            return;
        }
        to = gs_loop_to(to - run, to_filters ? list->filter_line_bytes : list->window_line_bytes);
        from = gs_loop_from(from - run, to_filters ? list->window_line_bytes : list->filter_line_bytes);
    }
}

/* Choose the loads by where the rows of the filters lie within 16 bytes. */
GS_INLINE void add_list(const gs_blocks_list_t *list, const bool to_filters, float *to, const float *from)
{
    const uintptr_t filters = (uintptr_t)(to_filters ? to : from);
    if (!GS_LOOPS_LOAD_WIDE || list->filter_line_bytes % 16 != 0 || filters % 8 != 0) {
        add_listed(list, to_filters, SUMS, to, from);
    } else if (filters % 16 == 0) {
        add_listed(list, to_filters, 2, to, from);
    } else {
        add_listed(list, to_filters, 3, to, from);
    }
}

void gs_blocks_add_to_window(const gs_blocks_list_t *list, float *window, const float *filters)
{
    add_list(list, false, window, filters);
}

void gs_blocks_add_to_filters(const gs_blocks_list_t *list, float *filters, const float *window)
{
    add_list(list, true, filters, window);
}

void gs_blocks_add_to_taps(const gs_blocks_taps_t *taps, float *g)
{
    const int32_t filter_bytes = taps->filter_bytes;
    for (int32_t top = taps->top;; g = gs_loop_to(g, taps->tap_bytes)) {
        const gs_term_t *terms = taps->starts[top > 0 ? top : 0];
        const gs_term_t *end = taps->starts[top + taps->height < taps->rows ? top + taps->height : taps->rows];
        const uint32_t count = (uint32_t)(end - terms);
        const uint32_t origin_bytes = (uint32_t)top * taps->row_bytes;
        const float *dz = taps->dz;
        size_t at_bytes = 0;
        do {
            float sum[SUMS];
            load_sums(sum, gs_loop_to(g, at_bytes), filter_bytes);
            gather_rows(sum, GS_LOOPS_LOAD_WIDE ? 2 : SUMS, dz, origin_bytes, terms, count);
            store_sums(gs_loop_to(g, at_bytes), filter_bytes, sum);
            at_bytes += SUMS * (size_t)filter_bytes;
            dz += SUMS;
        } while (dz != taps->dz_end);
        if (++top == taps->top_end) {
            return;
        }
    }
}

#undef SUMS
#undef NEXT

#endif
