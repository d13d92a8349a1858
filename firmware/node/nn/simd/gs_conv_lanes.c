#include "../gs_conv.h"

#include "gs_conv_product.h"
#include "gs_conv_sparse.h"
#include "gs_lanes.h"
#include "gs_turn.h"
#include "gs_windows.h"

#if GS_LANES > 1 /* else gs_conv.c and gs_depthwise.c, which need less memory */

/* CONV with channels in the lanes of vectors, for any groups. It computes every term, so it serves wherever
   gs_interleaved.h and gs_conv_sparse.h decline. All three products run over rectangles of positions whose windows have the same taps inside,
   or of the positions that a tap reads: so nothing is added for padding. */

static uint32_t group_inputs(const gs_layer_t *layer)
{
    return layer->channels / layer->option;
}

static uint32_t group_outputs(const gs_layer_t *layer)
{
    return layer->outputs / layer->option;
}

/* Whether each position has the same matrix product of its own channels, and a row of that matrix fills whole vectors. */
static bool is_pointwise(const gs_layer_t *layer)
{
    return layer->y.kernel * layer->x.kernel == 1 && layer->y.stride * layer->x.stride == 1 && layer->option == 1 &&
           layer->channels % GS_LANES == 0;
}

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
                                        : GS_PANEL_COLUMNS * (size_t)group_outputs(layer);
}

static size_t padded_floats(const gs_layer_t *layer)
{
    return layer->y.in * padded_line(layer);
}

#define CACHED_FLOATS 8192u /* about what the fastest cache holds */

/* The samples from s on that the products take at once. Their values are read many times, and should stay in the cache,
   unless the weights are what is expensive to read. */
static gs_spacing_t at_once(const gs_layer_t *layer, gs_spacing_t samples, uint32_t s)
{
    const size_t floats = (size_t)gs_layer_inputs(layer) + gs_layer_outputs(layer);
    const size_t most = (CACHED_FLOATS + 4 * (size_t)layer->weights) / floats + 1;
    return (gs_spacing_t){most < samples.count - s ? (uint32_t)most : samples.count - s, samples.stride};
}

/* Scratch: a panel of filters, or of the gradients by them; or the filters that pass down and the gradients by the inputs, after
   which a vector may end. */
size_t gs_conv_samples_floats(const gs_layer_t *layer, uint32_t samples)
{
    const size_t up = GS_PANEL_COLUMNS * (size_t)gs_filter_floats(layer);
    const size_t together = at_once(layer, (gs_spacing_t){samples, 0}, 0).count;
    const size_t down = down_floats(layer) + together * padded_floats(layer) + GS_PANEL_COLUMNS;
    const size_t dense = up > down ? up : down;
    const size_t sparse = gs_conv_sparse_floats(layer, samples);
    return dense > sparse ? dense : sparse;
}

/* Output channels first, ..., whose filters are the columns of a panel: all of one group or, in a depthwise layer, each of its
   own. */
typedef struct {
    uint32_t first;
    uint32_t columns;
    size_t width; /* with padding */
    size_t line;  /* floats of a line of taps */
    size_t input; /* the first input channel */
} outputs_t;

static outputs_t outputs_from(const gs_layer_t *layer, uint32_t first)
{
    const uint32_t group = first / group_outputs(layer);
    const uint32_t end = gs_layer_is_depthwise(layer) ? layer->outputs : (group + 1) * group_outputs(layer);
    const uint32_t columns = gs_panel_columns(end, first);
    const size_t width = gs_panel_width(columns);
    return (outputs_t){first, columns, width, layer->x.kernel * group_inputs(layer) * width,
                       group * group_inputs(layer)};
}

/* Clear a panel if its columns do not fill it. Stale bytes could be subnormal numbers, which are slow. */
static void clear_padding(float *panel, size_t rows, size_t columns, size_t width)
{
    if (columns < width) {
        memset(panel, 0, rows * width * sizeof *panel);
    }
}

/* Transpose the filters of some outputs, or their gradients, into a panel. */
static void fill_panel(const gs_layer_t *layer, const outputs_t *outputs, const float *w, float *panel)
{
    const uint32_t size = gs_filter_floats(layer);
    clear_padding(panel, size, outputs->columns, outputs->width);
    gs_turn(w + (size_t)outputs->first * size, size, outputs->columns, size, panel, outputs->width);
}

/* One rectangle of positions with the same taps after the other. */
static void convolve(const gs_layer_t *layer, gs_spacing_t samples, const outputs_t *outputs, const float *filters,
                     const float *bias, const float *x, float *z)
{
    const size_t x_line = (size_t)layer->x.in * layer->channels;
    const size_t z_line = (size_t)layer->x.out * layer->outputs;
    const uint32_t inputs = group_inputs(layer);
    const uint32_t next = inputs == 1 ? layer->channels : 1;
    const bool joined = inputs == 1 || layer->option == 1; /* the inputs of a line of taps are `next` floats apart */
    uint32_t height, length;
    for (uint32_t v = 0; v < layer->y.out; v += height) {
        const gs_range_t k_ys = gs_axis_taps(&layer->y, v);
        height = gs_axis_alike(&layer->y, v);
        for (uint32_t u = 0; u < layer->x.out; u += length) {
            const gs_range_t k_xs = gs_axis_taps(&layer->x, u);
            const uint32_t k_x_count = k_xs.end - k_xs.first;
            length = gs_axis_alike(&layer->x, u);
            for (uint32_t k_y = k_ys.first; k_y < (joined ? k_ys.first + 1 : k_ys.end); ++k_y) {
                gs_conv_multiply(&(gs_conv_product_t){
                    .start = k_y == k_ys.first ? bias : NULL,
                    .a = x + gs_axis_read(&layer->y, v, k_y) * x_line +
                         gs_axis_read(&layer->x, u, k_xs.first) * layer->channels + outputs->input,
                    .b = filters + k_y * outputs->line + k_xs.first * inputs * outputs->width,
                    .c = z + v * z_line + (size_t)u * layer->outputs + outputs->first,
                    .a_r = {layer->y.stride * x_line, (size_t)layer->x.stride * layer->channels, samples.stride},
                    .a_k = {joined ? x_line : layer->channels, next, 0},
                    .b_k = {joined ? outputs->line : inputs * outputs->width, outputs->width, 0},
                    .c_r = {z_line, layer->outputs, samples.stride},
                    .more_row_samples = samples.count - 1,
                    .row_lines = height,
                    .rows = length,
                    .term_lines = joined ? k_ys.end - k_ys.first : k_x_count,
                    .terms = joined ? k_x_count * inputs : inputs,
                    .columns = outputs->columns,
                    .each = gs_layer_is_depthwise(layer),
                });
            }
        }
    }
}

void gs_conv_samples_forward(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *x, float *z,
                             float *scratch)
{
    outputs_t outputs;
    for (uint32_t o = 0; o < layer->outputs; o += outputs.columns) {
        float bias[GS_PANEL_COLUMNS] = {0};
        outputs = outputs_from(layer, o);
        if (!layer->lacks_bias) {
            gs_lanes_copy(bias, w + layer->weights + o, outputs.columns);
        }
        fill_panel(layer, &outputs, w, scratch);
        gs_spacing_t some;
        for (uint32_t s = 0; s < samples.count; s += some.count) {
            some = at_once(layer, samples, s);
            convolve(layer, some, &outputs, scratch, bias, x + s * samples.stride, z + s * samples.stride);
        }
    }
}

/* Add to the filters' gradients, one column of taps after the other: these read something at the same positions of a line. */
static void add_filters(const gs_layer_t *layer, const outputs_t *outputs, const float *dz, const float *x, float *g)
{
    const size_t x_line = (size_t)layer->x.in * layer->channels;
    const size_t z_line = (size_t)layer->x.out * layer->outputs;
    const uint32_t inputs = group_inputs(layer);
    for (uint32_t k_x = 0; k_x < layer->x.kernel; ++k_x) {
        const gs_range_t us = gs_axis_outputs(&layer->x, k_x);
        uint32_t height;
        for (uint32_t v = 0; v < layer->y.out && us.first < us.end; v += height) {
            const gs_range_t k_ys = gs_axis_taps(&layer->y, v);
            height = gs_axis_alike(&layer->y, v);
            gs_conv_multiply(&(gs_conv_product_t){
                .a = x + gs_axis_read(&layer->y, v, k_ys.first) * x_line +
                     gs_axis_read(&layer->x, us.first, k_x) * layer->channels + outputs->input,
                .b = dz + v * z_line + (size_t)us.first * layer->outputs + outputs->first,
                .c = g + k_ys.first * outputs->line + k_x * inputs * outputs->width,
                .a_r = {x_line, 1, 0},
                .a_k = {layer->y.stride * x_line, (size_t)layer->x.stride * layer->channels, 0},
                .b_k = {z_line, layer->outputs, 0},
                .c_r = {outputs->line, outputs->width, 0},
                .row_lines = k_ys.end - k_ys.first,
                .rows = inputs,
                .term_lines = height,
                .terms = us.end - us.first,
                .columns = (uint32_t)outputs->width,
                .each = gs_layer_is_depthwise(layer),
            });
        }
    }
}

/* The same for several samples, one tap after the other. That is faster for few positions. */
static void add_taps(const gs_layer_t *layer, gs_spacing_t samples, const outputs_t *outputs, const float *dz,
                     const float *x, float *g)
{
    const size_t x_line = (size_t)layer->x.in * layer->channels;
    const size_t z_line = (size_t)layer->x.out * layer->outputs;
    const uint32_t inputs = group_inputs(layer);
    for (uint32_t k_y = 0; k_y < layer->y.kernel; ++k_y) {
        const gs_range_t vs = gs_axis_outputs(&layer->y, k_y);
        for (uint32_t k_x = 0; k_x < layer->x.kernel && vs.first < vs.end; ++k_x) {
            const gs_range_t us = gs_axis_outputs(&layer->x, k_x);
            if (us.first >= us.end) {
                continue;
            }
            gs_conv_multiply(&(gs_conv_product_t){
                .a = x + gs_axis_read(&layer->y, vs.first, k_y) * x_line +
                     gs_axis_read(&layer->x, us.first, k_x) * layer->channels + outputs->input,
                .b = dz + vs.first * z_line + (size_t)us.first * layer->outputs + outputs->first,
                .c = g + k_y * outputs->line + k_x * inputs * outputs->width,
                .a_r = {0, 1, 0},
                .a_k = {layer->y.stride * x_line, (size_t)layer->x.stride * layer->channels, samples.stride},
                .b_k = {z_line, layer->outputs, samples.stride},
                .c_r = {0, outputs->width, 0},
                .more_term_samples = samples.count - 1,
                .row_lines = 1,
                .rows = inputs,
                .term_lines = vs.end - vs.first,
                .terms = us.end - us.first,
                .columns = (uint32_t)outputs->width,
                .each = gs_layer_is_depthwise(layer),
            });
        }
    }
}

/* The same for a pointwise layer, in place: the product's rows are the rows of W. */
static void add_matrix(const gs_layer_t *layer, gs_spacing_t samples, const float *dz, const float *x, float *g)
{
    const uint32_t positions = layer->y.out * layer->x.out;
    const bool is_dense = positions == 1; /* then the samples make one line of terms, which saves starting many */
    for (uint32_t c = 0; c < layer->channels; c += GS_PANEL_COLUMNS) {
        gs_conv_multiply(&(gs_conv_product_t){
            .a = dz,
            .b = x + c,
            .c = g + c,
            .a_r = {0, 1, 0},
            .a_k = {0, is_dense ? samples.stride : layer->outputs, samples.stride},
            .b_k = {0, is_dense ? samples.stride : layer->channels, samples.stride},
            .c_r = {0, layer->channels, 0},
            .more_term_samples = is_dense ? 0 : samples.count - 1,
            .row_lines = 1,
            .rows = layer->outputs,
            .term_lines = 1,
            .terms = is_dense ? samples.count : positions,
            .columns = gs_panel_columns(layer->channels, c),
        });
    }
}

/* Add the samples' share to the gradient by W and b. */
static void add_gradient(const gs_layer_t *layer, gs_spacing_t samples, const float *dz, const float *x, float *g,
                         float *scratch)
{
    const uint32_t size = gs_filter_floats(layer);
    const float one = 1.0f;
    const bool by_taps = samples.count > 1 && layer->y.out * layer->x.out <= 64;
    outputs_t outputs;
    if (is_pointwise(layer)) {
        add_matrix(layer, samples, dz, x, g);
    }
    for (uint32_t o = 0; o < layer->outputs; o += outputs.columns) {
        float bias[GS_PANEL_COLUMNS] = {0};
        outputs = outputs_from(layer, o);
        if (!is_pointwise(layer)) {
            fill_panel(layer, &outputs, g, scratch);
            if (by_taps) {
                add_taps(layer, samples, &outputs, dz, x, scratch);
            }
            for (uint32_t s = 0; !by_taps && s < samples.count; ++s) {
                add_filters(layer, &outputs, dz + s * samples.stride, x + s * samples.stride, scratch);
            }
            gs_turn(scratch, outputs.width, size, outputs.columns, g + (size_t)o * size, size);
        }
        if (layer->lacks_bias) {
            continue;
        }
        gs_lanes_copy(bias, g + layer->weights + o, outputs.columns);
        gs_conv_multiply(&(gs_conv_product_t){
            .start = bias,
            .a = &one,
            .b = dz + o,
            .c = g + layer->weights + o,
            .b_k = {0, layer->outputs, samples.stride},
            .more_term_samples = samples.count - 1,
            .row_lines = 1,
            .rows = 1,
            .term_lines = 1,
            .terms = layer->y.out * layer->x.out,
            .columns = outputs.columns,
        });
    }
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
            .terms = group_outputs(layer),
            .columns = columns,
        });
    }
}

/* Spread through a line of taps of one group, as many of their numbers side by side as have neighbours as inputs. */
static void spread_line(const gs_layer_t *layer, gs_spacing_t samples, uint32_t group, uint32_t k_y, const float *w,
                        const float *dz, float *dx, float *filters)
{
    const uint32_t inputs = group_inputs(layer);
    const uint32_t outputs = group_outputs(layer);
    const uint32_t line = layer->x.kernel * inputs;
    const uint32_t run = layer->option == 1 ? line : inputs;
    uint32_t first;
    for (uint32_t end = line; end > 0; end = first) {
        first = end - 1 - (end - 1) % run % GS_PANEL_COLUMNS;
        const uint32_t columns = end - first;
        const gs_range_t k_xs = {first / inputs, (end - 1) / inputs + 1};
        clear_padding(filters, outputs, columns, gs_panel_width(columns));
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
    clear_padding(filters, taps, channels, width);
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

void gs_conv_samples_backward(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                              const float *x, float *g, const gs_below_t *below, float *scratch)
{
    if (gs_conv_sparse_backward(layer, samples, w, dz, x, g, below, scratch)) {
        return;
    }
    gs_spacing_t some;
    for (uint32_t s = 0; s < samples.count; s += some.count) {
        const size_t at = s * samples.stride;
        some = at_once(layer, samples, s);
        if (g) {
            add_gradient(layer, some, dz + at, x + at, g, scratch);
        }
        if (below) {
            const gs_below_t own = {below->values + at, below->others ? below->others + at : NULL, below->relu};
            const bool gathers = gs_layer_is_depthwise(layer) || is_pointwise(layer);
            (gathers ? gather_down : spread_down)(layer, some, w, dz + at, &own, scratch);
        }
    }
}

static const gs_spacing_t one_sample = {1, 0};

size_t gs_conv_scratch_floats(const gs_layer_t *layer)
{
    return gs_conv_samples_floats(layer, 1);
}

void gs_conv_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, float *scratch)
{
    gs_conv_samples_forward(layer, one_sample, w, x, z, scratch);
}

void gs_conv_backward(const gs_layer_t *layer, const float *w, const float *dz, const float *x, float *g,
                      const gs_below_t *below, float *scratch)
{
    gs_conv_samples_backward(layer, one_sample, w, dz, x, g, below, scratch);
}

#endif
