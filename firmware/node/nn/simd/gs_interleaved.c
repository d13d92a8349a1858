#include "gs_interleaved.h"

#include "../gs_pool.h"
#include "gs_lanes.h"
#include "gs_masked_product.h"
#include "gs_windows.h"

#if GS_LANES > 1

#define TILE_FILTERS 8u /* the most that a tile has */
#define LISTED 64u      /* positions that go through one tile after the other; even */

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

static bool halves(const gs_axis_t *axis)
{
    return axis->kernel == 2 && axis->stride == 2 && axis->before == 0;
}

bool gs_interleaved_absorbs(const gs_layer_t *layer, const gs_layer_t *pool)
{
    return layer->relu && pool->kind == GS_KIND_POOL_MAX && halves(&pool->y) && halves(&pool->x);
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
    bool pools;                     /* z holds the maximum so far */
    const uint64_t *masks;          /* NULL, or the result of mask_windows */
    uint32_t x_at[GS_MASKED_TERMS]; /* with masks: how far each term's input is behind the first's */
} taps_t;

typedef struct {
    const float *x; /* what the first tap reads */
    float *z;
    uint64_t mask; /* with masks: the terms to add */
} position_t;

/* Write a mask for each input: the terms that are not 0 in all lanes, of a window whose first tap reads that input. Returns
   false instead if skipping the other terms would gain little or could change a bit (gs_masked_product.h). */
static bool mask_windows(const gs_layer_t *layer, const float *w, const float *x, uint64_t *masks)
{
    const size_t inputs = gs_layer_inputs(layer);
    const size_t row = (size_t)layer->x.in * layer->channels;
    const size_t line = (size_t)layer->x.kernel * layer->channels;
    const bool ignores_sign_of_zero = layer->relu || layer->lacks_bias;
    if (gs_interleaved_scratch_floats(layer) == 0 || !ignores_sign_of_zero) {
        return false;
    }
    size_t zeros = 0;
    uint64_t bits = 0;
    for (size_t i = inputs; i-- > 0;) {
        const gs_lanes_mask_t nonzero = gs_lanes_load(x + i * GS_LANES) != 0.0f;
        const bool is_zero = gs_lanes_bits(&nonzero) == 0;
        zeros += is_zero;
        bits = 2 * bits + !is_zero;
        masks[i] = (bits & (((uint64_t)1 << line) - 1)) | (i + row < inputs ? masks[i + row] << line : 0);
    }
    return 3 * zeros >= inputs && gs_are_moderate(w, layer->weights);
}

GS_INLINE void add_term(gs_lanes_t sum[][2], const float *const *w, size_t k, const float *const x[2], size_t at,
                        const uint32_t filters, const uint32_t positions)
{
    const gs_lanes_t inputs[2] = {gs_lanes_load_once(x[0] + at), gs_lanes_load_once(x[positions - 1] + at)};
    GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
    {
        GS_UNROLL for (uint32_t p = 0; p < positions; ++p)
        {
            sum[f][p] = sum[f][p] + inputs[p] * w[f][k];
        }
    }
}

/* Compute `filters` outputs from `first` on, for one or two positions of a list at a time. */
GS_INLINE void interleaved_tiles(const taps_t *taps, const position_t *at, const position_t *end, size_t first,
                                 const uint32_t filters, const uint32_t positions)
{
    static const float zeros[TILE_FILTERS * GS_LANES];
    const float *bias = taps->bias ? taps->bias + first : zeros;
    const float *w[TILE_FILTERS];
    GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
    {
        w[f] = taps->w + (first + f) * taps->filter;
    }
    for (; at < end; at += positions) {
        const float *x[2] = {at[0].x, at[positions - 1].x};
        gs_lanes_t sum[TILE_FILTERS][2];
        GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
        {
            sum[f][0] = sum[f][1] = gs_lanes_all(bias[f]);
        }
        if (positions == 2 && taps->masks) {
            for (uint64_t mask = at[0].mask | at[1].mask; mask; mask &= mask - 1) {
                const size_t k = (size_t)__builtin_ctzll(mask);
                add_term(sum, w, k, x, taps->x_at[k], filters, positions);
            }
        } else {
            const ptrdiff_t gap = (ptrdiff_t)taps->x_line - (ptrdiff_t)(taps->w_line * GS_LANES);
            for (size_t lines = taps->lines, line = 0; lines > 0; --lines, line += taps->w_line) {
                GS_UNROLL_TWICE for (size_t k = line; k < line + taps->terms; ++k)
                {
                    add_term(sum, w, k, x, k * GS_LANES, filters, positions);
                }
                x[0] += gap;
                x[1] += gap;
            }
        }
        float *const z[2] = {at[0].z + first * GS_LANES, at[positions - 1].z + first * GS_LANES};
        if (taps->pools && z[0] == z[1]) {
            GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
            {
                const gs_lanes_t so_far = gs_lanes_load(z[0] + f * GS_LANES);
                const gs_lanes_t some = gs_lanes_max(&sum[f][0], &so_far);
                const gs_lanes_t all = gs_lanes_max(&sum[f][positions - 1], &some);
                gs_lanes_put(z[0] + f * GS_LANES, &all, GS_LANES);
            }
            continue;
        }
        GS_UNROLL for (uint32_t p = 0; p < positions; ++p)
        {
            const float *least = taps->pools ? z[p] : zeros;
            if (taps->relu) {
                GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
                {
                    const gs_lanes_t floor = gs_lanes_load(least + f * GS_LANES);
                    sum[f][p] = gs_lanes_max(&sum[f][p], &floor);
                }
            }
            GS_UNROLL for (uint32_t f = 0; f < filters; ++f)
            {
                gs_lanes_put(z[p] + f * GS_LANES, &sum[f][p], GS_LANES);
            }
        }
    }
}

/* Compute all outputs at `count` positions. The last tile may repeat outputs of the one before, or a position, for which
   the list has room. Not inlined, because the tiles need all registers. */
__attribute__((noinline)) static void interleaved_list(const taps_t *taps, position_t *list, size_t count)
{
    const size_t outputs = taps->outputs;
    if (count % 2 && outputs >= TILE_FILTERS) {
        --count;
        for (size_t o = 0; o < outputs; o += TILE_FILTERS) {
            const size_t first = o + TILE_FILTERS < outputs ? o : outputs - TILE_FILTERS;
            interleaved_tiles(taps, list + count, list + count + 1, first, TILE_FILTERS, 1);
        }
    } else if (count % 2) {
        list[count] = list[count - 1];
    }
    for (size_t o = 0; count > 0 && o < outputs;) {
        const size_t left = outputs - o;
        if (left == 6 || left > 8) {
            interleaved_tiles(taps, list, list + count, o, 6, 2);
            o += 6;
        } else {
            interleaved_tiles(taps, list, list + count, left < 4 ? outputs - 4 : o, 4, 2);
            o += 4;
        }
    }
}

/* Compute the positions vs by us, whose windows have the same taps inside the input. `last` is the layer that z belongs to. */
static void interleaved_rectangle(const gs_layer_t *layer, const gs_layer_t *last, gs_range_t vs, gs_range_t us,
                                  taps_t *taps, const float *w, const float *x, float *z)
{
    const gs_range_t k_ys = gs_axis_taps(&layer->y, vs.first);
    const gs_range_t k_xs = gs_axis_taps(&layer->x, us.first);
    taps->lines = k_ys.end - k_ys.first;
    taps->terms = (k_xs.end - k_xs.first) * layer->channels;
    taps->w = w + k_ys.first * taps->w_line + (size_t)k_xs.first * layer->channels;
    uint64_t inside = 0;
    for (uint32_t line = 0; taps->masks && line < taps->lines; ++line) {
        inside = inside << taps->w_line | (((uint64_t)1 << taps->terms) - 1);
    }
    const uint32_t shift = taps->pools;
    const size_t next = (size_t)layer->x.stride * layer->channels;
    const size_t z_next = (size_t)layer->outputs * GS_LANES;
    position_t list[LISTED];
    size_t count = 0;
    for (uint32_t v = vs.first; v < vs.end; ++v) {
        const size_t y = gs_axis_read(&layer->y, v, k_ys.first);
        size_t input = (y * layer->x.in + gs_axis_read(&layer->x, us.first, k_xs.first)) * layer->channels;
        float *z_row = z + (size_t)(v >> shift) * last->x.out * z_next;
        for (uint32_t u = us.first; u < us.end; ++u, input += next) {
            const uint64_t mask = taps->masks ? taps->masks[input] & inside : 0;
            list[count++] = (position_t){x + input * GS_LANES, z_row + (u >> shift) * z_next, mask};
            if (count == LISTED) {
                interleaved_list(taps, list, count);
                count = 0;
            }
        }
    }
    interleaved_list(taps, list, count);
}

/* The positions from `first` on whose windows have the same taps inside the input, up to `end`. */
static gs_range_t alike_from(const gs_axis_t *axis, uint32_t first, uint32_t end)
{
    const uint32_t own = first + gs_axis_alike(axis, first);
    return (gs_range_t){first, own < end ? own : end};
}

/* Go through rectangles of positions, so that nothing is added for padding. */
static void interleaved_conv(const gs_layer_t *layer, const gs_layer_t *pool, const float *w, const float *x, float *z,
                             uint64_t *masks)
{
    taps_t taps = {.bias = layer->lacks_bias ? NULL : w + layer->weights,
                   .filter = gs_filter_floats(layer),
                   .w_line = (size_t)layer->x.kernel * layer->channels,
                   .x_line = (size_t)layer->x.in * layer->channels * GS_LANES,
                   .outputs = layer->outputs,
                   .relu = layer->relu,
                   .pools = pool != NULL,
                   .masks = mask_windows(layer, w, x, masks) ? masks : NULL};
    for (size_t k = 0; taps.masks && k < taps.filter; ++k) {
        taps.x_at[k] = (uint32_t)(k / taps.w_line * taps.x_line + k % taps.w_line * GS_LANES);
    }
    const uint32_t height = pool && 2 * pool->y.out < layer->y.out ? 2 * pool->y.out : layer->y.out;
    const uint32_t width = pool && 2 * pool->x.out < layer->x.out ? 2 * pool->x.out : layer->x.out;
    if (pool) {
        memset(z, 0, (size_t)gs_layer_outputs(pool) * GS_LANES * sizeof *z);
    }
    for (gs_range_t vs = {0, 0}; vs.end < height;) {
        vs = alike_from(&layer->y, vs.end, height);
        for (gs_range_t us = {0, 0}; us.end < width;) {
            us = alike_from(&layer->x, us.end, width);
            interleaved_rectangle(layer, pool ? pool : layer, vs, us, &taps, w, x, z);
        }
    }
}

size_t gs_interleaved_scratch_floats(const gs_layer_t *layer)
{
    const bool has_masks = layer->kind == GS_KIND_CONV && gs_filter_floats(layer) < GS_MASKED_TERMS;
    return has_masks ? gs_layer_inputs(layer) * sizeof(uint64_t) / sizeof(float) : 0;
}

void gs_interleaved_forward(const gs_layer_t *layer, const gs_layer_t *pool, const float *w, const float *x, float *z,
                            float *scratch)
{
    gs_layer_t own = gs_as_conv(layer);
    if (layer->weights) {
        interleaved_conv(&own, pool, w, x, z, (uint64_t *)(void *)scratch);
    } else { /* To a pooling layer, the samples are further channels. */
        own.channels = own.outputs = layer->channels * GS_LANES;
        gs_pool_forward(&own, x, z);
    }
}

#endif
