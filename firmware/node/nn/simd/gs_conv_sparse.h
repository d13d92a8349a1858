/* The backward pass of a CONV without the terms whose dz is 0, as most are below ReLU and POOL_MAX. That changes no bit
   while the other factors are finite: such a term is +0 or -0, and a sum that starts at +0 is never -0. */
#ifndef GS_CONV_SPARSE_H
#define GS_CONV_SPARSE_H

#include "../gs_below.h"
#include "../gs_model.h"

/* Floats of scratch for up to `samples` samples. */
size_t gs_conv_sparse_floats(const gs_layer_t *layer, uint32_t samples);

/* gs_conv_samples_backward. Returns false, and changes only the scratch, if the layer does not suit, if too few
   gradients are 0, or if a number is not moderate (gs_are_moderate). */
bool gs_conv_sparse_backward(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                             const float *x, float *g, const gs_below_t *below, float *scratch);

#endif
