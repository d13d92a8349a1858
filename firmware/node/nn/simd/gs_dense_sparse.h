/* The backward pass of a DENSE layer for the samples of a sweep. It works on W and its gradient in place, row by row, and
   skips the terms whose dz is 0 wherever that keeps the bits (gs_masked_product.h). */
#ifndef GS_DENSE_SPARSE_H
#define GS_DENSE_SPARSE_H

#include "../gs_below.h"
#include "../gs_model.h"

/* Whether the functions below take this layer. */
bool gs_dense_sparse_suits(const gs_layer_t *layer);

/* Floats of scratch for up to `samples` samples. */
size_t gs_dense_sparse_floats(const gs_layer_t *layer, uint32_t samples);

/* gs_dense_backward for several samples, in their order, given the values of the first. */
void gs_dense_sparse_backward(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                              const float *x, float *g, const gs_below_t *below, float *scratch);

#endif
