/* NORM: group normalisation (SPEC.md 3.4, 3.6); the contract of its functions is that of gs_dense.h. */
#ifndef GS_NORM_H
#define GS_NORM_H

#include "../base/gs_tuned.h"
#include "gs_below.h"
#include "gs_model.h"

size_t gs_norm_scratch_floats(const gs_layer_t *layer);

#if GS_LANES > 1 || GS_TUNED
/* The forward pass with the layer's ReLU. */
void gs_norm_activate(const gs_layer_t *layer, const float *w, const float *x, float *z, float *scratch);
#else
void gs_norm_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, float *scratch);
#endif

#if GS_LANES > 1
/* The backward pass, which needs the scratch as gs_norm_activate left it. */
void gs_norm_pass_down(const gs_layer_t *layer, const float *w, const float *dz, const float *x, float *g,
                       const gs_below_t *below, float *scratch);
#else
/* This may overwrite dz. */
void gs_norm_backward(const gs_layer_t *layer, const float *w, float *dz, const float *x, float *g,
                      const gs_below_t *below, float *scratch);
#endif

#endif
