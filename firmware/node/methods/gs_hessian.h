/* Hutchinson's estimate of the Hessian's diagonal, for a perceptron that classifies (SPEC.md 6.3).

   The product of the Hessian with a direction is the derivative of the gradient along that direction. So every value of
   the forward and the backward pass gets a tangent, its own derivative (Pearlmutter, Neural Computation 6, 1994). */
#ifndef GS_HESSIAN_H
#define GS_HESSIAN_H

#include "gs_samplewise.h"

/* Add probe * (H probe) to sums[P], where H is the Hessian of one sample's loss. `room` has gs_hessian_floats. */
void gs_hessian_add(const gs_model_t *model, const float *w, const gs_samples_t *samples, uint32_t row,
                    const float *restrict probe, float *restrict sums, float *room);

#endif
