#include "gs_sparse.h"

#include "gs_conv.h"
#include "gs_conv_blocks.h"
#include "gs_panel.h"
#include "gs_terms.h"

#if defined(GS_PARTS) && GS_TUNED /* a part of gs_dense.c */

#define TERMS 80u  /* inputs that are listed at a time */
#define SLOPES 32u /* gradients by outputs that are listed at a time */
#define BELOW 128u /* inputs whose gradients are summed at a time */

/* Densities are sixteenths of the factors that are not zero. Lists win over the panels of gs_conv.c up to these, and
   always over gs_dense.c. */
#define FORWARD_DENSITY_MOST 9u
#define BACKWARD_DENSITY_MOST 8u
/* Blocks (gs_blocks.h) win over lists above the first, and test their factors for zeros up to the second. */
#define LISTS_DENSITY_MOST 4u
#define TESTS_DENSITY_MOST 12u
#define LISTED_WEIGHTS_MOST 6144u

/* --- DENSE ------------------------------------------------------------------------------------------------------ */

/* gs_terms_of without -0, which the layer RELU makes of every negative number. */
GS_INLINE gs_terms_t list_inputs(gs_term_t *room, const float *x, uint32_t first, uint32_t inputs)
{
    const uint32_t count = gs_panel_next(inputs, first, TERMS);
    const gs_term_t *end = gs_loop_list_signed(room, x + first, count, first * GS_FLOAT_BYTES, GS_FLOAT_BYTES, true);
    return (gs_terms_t){room, (uint32_t)(end - room)};
}

static void sparse_dense_forward(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    gs_term_t room[TERMS];
    gs_terms_sums_t sums = {w + layer->weights, w, z, (size_t)inputs * GS_FLOAT_BYTES, layer->outputs, false};
    for (uint32_t first = 0; first < inputs; first += TERMS, sums.start = z) {
        sums.relu = layer->relu && inputs - first <= TERMS;
        gs_terms_sum(&sums, list_inputs(room, x, first, inputs));
    }
}

static void sparse_dense_gradient(const gs_layer_t *layer, const float *dz, const float *x, float *g)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    gs_term_t room[TERMS];
    gs_term_t slope_room[SLOPES];
    for (uint32_t o = 0; o < layer->outputs; o += SLOPES) {
        const gs_terms_t slopes = gs_terms_of(slope_room, dz, o, gs_panel_next(layer->outputs, o, SLOPES));
        gs_loop_scatter(g + layer->weights, slopes.first, slopes.count);
        for (uint32_t first = 0; first < inputs; first += TERMS) {
            gs_terms_outer(g, inputs, slopes, list_inputs(room, x, first, inputs));
        }
    }
}

static void sparse_dense_down(const gs_layer_t *layer, const float *w, const float *dz, const gs_below_t *below)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    const uint32_t row_bytes = inputs * GS_FLOAT_BYTES;
    gs_term_t room[SLOPES];
    float dx[BELOW];
    for (uint32_t first = 0; first < inputs; first += BELOW) {
        const gs_terms_sums_t sums = {dx, w + first, dx, GS_FLOAT_BYTES, gs_panel_next(inputs, first, BELOW), false};
        gs_loop_clear(dx, sums.columns);
        for (uint32_t o = 0; o < layer->outputs; o += SLOPES) {
            const uint32_t count = gs_panel_next(layer->outputs, o, SLOPES);
            const gs_term_t *end = gs_loop_list(room, dz + o, count, o * row_bytes, row_bytes);
            gs_terms_sum(&sums, (gs_terms_t){room, (uint32_t)(end - room)});
        }
        gs_sparse_take(below, first, dx, sums.columns);
    }
}

/* --- CONV ------------------------------------------------------------------------------------------------------- */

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

/* Sum a window that may have more terms than one list holds. */
static void sum_large_window(const gs_terms_sums_t *whole, gs_term_t *room, const float *x, uint32_t at, uint32_t run,
                             uint32_t lines, uint32_t x_line, uint32_t w_line)
{
    gs_terms_sums_t sums = *whole;
    uint32_t listed = 0;
    sums.relu = false;
    for (uint32_t line = 0; line < lines; ++line) {
        for (uint32_t k = 0, count; k < run; k += count) {
            if (listed > TERMS - 16) {
                gs_terms_sum(&sums, (gs_terms_t){room, listed});
                sums.start = sums.c;
                listed = 0;
            }
            count = gs_panel_next(run, k, TERMS - listed);
            const uint32_t at_bytes = (at + line * w_line + k) * GS_FLOAT_BYTES;
            const float *from = x + (size_t)line * x_line + k;
            listed = (uint32_t)(gs_loop_list_signed(room + listed, from, count, at_bytes, GS_FLOAT_BYTES, true) - room);
        }
    }
    sums.relu = whole->relu;
    gs_terms_sum(&sums, (gs_terms_t){room, listed});
}

static void sparse_conv_forward(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    const uint32_t x_line = layer->x.in * layer->channels;
    const uint32_t w_line = layer->x.kernel * layer->channels;
    const uint32_t filter = layer->y.kernel * w_line;
    const int32_t step = (int32_t)(layer->x.stride * layer->channels);
    gs_term_t room[TERMS];
    gs_terms_sums_t sums = {w + layer->weights, w, z, (size_t)filter * GS_FLOAT_BYTES, layer->outputs, layer->relu};
    gs_loop_clear(z, layer->lacks_bias ? gs_layer_outputs(layer) : 0);
    for (uint32_t v = 0; v < layer->y.out; ++v) {
        const span_t ys = rows_at(&layer->y, v, (gs_range_t){0, layer->y.in});
        const float *row = x + (size_t)ys.in * x_line;
        const uint32_t at = ys.tap * w_line;
        int32_t start = -(int32_t)(layer->x.before * layer->channels);
        for (uint32_t left = layer->x.out; left > 0; --left, start += step, sums.c += sums.columns) {
            const span_t xs = clip(start, w_line, (gs_range_t){0, x_line});
            sums.start = layer->lacks_bias ? sums.c : sums.start;
            if (filter > TERMS) {
                sum_large_window(&sums, room, row + xs.in, at + xs.tap, (uint32_t)xs.count, (uint32_t)ys.count, x_line,
                                 w_line);
                continue;
            }
            const gs_term_t *end = gs_loop_list_lines(room, row + xs.in, at + xs.tap, (uint32_t)xs.count,
                                                      (uint32_t)ys.count, x_line, w_line);
            const gs_terms_t terms = {room, (uint32_t)(end - room)};
            if (sums.columns == GS_LOOP_SUMS) { /* a call would cost as much as the few terms of a first layer */
                gs_terms_sum_columns(&sums, terms, 0, GS_LOOP_SUMS);
            } else {
                gs_terms_sum(&sums, terms);
            }
        }
    }
}

/* On the way back, each gradient by an output that is not +0 adds a multiple of one rectangle to another: of the window
   to the filter's gradient, or of the filter to the window's. Either way every sum gets its terms in the order (y, x, o). */
typedef struct {
    uint32_t filter; /* floats of W per output */
    uint32_t x_line_bytes;
    uint32_t w_line_bytes;
    uint32_t lines;
} rectangles_t;

/* With `to_filters`, `to` is in the first filter and `from` in the window; otherwise it is the other way round. */
GS_INLINE void add_strips(rectangles_t r, const bool to_filters, float *to, const float *from, const uint32_t width,
                          const gs_term_t *slope, const gs_term_t *end)
{
    do {
        const size_t at_bytes = (size_t)slope->at_bytes * r.filter;
        if (to_filters) {
            gs_loop_add_lines(gs_loop_to(to, at_bytes), r.w_line_bytes, slope->factor, from, r.x_line_bytes, width,
                              r.lines);
        } else {
            gs_loop_add_lines(to, r.x_line_bytes, slope->factor, gs_loop_from(from, at_bytes), r.w_line_bytes, width,
                              r.lines);
        }
    } while (++slope < end);
}

GS_INLINE void add_rectangles(rectangles_t r, const bool to_filters, float *to, const float *from, uint32_t run,
                              const gs_term_t *slopes, const gs_term_t *end)
{
    for (; run >= 8; run -= 8, to += 8, from += 8) {
        add_strips(r, to_filters, to, from, 8, slopes, end);
    }
    if (run == 3) {
        add_strips(r, to_filters, to, from, 3, slopes, end);
        return;
    }
    if (run & 4) {
        add_strips(r, to_filters, to, from, 4, slopes, end);
    }
    if (run & 2) {
        add_strips(r, to_filters, to + (run & 4), from + (run & 4), 2, slopes, end);
    }
    if (run & 1) {
        add_strips(r, to_filters, to + run - 1, from + run - 1, 1, slopes, end);
    }
}

/* gs_terms_of for numbers of which most are +0; returns the end of the list. */
GS_INLINE gs_term_t *list_few(gs_term_t *room, const float *x, uint32_t first, uint32_t count)
{
    if (count % 4 == 0) {
        return gs_loop_list_few(room, x + first, count / 4, first * GS_FLOAT_BYTES);
    }
    return gs_loop_list(room, x + first, count, first * GS_FLOAT_BYTES, GS_FLOAT_BYTES);
}

/* Go through the windows that read some rows, and some floats of each, of the input. For the gradient by W,
   `known` is x, `sums` is g and the piece is the whole input; otherwise `known` is W and `sums` holds the piece. */
GS_INLINE void add_windows(const gs_layer_t *layer, gs_range_t rows, gs_range_t floats, const float *dz,
                           const float *known, float *sums, const bool is_gradient)
{
    const uint32_t outputs = layer->outputs;
    const uint32_t x_line = floats.end - floats.first;
    const uint32_t w_line = layer->x.kernel * layer->channels;
    const uint32_t filter = layer->y.kernel * w_line;
    const int32_t step = (int32_t)(layer->x.stride * layer->channels);
    float *biases = sums + (is_gradient ? layer->weights : 0);
    gs_term_t room[SLOPES];
    rectangles_t r = {filter, x_line * GS_FLOAT_BYTES, w_line * GS_FLOAT_BYTES, 0};
    for (uint32_t v = 0; v < layer->y.out; ++v) {
        const span_t ys = rows_at(&layer->y, v, rows);
        if (ys.count <= 0) {
            continue;
        }
        const size_t x_at = (size_t)(ys.in - rows.first) * x_line - floats.first;
        const size_t w_at = (size_t)ys.tap * w_line;
        const float *slope = dz + (size_t)v * layer->x.out * outputs;
        int32_t start = -(int32_t)(layer->x.before * layer->channels);
        r.lines = (uint32_t)ys.count;
        for (uint32_t left = layer->x.out; left > 0; --left, start += step, slope += outputs) {
            const span_t xs = clip(start, w_line, floats);
            uint32_t o = 0;
            if (!is_gradient && xs.count <= 0) {
                continue;
            }
            do {
                const gs_term_t *end = list_few(room, slope, o, gs_panel_next(outputs, o, SLOPES));
                if (end > room) {
                    if (is_gradient) {
                        gs_loop_scatter(biases, room, (uint32_t)(end - room));
                    }
                    add_rectangles(r, is_gradient, sums + (is_gradient ? w_at + xs.tap : x_at + xs.in),
                                   known + (is_gradient ? x_at + xs.in : w_at + xs.tap), (uint32_t)xs.count, room, end);
                }
            } while ((o += SLOPES) < outputs);
        }
    }
}

/* Not inlined, so that the other ways do not pay for its stack. */
__attribute__((noinline)) static void sparse_conv_gradient(const gs_layer_t *layer, const float *dz, const float *x,
                                                           float *g)
{
    add_windows(layer, (gs_range_t){0, layer->y.in}, (gs_range_t){0, layer->x.in * layer->channels}, dz, x, g, true);
}

/* The input is cut into pieces of whole rows, or of a part of one. */
static void sparse_conv_down(const gs_layer_t *layer, const float *w, const float *dz, const gs_below_t *below)
{
    const uint32_t line = layer->x.in * layer->channels;
    const uint32_t most = line < BELOW ? BELOW / line : 1;
    float dx[BELOW];
    for (uint32_t y = 0; y < layer->y.in; y += most) {
        for (uint32_t first = 0; first < line; first += BELOW) {
            const uint32_t rows = gs_panel_next(layer->y.in, y, most);
            const uint32_t floats = gs_panel_next(line, first, BELOW);
            gs_loop_clear(dx, rows * floats);
            add_windows(layer, (gs_range_t){y, y + rows}, (gs_range_t){first, first + floats}, dz, w, dx, false);
            gs_sparse_take(below, (size_t)y * line + first, dx, rows * floats);
        }
    }
}

/* --- choosing --------------------------------------------------------------------------------------------------- */

enum { UNDECIDED, PLAIN, LISTS, BLOCKS, BLOCKS_WITHOUT_X, BLOCKS_WITHOUT_DZ };

#define DENSITY_FULL 16u

static uint8_t choose_forward(const gs_layer_t *layer, const float *x, bool may_skip)
{
    if (layer->kind != GS_KIND_CONV) {
        return may_skip && !layer->lacks_bias ? LISTS : PLAIN;
    }
    const uint32_t density = may_skip ? gs_terms_density(x, gs_layer_inputs(layer)) : DENSITY_FULL;
    if (gs_conv_blocks_fit_outputs(layer)) {
        /* Blocks pay for each panel that a filter fills. Lists read all of W at each position, which a cache must hold. */
        const bool has_long_filters = layer->weights > GS_CONV_PANEL_ROWS * layer->outputs;
        const bool suits_lists =
            has_long_filters && layer->outputs > GS_LOOP_SUMS && layer->weights <= LISTED_WEIGHTS_MOST;
        if (density <= (suits_lists ? FORWARD_DENSITY_MOST : LISTS_DENSITY_MOST)) {
            return LISTS;
        }
        return density <= TESTS_DENSITY_MOST ? BLOCKS_WITHOUT_X : BLOCKS;
    }
    const bool has_short_rows = layer->x.kernel * layer->channels < 8; /* too short to pay for a panel */
    return may_skip && (has_short_rows || density <= FORWARD_DENSITY_MOST) ? LISTS : PLAIN;
}

bool gs_sparse_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, gs_sparse_choice_t *choice)
{
    const bool is_conv = layer->kind == GS_KIND_CONV;
    if (choice->forward == UNDECIDED) {
        choice->may_skip = (is_conv ? layer->option == 1 : layer->kind == GS_KIND_DENSE) && gs_terms_may_skip(layer, w);
        choice->forward = choose_forward(layer, x, choice->may_skip);
    }
    if (choice->forward == LISTS) {
        (is_conv ? sparse_conv_forward : sparse_dense_forward)(layer, w, x, z);
    } else if (choice->forward != PLAIN) {
        gs_conv_blocks_forward(layer, w, x, z, choice->forward == BLOCKS_WITHOUT_X);
    }
    return choice->forward != PLAIN;
}

static void choose_backward(const gs_layer_t *layer, const float *dz, const float *x, gs_sparse_choice_t *choice)
{
    const bool has_lists = choice->may_skip && !layer->lacks_bias;
    if (layer->kind != GS_KIND_CONV) {
        choice->gradient = choice->down = has_lists ? LISTS : PLAIN;
        return;
    }
    const uint32_t density = choice->may_skip ? gs_terms_density(dz, gs_layer_outputs(layer)) : DENSITY_FULL;
    const bool is_sparse = density <= TESTS_DENSITY_MOST;
    choice->gradient = choice->down = has_lists && density <= BACKWARD_DENSITY_MOST ? LISTS : PLAIN;
    if (has_lists && density <= LISTS_DENSITY_MOST) {
        return;
    }
    if (gs_conv_blocks_fit_inputs(layer)) {
        choice->down = is_sparse ? BLOCKS_WITHOUT_DZ : BLOCKS;
    }
    if (gs_conv_blocks_fit_outputs(layer)) {
        const bool has_zeros = choice->forward == LISTS || choice->forward == BLOCKS_WITHOUT_X;
        choice->gradient = has_zeros ? BLOCKS_WITHOUT_X : BLOCKS;
    }
    if (choice->down == BLOCKS_WITHOUT_DZ &&
        (choice->gradient != BLOCKS_WITHOUT_X || density < gs_terms_density(x, gs_layer_inputs(layer)))) {
        choice->gradient = BLOCKS_WITHOUT_DZ;
    }
}

/* Add to the gradient by W and b of a CONV. Zeros of one factor are skipped only if the other factor is finite. */
static void conv_gradient(const gs_layer_t *layer, const float *dz, const float *x, float *g, uint8_t way)
{
    if (way == BLOCKS_WITHOUT_X) {
        way = gs_loop_are_finite(dz, gs_layer_outputs(layer)) ? way : BLOCKS;
    } else if (way == LISTS || way == BLOCKS_WITHOUT_DZ) {
        way = gs_loop_are_finite(x, gs_layer_inputs(layer)) ? way : PLAIN;
    }
    if (way == PLAIN) {
        gs_conv_backward(layer, NULL, dz, x, g, NULL, NULL);
    } else if (way == LISTS) {
        sparse_conv_gradient(layer, dz, x, g);
    } else {
        gs_conv_blocks_gradient(layer, dz, x, g,
                                way == BLOCKS             ? GS_CONV_SKIPS_NOTHING
                                : way == BLOCKS_WITHOUT_X ? GS_CONV_SKIPS_X
                                                          : GS_CONV_SKIPS_DZ);
    }
}

bool gs_sparse_backward(const gs_layer_t *layer, const float *w, const float *dz, const float *x, float *g,
                        const gs_below_t *below, float *scratch, gs_sparse_choice_t *choice)
{
    if (choice->down == UNDECIDED) {
        choose_backward(layer, dz, x, choice);
    }
    if (choice->gradient == PLAIN && choice->down == PLAIN) {
        return false;
    }
    if (layer->kind == GS_KIND_DENSE) {
        if (g) {
            /* A DENSE layer skips the zeros of both factors. */
            if (!gs_loop_are_finite(x, gs_layer_inputs(layer)) || !gs_loop_are_finite(dz, layer->outputs)) {
                return false;
            }
            sparse_dense_gradient(layer, dz, x, g);
        }
        if (below) {
            sparse_dense_down(layer, w, dz, below);
        }
        return true;
    }
    if (g) {
        conv_gradient(layer, dz, x, g, choice->gradient);
    }
    if (below && choice->down == PLAIN) {
        gs_conv_backward(layer, w, dz, x, NULL, below, scratch);
    } else if (below && choice->down == LISTS) {
        sparse_conv_down(layer, w, dz, below);
    } else if (below) {
        gs_conv_blocks_down(layer, w, dz, below, choice->down == BLOCKS_WITHOUT_DZ);
    }
    return true;
}

#endif
