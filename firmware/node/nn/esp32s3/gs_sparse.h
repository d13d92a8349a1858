/* The choice among the ways in which a tuned build computes a layer: lists of the factors that are not zero (gs_terms.h,
   gs_conv_lists.h), or blocks of channels (gs_conv_blocks.h). Each function returns false where these would change a bit
   or would not be faster; the caller then takes the plain way. */
#ifndef GS_SPARSE_H
#define GS_SPARSE_H

#include "../../base/gs_tuned.h"
#include "../gs_below.h"
#include "../gs_model.h"
#include "../gs_samples.h"
#include "../tasks/gs_task.h"
#include "gs_loops.h"

/* What the first sample of a batch showed about a layer. It starts as zeros and holds until the weights change. */
typedef struct {
    uint8_t forward; /* the way of each of its three products */
    uint8_t gradient : 4;
    uint8_t down : 4;
    uint8_t density : 5; /* of the input of a CONV, in sixteenths */
    bool may_skip : 1;
} gs_sparse_choice_t;

/* One sample through a DENSE layer or a CONV. The contract is that of gs_dense.h, but `forward` includes
   the layer's ReLU. With false, nothing has been written. */
bool gs_sparse_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, gs_sparse_choice_t *choice);
bool gs_sparse_backward(const gs_layer_t *layer, const float *w, const float *dz, const float *x, float *g,
                        const gs_below_t *below, float *scratch, gs_sparse_choice_t *choice);

/* A batch through a perceptron, sample by sample, in gs_perceptron_scratch_floats of scratch. Both add the losses to
   *loss. With false, *loss and the sums are unchanged, and g is undefined. */
bool gs_sparse_gradient(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, float *g,
                        float *scratch);
bool gs_sparse_evaluate(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss,
                        float sums[GS_SUMS], float *scratch);

/* gs_below_take in hardware loops. */
static inline void gs_sparse_take(const gs_below_t *below, size_t at, const float *gradients, size_t count)
{
    if (below->relu && !below->others) {
        gs_loop_gate(below->values + at, gradients, (uint32_t)count);
    } else if (count % 4 == 0 && !below->others) {
        gs_loop_copy_fours(below->values + at, gradients, (uint32_t)count / 4);
    } else {
        gs_below_take(below, at, gradients, count);
    }
}

#endif
