/* The geometry of CONV and pooling layers that the vector kernels share. */
#ifndef GS_WINDOWS_H
#define GS_WINDOWS_H

#include "../../base/gs_lane_count.h"
#include "../gs_model.h"

static inline uint32_t gs_group_inputs(const gs_layer_t *layer)
{
    return layer->channels / layer->option;
}

static inline uint32_t gs_group_outputs(const gs_layer_t *layer)
{
    return layer->outputs / layer->option;
}

/* Whether each position has the same matrix product of its own channels, and a row of that matrix fills whole vectors. */
static inline bool gs_is_pointwise(const gs_layer_t *layer)
{
    return layer->y.kernel * layer->x.kernel == 1 && layer->y.stride * layer->x.stride == 1 && layer->option == 1 &&
           layer->channels % GS_LANES == 0;
}

/* Floats in one output's filter, [k_y][k_x][inputs of the group]. */
static inline uint32_t gs_filter_floats(const gs_layer_t *layer)
{
    return layer->weights / layer->outputs;
}

static inline uint32_t gs_output_positions(const gs_layer_t *layer)
{
    return layer->y.out * layer->x.out;
}

/* The input position that a tap reads at output position `out`. */
static inline size_t gs_axis_read(const gs_axis_t *axis, uint32_t out, uint32_t tap)
{
    return out * axis->stride + tap - axis->before;
}

/* The number of output positions from `out` on whose windows have the same taps inside the input. */
static inline uint32_t gs_axis_alike(const gs_axis_t *axis, uint32_t out)
{
    const gs_range_t inside = gs_axis_taps(axis, out);
    const bool whole = inside.first == 0 && inside.end == axis->kernel;
    return whole ? gs_axis_outputs(axis, axis->kernel - 1).end - out : 1;
}

/* The number of input positions, with the padding that windows reach into. */
static inline size_t gs_axis_padded(const gs_axis_t *axis)
{
    const uint32_t read = (axis->out - 1) * axis->stride + axis->kernel;
    const uint32_t all = axis->before + axis->in;
    return read > all ? read : all;
}

/* Whether every window lies inside the input. */
static inline bool gs_axis_is_whole(const gs_axis_t *axis)
{
    return axis->before == 0 && (axis->out - 1) * axis->stride + axis->kernel <= axis->in;
}

/* A DENSE layer has the sums of a CONV with one position. Other layers are returned unchanged. */
static inline gs_layer_t gs_as_conv(const gs_layer_t *layer)
{
    gs_layer_t conv = *layer;
    if (layer->kind == GS_KIND_DENSE) {
        conv.channels = gs_layer_inputs(layer);
        conv.y = conv.x = (gs_axis_t){.in = 1, .out = 1, .kernel = 1, .stride = 1};
        conv.option = 1;
    }
    return conv;
}

#endif
