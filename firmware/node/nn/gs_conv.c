#include "gs_conv.h"

#include <string.h>

#include "gs_panel.h"

#if GS_LANES == 1 /* else gs_conv_lanes.c */

/* All three products are made for a few channels of one group at a time, side by side as the columns of a panel. Each takes
   only the positions where its taps read something, so nothing is added for padding. */

static uint32_t group_inputs(const gs_layer_t *layer)
{
    return layer->channels / layer->option;
}

static uint32_t group_outputs(const gs_layer_t *layer)
{
    return layer->outputs / layer->option;
}

static uint32_t taps(const gs_layer_t *layer)
{
    return layer->y.kernel * layer->x.kernel;
}

/* Numbers of W for one output channel. */
static uint32_t filter_floats(const gs_layer_t *layer)
{
    return taps(layer) * group_inputs(layer);
}

/* How many channels from `first` on are the next columns, where a group has `count`. */
static uint32_t next_columns(uint32_t count, uint32_t first)
{
    return gs_panel_next(count, first % count, GS_PANEL_WIDTH);
}

/* The input position that a tap reads at an output position. */
static size_t read_by(const gs_axis_t *axis, uint32_t out, uint32_t tap)
{
    return out * axis->stride + tap - axis->before;
}

static uint32_t length(gs_range_t range)
{
    return range.end - range.first;
}

/* What two ranges share; its length may be 0. */
static gs_range_t common(gs_range_t a, gs_range_t b)
{
    const uint32_t first = a.first > b.first ? a.first : b.first;
    const uint32_t end = a.end < b.end ? a.end : b.end;
    return (gs_range_t){first, end > first ? end : first};
}

/* The first output position where a tap reads input position `in` or a later one; axis->out if there is none. */
static uint32_t first_reader(const gs_axis_t *axis, uint32_t tap, uint32_t in)
{
    const uint32_t at = in + axis->before;
    const uint32_t out = at > tap ? (at - tap - 1) / axis->stride + 1 : 0;
    return out < axis->out ? out : axis->out;
}

/* Output positions where a tap reads input positions first to end - 1. */
static gs_range_t readers(const gs_axis_t *axis, uint32_t tap, uint32_t first, uint32_t end)
{
    return (gs_range_t){first_reader(axis, tap, first), first_reader(axis, tap, end)};
}

/* Positions of a picture that follow each other: whole rows, or a part of one. */
typedef struct {
    gs_range_t ys;
    gs_range_t xs;
    uint32_t first;
    uint32_t count;
} piece_t;

/* Take the next piece of up to `most` positions; it starts as zeros. Returns false at the end. */
static bool next_piece(piece_t *piece, uint32_t height, uint32_t width, uint32_t most)
{
    piece->first += piece->count;
    const uint32_t y = piece->first / width;
    const uint32_t x = piece->first % width;
    piece->ys = (gs_range_t){y, y + gs_panel_next(height, y, width < most ? most / width : 1)};
    piece->xs = (gs_range_t){x, x + gs_panel_next(width, x, most)};
    piece->count = length(piece->ys) * length(piece->xs);
    return piece->count > 0;
}

/* --- forward ---------------------------------------------------------------------------------------------------- */

/* Add what row k_y of some filters makes of their group's inputs. The product's rows are positions one below the other. */
static void add_filter_row(const gs_layer_t *layer, gs_panel_product_t *product, uint32_t k_y, const float *filters,
                           const float *in, float *z, gs_panel_row_t *panel)
{
    const gs_axis_t *axis = &layer->x;
    const uint32_t inputs = group_inputs(layer);
    const uint32_t floats = axis->kernel * inputs;
    const uint32_t run = layer->option == 1 ? floats : inputs; /* numbers of W whose inputs are neighbours, too */
    const gs_range_t ys = readers(&layer->y, k_y, 0, layer->y.in);
    product->rows = length(ys);
    if (product->rows == 0) {
        return;
    }
    in += read_by(&layer->y, ys.first, k_y) * axis->in * layer->channels;
    z += ys.first * product->c_r;
    /* Places are those in a row of the input with its padding. */
    const gs_range_t inside = {axis->before * layer->channels, (axis->before + axis->in) * layer->channels};
    const uint32_t step = axis->stride * layer->channels;
    for (uint32_t k = 0, count; k < floats; k += count) {
        uint32_t place = k / inputs * layer->channels + k % inputs;
        count = gs_panel_next(run, k % run, GS_PANEL_TERMS);
        gs_panel_fill(panel, filters + (size_t)k_y * floats + k, 1, filter_floats(layer), count, product->columns);
        for (uint32_t x = 0; x < axis->out; ++x, place += step) {
            const gs_range_t read = common(inside, (gs_range_t){place, place + count});
            product->terms = length(read);
            if (product->terms > 0) {
                product->c = z + (size_t)x * layer->outputs;
                product->a = in + (read.first - inside.first);
                product->b = panel + (read.first - place);
                gs_panel_add(product);
            }
        }
    }
}

void gs_conv_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, float *scratch)
{
    const uint32_t outputs = layer->outputs;
    const uint32_t floats = gs_layer_outputs(layer);
    gs_panel_product_t product = {.c_r = (size_t)layer->x.out * outputs,
                                  .c_i = 1,
                                  .a_r = (size_t)layer->y.stride * layer->x.in * layer->channels,
                                  .a_k = 1};
    gs_panel_row_t panel[GS_PANEL_TERMS];
    (void)scratch;
    for (uint32_t o = 0; o < outputs; ++o) {
        const float bias = layer->lacks_bias ? 0.0f : w[layer->weights + o];
        for (size_t i = o; i < floats; i += outputs) {
            z[i] = bias;
        }
    }
    for (uint32_t o = 0; o < outputs; o += product.columns) {
        const float *in = x + o / group_outputs(layer) * group_inputs(layer);
        product.columns = next_columns(group_outputs(layer), o);
        for (uint32_t k_y = 0; k_y < layer->y.kernel; ++k_y) {
            add_filter_row(layer, &product, k_y, w + (size_t)o * filter_floats(layer), in, z + o, panel);
        }
    }
}

/* --- the gradient by W and b ------------------------------------------------------------------------------------ */

/* Add the share of a piece of dz, which is in the panel, to some filters. The product's rows are the inputs of a tap. */
static void add_piece(const gs_layer_t *layer, gs_panel_product_t *product, const piece_t *piece,
                      const gs_panel_row_t *panel, const float *in, float *filters)
{
    product->b_line = length(piece->xs);
    for (uint32_t k_y = 0; k_y < layer->y.kernel; ++k_y) {
        const gs_range_t ys = common(piece->ys, readers(&layer->y, k_y, 0, layer->y.in));
        for (uint32_t k_x = 0; length(ys) > 0 && k_x < layer->x.kernel; ++k_x) {
            const gs_range_t xs = common(piece->xs, readers(&layer->x, k_x, 0, layer->x.in));
            if (length(xs) > 0) {
                const size_t at = read_by(&layer->y, ys.first, k_y) * layer->x.in + read_by(&layer->x, xs.first, k_x);
                product->c = filters + ((size_t)k_y * layer->x.kernel + k_x) * product->rows;
                product->a = in + at * layer->channels;
                product->b = panel + (ys.first * layer->x.out + xs.first - piece->first);
                product->terms = length(xs);
                product->more_lines = length(ys) - 1;
                gs_panel_add(product);
            }
        }
    }
}

static void conv_add_gradient(const gs_layer_t *layer, const float *dz, const float *x, float *g, gs_panel_row_t *panel)
{
    const uint32_t outputs = layer->outputs;
    const uint32_t floats = gs_layer_outputs(layer);
    gs_panel_product_t product = {.c_r = 1,
                                  .c_i = filter_floats(layer),
                                  .a_r = 1,
                                  .a_k = (size_t)layer->x.stride * layer->channels,
                                  .a_line = (size_t)layer->y.stride * layer->x.in * layer->channels,
                                  .rows = group_inputs(layer)};
    for (uint32_t o = 0; o < outputs; o += product.columns) {
        const float *in = x + o / group_outputs(layer) * group_inputs(layer);
        product.columns = next_columns(group_outputs(layer), o);
        for (piece_t piece = {0}; next_piece(&piece, layer->y.out, layer->x.out, GS_PANEL_TERMS);) {
            gs_panel_fill(panel, dz + (size_t)piece.first * outputs + o, outputs, 1, piece.count, product.columns);
            add_piece(layer, &product, &piece, panel, in, g + o * product.c_i);
        }
    }
    for (uint32_t o = 0; o < gs_layer_biases(layer); ++o) {
        float sum = g[layer->weights + o];
        for (size_t i = o; i < floats; i += outputs) {
            sum = sum + dz[i];
        }
        g[layer->weights + o] = sum;
    }
}

/* --- the gradient by the input ---------------------------------------------------------------------------------- */

/* Input positions whose gradients are summed at a time, in the scratch. W is copied once for each such piece: so the more of
   it a channel has, the larger they may be. */
static uint32_t summed_positions(const gs_layer_t *layer)
{
    return gs_panel_next(layer->y.in * layer->x.in, 0, (taps(layer) * group_outputs(layer) + layer->x.in) / 2);
}

size_t gs_conv_scratch_floats(const gs_layer_t *layer)
{
    return (size_t)GS_PANEL_WIDTH * summed_positions(layer);
}

/* Add to the sums of a piece what comes through a tap, from a group's dz. The product's rows are positions side by side. */
static void gather_tap(const gs_layer_t *layer, gs_panel_product_t *product, const piece_t *piece, uint32_t tap,
                       const float *filters, const float *dz, float *sums, gs_panel_row_t *panel)
{
    const uint32_t k_y = tap / layer->x.kernel;
    const uint32_t k_x = tap % layer->x.kernel;
    const gs_range_t ys = readers(&layer->y, k_y, piece->ys.first, piece->ys.end);
    const gs_range_t xs = readers(&layer->x, k_x, piece->xs.first, piece->xs.end);
    const size_t size = filter_floats(layer);
    product->rows = length(xs);
    if (length(ys) == 0 || length(xs) == 0) {
        return;
    }
    filters += (size_t)tap * group_inputs(layer);
    for (uint32_t o = 0; o < group_outputs(layer); o += GS_PANEL_TERMS) {
        product->terms = gs_panel_next(group_outputs(layer), o, GS_PANEL_TERMS);
        gs_panel_fill(panel, filters + o * size, size, 1, product->terms, product->columns);
        for (uint32_t y = ys.first; y < ys.end; ++y) {
            const size_t at = read_by(&layer->y, y, k_y) * layer->x.in + read_by(&layer->x, xs.first, k_x);
            product->c = sums + (at - piece->first) * GS_PANEL_WIDTH;
            product->a = dz + ((size_t)y * layer->x.out + xs.first) * layer->outputs + o;
            gs_panel_add(product);
        }
    }
}

/* An input's gradient is a sum over the outputs that read it, in their order (y, x, o): y and x ascend as the tap descends. */
static void conv_pass_down(const gs_layer_t *layer, const float *w, const float *dz, const gs_below_t *below,
                           float *sums, gs_panel_row_t *panel)
{
    const uint32_t inputs = group_inputs(layer);
    gs_panel_product_t product = {
        .b = panel, .c_r = (size_t)layer->x.stride * GS_PANEL_WIDTH, .c_i = 1, .a_r = layer->outputs, .a_k = 1};
    for (uint32_t c = 0; c < layer->channels; c += product.columns) {
        const size_t o = c / inputs * group_outputs(layer);
        const float *filters = w + o * filter_floats(layer) + c % inputs;
        product.columns = next_columns(inputs, c);
        for (piece_t piece = {0}; next_piece(&piece, layer->y.in, layer->x.in, summed_positions(layer));) {
            memset(sums, 0, (size_t)piece.count * GS_PANEL_WIDTH * sizeof *sums);
            for (uint32_t tap = taps(layer); tap-- > 0;) {
                gather_tap(layer, &product, &piece, tap, filters, dz + o, sums, panel);
            }
            for (size_t p = 0; p < piece.count; ++p) {
                gs_below_take(below, (piece.first + p) * layer->channels + c, sums + p * GS_PANEL_WIDTH,
                              product.columns);
            }
        }
    }
}

void gs_conv_backward(const gs_layer_t *layer, const float *w, const float *dz, const float *x, float *g,
                      const gs_below_t *below, float *scratch)
{
    gs_panel_row_t panel[GS_PANEL_TERMS];
    if (g) {
        conv_add_gradient(layer, dz, x, g, panel);
    }
    if (below) {
        conv_pass_down(layer, w, dz, below, scratch, panel);
    }
}

#endif
