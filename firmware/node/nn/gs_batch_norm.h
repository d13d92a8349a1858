/* The layer BATCH_NORM (SPEC.md 3.11). Only gs_pass.h includes this. */
#ifndef GS_BATCH_NORM_H
#define GS_BATCH_NORM_H

#include <string.h>

#include "../base/gs_short_math.h"
#include "esp32s3/gs_channels.h"
#include "gs_below.h"
#include "gs_model.h"
#include "simd/gs_lanes.h"

enum { GS_NORMAL_ROWS = 3, GS_BATCH_NORM_ROWS = 4 }; /* of C floats: in a gs_normal_t, and in the scratch */

/* How each channel is normalized: the rows mean[C], r[C] (1 / deviation) and gamma[C]. */
typedef struct {
    float *mean;
    float *r;
    float *gamma;
} gs_normal_t;

static inline gs_normal_t gs_normal_at(const gs_layer_t *layer, float *rows)
{
    return (gs_normal_t){rows, rows + layer->channels, rows + 2 * (size_t)layer->channels};
}

static inline gs_channels_t gs_normal_channels(const gs_layer_t *layer, gs_normal_t normal)
{
    return (gs_channels_t){normal.mean, normal.gamma, layer->channels, layer->y.in * layer->x.in};
}

static inline float gs_inverse_deviation(const gs_layer_t *layer, float variance)
{
    return gs_short_divide(1.0f, gs_short_sqrt(variance + gs_layer_epsilon(layer)));
}

/* Merges of quantized or noisy values can leave a negative number in the place of a variance. */
static inline float gs_running_variance(const float *channel)
{
    return channel[GS_STATISTIC_VARIANCE] > 0.0f ? channel[GS_STATISTIC_VARIANCE] : 0.0f;
}

/* Write the normalization by the running statistics into `rows`. */
static inline gs_normal_t gs_normal_running(const gs_layer_t *layer, const float *w, float *rows)
{
    const gs_normal_t normal = gs_normal_at(layer, rows);
    for (uint32_t c = 0; c < layer->channels; ++c, w += GS_STATISTIC_WORDS) {
        normal.mean[c] = w[GS_STATISTIC_MEAN];
        normal.r[c] = gs_inverse_deviation(layer, gs_running_variance(w));
        normal.gamma[c] = w[GS_STATISTIC_GAMMA];
    }
    return normal;
}

static inline float gs_batch_numbers(const gs_layer_t *layer, gs_spacing_t batch)
{
    return (float)batch.count * (float)(layer->y.in * layer->x.in);
}

static inline void gs_row_add(float *restrict sums, const float *restrict row, size_t count)
{
    for (size_t c = 0; c < count; ++c) {
        sums[c] = sums[c] + row[c];
    }
}

/* Write each channel's mean of x or, if there is a `centre`, of the squared distances from it. */
static inline void gs_batch_mean(const gs_layer_t *layer, gs_spacing_t batch, const float *x, const float *centre,
                                 float *restrict means, float *restrict row)
{
    const size_t channels = layer->channels;
    memset(means, 0, channels * sizeof *means);
    for (uint32_t s = 0; s < batch.count; ++s, x += batch.stride) {
#if GS_TUNED
        gs_loop_clear(row, layer->channels);
        gs_channels_sum(row, x, centre, layer->channels, layer->y.in * layer->x.in);
#else
        memset(row, 0, channels * sizeof *row);
        for (const float *in = x; in < x + gs_layer_inputs(layer); in += channels) {
            for (size_t c = 0; c < channels; ++c) {
                row[c] = row[c] + (centre ? (in[c] - centre[c]) * (in[c] - centre[c]) : in[c]);
            }
        }
#endif
        gs_row_add(means, row, channels);
    }
    for (size_t c = 0; c < channels; ++c) {
        means[c] = means[c] / gs_batch_numbers(layer, batch);
    }
}

/* Fill `normal` with the statistics of a batch, and running[C][2] with the next running means and variances. */
static inline void gs_batch_norm_measure(const gs_layer_t *layer, const float *w, gs_spacing_t batch, const float *x,
                                         gs_normal_t normal, float *running)
{
    const float n = gs_batch_numbers(layer, batch);
    const float unbias = n > 1.0f ? n / (n - 1.0f) : 1.0f;
    const float momentum = gs_layer_rate(layer);
    float *variance = normal.r;
    gs_batch_mean(layer, batch, x, NULL, normal.mean, normal.gamma);
    gs_batch_mean(layer, batch, x, normal.mean, variance, normal.gamma);
    for (uint32_t c = 0; c < layer->channels; ++c, w += GS_STATISTIC_WORDS) {
        *running++ = (1.0f - momentum) * w[GS_STATISTIC_MEAN] + momentum * normal.mean[c];
        *running++ = (1.0f - momentum) * gs_running_variance(w) + momentum * (variance[c] * unbias);
        normal.r[c] = gs_inverse_deviation(layer, variance[c]);
        normal.gamma[c] = w[GS_STATISTIC_GAMMA];
    }
}

/* Normalize one sample, and apply the layer's ReLU. */
static inline void gs_batch_norm_apply(const gs_layer_t *layer, const float *w, gs_normal_t normal, const float *x,
                                       float *restrict z)
{
    const float *beta = w + layer->weights;
#if GS_TUNED
    const gs_channels_t norm = gs_normal_channels(layer, normal);
    gs_channels_normalize(&norm, beta, x, z, layer->relu);
#else
    const size_t channels = layer->channels;
    const bool relu = layer->relu;
    for (const float *end = x + gs_layer_inputs(layer); x < end; x += channels, z += channels) {
        for (size_t c = 0; c < channels; ++c) {
            const float sum = normal.gamma[c] * ((x[c] - normal.mean[c]) * normal.r[c]) + beta[c];
            z[c] = !relu || sum > 0.0f ? sum : 0.0f;
        }
    }
#endif
}

/* Of a frozen layer: turn dz of one sample into the gradient by x. */
static inline void gs_batch_norm_scale(const gs_layer_t *layer, gs_normal_t normal, float *restrict dz)
{
    for (const float *end = dz + gs_layer_inputs(layer); dz < end; dz += layer->channels) {
        for (size_t c = 0; c < layer->channels; ++c) {
            dz[c] = dz[c] * (normal.gamma[c] * normal.r[c]);
        }
    }
}

/* Write the gradients by gamma and beta into g, and leave the means of dz and of dz * h in the scratch's first two rows. */
static inline void gs_batch_norm_gradient(const gs_layer_t *layer, gs_normal_t normal, gs_spacing_t batch,
                                          const float *dz, const float *x, float *g, float *restrict scratch)
{
    const size_t channels = layer->channels;
    float *own = scratch + 2 * channels;
    memset(scratch, 0, 2 * channels * sizeof *scratch);
    for (uint32_t s = 0; s < batch.count; ++s, x += batch.stride, dz += batch.stride) {
#if GS_TUNED
        const gs_channels_t norm = gs_normal_channels(layer, normal);
        float *own_beta = g + layer->weights; /* which leaves the last row of the scratch spare (gs_pass.h) */
        gs_loop_clear(own, layer->channels);
        gs_loop_clear(own_beta, layer->channels);
        gs_channels_gradient(&norm, dz, x, own, own_beta, NULL);
        gs_loop_add(scratch, scratch, 1.0f, own_beta, layer->channels);
        gs_loop_add(scratch + channels, scratch + channels, 1.0f, own, layer->channels);
#elif GS_LANES > 1
        for (size_t c = 0; c < channels; c += GS_LANES) {
            const gs_lanes_t mean = gs_lanes_load(normal.mean + c);
            const gs_lanes_t r = gs_lanes_load(normal.r + c);
            gs_lanes_t sums[2] = {{0}};
            for (size_t at = c, end = gs_layer_inputs(layer); at < end; at += channels) {
                sums[0] = sums[0] + gs_lanes_load(dz + at);
                sums[1] = sums[1] + gs_lanes_load(dz + at) * ((gs_lanes_load(x + at) - mean) * r);
            }
            gs_lanes_put(own + c, &sums[0], (uint32_t)(channels - c));
            gs_lanes_put(own + channels + c, &sums[1], (uint32_t)(channels - c));
        }
        gs_row_add(scratch, own, 2 * channels);
#else
        const size_t end = gs_layer_inputs(layer);
        memset(own, 0, 2 * channels * sizeof *own);
        for (size_t at = 0; at < end; at += channels) {
            for (size_t c = 0; c < channels; ++c) {
                own[c] = own[c] + dz[at + c];
                own[channels + c] = own[channels + c] + dz[at + c] * ((x[at + c] - normal.mean[c]) * normal.r[c]);
            }
        }
        gs_row_add(scratch, own, 2 * channels);
#endif
    }
    for (size_t c = 0; c < channels; ++c) {
        g[layer->weights + c] = scratch[c];
        g[c * GS_STATISTIC_WORDS + GS_STATISTIC_GAMMA] = scratch[channels + c];
    }
    for (size_t c = 0; c < 2 * channels; ++c) {
        scratch[c] = scratch[c] / gs_batch_numbers(layer, batch);
    }
}

/* Pass the gradient of one sample down. The scratch is as gs_batch_norm_gradient left it. This may overwrite dz. */
static inline void gs_batch_norm_pass_down(const gs_layer_t *layer, gs_normal_t normal, float *dz,
                                           const gs_below_t *below, float *scratch)
{
#if GS_TUNED
    const gs_channels_t norm = gs_normal_channels(layer, normal);
    gs_channels_pass_down(&norm, scratch, dz, below, true);
#elif GS_LANES > 1
    const size_t channels = layer->channels;
    const size_t end = gs_layer_inputs(layer);
    const float *x = below->values;
    for (size_t at = 0; at < end; at += channels) {
        for (size_t c = 0; c < channels; c += GS_LANES) {
            const gs_lanes_t r = gs_lanes_load(normal.r + c);
            const gs_lanes_t h = (gs_lanes_load(x + at + c) - gs_lanes_load(normal.mean + c)) * r;
            const gs_lanes_t centred = gs_lanes_load(dz + at + c) - gs_lanes_load(scratch + c);
            const gs_lanes_t dx =
                (centred - h * gs_lanes_load(scratch + channels + c)) * (gs_lanes_load(normal.gamma + c) * r);
            gs_lanes_put(dz + at + c, &dx, (uint32_t)(channels - c));
        }
    }
    gs_lanes_take_all(below, 0, dz, end);
#else
    const size_t channels = layer->channels;
    const size_t end = gs_layer_inputs(layer);
    float *restrict row = scratch + 2 * channels;
    for (size_t at = 0; at < end; at += channels) {
        for (size_t c = 0; c < channels; ++c) {
            const float h = (below->values[at + c] - normal.mean[c]) * normal.r[c];
            row[c] = ((dz[at + c] - scratch[c]) - h * scratch[channels + c]) * (normal.gamma[c] * normal.r[c]);
        }
        gs_below_take(below, at, row, channels);
    }
#endif
}

#endif
