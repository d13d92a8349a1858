#include "gs_channels.h"

#include "../gs_panel.h"
#include "gs_sparse.h"

#if GS_TUNED

#define ABREAST 4u /* channels or positions that are computed together, so that no result is waited for */

/* The four sums of one channel on the way back. */
typedef struct {
    float by_gamma, by_beta, q, qh;
} channel_sums_t;

#if GS_LOOPS_IN_HARDWARE
#include "gs_channels_xtensa.h"
#else

/* Sum `count` <= ABREAST channels. The chip reads ABREAST of them all the same. */
GS_INLINE void sum_columns(float sum[ABREAST], const float centre[ABREAST], const bool has_centre, const float *x,
                           uint32_t count, uint32_t channels, uint32_t positions, const bool wide)
{
    (void)wide;
    for (size_t p = 0; p < positions; ++p) {
        for (uint32_t i = 0; i < count; ++i) {
            const float number = x[p * channels + i];
            sum[i] = sum[i] + (has_centre ? (number - centre[i]) * (number - centre[i]) : number);
        }
    }
}

GS_INLINE channel_sums_t sum_slopes(channel_sums_t sums, float mean, float r, float gamma, const float *dz,
                                    const float *x, uint32_t channels, uint32_t positions)
{
    for (size_t at = 0; at < (size_t)positions * channels; at += channels) {
        const float h = (x[at] - mean) * r;
        const float q = dz[at] * gamma;
        sums = (channel_sums_t){sums.by_gamma + dz[at] * h, sums.by_beta + dz[at], sums.q + q, sums.qh + q * h};
    }
    return sums;
}

/* These two compute ABREAST positions that are `step` floats apart, or with a step of 0 just one. */
GS_INLINE void normalize_rows(const gs_channels_t *norm, const float *beta, const float *x, float *z, uint32_t step,
                              const bool relu)
{
    for (size_t p = 0; p < (step ? ABREAST : 1); ++p) {
        for (uint32_t c = 0; c < norm->channels; ++c) {
            const float h = (x[p * step + c] - norm->mean[c]) * norm->mean[norm->channels + c];
            const float sum = norm->gamma[c] * h + beta[c];
            z[p * step + c] = relu ? gs_loop_relu(sum) : sum;
        }
    }
}

GS_INLINE void pass_rows(const gs_channels_t *norm, const float *s1, const float *dz, const float *x, float *dx,
                         uint32_t step, const bool of_batch)
{
    for (size_t p = 0; p < (step ? ABREAST : 1); ++p) {
        for (uint32_t c = 0; c < norm->channels; ++c) {
            const float r = norm->mean[norm->channels + c];
            const float h = (x[p * step + c] - norm->mean[c]) * r;
            const float q = of_batch ? dz[p * step + c] : dz[p * step + c] * norm->gamma[c];
            dx[p * step + c] = ((q - s1[c]) - h * s1[norm->channels + c]) * (of_batch ? norm->gamma[c] * r : r);
        }
    }
}

#endif

/* Sums go down a few channels at a time. They take a large picture in bands, which stay in the cache if it lies in PSRAM. */
static uint32_t band_positions(uint32_t channels)
{
    return channels < 128 ? 2048 / channels : 16;
}

GS_INLINE void sum_band(float *sums, const float *x, const float *centre, const bool has_centre, uint32_t channels,
                        uint32_t positions)
{
    for (uint32_t c = 0; c < channels; c += ABREAST) {
        const uint32_t count = gs_panel_next(channels, c, ABREAST);
        float sum[ABREAST];
        float middle[ABREAST];
        GS_UNROLL for (uint32_t i = 0; i < ABREAST; ++i)
        {
            const uint32_t at = c + (i < count ? i : count - 1);
            sum[i] = sums[at];
            middle[i] = has_centre ? centre[at] : 0.0f;
        }
        if (GS_LOOP_IS_WIDE((uintptr_t)x | channels * sizeof *x)) {
            sum_columns(sum, middle, has_centre, x + c, count, channels, positions, true);
        } else {
            sum_columns(sum, middle, has_centre, x + c, count, channels, positions, false);
        }
        GS_UNROLL for (uint32_t i = 0; i < ABREAST; ++i)
        {
            if (i < count) {
                sums[c + i] = sum[i];
            }
        }
    }
}

void gs_channels_sum(float *sums, const float *x, const float *centre, uint32_t channels, uint32_t positions)
{
    const uint32_t most = band_positions(channels);
    for (uint32_t p = 0; p < positions; p += most) {
        const float *band = x + (size_t)p * channels;
        const uint32_t count = gs_panel_next(positions, p, most);
        centre ? sum_band(sums, band, centre, true, channels, count)
               : sum_band(sums, band, NULL, false, channels, count);
    }
}

void gs_channels_gradient(const gs_channels_t *norm, const float *dz, const float *x, float *by_gamma, float *by_beta,
                          float *sums)
{
    const uint32_t channels = norm->channels;
    const uint32_t most = band_positions(channels);
    for (uint32_t p = 0; p < norm->positions; p += most) {
        const uint32_t count = gs_panel_next(norm->positions, p, most);
        for (uint32_t c = 0; c < channels; ++c) {
            const size_t at = (size_t)p * channels + c;
            channel_sums_t own = {0.0f, 0.0f, 0.0f, 0.0f};
            if (by_gamma) {
                own.by_gamma = by_gamma[c];
                own.by_beta = by_beta[c];
            }
            if (sums) {
                own.q = sums[c];
                own.qh = sums[channels + c];
            }
            own = sum_slopes(own, norm->mean[c], norm->mean[channels + c], norm->gamma[c], dz + at, x + at, channels,
                             count);
            if (by_gamma) {
                by_gamma[c] = own.by_gamma;
                by_beta[c] = own.by_beta;
            }
            if (sums) {
                sums[c] = own.q;
                sums[channels + c] = own.qh;
            }
        }
    }
}

/* The step for the rows from float `at` on, of `end` floats. */
GS_INLINE uint32_t step_at(const gs_channels_t *norm, uint32_t at, uint32_t end)
{
    return end - at >= ABREAST * norm->channels ? norm->channels : 0;
}

void gs_channels_normalize(const gs_channels_t *norm, const float *beta, const float *x, float *z, bool relu)
{
    const gs_channels_t own = *norm;
    const uint32_t end = own.positions * own.channels;
    for (uint32_t at = 0, step; at < end; at += step ? ABREAST * step : own.channels) {
        step = step_at(&own, at, end);
        relu ? normalize_rows(&own, beta, x + at, z + at, step, true)
             : normalize_rows(&own, beta, x + at, z + at, step, false);
    }
}

void gs_channels_pass_down(const gs_channels_t *norm, const float *s1, float *dz, const gs_below_t *below,
                           bool of_batch)
{
    const gs_channels_t own = *norm;
    const uint32_t end = own.positions * own.channels;
    const float *x = below->values;
    float *dx = below->relu || below->others ? dz : below->values;
    for (uint32_t at = 0, step; at < end; at += step ? ABREAST * step : own.channels) {
        step = step_at(&own, at, end);
        of_batch ? pass_rows(&own, s1, dz + at, x + at, dx + at, step, true)
                 : pass_rows(&own, s1, dz + at, x + at, dx + at, step, false);
    }
    if (dx == dz) {
        gs_sparse_take(below, 0, dz, end);
    }
}

#undef ABREAST

#endif
