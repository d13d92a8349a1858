/* The layers SIGMOID and TANH (SPEC.md 3.4, 3.6). */
#ifndef GS_SQUASH_H
#define GS_SQUASH_H

#include "../base/gs_short_math.h"
#include "gs_model.h"

static inline float gs_sigmoid(float x)
{
    const float power = gs_expf(-gs_absf(x));
    return gs_short_divide(x >= 0.0f ? 1.0f : power, 1.0f + power);
}

static inline float gs_tanh(float x)
{
    if (gs_absf(x) < 0.5f) { /* there 1 - e^-2|x| cancels; Lambert's continued fraction does not */
        const float z = x * x;
        return x * gs_short_divide(10.0f * z + 105.0f, (z + 45.0f) * z + 105.0f);
    }
    const float power = gs_expf(-2.0f * gs_absf(x));
    const float y = gs_short_divide(1.0f - power, 1.0f + power);
    return x < 0.0f ? -y : y;
}

static inline float gs_squash(const gs_layer_t *layer, float x)
{
    return layer->kind == GS_KIND_SIGMOID ? gs_sigmoid(x) : gs_tanh(x);
}

static inline void gs_squash_forward(const gs_layer_t *layer, const float *x, float *z)
{
    for (uint32_t i = 0; i < gs_layer_outputs(layer); ++i) {
        z[i] = gs_squash(layer, x[i]);
    }
}

/* Turn dz into the gradient by x. dz has taken the place of the layer's output, so that is computed again. */
static inline void gs_squash_backward(const gs_layer_t *layer, const float *x, float *dz)
{
    for (uint32_t i = 0; i < gs_layer_outputs(layer); ++i) {
        const float y = gs_squash(layer, x[i]);
        dz[i] = dz[i] * (layer->kind == GS_KIND_SIGMOID ? y * (1.0f - y) : 1.0f - y * y);
    }
}

#endif
