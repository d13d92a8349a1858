#include "gs_loss.h"

#include "../base/gs_inline.h"
#include "../base/gs_math.h"
#include "../base/gs_short_math.h"
#include "simd/gs_lanes.h"

#if GS_LANES > 1
/* Find the greatest logit of all lanes, and its class. From plain loops, gcc makes masked stores, which are slow. */
GS_INLINE void find_tops(const float *z, size_t stride, uint32_t classes, float *top, uint32_t *best)
{
    gs_lanes_t tops = gs_lanes_load(z);
    gs_lanes_mask_t bests = {0};
    for (uint32_t i = 1; i < classes; ++i) {
        const gs_lanes_t row = gs_lanes_load(z + i * stride);
        const gs_lanes_mask_t higher = row > tops;
        tops = (gs_lanes_t)GS_LANES_CHOOSE(higher, (gs_lanes_mask_t)row, (gs_lanes_mask_t)tops);
        bests = GS_LANES_CHOOSE(higher, (int32_t)i, bests);
    }
    memcpy(top, &tops, sizeof tops);
    memcpy(best, &bests, sizeof bests);
}
#endif

/* Here and below, loops over `lanes`, a constant, are those that become vectors. */
GS_INLINE void exponentials(float *z, size_t stride, uint32_t classes, const uint32_t lanes, gs_losses_t *losses)
{
    float top[GS_LANES];
    float chosen[GS_LANES];
    GS_SIDE_BY_SIDE for (uint32_t s = 0; s < lanes; ++s)
    {
        top[s] = z[s];
        chosen[s] = z[losses->label[s] * stride + s];
        losses->best[s] = 0;
        losses->sum[s] = 0.0f;
    }
#if GS_LANES > 1
    if (lanes > 1) {
        find_tops(z, stride, classes, top, losses->best);
    }
#endif
    for (uint32_t i = 1; lanes == 1 && i < classes; ++i) {
        const float *row = z + i * stride;
        GS_SIDE_BY_SIDE for (uint32_t s = 0; s < lanes; ++s)
        {
            const bool higher = row[s] > top[s];
            top[s] = higher ? row[s] : top[s];
            losses->best[s] = higher ? i : losses->best[s];
        }
    }
    for (uint32_t i = 0; i < classes; ++i) {
        float *row = z + i * stride;
        GS_SIDE_BY_SIDE for (uint32_t s = 0; s < lanes; ++s)
        {
            const float power = gs_exp(row[s] - top[s]);
            row[s] = power;
            losses->sum[s] = losses->sum[s] + power;
        }
    }
    GS_SIDE_BY_SIDE for (uint32_t s = 0; s < lanes; ++s)
    {
        losses->loss[s] = gs_log(losses->sum[s]) - (chosen[s] - top[s]);
    }
}

GS_INLINE void gradients(float *z, size_t stride, uint32_t classes, const uint32_t lanes, float share,
                         const gs_losses_t *losses)
{
    for (uint32_t i = 0; i < classes; ++i) {
        float *row = z + i * stride;
        GS_SIDE_BY_SIDE for (uint32_t s = 0; s < lanes; ++s)
        {
            const float p = gs_short_divide(row[s], losses->sum[s]);
            row[s] = (i == losses->label[s] ? p - 1.0f : p) * share;
        }
    }
}

void gs_loss(float *z, size_t stride, uint32_t classes, uint32_t samples, gs_losses_t *losses)
{
    if (GS_LANES > 1 && samples > 1) {
        exponentials(z, stride, classes, GS_LANES, losses);
    } else {
        exponentials(z, stride, classes, 1, losses);
    }
}

void gs_loss_gradient(float *z, size_t stride, uint32_t classes, uint32_t samples, float share, gs_losses_t *losses)
{
    gs_loss(z, stride, classes, samples, losses);
    if (GS_LANES > 1 && samples > 1) {
        gradients(z, stride, classes, GS_LANES, share, losses);
    } else {
        gradients(z, stride, classes, 1, share, losses);
    }
}
