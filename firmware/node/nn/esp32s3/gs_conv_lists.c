#include "gs_conv_lists.h"

#include "../gs_panel.h"
#include "gs_channels.h"
#include "gs_conv_blocks.h"
#include "gs_sparse.h"
#include "gs_terms.h"

#if GS_TUNED

#define LISTED_ROWS 16u /* the most rows whose first terms are remembered */

/* What a window reads along one axis, in units of positions (y) or floats (x). */
typedef struct {
    uint32_t in;   /* the first unit of the input */
    uint32_t tap;  /* the first unit of the filter */
    int32_t count; /* 0 or less: nothing */
} span_t;

/* Clip a window of `length` units, whose first one is at `start`, to a range of the input. */
GS_INLINE span_t clip(int32_t start, uint32_t length, gs_range_t inside)
{
    const int32_t first = start > (int32_t)inside.first ? start : (int32_t)inside.first;
    const int32_t end = start + (int32_t)length < (int32_t)inside.end ? start + (int32_t)length : (int32_t)inside.end;
    return (span_t){(uint32_t)first, (uint32_t)(first - start), end - first};
}

GS_INLINE span_t rows_at(const gs_axis_t *y, uint32_t v, gs_range_t inside)
{
    return clip((int32_t)(v * y->stride) - (int32_t)y->before, y->kernel, inside);
}

/* --- forward ------------------------------------------------------------------------------------------------------ */

/* Sum a window that may have more terms than one list holds. */
GS_INLINE void sum_large_window(const gs_terms_sums_t *whole, gs_term_t *room, const float *x, uint32_t run, span_t ys,
                                uint32_t x_line, uint32_t w_line)
{
    gs_terms_sums_t sums = *whole;
    uint32_t listed = 0;
    sums.relu = false;
    for (uint32_t line = 0; line < (uint32_t)ys.count; ++line) {
        for (uint32_t k = 0, count; k < run; k += count) {
            if (listed > GS_LIST_INPUTS - 16) {
                gs_terms_sum(&sums, (gs_terms_t){room, listed});
                sums.start = sums.c;
                listed = 0;
            }
            count = gs_panel_next(run, k, GS_LIST_INPUTS - listed);
            const uint32_t at_bytes = ((ys.tap + line) * w_line + k) * GS_FLOAT_BYTES;
            const float *from = x + (size_t)(ys.in + line) * x_line + k;
            listed = (uint32_t)(gs_loop_list(room + listed, from, count, at_bytes, GS_FLOAT_BYTES) - room);
        }
    }
    sums.relu = whole->relu;
    gs_terms_sum(&sums, (gs_terms_t){room, listed});
}

/* The windows go down one column of outputs after the other, so that each takes over the terms of the rows that it shares
   with the window above. So places count from the top of the input, and their origin moves with the window. */
void gs_conv_lists_forward(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    const uint32_t x_line = layer->x.in * layer->channels;
    const uint32_t w_line = layer->x.kernel * layer->channels;
    const uint32_t filter = layer->y.kernel * w_line;
    const uint32_t z_line = layer->x.out * layer->outputs;
    const bool is_large = filter > GS_LIST_INPUTS || layer->y.kernel > LISTED_ROWS;
    gs_term_t room[GS_LIST_INPUTS];
    uint8_t first_term[LISTED_ROWS]; /* of row y, at y % LISTED_ROWS */
    gs_terms_sums_t sums = {w + layer->weights, w, z, (size_t)filter * GS_FLOAT_BYTES, layer->outputs, layer->relu, 0};
    gs_loop_clear(z, layer->lacks_bias ? gs_layer_outputs(layer) : 0);
    for (uint32_t u = 0; u < layer->x.out; ++u, z += layer->outputs) {
        const int32_t start = (int32_t)((u * layer->x.stride - layer->x.before) * layer->channels);
        const span_t xs = clip(start, w_line, (gs_range_t){0, x_line});
        const uint32_t run = (uint32_t)xs.count;
        uint32_t listed = 0;
        uint32_t y = 0; /* the next row to list */
        sums.b = w + xs.tap;
        for (uint32_t v = 0; v < layer->y.out; ++v) {
            const span_t ys = rows_at(&layer->y, v, (gs_range_t){0, layer->y.in});
            const uint32_t end = ys.in + (uint32_t)ys.count;
            sums.c = z + v * z_line;
            sums.start = layer->lacks_bias ? sums.c : sums.start;
            if (is_large) {
                sum_large_window(&sums, room, x + xs.in, run, ys, x_line, w_line);
                continue;
            }
            if (y <= ys.in || listed + (end - y) * run > GS_LIST_INPUTS) {
                listed = 0;
                y = ys.in;
            }
            for (; y < end; ++y) {
                const float *row = x + y * x_line + xs.in;
                first_term[y % LISTED_ROWS] = (uint8_t)listed;
                listed = (uint32_t)(gs_loop_list(room + listed, row, run, y * w_line * GS_FLOAT_BYTES, GS_FLOAT_BYTES) -
                                    room);
            }
            const uint32_t first = first_term[ys.in % LISTED_ROWS];
            sums.origin_bytes = (ys.in - ys.tap) * w_line * GS_FLOAT_BYTES;
            gs_terms_sum(&sums, (gs_terms_t){room + first, listed - first});
        }
    }
}

/* --- the way back, over lists of dz ------------------------------------------------------------------------------- */

/* Each gradient by an output that is not zero adds a multiple of one rectangle to another: of the window
   to the filter's gradient, or of the filter to the window's. Either way every sum gets its terms in the order (y, x, o).
   With `to_filters`, `to` is in the first filter and `from` in the window; otherwise it is the other way round. */

/* Add a strip that is narrower than a block. */
GS_INLINE void add_strip(const gs_blocks_list_t *list, bool to_filters, float *to, const float *from,
                         const uint32_t width)
{
    const uint32_t to_line_bytes = to_filters ? list->filter_line_bytes : list->window_line_bytes;
    const uint32_t from_line_bytes = to_filters ? list->window_line_bytes : list->filter_line_bytes;
    const uint32_t to_mask = 0u - to_filters;
    const uint32_t lines = list->lines;
    const gs_term_t *slope = list->terms;
    const gs_term_t *end = slope + list->count;
    do {
        const uint32_t to_bytes = slope->at_bytes & to_mask;
        gs_loop_add_lines(gs_loop_to(to, to_bytes), to_line_bytes, slope->factor,
                          gs_loop_from(from, slope->at_bytes - to_bytes), from_line_bytes, width, lines);
    } while (++slope < end);
}

/* Add what whole blocks leave of lines of `run` floats. Not inlined, so that the loop over windows keeps its registers. */
__attribute__((noinline)) static void add_strips(const gs_blocks_list_t *list, bool to_filters, float *to,
                                                 const float *from, uint32_t run)
{
    to += run / 4 * 4;
    from += run / 4 * 4;
    if (run & 4) {
        add_strip(list, to_filters, to - 4, from - 4, 4);
    }
    if (run % 4 == 3) {
        add_strip(list, to_filters, to, from, 3);
    } else if (run % 4 == 2) {
        add_strip(list, to_filters, to, from, 2);
    } else if (run % 4 == 1) {
        add_strip(list, to_filters, to, from, 1);
    }
}

GS_INLINE void add_rectangles(gs_blocks_list_t *list, const bool to_filters, float *to, const float *from, uint32_t run)
{
    if (run % GS_LOOP_SUMS != 0) {
        add_strips(list, to_filters, to, from, run);
    }
    list->blocks = run / GS_LOOP_SUMS;
    if (list->blocks > 0) {
        (to_filters ? gs_blocks_add_to_filters : gs_blocks_add_to_window)(list, to, from);
    }
}

/* List the gradients by `count` outputs from `first` on, with the places of their filters. Returns how many are not zero. */
GS_INLINE uint32_t list_slopes(gs_term_t *room, const float *dz, uint32_t first, uint32_t count, uint32_t filter_bytes)
{
    const gs_term_t *end = count % 4 == 0
                               ? gs_loop_list_few(room, dz + first, count / 4, first * filter_bytes, filter_bytes)
                               : gs_loop_list(room, dz + first, count, first * filter_bytes, filter_bytes);
    return (uint32_t)(end - room);
}

/* Go through the windows that read some rows, and some floats of each, of the input. For the gradient by W,
   `known` is x, `sums` is g and the piece is the whole input; otherwise `known` is W and `sums` holds the piece. */
GS_INLINE void add_windows(const gs_layer_t *layer, gs_range_t rows, gs_range_t floats, const float *dz,
                           const float *known, float *sums, const bool is_gradient)
{
    const uint32_t outputs = layer->outputs;
    const uint32_t x_line = floats.end - floats.first;
    const uint32_t w_line = layer->x.kernel * layer->channels;
    const uint32_t filter_bytes = layer->y.kernel * w_line * GS_FLOAT_BYTES;
    const int32_t step = (int32_t)(layer->x.stride * layer->channels);
    gs_term_t room[GS_LIST_SLOPES + 1];
    gs_blocks_list_t list = {room, 0, 0, 0, x_line * GS_FLOAT_BYTES, w_line * GS_FLOAT_BYTES};
    for (uint32_t v = 0; v < layer->y.out; ++v) {
        const span_t ys = rows_at(&layer->y, v, rows);
        if (ys.count <= 0) {
            continue;
        }
        const size_t x_at = (size_t)(ys.in - rows.first) * x_line - floats.first;
        const size_t w_at = (size_t)ys.tap * w_line;
        const float *slope = dz + (size_t)v * layer->x.out * outputs;
        int32_t start = -(int32_t)(layer->x.before * layer->channels);
        list.lines = (uint32_t)ys.count;
        for (uint32_t left = layer->x.out; left > 0; --left, start += step, slope += outputs) {
            const span_t xs = clip(start, w_line, floats);
            uint32_t o = 0;
            if (!is_gradient && xs.count <= 0) {
                continue;
            }
            do {
                list.count = list_slopes(room, slope, o, gs_panel_next(outputs, o, GS_LIST_SLOPES), filter_bytes);
                if (list.count > 0) {
                    add_rectangles(&list, is_gradient, sums + (is_gradient ? w_at + xs.tap : x_at + xs.in),
                                   known + (is_gradient ? x_at + xs.in : w_at + xs.tap), (uint32_t)xs.count);
                }
            } while ((o += GS_LIST_SLOPES) < outputs);
        }
    }
}

static void add_biases(const gs_layer_t *layer, const float *dz, float *g)
{
    if (!layer->lacks_bias) {
        gs_channels_sum(g + layer->weights, dz, NULL, layer->outputs, layer->y.out * layer->x.out);
    }
}

/* Not inlined, so that the other ways do not pay for its stack. */
__attribute__((noinline)) void gs_conv_lists_gradient(const gs_layer_t *layer, const float *dz, const float *x,
                                                      float *g)
{
    add_windows(layer, (gs_range_t){0, layer->y.in}, (gs_range_t){0, layer->x.in * layer->channels}, dz, x, g, true);
    add_biases(layer, dz, g);
}

/* The input is cut into pieces of whole rows, or of a part of one. */
void gs_conv_lists_down(const gs_layer_t *layer, const float *w, const float *dz, const gs_below_t *below)
{
    const uint32_t line = layer->x.in * layer->channels;
    const uint32_t most = line < GS_LIST_BELOW ? GS_LIST_BELOW / line : 1;
    float dx[GS_LIST_BELOW];
    for (uint32_t y = 0; y < layer->y.in; y += most) {
        for (uint32_t first = 0; first < line; first += GS_LIST_BELOW) {
            const uint32_t rows = gs_panel_next(layer->y.in, y, most);
            const uint32_t floats = gs_panel_next(line, first, GS_LIST_BELOW);
            gs_loop_clear(dx, rows * floats);
            add_windows(layer, (gs_range_t){y, y + rows}, (gs_range_t){first, first + floats}, dz, w, dx, false);
            gs_sparse_take(below, (size_t)y * line + first, dx, rows * floats);
        }
    }
}

/* --- the gradient by W, over lists of x --------------------------------------------------------------------------- */

/* Their part of dz should stay in the cache. */
uint32_t gs_conv_lists_rows(const gs_layer_t *layer)
{
    if (layer->outputs % GS_LOOP_SUMS != 0) {
        return 0;
    }
    const uint32_t cached = GS_CONV_CACHED_FLOATS / layer->outputs;
    const uint32_t rows = (cached < GS_LIST_INPUTS ? cached : GS_LIST_INPUTS) / layer->x.out;
    return rows < LISTED_ROWS ? rows : LISTED_ROWS;
}

/* Add what some rows of the input give to column k_x of the windows. The rows are numbered like the outputs that read them
   with tap k_y; the taps k_y + stride, k_y + 2 * stride, ... read the same rows for the outputs above. */
GS_INLINE void add_channels(const gs_layer_t *layer, gs_range_t rows, uint32_t k_y, uint32_t k_x, const float *dz,
                            const float *x, float *g)
{
    const gs_range_t xs = gs_axis_outputs(&layer->x, k_x);
    if (xs.end <= xs.first) {
        return;
    }
    const gs_axis_t *down = &layer->y;
    const uint32_t channels = layer->channels;
    const uint32_t x_line = down->stride * layer->x.in * channels;
    const uint32_t x_step_bytes = layer->x.stride * channels * GS_FLOAT_BYTES;
    const uint32_t dz_step_bytes = layer->outputs * GS_FLOAT_BYTES;
    /* Number t of these taps reads the rows from t to t + down->out - 1. */
    const uint32_t first_tap = rows.first < down->out ? 0 : rows.first - down->out + 1;
    const uint32_t end_tap = gs_panel_next(rows.end, 0, (down->kernel - 1 - k_y) / down->stride + 1);
    gs_term_t room[GS_LIST_INPUTS];
    const gs_term_t *starts[LISTED_ROWS + 1];
    const gs_blocks_taps_t taps = {
        .starts = starts,
        .rows = (int32_t)(rows.end - rows.first),
        .top = (int32_t)first_tap - (int32_t)rows.first,
        .top_end = (int32_t)end_tap - (int32_t)rows.first,
        .height = (int32_t)down->out,
        .dz = dz + xs.first * layer->outputs,
        .dz_end = dz + (xs.first + 1) * layer->outputs,
        .row_bytes = layer->x.out * dz_step_bytes,
        .tap_bytes = down->stride * layer->x.kernel * channels * GS_FLOAT_BYTES,
        .filter_bytes = (int32_t)(layer->weights / layer->outputs * GS_FLOAT_BYTES),
    };
    const uint32_t y_in = rows.first * down->stride + k_y - down->before;
    const uint32_t x_in = xs.first * layer->x.stride + k_x - layer->x.before;
    x += (y_in * layer->x.in + x_in) * channels;
    g += ((k_y + first_tap * down->stride) * layer->x.kernel + k_x) * channels;
    starts[0] = room;
    for (const float *x_end = x + channels; x < x_end; ++x, ++g) {
        gs_term_t *end = room;
        uint32_t row = 0;
        do {
            end = gs_loop_list_spaced(end, x + row * x_line, x_step_bytes, xs.end - xs.first, row * taps.row_bytes,
                                      dz_step_bytes);
            starts[++row] = end;
        } while (row < rows.end - rows.first);
        gs_blocks_add_to_taps(&taps, g);
    }
}

/* One list serves all filters, and all taps below each other. */
__attribute__((noinline)) void gs_conv_lists_gradient_over_x(const gs_layer_t *layer, const float *dz, const float *x,
                                                             float *g)
{
    const uint32_t most = gs_conv_lists_rows(layer);
    gs_axis_t down = layer->y;
    for (uint32_t k_y = 0; k_y < down.kernel && k_y < down.stride; ++k_y) {
        down.out = layer->y.out + (down.kernel - 1 - k_y) / down.stride; /* with the rows that only later taps read */
        const gs_range_t rows = gs_axis_outputs(&down, k_y);
        for (uint32_t first = rows.first; first < rows.end; first += most) {
            for (uint32_t k_x = 0; k_x < layer->x.kernel; ++k_x) {
                add_channels(layer, (gs_range_t){first, first + gs_panel_next(rows.end, first, most)}, k_y, k_x, dz, x,
                             g);
            }
        }
    }
    add_biases(layer, dz, g);
}

#endif
