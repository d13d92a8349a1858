#include "../gs_conv.h"

#include "gs_conv_down.h"
#include "gs_conv_product.h"
#include "gs_conv_sparse.h"
#include "gs_lanes.h"
#include "gs_turn.h"
#include "gs_windows.h"

#if GS_LANES > 1 /* else gs_conv.c and gs_depthwise.c, which need less memory */

/* CONV with channels in the lanes of vectors, for any groups. It computes every term, so it serves wherever
   gs_interleaved.h and gs_conv_sparse.h decline. All three products run over rectangles of positions whose windows have the same taps inside,
   or of the positions that a tap reads: so nothing is added for padding. */

#define CACHED_FLOATS 8192u /* about what the fastest cache holds */

/* The samples from s on that the products take at once. Their values are read many times, and should stay in the cache,
   unless the weights are what is expensive to read. */
static gs_spacing_t at_once(const gs_layer_t *layer, gs_spacing_t samples, uint32_t s)
{
    const size_t floats = (size_t)gs_layer_inputs(layer) + gs_layer_outputs(layer);
    const size_t most = (CACHED_FLOATS + 4 * (size_t)layer->weights) / floats + 1;
    return (gs_spacing_t){most < samples.count - s ? (uint32_t)most : samples.count - s, samples.stride};
}

/* Scratch: a panel of filters or of the gradients by them, unless another kernel needs more. */
size_t gs_conv_samples_floats(const gs_layer_t *layer, uint32_t samples)
{
    const size_t up = GS_PANEL_COLUMNS * (size_t)gs_filter_floats(layer);
    const uint32_t together = at_once(layer, (gs_spacing_t){samples, 0}, 0).count;
    const size_t down = gs_conv_down_floats(layer, together);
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
    const uint32_t group = first / gs_group_outputs(layer);
    const uint32_t end = gs_layer_is_depthwise(layer) ? layer->outputs : (group + 1) * gs_group_outputs(layer);
    const uint32_t columns = gs_panel_columns(end, first);
    const size_t width = gs_panel_width(columns);
    return (outputs_t){first, columns, width, layer->x.kernel * gs_group_inputs(layer) * width,
                       group * gs_group_inputs(layer)};
}

/* Transpose the filters of some outputs, or their gradients, into a panel. */
static void fill_panel(const gs_layer_t *layer, const outputs_t *outputs, const float *w, float *panel)
{
    const uint32_t size = gs_filter_floats(layer);
    gs_clear_padding(panel, size, outputs->columns, outputs->width);
    gs_turn(w + (size_t)outputs->first * size, size, outputs->columns, size, panel, outputs->width);
}

/* One rectangle of positions with the same taps after the other. */
static void convolve(const gs_layer_t *layer, gs_spacing_t samples, const outputs_t *outputs, const float *filters,
                     const float *bias, const float *x, float *z)
{
    const size_t x_line = (size_t)layer->x.in * layer->channels;
    const size_t z_line = (size_t)layer->x.out * layer->outputs;
    const uint32_t inputs = gs_group_inputs(layer);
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
    const uint32_t inputs = gs_group_inputs(layer);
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
    const uint32_t inputs = gs_group_inputs(layer);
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
    if (gs_is_pointwise(layer)) {
        add_matrix(layer, samples, dz, x, g);
    }
    for (uint32_t o = 0; o < layer->outputs; o += outputs.columns) {
        float bias[GS_PANEL_COLUMNS] = {0};
        outputs = outputs_from(layer, o);
        if (!gs_is_pointwise(layer)) {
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
            gs_conv_pass_down(layer, some, w, dz + at, &own, scratch);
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
