#include "gs_interleaved.h"

#include "../gs_pool.h"
#include "gs_lanes.h"
#include "gs_windows.h"

#if GS_LANES > 1

#define TILE_FILTERS 8u /* the most that a tile has */

bool gs_interleaved_pays(const gs_layer_t *layer, uint32_t samples)
{
    const gs_layer_t conv = gs_as_conv(layer);
    if ((conv.kind != GS_KIND_CONV && conv.kind != GS_KIND_DENSE) || conv.option != 1 || conv.outputs < 4) {
        return false;
    }
    /* Both costs count operations on vectors. Interleaving transposes the values, and the other way the weights. */
    const uint64_t positions = gs_output_positions(&conv);
    const uint64_t values = (uint64_t)gs_layer_inputs(&conv) + gs_layer_outputs(&conv);
    const uint64_t interleaved = gs_lanes_count(samples) * (positions * conv.weights + GS_LANES * values / 2);
    const uint64_t apart = samples * positions * gs_lanes_count(conv.outputs) * (gs_filter_floats(&conv) + 16);
    return interleaved < apart + conv.weights;
}

/* The taps that the windows of some positions have inside the input, and where to find them. */
typedef struct {
    const float *w; /* the first of these taps in the first filter */
    const float *bias;
    size_t filter; /* floats from one filter to the next */
    size_t w_line;
    size_t x_line;
    uint32_t lines;
    uint32_t terms; /* in a line */
    uint32_t outputs;
    bool relu;
} taps_t;

/* Compute `filters` outputs from `first` on at one or two positions. x[p] is what the first tap reads at position p. */
GS_INLINE void interleaved_tile(const taps_t *taps, uint32_t first, const float *const x[2], float *const z[2],
                                const uint32_t filters, const uint32_t positions)
{
    gs_lanes_t sum[TILE_FILTERS][2];
    const float *w[TILE_FILTERS];
    GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
    {
        w[f] = taps->w + (first + f) * taps->filter;
        sum[f][0] = sum[f][1] = gs_lanes_all(taps->bias ? taps->bias[first + f] : 0.0f);
    }
    const size_t apart = (size_t)(x[1] - x[0]);
    for (size_t line = 0; line < taps->lines; ++line) {
        const float *in = x[0] + line * taps->x_line;
        size_t k = line * taps->w_line;
        for (const size_t end = k + taps->terms; k < end; ++k, in += GS_LANES) {
            const gs_lanes_t inputs[2] = {gs_lanes_load_once(in), gs_lanes_load_once(in + (positions - 1) * apart)};
            GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
            {
                GS_UNROLL for (uint32_t p = 0; p < positions; ++p)
                {
                    sum[f][p] = sum[f][p] + inputs[p] * w[f][k];
                }
            }
        }
    }
    const gs_lanes_mask_t passes = (gs_lanes_mask_t){0} - !taps->relu;
    GS_UNROLL for (uint32_t p = 0; p < positions; ++p)
    {
        float *out = z[p] + (size_t)first * GS_LANES;
        GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
        {
            const gs_lanes_t y = (gs_lanes_t)(((sum[f][p] > 0.0f) | passes) & (gs_lanes_mask_t)sum[f][p]);
            gs_lanes_put(out + f * GS_LANES, &y, GS_LANES);
        }
    }
}

/* Compute all outputs at two positions, which may be the same. The last tile may repeat outputs of the one before. */
static void interleaved_pair(const taps_t *taps, const float *const x[2], float *const z[2])
{
    const uint32_t outputs = taps->outputs;
    for (uint32_t o = 0; o < outputs;) {
        const uint32_t left = outputs - o;
        if (z[0] == z[1] && outputs >= TILE_FILTERS) {
            interleaved_tile(taps, left < TILE_FILTERS ? outputs - TILE_FILTERS : o, x, z, TILE_FILTERS, 1);
            o += TILE_FILTERS;
        } else if (left == 6 || left > 8) {
            interleaved_tile(taps, o, x, z, 6, 2);
            o += 6;
        } else {
            interleaved_tile(taps, left < 4 ? outputs - 4 : o, x, z, 4, 2);
            o += 4;
        }
    }
}

/* Go through the rectangles of positions whose windows have the same taps inside, so that nothing is added for padding. */
static void interleaved_conv(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    const size_t x_next = (size_t)layer->channels * GS_LANES;
    const size_t z_next = (size_t)layer->outputs * GS_LANES;
    taps_t taps = {.bias = layer->lacks_bias ? NULL : w + layer->weights,
                   .filter = gs_filter_floats(layer),
                   .w_line = (size_t)layer->x.kernel * layer->channels,
                   .x_line = layer->x.in * x_next,
                   .outputs = layer->outputs,
                   .relu = layer->relu};
    for (uint32_t top = 0, bottom; top < layer->y.out; top = bottom) {
        const gs_range_t k_ys = gs_axis_taps(&layer->y, top);
        bottom = top + gs_axis_alike(&layer->y, top);
        taps.lines = k_ys.end - k_ys.first;
        for (uint32_t left = 0, right; left < layer->x.out; left = right) {
            const gs_range_t k_xs = gs_axis_taps(&layer->x, left);
            right = left + gs_axis_alike(&layer->x, left);
            taps.terms = (k_xs.end - k_xs.first) * layer->channels;
            taps.w = w + k_ys.first * taps.w_line + (size_t)k_xs.first * layer->channels;
            for (uint32_t v = top, u = left; v < bottom;) {
                const float *ins[2];
                float *outs[2];
                for (uint32_t p = 0; p < 2; ++p) {
                    const bool is_there = v < bottom;
                    const size_t row = gs_axis_read(&layer->y, v, k_ys.first) * taps.x_line;
                    ins[p] = is_there ? x + row + gs_axis_read(&layer->x, u, k_xs.first) * x_next : ins[0];
                    outs[p] = is_there ? z + ((size_t)v * layer->x.out + u) * z_next : outs[0];
                    if (++u == right) {
                        u = left;
                        ++v;
                    }
                }
                interleaved_pair(&taps, ins, outs);
            }
        }
    }
}

void gs_interleaved_forward(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    gs_layer_t own = gs_as_conv(layer);
    if (layer->weights) {
        interleaved_conv(&own, w, x, z);
    } else { /* To a pooling layer, the samples are further channels. */
        own.channels = own.outputs = layer->channels * GS_LANES;
        gs_pool_forward(&own, x, z);
    }
}

#endif
