/* The part of gs_conv_lanes.c that computes the gradient by the input. */
#ifndef GS_CONV_DOWN_H
#define GS_CONV_DOWN_H

#include "../gs_below.h"
#include "../gs_model.h"

/* Floats of scratch for up to `samples` samples. */
size_t gs_conv_down_floats(const gs_layer_t *layer, uint32_t samples);

void gs_conv_pass_down(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                       const gs_below_t *below, float *scratch);

#endif
