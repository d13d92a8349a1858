/* CONV of one group over lists of the factors that are not zero, for tuned builds. The contract is that of gs_dense.h, and
   gs_terms.h says when zeros may be left out. */
#ifndef GS_CONV_LISTS_H
#define GS_CONV_LISTS_H

#include "../gs_below.h"
#include "../gs_model.h"

/* Leaves out the zeros of x, and includes the layer's ReLU. */
void gs_conv_lists_forward(const gs_layer_t *layer, const float *w, const float *x, float *z);

/* Add to the gradient by W and b, and pass the gradient down. Both leave out the zeros of dz. */
void gs_conv_lists_gradient(const gs_layer_t *layer, const float *dz, const float *x, float *g);
void gs_conv_lists_down(const gs_layer_t *layer, const float *w, const float *dz, const gs_below_t *below);

/* How many rows of one channel the next function lists at a time; 0 if not even one fits, or if the outputs are
   no multiple of GS_LOOP_SUMS. */
uint32_t gs_conv_lists_rows(const gs_layer_t *layer);

/* Add to the gradient by W and b without the zeros of x. That number of rows must not be 0, and on the chip dz must be
   aligned to 16 bytes. */
void gs_conv_lists_gradient_over_x(const gs_layer_t *layer, const float *dz, const float *x, float *g);

#endif
