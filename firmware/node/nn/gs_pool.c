#include "gs_pool.h"

#include <string.h>

#include "../base/gs_short_math.h"
#include "esp32s3/gs_loops.h"
#include "esp32s3/gs_sparse.h"
#include "simd/gs_lanes.h"

/* Whether every input position is in one window, and every window is whole. */
static bool is_tiled(const gs_axis_t *axis)
{
    return axis->before == 0 && axis->kernel == axis->stride && axis->out * axis->stride == axis->in;
}

#if GS_LANES > 1 || GS_TUNED

#define SIDE_BY_SIDE 4u /* channels that the loops over squares take at a time */

/* Whether the layer averages tiles of 2 x 2, the usual case. Multiplying by 1/4 rounds exactly as dividing by 4 does. */
static bool averages_squares(const gs_layer_t *layer)
{
    return layer->kind == GS_KIND_POOL_AVERAGE && layer->y.kernel == 2 && layer->x.kernel == 2 && is_tiled(&layer->y) &&
           is_tiled(&layer->x) && layer->channels % SIDE_BY_SIDE == 0;
}

GS_INLINE void average_with(const gs_layer_t *layer, const float *x, float *z, const bool wide)
{
    const uint32_t channels = layer->channels;
    const size_t line = (size_t)layer->x.in * channels;
    for (const float *end = x + gs_layer_inputs(layer); x < end; x += line) {
        for (const float *lower = x + line; x < lower; x += 2 * (size_t)channels, z += channels) {
            gs_loop_average_squares(z, x, channels * sizeof *x, line * sizeof *x, channels / SIDE_BY_SIDE, wide);
        }
    }
}

static void average_squares(const gs_layer_t *layer, const float *x, float *z)
{
    GS_LOOP_IS_WIDE((uintptr_t)x | (uintptr_t)z) ? average_with(layer, x, z, true) : average_with(layer, x, z, false);
}

GS_INLINE void spread_with(const gs_layer_t *layer, const float *dz, float *dx, const bool wide)
{
    const uint32_t channels = layer->channels;
    const size_t line = (size_t)layer->x.in * channels;
    for (const float *end = dx + gs_layer_inputs(layer); dx < end; dx += line) {
        for (const float *lower = dx + line; dx < lower; dx += 2 * (size_t)channels, dz += channels) {
            gs_loop_spread_squares(dx, dz, channels * sizeof *dx, line * sizeof *dx, channels / SIDE_BY_SIDE, wide);
        }
    }
}

static void spread_over_squares(const gs_layer_t *layer, const float *dz, float *dx)
{
    GS_LOOP_IS_WIDE((uintptr_t)dz | (uintptr_t)dx) ? spread_with(layer, dz, dx, true)
                                                   : spread_with(layer, dz, dx, false);
}

#endif

#if GS_LANES > 1

#define LANES ((uint32_t)GS_LANES)

/* What one output reads. */
typedef struct {
    size_t first; /* number of the first position's first channel */
    uint32_t height;
    uint32_t width;
} window_t;

static window_t window_at(const gs_layer_t *layer, uint32_t v, uint32_t u)
{
    const gs_range_t k_ys = gs_axis_taps(&layer->y, v);
    const gs_range_t k_xs = gs_axis_taps(&layer->x, u);
    const size_t y = v * layer->y.stride + k_ys.first - layer->y.before;
    const size_t x = u * layer->x.stride + k_xs.first - layer->x.before;
    return (window_t){(y * layer->x.in + x) * layer->channels, k_ys.end - k_ys.first, k_xs.end - k_xs.first};
}

/* Pool LANES channels of a window at x. POOL_MAX: *places is how far behind x each maximum is. */
GS_INLINE gs_lanes_t pool(const gs_layer_t *layer, const window_t *window, const float *x, gs_lanes_mask_t *places)
{
    const bool is_max = layer->kind == GS_KIND_POOL_MAX;
    gs_lanes_t result = is_max ? gs_lanes_load(x) : (gs_lanes_t){0};
    *places = (gs_lanes_mask_t){0};
    for (uint32_t k_y = 0; k_y < window->height; ++k_y) {
        for (uint32_t k_x = 0; k_x < window->width; ++k_x) {
            const uint32_t place = (k_y * layer->x.in + k_x) * layer->channels;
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

void gs_pool_forward(const gs_layer_t *layer, const float *x, float *z)
{
    if (averages_squares(layer)) {
        average_squares(layer, x, z);
        return;
    }
    for (uint32_t v = 0; v < layer->y.out; ++v) {
        for (uint32_t u = 0; u < layer->x.out; ++u) {
            const window_t window = window_at(layer, v, u);
            for (uint32_t c = 0; c < layer->channels; c += LANES) {
                gs_lanes_mask_t places;
                const gs_lanes_t result = pool(layer, &window, x + window.first + c, &places);
                gs_lanes_put(z + c, &result, layer->channels - c);
            }
            z += layer->channels;
        }
    }
}

/* Scratch on the way back: the gradient by the input, to which one window after the other adds. */
size_t gs_pool_scratch_floats(const gs_layer_t *layer)
{
    return gs_layer_inputs(layer);
}

/* Add the gradients by the maxima where these came from. */
static void add_to_maxima(const gs_layer_t *layer, const window_t *window, const float *dz, const float *x, float *dx)
{
    for (uint32_t first = 0; first < layer->channels; first += LANES) {
        gs_lanes_mask_t places;
        pool(layer, window, x + first, &places);
        for (uint32_t c = first; c < layer->channels && c < first + LANES; ++c) {
            float *to = dx + places[c - first] + c;
            *to = *to + dz[c];
        }
    }
}

static void add_to_all(const gs_layer_t *layer, const window_t *window, const float *dz, float *dx)
{
    const float count = (float)(window->height * window->width);
    for (uint32_t k_y = 0; k_y < window->height; ++k_y) {
        for (uint32_t k_x = 0; k_x < window->width; ++k_x) {
            float *to = dx + ((size_t)k_y * layer->x.in + k_x) * layer->channels;
            for (uint32_t c = 0; c < layer->channels; ++c) {
                to[c] = to[c] + dz[c] / count;
            }
        }
    }
}

void gs_pool_backward(const gs_layer_t *layer, float *dz, const float *x, const gs_below_t *below, float *scratch)
{
    if (!below) {
        return;
    }
    if (averages_squares(layer)) {
        const bool is_direct = !below->relu && !below->others;
        spread_over_squares(layer, dz, is_direct ? below->values : scratch);
        gs_below_take(below, 0, scratch, is_direct ? 0 : gs_layer_inputs(layer));
        return;
    }
    memset(scratch, 0, gs_layer_inputs(layer) * sizeof *scratch);
    for (uint32_t v = 0; v < layer->y.out; ++v) {
        for (uint32_t u = 0; u < layer->x.out; ++u) {
            const window_t window = window_at(layer, v, u);
            if (layer->kind == GS_KIND_POOL_MAX) {
                add_to_maxima(layer, &window, dz, x + window.first, scratch + window.first);
            } else {
                add_to_all(layer, &window, dz, scratch + window.first);
            }
            dz += layer->channels;
        }
    }
    gs_below_take(below, 0, scratch, gs_layer_inputs(layer));
}

#else

/* Scratch on the way back: the channels of one position; POOL_MAX: also the tap that gave each output, and the greatest of all
   channels so far (in the place of that position, which comes later). */
size_t gs_pool_scratch_floats(const gs_layer_t *layer)
{
    return layer->channels + (layer->kind == GS_KIND_POOL_MAX ? (size_t)gs_layer_outputs(layer) : 0);
}

/* The channels at the input position that a tap reads at output position (y, x). */
static const float *pooled_input(const gs_layer_t *layer, const float *x, uint32_t v, uint32_t u, uint32_t k_y,
                                 uint32_t k_x)
{
    const uint32_t y_in = v * layer->y.stride + k_y - layer->y.before;
    const uint32_t x_in = u * layer->x.stride + k_x - layer->x.before;
    return x + ((size_t)y_in * layer->x.in + x_in) * layer->channels;
}

static float window_size(gs_range_t k_ys, gs_range_t k_xs)
{
    return (float)((k_ys.end - k_ys.first) * (k_xs.end - k_xs.first));
}

#if GS_TUNED

/* List the taps of a whole window of up to GS_LOOP_TAPS; the last one repeats. Returns false for larger windows. */
static bool list_taps(const gs_layer_t *layer, uint32_t tap_bytes[GS_LOOP_TAPS])
{
    const uint32_t taps = layer->y.kernel * layer->x.kernel;
    for (uint32_t t = 0; t < GS_LOOP_TAPS; ++t) {
        const uint32_t tap = t < taps ? t : taps - 1;
        const uint32_t position = tap / layer->x.kernel * layer->x.in + tap % layer->x.kernel;
        tap_bytes[t] = position * layer->channels * (uint32_t)sizeof(float);
    }
    return taps <= GS_LOOP_TAPS;
}

/* Whether every window lies inside the input. */
static bool is_whole(const gs_axis_t *axis)
{
    return axis->before == 0 && (axis->out - 1) * axis->stride + axis->kernel <= axis->in;
}

/* POOL_MAX with small windows in one loop per position. Returns false for other layers. */
static bool pool_small(const gs_layer_t *layer, const float *x, float *z)
{
    uint32_t tap_bytes[GS_LOOP_TAPS];
    if (layer->kind != GS_KIND_POOL_MAX || !is_whole(&layer->y) || !is_whole(&layer->x) ||
        !list_taps(layer, tap_bytes)) {
        return false;
    }
    for (uint32_t v = 0; v < layer->y.out; ++v) {
        for (uint32_t u = 0; u < layer->x.out; ++u, z += layer->channels) {
            const float *window = pooled_input(layer, x, v, u, 0, 0);
            gs_loop_maxima(z, window, window, tap_bytes, layer->channels);
        }
    }
    return true;
}

/* One window of all channels. A maximum takes up to three taps of a row at a time; a tap that repeats changes nothing. */
static void pool_in_loops(const gs_layer_t *layer, const float *x, uint32_t v, uint32_t u, float *z)
{
    const uint32_t channels = layer->channels;
    const gs_range_t k_ys = gs_axis_taps(&layer->y, v);
    const gs_range_t k_xs = gs_axis_taps(&layer->x, u);
    if (layer->kind == GS_KIND_POOL_MAX) {
        const uint32_t bytes = channels * (uint32_t)sizeof(float);
        const float *first = pooled_input(layer, x, v, u, k_ys.first, k_xs.first);
        for (uint32_t k_y = k_ys.first; k_y < k_ys.end; ++k_y) {
            for (uint32_t k_x = k_xs.first; k_x < k_xs.end; k_x += GS_LOOP_TAPS - 1, first = z) {
                const uint32_t left = k_xs.end - k_x;
                const uint32_t tap_bytes[GS_LOOP_TAPS] = {0, 0, left > 1 ? bytes : 0, left > 2 ? 2 * bytes : 0};
                gs_loop_maxima(z, first, pooled_input(layer, x, v, u, k_y, k_x), tap_bytes, channels);
            }
        }
        return;
    }
    gs_loop_clear(z, channels);
    for (uint32_t k_y = k_ys.first; k_y < k_ys.end; ++k_y) {
        for (uint32_t k_x = k_xs.first; k_x < k_xs.end; ++k_x) {
            gs_loop_add(z, z, 1.0f, pooled_input(layer, x, v, u, k_y, k_x), channels);
        }
    }
    const float count = window_size(k_ys, k_xs);
    for (uint32_t c = 0; c < channels; ++c) {
        z[c] = gs_short_divide(z[c], count);
    }
}

#endif

/* One window of all channels. */
static void pool(const gs_layer_t *layer, const float *x, uint32_t v, uint32_t u, float *restrict z)
{
    const uint32_t channels = layer->channels;
    const gs_range_t k_ys = gs_axis_taps(&layer->y, v);
    const gs_range_t k_xs = gs_axis_taps(&layer->x, u);
    const bool is_max = layer->kind == GS_KIND_POOL_MAX;
    if (is_max) {
        memcpy(z, pooled_input(layer, x, v, u, k_ys.first, k_xs.first), channels * sizeof *z);
    } else {
        memset(z, 0, channels * sizeof *z);
    }
    for (uint32_t k_y = k_ys.first; k_y < k_ys.end; ++k_y) {
        for (uint32_t k_x = k_xs.first; k_x < k_xs.end; ++k_x) {
            const float *in = pooled_input(layer, x, v, u, k_y, k_x);
            if (!is_max) {
                for (uint32_t c = 0; c < channels; ++c) {
                    z[c] = z[c] + in[c];
                }
            } else if (k_y > k_ys.first || k_x > k_xs.first) {
                for (uint32_t c = 0; c < channels; ++c) {
                    z[c] = in[c] > z[c] ? in[c] : z[c];
                }
            }
        }
    }
    if (!is_max) {
        const float count = window_size(k_ys, k_xs);
        for (uint32_t c = 0; c < channels; ++c) {
            z[c] = z[c] / count;
        }
    }
}

void gs_pool_forward(const gs_layer_t *layer, const float *x, float *z)
{
#if GS_TUNED
    if (averages_squares(layer)) {
        average_squares(layer, x, z);
        return;
    }
    if (pool_small(layer, x, z)) {
        return;
    }
#endif
    for (uint32_t v = 0; v < layer->y.out; ++v) {
        for (uint32_t u = 0; u < layer->x.out; ++u) {
#if GS_TUNED
            (layer->kind == GS_KIND_POOL_MAX || layer->channels >= 4 ? pool_in_loops : pool)(layer, x, v, u, z);
#else
            pool(layer, x, v, u, z);
#endif
            z += layer->channels;
        }
    }
}

/* Find the tap k_y * kernel_width + k_x that gave each output of a window. */
static void find_taps(const gs_layer_t *layer, const float *x, uint32_t v, uint32_t u, uint32_t *found, float *greatest)
{
    const gs_range_t k_ys = gs_axis_taps(&layer->y, v);
    const gs_range_t k_xs = gs_axis_taps(&layer->x, u);
    for (uint32_t k_y = k_ys.first; k_y < k_ys.end; ++k_y) {
        for (uint32_t k_x = k_xs.first; k_x < k_xs.end; ++k_x) {
            const float *in = pooled_input(layer, x, v, u, k_y, k_x);
            const bool is_first = k_y == k_ys.first && k_x == k_xs.first;
            for (uint32_t c = 0; c < layer->channels; ++c) {
                if (is_first || in[c] > greatest[c]) {
                    greatest[c] = in[c];
                    found[c] = k_y * layer->x.kernel + k_x;
                }
            }
        }
    }
}

/* Divide the gradients of each window by its size, or find where its maxima came from. */
static void prepare(const gs_layer_t *layer, float *dz, const float *x, float *row, uint32_t *found)
{
    for (uint32_t v = 0; v < layer->y.out; ++v) {
        for (uint32_t u = 0; u < layer->x.out; ++u) {
            const size_t at = ((size_t)v * layer->x.out + u) * layer->channels;
            if (layer->kind == GS_KIND_POOL_MAX) {
                find_taps(layer, x, v, u, found + at, row);
                continue;
            }
            const float count = window_size(gs_axis_taps(&layer->y, v), gs_axis_taps(&layer->x, u));
            for (uint32_t c = 0; c < layer->channels; ++c) {
                dz[at + c] = gs_short_divide(dz[at + c], count);
            }
        }
    }
}

/* Turn one channel of a whole window of POOL_MAX, which nothing else reads, into its gradients. */
static void pass_to_maximum(const gs_layer_t *layer, float *window, float dz, bool relu)
{
    const size_t line = (size_t)layer->x.in * layer->channels;
    const size_t width = (size_t)layer->x.kernel * layer->channels;
    float *best = window;
    float greatest = *window;
    for (size_t first = 0; first < layer->y.kernel * line; first += line) {
        for (size_t at = first; at < first + width; at += layer->channels) {
            if (window[at] > greatest) {
                greatest = window[at];
                best = window + at;
            }
            window[at] = 0.0f;
        }
    }
    if (!relu || greatest > 0.0f) {
        *best = 0.0f + dz; /* a sum of one term: -0 becomes 0 */
    }
}

static void pass_to_maxima(const gs_layer_t *layer, const float *dz, const gs_below_t *below)
{
#if GS_TUNED
    uint32_t tap_bytes[GS_LOOP_TAPS];
    const bool is_small = list_taps(layer, tap_bytes);
#endif
    for (size_t y = 0; y < layer->y.in; y += layer->y.stride) {
        for (size_t x = 0; x < layer->x.in; x += layer->x.stride) {
            float *window = below->values + (y * layer->x.in + x) * layer->channels;
#if GS_TUNED
            if (is_small) {
                gs_loop_pass_to_maxima(window, tap_bytes, dz, layer->channels, below->relu);
                dz += layer->channels;
                continue;
            }
#endif
            for (uint32_t c = 0; c < layer->channels; ++c) {
                pass_to_maximum(layer, window + c, *dz++, below->relu);
            }
        }
    }
}

void gs_pool_backward(const gs_layer_t *layer, float *dz, const float *x, const gs_below_t *below, float *scratch)
{
    const uint32_t channels = layer->channels;
    const bool is_max = layer->kind == GS_KIND_POOL_MAX;
    float *row = scratch;
    uint32_t *found = (uint32_t *)(void *)(scratch + channels);
    if (!below) {
        return;
    }
    if (is_max && !below->others && is_tiled(&layer->y) && is_tiled(&layer->x)) {
        pass_to_maxima(layer, dz, below);
        return;
    }
#if GS_TUNED
    if (averages_squares(layer) && !below->relu && !below->others) {
        spread_over_squares(layer, dz, below->values);
        return;
    }
#endif
    prepare(layer, dz, x, row, found);
    for (uint32_t y_in = 0; y_in < layer->y.in; ++y_in) {
        const gs_range_t ys = gs_axis_readers(&layer->y, y_in);
        for (uint32_t x_in = 0; x_in < layer->x.in; ++x_in) {
            const gs_range_t xs = gs_axis_readers(&layer->x, x_in);
#if GS_TUNED
            if (!is_max) {
                gs_loop_clear(row, channels);
                for (uint32_t v = ys.first; v < ys.end; ++v) {
                    for (uint32_t u = xs.first; u < xs.end; ++u) {
                        gs_loop_add(row, row, 1.0f, dz + ((size_t)v * layer->x.out + u) * channels, channels);
                    }
                }
                gs_sparse_take(below, ((size_t)y_in * layer->x.in + x_in) * channels, row, channels);
                continue;
            }
#endif
            memset(row, 0, channels * sizeof *row);
            for (uint32_t v = ys.first; v < ys.end; ++v) {
                for (uint32_t u = xs.first; u < xs.end; ++u) {
                    const size_t at = ((size_t)v * layer->x.out + u) * channels;
                    const uint32_t k_y = y_in + layer->y.before - v * layer->y.stride;
                    const uint32_t tap = k_y * layer->x.kernel + x_in + layer->x.before - u * layer->x.stride;
                    for (uint32_t c = 0; c < channels; ++c) {
                        row[c] = !is_max || found[at + c] == tap ? row[c] + dz[at + c] : row[c];
                    }
                }
            }
            gs_below_take(below, ((size_t)y_in * layer->x.in + x_in) * channels, row, channels);
        }
    }
}

#endif
