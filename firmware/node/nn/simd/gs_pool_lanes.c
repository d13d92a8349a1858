/* gs_pool.h with channels in the lanes of vectors. */
#include "../gs_pool.h"

#include "gs_lanes.h"
#include "gs_windows.h"

#if GS_LANES > 1 /* else gs_pool.c */

/* What one output reads. */
typedef struct {
    size_t first; /* the index of the first position's first channel */
    uint32_t height;
    uint32_t width;
    size_t line; /* floats from one row to the next */
    size_t next; /* and from one position to the next */
} window_t;

/* The side of the windows if they are all whole squares, otherwise 0. The usual sides get loops of constant length. */
static uint32_t square_side(const gs_layer_t *layer)
{
    const bool is_whole = gs_axis_is_whole(&layer->y) && gs_axis_is_whole(&layer->x);
    return is_whole && layer->y.kernel == layer->x.kernel ? layer->y.kernel : 0;
}

GS_INLINE window_t window_at(const gs_layer_t *layer, uint32_t v, uint32_t u, const uint32_t side)
{
    const gs_range_t k_ys = side ? (gs_range_t){0, side} : gs_axis_taps(&layer->y, v);
    const gs_range_t k_xs = side ? (gs_range_t){0, side} : gs_axis_taps(&layer->x, u);
    const size_t next = layer->channels;
    const size_t line = layer->x.in * next;
    const size_t first = gs_axis_read(&layer->y, v, k_ys.first) * line + gs_axis_read(&layer->x, u, k_xs.first) * next;
    return (window_t){first, k_ys.end - k_ys.first, k_xs.end - k_xs.first, line, next};
}

/* Pool a vector of channels of the window at x. For POOL_MAX, *places is how far behind x each maximum is. */
GS_INLINE gs_lanes_t pool_lanes(const window_t *window, const float *x, bool is_max, gs_lanes_mask_t *places)
{
    gs_lanes_t result = is_max ? gs_lanes_load(x) : (gs_lanes_t){0};
    *places = (gs_lanes_mask_t){0};
    GS_UNROLL_TWICE for (uint32_t k_y = 0; k_y < window->height; ++k_y)
    {
        GS_UNROLL_TWICE for (uint32_t k_x = is_max && k_y == 0; k_x < window->width; ++k_x)
        {
            const size_t place = k_y * window->line + k_x * window->next;
            const gs_lanes_t value = gs_lanes_load(x + place);
            if (is_max) {
                const gs_lanes_mask_t greater = value > result;
                result = (gs_lanes_t)GS_LANES_CHOOSE(greater, (gs_lanes_mask_t)value, (gs_lanes_mask_t)result);
                *places = GS_LANES_CHOOSE(greater, (gs_lanes_mask_t){0} + (int32_t)place, *places);
            } else {
                result = result + value;
            }
        }
    }
    return is_max ? result : result / (float)(window->height * window->width);
}

GS_INLINE void pool_windows(const gs_layer_t layer, const float *x, float *z, const bool is_max, const uint32_t side)
{
    const float *end = z + gs_layer_outputs(&layer);
    for (uint32_t v = 0; v < layer.y.out; ++v) {
        for (uint32_t u = 0; u < layer.x.out; ++u, z += layer.channels) {
            const window_t window = window_at(&layer, v, u, side);
            for (size_t c = 0; c < layer.channels; c += GS_LANES) {
                gs_lanes_mask_t places;
                const gs_lanes_t result = pool_lanes(&window, x + window.first + c, is_max, &places);
                gs_lanes_put(z + c, &result, (uint32_t)(end - (z + c))); /* The next position overwrites any excess. */
            }
        }
    }
}

void gs_pool_forward(const gs_layer_t *layer, const float *x, float *z)
{
    const uint32_t side = square_side(layer);
    if (layer->kind == GS_KIND_POOL_AVERAGE) {
        side == 2 ? pool_windows(*layer, x, z, false, 2) : pool_windows(*layer, x, z, false, 0);
    } else {
        side == 2 ? pool_windows(*layer, x, z, true, 2) : pool_windows(*layer, x, z, true, 0);
    }
}

/* Write or add the gradients by a vector of channels of the window at x. The rows of dx are `pitch` floats apart. */
GS_INLINE void spread_window(const window_t *window, const gs_lanes_t *dz, const float *x, float *dx, size_t pitch,
                             const bool is_max, const bool adds)
{
    const gs_lanes_t share = 0.0f + (is_max ? *dz : *dz / (float)(window->height * window->width)); /* never -0 */
    gs_lanes_mask_t places = {0};
    if (is_max) {
        (void)pool_lanes(window, x, true, &places);
    }
    GS_UNROLL_TWICE for (uint32_t k_y = 0; k_y < window->height; ++k_y)
    {
        GS_UNROLL_TWICE for (uint32_t k_x = 0; k_x < window->width; ++k_x)
        {
            float *to = dx + k_y * pitch + k_x * window->next;
            const gs_lanes_mask_t is_top = places == (int32_t)(k_y * window->line + k_x * window->next);
            const gs_lanes_t own = is_max ? (gs_lanes_t)(is_top & (gs_lanes_mask_t)share) : share;
            const gs_lanes_t sum = adds ? gs_lanes_load(to) + own : own;
            gs_lanes_put(to, &sum, GS_LANES);
        }
    }
}

/* Write the gradients by the inputs of row v of windows that touch without overlapping. The channels descend, so that
   whatever a vector writes beyond them is overwritten later. */
GS_INLINE void spread_tiles(const gs_layer_t *layer, uint32_t v, const float *dz, const float *x, float *dx,
                            size_t pitch, const bool is_max, const uint32_t side)
{
    const window_t window = window_at(layer, v, 0, side);
    const size_t end = layer->x.out * window.next;
    for (size_t c = gs_lanes_count(window.next) * GS_LANES; c > 0;) {
        c -= GS_LANES;
        for (size_t from = 0; from < end; from += window.next) {
            const size_t first = from * window.width + c;
            const gs_lanes_t own = gs_lanes_load(dz + from + c);
            spread_window(&window, &own, x + window.first + first, dx + first, pitch, is_max, false);
        }
    }
}

/* The backward pass of the usual POOL_MAX, whose windows of 2 x 2 cover the input, with channels that fill whole vectors.
   It writes over the input directly. */
static void pass_to_maxima(const gs_layer_t layer, const float *dz, float *x, bool relu)
{
    const window_t window = window_at(&layer, 0, 0, 2);
    for (uint32_t v = 0; v < layer.y.out; ++v, x += window.line) {
        for (uint32_t u = 0; u < layer.x.out; ++u, x += window.next) {
            for (const float *end = x + window.next; x < end; x += GS_LANES, dz += GS_LANES) {
                gs_lanes_mask_t places;
                const gs_lanes_t top = pool_lanes(&window, x, true, &places);
                const gs_lanes_t own = relu ? GS_LANES_GATE(top, gs_lanes_load(dz)) : gs_lanes_load(dz);
                spread_window(&window, &own, x, x, window.line, true, false);
            }
        }
    }
}

static bool is_side_by_side(const gs_axis_t *axis)
{
    return gs_axis_is_whole(axis) && (axis->kernel == axis->stride || axis->out == 1);
}

/* The backward pass of such windows, a row of them at a time. Inputs that no window reads get 0. */
static void pass_to_tiles(const gs_layer_t *layer, const float *dz, const gs_below_t *below, float *dx)
{
    const size_t line = (size_t)layer->x.in * layer->channels;
    const size_t read = (size_t)layer->x.out * layer->x.kernel * layer->channels;
    const size_t pitch = line + GS_LANES;
    const bool is_max = layer->kind == GS_KIND_POOL_MAX;
    const bool is_square = square_side(layer) == 2;
    uint32_t y = 0;
    for (uint32_t v = 0; v < layer->y.out; ++v, dz += (size_t)layer->x.out * layer->channels) {
        if (!is_square) {
            spread_tiles(layer, v, dz, below->values, dx, pitch, is_max, 0);
        } else if (is_max) {
            spread_tiles(layer, v, dz, below->values, dx, pitch, true, 2);
        } else {
            spread_tiles(layer, v, dz, below->values, dx, pitch, false, 2);
        }
        for (size_t k_y = 0; k_y < layer->y.kernel; ++k_y, ++y) {
            if (read < line) {
                memset(dx + k_y * pitch + read, 0, (line - read) * sizeof *dx);
            }
            gs_lanes_take_all(below, y * line, dx + k_y * pitch, line);
        }
    }
    for (; y < layer->y.in; ++y) {
        memset(dx, 0, line * sizeof *dx);
        gs_lanes_take_all(below, y * line, dx, line);
    }
}

/* Add the gradients of one window after the other to dx. Lanes beyond the channels, and taps that are not the maximum, add +0,
   which changes no sum that began at +0. */
GS_INLINE void add_windows(const gs_layer_t layer, const float *dz, const float *x, float *dx, const bool is_max,
                           const uint32_t side)
{
    for (uint32_t v = 0; v < layer.y.out; ++v) {
        for (uint32_t u = 0; u < layer.x.out; ++u, dz += layer.channels) {
            const window_t window = window_at(&layer, v, u, side);
            for (uint32_t c = 0; c < layer.channels; c += GS_LANES) {
                const gs_lanes_t own = gs_lanes_load_some(dz + c, layer.channels - c);
                spread_window(&window, &own, x + window.first + c, dx + window.first + c, window.line, is_max, true);
            }
        }
    }
}

/* Scratch in the backward pass: the gradient by the input, with a spare vector behind each row. */
size_t gs_pool_scratch_floats(const gs_layer_t *layer)
{
    return gs_layer_inputs(layer) + (size_t)layer->y.in * GS_LANES;
}

void gs_pool_backward(const gs_layer_t *layer, float *dz, const float *x, const gs_below_t *below, float *scratch)
{
    if (!below) {
        return;
    }
    if (is_side_by_side(&layer->y) && is_side_by_side(&layer->x)) {
        const bool is_usual = layer->kind == GS_KIND_POOL_MAX && square_side(layer) == 2 && !below->others &&
                              layer->channels % GS_LANES == 0 && gs_layer_inputs(layer) == 4 * gs_layer_outputs(layer);
        is_usual ? pass_to_maxima(*layer, dz, below->values, below->relu) : pass_to_tiles(layer, dz, below, scratch);
        return;
    }
    memset(scratch, 0, (gs_layer_inputs(layer) + GS_LANES) * sizeof *scratch);
    if (layer->kind == GS_KIND_POOL_MAX && square_side(layer) == 3) {
        add_windows(*layer, dz, x, scratch, true, 3);
    } else {
        add_windows(*layer, dz, x, scratch, layer->kind == GS_KIND_POOL_MAX, 0);
    }
    gs_lanes_take_all(below, 0, scratch, gs_layer_inputs(layer));
}

#endif
