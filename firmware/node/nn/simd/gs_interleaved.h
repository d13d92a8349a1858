/* The forward pass of GS_LANES interleaved samples: value i of sample s is x[i * GS_LANES + s]. Each lane is a sample, so
   any number of channels fills the vectors, and the weights are read in place instead of being transposed. */
#ifndef GS_INTERLEAVED_H
#define GS_INTERLEAVED_H

#include "../gs_model.h"

/* Whether the layer is a CONV without groups or a DENSE, and `samples` samples are expected to be faster interleaved than
   with gs_conv_samples_forward. */
bool gs_interleaved_pays(const gs_layer_t *layer, uint32_t samples);

/* Whether such a layer can compute the next one, `pool`, instead of its own output. After a ReLU there is no NaN and no -0,
   so the order in which a maximum is taken does not matter. */
bool gs_interleaved_absorbs(const gs_layer_t *layer, const gs_layer_t *pool);

size_t gs_interleaved_scratch_floats(const gs_layer_t *layer);

/* Compute such a layer with its ReLU, or a pooling layer. `pool` is NULL or a layer that it absorbs. The scratch is aligned
   like a vector. */
void gs_interleaved_forward(const gs_layer_t *layer, const gs_layer_t *pool, const float *w, const float *x, float *z,
                            float *scratch);

#endif
