#include "gs_loss.h"

#include "gs_inline.h"
#include "gs_math.h"
#include "gs_short_math.h"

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
    for (uint32_t i = 1; i < classes; ++i) {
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

#define GS_PARTS
#include "gs_task.c"
