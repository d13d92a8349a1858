#include "gs_conv_down.h"

#include "gs_conv_product.h"
#include "gs_lanes.h"
#include "gs_turn.h"
#include "gs_windows.h"

#if GS_LANES > 1

/* Floats of one line of the gradient by the input, with the padding that windows reach into. */
static size_t padded_line(const gs_layer_t *layer)
{
    return gs_axis_padded(&layer->x) * layer->channels;
}

/* Floats of the filters that pass a gradient down at a time: all of a depthwise layer, else a panel of a line of taps. */
static size_t down_floats(const gs_layer_t *layer)
{
    const size_t padded = (layer->channels + GS_PANEL_COLUMNS - 1) / GS_PANEL_COLUMNS * GS_PANEL_COLUMNS;
    return gs_layer_is_depthwise(layer) ? gs_filter_floats(layer) * padded
                                        : GS_PANEL_COLUMNS * (size_t)gs_group_outputs(layer);
}

static size_t padded_floats(const gs_layer_t *layer)
{
    return layer->y.in * padded_line(layer);
}

/* The filters, and then the gradients by the inputs, after which a vector may end. */
size_t gs_conv_down_floats(const gs_layer_t *layer, uint32_t samples)
{
    return down_floats(layer) + samples * padded_floats(layer) + GS_PANEL_COLUMNS;
}

/* Add to dx[y][x with padding][channels] what outputs o, o + 1, ... hand down through taps k_xs of line k_y. The columns of the
   filters are for neighbouring inputs, the first of them channel i of what the first tap reads. */
static void spread(const gs_layer_t *layer, gs_spacing_t samples, uint32_t k_y, gs_range_t k_xs, uint32_t i,
                   uint32_t columns, const float *filters, const float *dz, uint32_t o, float *dx)
{
    const size_t x_line = padded_line(layer);
    const size_t z_line = (size_t)layer->x.out * layer->outputs;
    const size_t next = (size_t)layer->x.stride * layer->channels;
    const gs_range_t vs = gs_axis_outputs(&layer->y, k_y);
    /* Through one tap no input is read twice: all outputs at once. */
    const bool alone = k_xs.end - k_xs.first == 1;
    const gs_range_t us = alone ? gs_axis_outputs(&layer->x, k_xs.first) : (gs_range_t){0, layer->x.out};
    const uint32_t rows = alone ? us.end - us.first : 1;
    for (uint32_t u = us.first; u < us.end && vs.first < vs.end; u += rows) {
        gs_conv_multiply(&(gs_conv_product_t){
            .a = dz + vs.first * z_line + (size_t)u * layer->outputs + o,
            .b = filters,
            .c = dx + gs_axis_read(&layer->y, vs.first, k_y) * x_line + u * next +
                 (size_t)k_xs.first * layer->channels + i,
            .a_r = {z_line, layer->outputs, samples.stride},
            .a_k = {0, 1, 0},
            .b_k = {0, gs_panel_width(columns), 0},
            .c_r = {layer->y.stride * x_line, next, padded_floats(layer)},
            .more_row_samples = samples.count - 1,
            .row_lines = vs.end - vs.first,
            .rows = rows,
            .term_lines = 1,
            .terms = gs_group_outputs(layer),
            .columns = columns,
        });
    }
}

/* Spread through a line of taps of one group, as many of their numbers side by side as have neighbours as inputs. */
static void spread_line(const gs_layer_t *layer, gs_spacing_t samples, uint32_t group, uint32_t k_y, const float *w,
                        const float *dz, float *dx, float *filters)
{
    const uint32_t inputs = gs_group_inputs(layer);
    const uint32_t outputs = gs_group_outputs(layer);
    const uint32_t line = layer->x.kernel * inputs;
    const uint32_t run = layer->option == 1 ? line : inputs;
    uint32_t first;
    for (uint32_t end = line; end > 0; end = first) {
        first = end - 1 - (end - 1) % run % GS_PANEL_COLUMNS;
        const uint32_t columns = end - first;
        const gs_range_t k_xs = {first / inputs, (end - 1) / inputs + 1};
        gs_clear_padding(filters, outputs, columns, gs_panel_width(columns));
        for (uint32_t o = 0; o < outputs; ++o) {
            const float *filter = w + (size_t)(group * outputs + o) * gs_filter_floats(layer);
            gs_lanes_copy(filters + (size_t)o * gs_panel_width(columns), filter + k_y * line + first, columns);
        }
        spread(layer, samples, k_y, k_xs, group * inputs + first % inputs, columns, filters, dz, group * outputs, dx);
    }
}

/* For one input, the outputs (y, x, o) that read it ascend as its taps (k_y, k_x) descend. */
static void spread_down(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                        const gs_below_t *below, float *scratch)
{
    const size_t x_line = padded_line(layer);
    const size_t count = (size_t)layer->x.in * layer->channels;
    float *dx = scratch + down_floats(layer);
    memset(dx, 0, samples.count * padded_floats(layer) * sizeof *dx);
    for (uint32_t k_y = layer->y.kernel; k_y-- > 0;) {
        for (uint32_t group = 0; group < layer->option; ++group) {
            spread_line(layer, samples, group, k_y, w, dz, dx, scratch);
        }
    }
    for (uint32_t s = 0; s < samples.count; ++s) {
        for (uint32_t y = 0; y < layer->y.in; ++y, dx += x_line) {
            gs_below_take(below, s * samples.stride + y * count, dx + (size_t)layer->x.before * layer->channels, count);
        }
    }
}

/* Input positions first, first + stride, ... that are read through the same taps. */
typedef struct {
    uint32_t count;
    uint32_t reader;  /* the first output position that reads the first of them */
    uint32_t readers; /* of each */
    uint32_t tap;     /* of the first reader, counted from the kernel's end */
} run_t;

static run_t run_from(const gs_axis_t *axis, uint32_t first)
{
    const gs_range_t readers = gs_axis_readers(axis, first);
    if (readers.first >= readers.end) {
        return (run_t){.count = 1};
    }
    const uint32_t at = first + axis->before;
    const uint32_t tap = axis->kernel - 1 - (at - readers.first * axis->stride);
    /* Unless an edge takes a reader away, the next position has the next readers, as long as there are both. */
    const bool whole = tap < axis->stride && at / axis->stride < axis->out;
    const uint32_t inputs = (axis->in - first - 1) / axis->stride + 1;
    const uint32_t outputs = axis->out - readers.end + 1;
    return (run_t){whole ? (inputs < outputs ? inputs : outputs) : 1, readers.first, readers.end - readers.first, tap};
}

/* Where the run after one begins: further on, or one position after the start of this series. axis->in at the end. */
static uint32_t next_run(const gs_axis_t *axis, uint32_t first, uint32_t count)
{
    const uint32_t further = first + count * axis->stride;
    const uint32_t phase = first % axis->stride + 1;
    return further < axis->in ? further : phase < axis->stride ? phase : axis->in;
}

static const float zeros[GS_PANEL_COLUMNS];

/* Write the gradient by the input of a depthwise layer, each sum at once. */
static void gather_each(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz, float *dx,
                        size_t dx_stride, bool gate, float *filters)
{
    const size_t channels = layer->channels;
    const uint32_t taps = gs_filter_floats(layer);
    const size_t width = down_floats(layer) / taps;
    const size_t x_line = layer->x.in * channels;
    const size_t z_line = layer->x.out * channels;
    gs_clear_padding(filters, taps, channels, width);
    gs_turn(w, taps, layer->channels, taps, filters, width);
    for (float *low = filters, *high = filters + (taps - 1) * width; low < high; low += width, high -= width) {
        for (size_t c = 0; c < width; c += GS_LANES) { /* the last tap comes first */
            const gs_lanes_t pair[2] = {gs_lanes_load(low + c), gs_lanes_load(high + c)};
            gs_lanes_put(high + c, &pair[0], GS_LANES);
            gs_lanes_put(low + c, &pair[1], GS_LANES);
        }
    }
    run_t ys, xs;
    for (uint32_t y = 0; y < layer->y.in; y = next_run(&layer->y, y, ys.count)) {
        ys = run_from(&layer->y, y);
        for (uint32_t x = 0; x < layer->x.in; x = next_run(&layer->x, x, xs.count)) {
            xs = run_from(&layer->x, x);
            for (uint32_t c = 0; c < channels; c += GS_PANEL_COLUMNS) {
                gs_conv_multiply(&(gs_conv_product_t){
                    .start = zeros,
                    .a = dz + ys.reader * z_line + xs.reader * channels + c,
                    .b = filters + (ys.tap * layer->x.kernel + xs.tap) * width + c,
                    .c = dx + y * x_line + x * channels + c,
                    .a_r = {z_line, channels, samples.stride},
                    .a_k = {z_line, channels, 0},
                    .b_k = {layer->y.stride * width * layer->x.kernel, layer->x.stride * width, 0},
                    .c_r = {layer->y.stride * x_line, layer->x.stride * channels, dx_stride},
                    .more_row_samples = samples.count - 1,
                    .row_lines = ys.count,
                    .rows = xs.count,
                    .term_lines = ys.readers,
                    .terms = xs.readers,
                    .columns = gs_panel_columns(layer->channels, c),
                    .each = true,
                    .gate = gate,
                });
            }
        }
    }
}

/* The same for a pointwise layer. */
static void gather_matrix(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz, float *dx,
                          size_t dx_stride, bool gate, float *panel)
{
    for (uint32_t c = 0; c < layer->channels; c += GS_PANEL_COLUMNS) {
        const uint32_t columns = gs_panel_columns(layer->channels, c);
        for (size_t o = 0; o < layer->outputs; ++o) {
            gs_lanes_expect_next(w + o * layer->channels + c);
            gs_lanes_copy(panel + o * columns, w + o * layer->channels + c, columns);
        }
        gs_conv_multiply(&(gs_conv_product_t){
            .start = zeros,
            .a = dz,
            .b = panel,
            .c = dx + c,
            .a_r = {0, layer->outputs, samples.stride},
            .a_k = {0, 1, 0},
            .b_k = {0, columns, 0},
            .c_r = {0, layer->channels, dx_stride},
            .more_row_samples = samples.count - 1,
            .row_lines = 1,
            .rows = layer->y.in * layer->x.in,
            .term_lines = 1,
            .terms = layer->outputs,
            .columns = columns,
            .gate = gate,
        });
    }
}

/* Write over the input directly, unless the gradients of an ADD come on top. */
static void gather_down(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                        const gs_below_t *below, float *scratch)
{
    float *dx = below->others ? scratch + down_floats(layer) : below->values;
    const size_t dx_stride = below->others ? gs_layer_inputs(layer) : samples.stride;
    (gs_layer_is_depthwise(layer) ? gather_each : gather_matrix)(layer, samples, w, dz, dx, dx_stride,
                                                                 below->relu && !below->others, scratch);
    for (uint32_t s = 0; below->others && s < samples.count; ++s) {
        gs_below_take(below, s * samples.stride, dx + s * dx_stride, gs_layer_inputs(layer));
    }
}

void gs_conv_pass_down(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                       const gs_below_t *below, float *scratch)
{
    const bool gathers = gs_layer_is_depthwise(layer) || gs_is_pointwise(layer);
    (gathers ? gather_down : spread_down)(layer, samples, w, dz, below, scratch);
}

#endif
