#include "gs_norm.h"

#include <string.h>

#include "../base/gs_short_math.h"
#include "esp32s3/gs_channels.h"
#include "simd/gs_lanes.h"

static uint32_t positions(const gs_layer_t *layer)
{
    return layer->y.in * layer->x.in;
}

/* Turn the channels' sums into their group's sum divided by n, the numbers in a group. */
static void share_in_groups(const gs_layer_t *layer, float *sums)
{
    const uint32_t size = layer->channels / layer->option;
    const float n = (float)(positions(layer) * size);
    for (uint32_t first = 0; first < layer->channels; first += size) {
        float sum = 0.0f;
        for (uint32_t c = first; c < first + size; ++c) {
            sum = sum + sums[c];
        }
        const float quotient = gs_short_divide(sum, n);
        for (uint32_t c = first; c < first + size; ++c) {
            sums[c] = quotient;
        }
    }
}

/* Turn the variance of each channel's group into 1 / deviation. */
GS_INLINE void invert(const gs_layer_t *layer, float *r)
{
    const uint32_t size = layer->channels / layer->option;
    for (uint32_t first = 0; first < layer->channels; first += size) {
        const float inverse = gs_short_divide(1.0f, gs_short_sqrt(r[first] + gs_layer_epsilon(layer)));
        for (uint32_t c = first; c < first + size; ++c) {
            r[c] = inverse;
        }
    }
}

#if GS_LANES > 1

#define LANES ((uint32_t)GS_LANES)
#define SIDE_BY_SIDE 4u /* vectors of sums: one alone would wait for each of its additions */

/* A row of numbers, one a channel, behind which a vector may end. */
static size_t row_floats(const gs_layer_t *layer)
{
    return (size_t)layer->channels + LANES;
}

/* Scratch: rows of means, of 1 / deviation and of two sums. */
size_t gs_norm_scratch_floats(const gs_layer_t *layer)
{
    return 4 * row_floats(layer);
}

/* Sum `vectors` * LANES channels over all positions: the numbers or, if there is a mean, their squared distances from it. */
GS_INLINE void sum_some(const gs_layer_t *layer, const float *x, const float *mean, float *to, const uint32_t vectors)
{
    gs_lanes_t sums[SIDE_BY_SIDE] = {{0}};
    for (uint32_t p = positions(layer); p > 0; --p, x += layer->channels) {
        GS_UNROLL for (uint32_t v = 0; v < vectors; ++v)
        {
            const gs_lanes_t number = gs_lanes_load(x + v * LANES);
            const gs_lanes_t d = mean ? number - gs_lanes_load(mean + v * LANES) : number;
            sums[v] = sums[v] + (mean ? d * d : d);
        }
    }
    GS_UNROLL for (uint32_t v = 0; v < vectors; ++v)
    {
        gs_lanes_put(to + v * LANES, &sums[v], LANES);
    }
}

GS_INLINE void sum_all(const gs_layer_t *layer, const float *x, const float *mean, float *to)
{
    size_t c = 0;
    for (; c + SIDE_BY_SIDE * LANES <= layer->channels; c += SIDE_BY_SIDE * LANES) {
        sum_some(layer, x + c, mean ? mean + c : NULL, to + c, SIDE_BY_SIDE);
    }
    for (; c + 2 * LANES <= layer->channels; c += 2 * LANES) {
        sum_some(layer, x + c, mean ? mean + c : NULL, to + c, 2);
    }
    for (; c < layer->channels; c += LANES) {
        sum_some(layer, x + c, mean ? mean + c : NULL, to + c, 1);
    }
    share_in_groups(layer, to);
}

/* Compute mean[C] and r[C], each channel's that of its group. */
static void measure(const gs_layer_t *layer, const float *x, float *mean, float *r)
{
    sum_all(layer, x, NULL, mean);
    sum_all(layer, x, mean, r);
    invert(layer, r);
}

void gs_norm_activate(const gs_layer_t *layer, const float *w, const float *x, float *z, float *scratch)
{
    const size_t channels = layer->channels;
    const size_t end = gs_layer_inputs(layer);
    const bool relu = layer->relu;
    float *mean = scratch;
    float *r = mean + row_floats(layer);
    measure(layer, x, mean, r);
    for (size_t c = 0; c < channels; c += LANES) {
        const uint32_t count = (uint32_t)(channels - c);
        const gs_lanes_t middle = gs_lanes_load(mean + c);
        const gs_lanes_t scale = gs_lanes_load(r + c);
        const gs_lanes_t gamma = gs_lanes_load_some(w + c, count);
        const gs_lanes_t beta = gs_lanes_load_some(w + channels + c, count);
        for (size_t at = c; at < end; at += channels) {
            const gs_lanes_t sum = gamma * ((gs_lanes_load(x + at) - middle) * scale) + beta;
            const gs_lanes_t result = relu ? GS_LANES_GATE(sum, sum) : sum;
            gs_lanes_put(z + at, &result, count);
        }
    }
}

void gs_norm_pass_down(const gs_layer_t *layer, const float *w, const float *dz, const float *x, float *g,
                       const gs_below_t *below, float *scratch)
{
    const size_t channels = layer->channels;
    const size_t end = gs_layer_inputs(layer);
    float *mean = scratch;
    float *r = mean + row_floats(layer);
    float *s1 = r + row_floats(layer);
    float *s2 = s1 + row_floats(layer);
    for (size_t c = 0; c < channels; c += LANES) {
        const uint32_t count = (uint32_t)(channels - c);
        const gs_lanes_t middle = gs_lanes_load(mean + c);
        const gs_lanes_t scale = gs_lanes_load(r + c);
        const gs_lanes_t gamma = gs_lanes_load_some(w + c, count);
        gs_lanes_t q_sum = {0};
        gs_lanes_t qh_sum = {0};
        gs_lanes_t by_gamma = g ? gs_lanes_load_some(g + c, count) : q_sum;
        gs_lanes_t by_beta = g ? gs_lanes_load_some(g + channels + c, count) : q_sum;
        for (size_t at = c; at < end; at += channels) {
            const gs_lanes_t h = (gs_lanes_load(x + at) - middle) * scale;
            const gs_lanes_t d = gs_lanes_load(dz + at);
            const gs_lanes_t q = d * gamma;
            q_sum = q_sum + q;
            qh_sum = qh_sum + q * h;
            by_gamma = by_gamma + d * h;
            by_beta = by_beta + d;
        }
        const gs_lanes_t sums[4] = {q_sum, qh_sum, by_gamma, by_beta};
        gs_lanes_put(s1 + c, &sums[0], LANES);
        gs_lanes_put(s2 + c, &sums[1], LANES);
        if (g) {
            gs_lanes_put(g + c, &sums[2], count);
            gs_lanes_put(g + channels + c, &sums[3], count);
        }
    }
    if (!below) {
        return;
    }
    share_in_groups(layer, s1);
    share_in_groups(layer, s2);
    const gs_below_t to = *below;
    for (size_t c = 0; c < channels; c += LANES) {
        const uint32_t count = (uint32_t)(channels - c);
        const gs_lanes_t middle = gs_lanes_load(mean + c);
        const gs_lanes_t scale = gs_lanes_load(r + c);
        const gs_lanes_t gamma = gs_lanes_load_some(w + c, count);
        const gs_lanes_t q_mean = gs_lanes_load(s1 + c);
        const gs_lanes_t qh_mean = gs_lanes_load(s2 + c);
        for (size_t at = c; at < end; at += channels) {
            const gs_lanes_t h = (gs_lanes_load(x + at) - middle) * scale;
            const gs_lanes_t own = ((gs_lanes_load(dz + at) * gamma - q_mean) - h * qh_mean) * scale;
            gs_lanes_take(&to, at, &own, count);
        }
    }
}

#else

/* Scratch: the mean and 1 / deviation of each channel's group, two sums a channel, and the channels of one position. */
size_t gs_norm_scratch_floats(const gs_layer_t *layer)
{
    return 5 * (size_t)layer->channels;
}

#if GS_TUNED

/* Compute the mean and r of each channel's group into the first two rows of the scratch. */
static gs_channels_t measure(const gs_layer_t *layer, const float *w, const float *x, float *mean)
{
    const uint32_t channels = layer->channels;
    float *r = mean + channels;
    gs_loop_clear(mean, 2 * channels);
    gs_channels_sum(mean, x, NULL, channels, positions(layer));
    share_in_groups(layer, mean);
    gs_channels_sum(r, x, mean, channels, positions(layer));
    share_in_groups(layer, r);
    invert(layer, r);
    return (gs_channels_t){mean, w, channels, positions(layer)};
}

void gs_norm_activate(const gs_layer_t *layer, const float *w, const float *x, float *z, float *scratch)
{
    const gs_channels_t norm = measure(layer, w, x, scratch);
    gs_channels_normalize(&norm, w + layer->channels, x, z, layer->relu);
}

void gs_norm_backward(const gs_layer_t *layer, const float *w, float *dz, const float *x, float *g,
                      const gs_below_t *below, float *scratch)
{
    const uint32_t channels = layer->channels;
    const gs_channels_t norm = measure(layer, w, x, scratch);
    float *sums = scratch + 2 * channels;
    gs_loop_clear(sums, 2 * channels);
    gs_channels_gradient(&norm, dz, x, g, g ? g + channels : NULL, sums);
    if (below) {
        share_in_groups(layer, sums);
        share_in_groups(layer, sums + channels);
        gs_channels_pass_down(&norm, sums, dz, below, false);
    }
}

#else

/* Compute mean[C] and r[C], each channel's that of its group. */
static void measure(const gs_layer_t *layer, const float *x, float *restrict mean, float *restrict r)
{
    const uint32_t channels = layer->channels;
    memset(mean, 0, channels * sizeof *mean);
    memset(r, 0, channels * sizeof *r);
    for (uint32_t p = 0; p < positions(layer); ++p) {
        for (uint32_t c = 0; c < channels; ++c) {
            mean[c] = mean[c] + x[(size_t)p * channels + c];
        }
    }
    share_in_groups(layer, mean);
    for (uint32_t p = 0; p < positions(layer); ++p) {
        for (uint32_t c = 0; c < channels; ++c) {
            const float d = x[(size_t)p * channels + c] - mean[c];
            r[c] = r[c] + d * d;
        }
    }
    share_in_groups(layer, r);
    invert(layer, r);
}

void gs_norm_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, float *scratch)
{
    const uint32_t channels = layer->channels;
    const float *mean = scratch;
    const float *r = scratch + channels;
    const float *b = w + channels;
    measure(layer, x, scratch, scratch + channels);
    for (uint32_t p = 0; p < positions(layer); ++p) {
        for (uint32_t c = 0; c < channels; ++c) {
            const float h = (x[(size_t)p * channels + c] - mean[c]) * r[c];
            z[(size_t)p * channels + c] = w[c] * h + b[c];
        }
    }
}

void gs_norm_backward(const gs_layer_t *layer, const float *w, float *dz, const float *x, float *g,
                      const gs_below_t *below, float *scratch)
{
    const uint32_t channels = layer->channels;
    float *restrict mean = scratch;
    float *restrict r = mean + channels;
    float *restrict s1 = r + channels;
    float *restrict s2 = s1 + channels;
    float *restrict row = s2 + channels;
    measure(layer, x, mean, r);
    memset(s1, 0, 2 * (size_t)channels * sizeof *s1);
    for (uint32_t p = 0; p < positions(layer); ++p) {
        const float *in = x + (size_t)p * channels;
        const float *d = dz + (size_t)p * channels;
        for (uint32_t c = 0; c < channels; ++c) {
            const float h = (in[c] - mean[c]) * r[c];
            const float q = d[c] * w[c];
            s1[c] = s1[c] + q;
            s2[c] = s2[c] + q * h;
        }
        for (uint32_t c = 0; g && c < channels; ++c) {
            const float h = (in[c] - mean[c]) * r[c];
            g[c] = g[c] + d[c] * h;
            g[channels + c] = g[channels + c] + d[c];
        }
    }
    if (!below) {
        return;
    }
    share_in_groups(layer, s1);
    share_in_groups(layer, s2);
    for (uint32_t p = 0; p < positions(layer); ++p) {
        const float *in = x + (size_t)p * channels;
        const float *d = dz + (size_t)p * channels;
        for (uint32_t c = 0; c < channels; ++c) {
            const float h = (in[c] - mean[c]) * r[c];
            const float q = d[c] * w[c];
            row[c] = ((q - s1[c]) - h * s2[c]) * r[c];
        }
        gs_below_take(below, (size_t)p * channels, row, channels);
    }
}

#endif

#endif
