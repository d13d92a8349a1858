/* The piecewise activations, and the layer MULTIPLY (SPEC.md 3.4, 3.6). Only gs_pass.h includes this. */
#ifndef GS_POINTWISE_H
#define GS_POINTWISE_H

#include <string.h>

#include "esp32s3/gs_loops.h"
#include "gs_below.h"
#include "gs_model.h"

#define GS_SIXTH 0x1.555556p-3f

static inline float gs_relu6(float x)
{
    return x > 0.0f ? (x < 6.0f ? x : 6.0f) : 0.0f;
}

static inline void gs_piecewise_forward(const gs_layer_t *layer, const float *x, float *restrict z)
{
    const size_t count = gs_layer_outputs(layer);
    const uint8_t kind = layer->kind;
    const float slope = gs_layer_rate(layer);
    if (GS_TUNED && (kind == GS_KIND_RELU || kind == GS_KIND_RELU6)) {
        kind == GS_KIND_RELU ? gs_loop_leak(z, x, x, slope, (uint32_t)count) : gs_loop_relu6(z, x, (uint32_t)count);
        return;
    }
    for (size_t i = 0; i < count; ++i) {
        if (kind == GS_KIND_RELU) {
            z[i] = x[i] > 0.0f ? x[i] : x[i] * slope;
        } else if (kind == GS_KIND_RELU6) {
            z[i] = gs_relu6(x[i]);
        } else {
            const float gate = gs_relu6(x[i] + 3.0f) * GS_SIXTH;
            z[i] = kind == GS_KIND_HARD_SWISH ? x[i] * gate : gate;
        }
    }
}

/* Turn dz into the gradient by x. */
static inline void gs_piecewise_backward(const gs_layer_t *layer, const float *x, float *restrict dz)
{
    const size_t count = gs_layer_outputs(layer);
    const uint8_t kind = layer->kind;
    const float slope = gs_layer_rate(layer);
    if (GS_TUNED && (kind == GS_KIND_RELU || kind == GS_KIND_RELU6)) {
        kind == GS_KIND_RELU ? gs_loop_leak(dz, x, dz, slope, (uint32_t)count)
                             : gs_loop_relu6_back(dz, x, (uint32_t)count);
        return;
    }
    for (size_t i = 0; i < count; ++i) {
        float derivative;
        if (kind == GS_KIND_RELU) {
            derivative = x[i] > 0.0f ? 1.0f : slope;
        } else if (kind == GS_KIND_RELU6) {
            derivative = x[i] > 0.0f && x[i] < 6.0f ? 1.0f : 0.0f;
        } else if (kind == GS_KIND_HARD_SIGMOID) {
            derivative = x[i] > -3.0f && x[i] < 3.0f ? GS_SIXTH : 0.0f;
        } else {
            derivative = x[i] > -3.0f ? (x[i] < 3.0f ? (x[i] + x[i]) * GS_SIXTH + 0.5f : 1.0f) : 0.0f;
        }
        dz[i] = dz[i] * derivative;
    }
}

/* x has either the shape of `other` or one number for each channel; `z` may be `other`. */
static inline void gs_multiply_forward(const gs_layer_t *layer, const float *x, const float *other, float *z)
{
    const size_t inputs = gs_layer_inputs(layer);
    for (size_t at = 0; at < gs_layer_outputs(layer); at += inputs) {
        for (size_t i = 0; i < inputs; ++i) {
            z[at + i] = other[at + i] * x[i];
        }
    }
}

/* Pass the gradient by x down, and turn dz into the gradient by `other`. The scratch has as many floats as x. */
static inline void gs_multiply_backward(const gs_layer_t *layer, const float *other, float *dz, const gs_below_t *below,
                                        float *restrict scratch)
{
    const size_t inputs = gs_layer_inputs(layer);
    memset(scratch, 0, inputs * sizeof *scratch);
    for (size_t at = 0; at < gs_layer_outputs(layer); at += inputs) {
        for (size_t i = 0; i < inputs; ++i) {
            scratch[i] = scratch[i] + dz[at + i] * other[at + i];
        }
    }
    gs_multiply_forward(layer, below->values, dz, dz);
    gs_below_take(below, 0, scratch, inputs);
}

#endif
