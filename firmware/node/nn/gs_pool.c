#include "gs_pool.h"

#include <string.h>

#include "../base/gs_short_math.h"
#include "esp32s3/gs_loops.h"
#include "esp32s3/gs_sparse.h"
#include "simd/gs_windows.h"

#if GS_LANES == 1 /* else gs_pool_lanes.c */

/* Whether every input position is in one window, and every window is whole. */
static bool is_tiled(const gs_axis_t *axis)
{
    return axis->before == 0 && axis->kernel == axis->stride && axis->out * axis->stride == axis->in;
}

#if GS_TUNED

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

/* POOL_MAX with small windows in one loop per position. Returns false for other layers. */
static bool pool_small(const gs_layer_t *layer, const float *x, float *z)
{
    uint32_t tap_bytes[GS_LOOP_TAPS];
    if (layer->kind != GS_KIND_POOL_MAX || !gs_axis_is_whole(&layer->y) || !gs_axis_is_whole(&layer->x) ||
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
