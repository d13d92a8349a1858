/* Multi-layer perceptrons (models of dense layers only), a whole batch at a time: faster than sample by sample, for the
   memory of the batch's activations. */
#ifndef GS_PERCEPTRON_H
#define GS_PERCEPTRON_H

#include "gs_model.h"
#include "gs_product.h"
#include "gs_samples.h"

/* Floats of a row with room for `count` numbers, and for whole vectors. */
static inline size_t gs_perceptron_row(uint32_t count)
{
    return ((size_t)count + GS_LANES - 1) / GS_LANES * GS_LANES;
}

/* Rows that a panel has room for: `count` samples, a strip of inputs, or what a layer puts out. */
static inline uint32_t gs_perceptron_rows(const gs_model_t *model, uint32_t count, uint32_t strip)
{
    uint32_t rows = count > strip ? count : strip;
    for (uint32_t l = 0; l < model->layers; ++l) {
        rows = model->layer[l].outputs > rows ? model->layer[l].outputs : rows;
    }
    return rows;
}

/* Floats of scratch for batches of up to `count`: the activations of all layers, and room for products. Input
   features are converted on the way and never held as floats. */
size_t gs_perceptron_scratch_floats(const gs_model_t *model, uint32_t count);

/* Compute the activations; returns the logits [classes][gs_perceptron_row], in the scratch. */
float *gs_perceptron_forward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *scratch);

/* Write the gradient g[P] from the one by the logits, which stands in their place (SPEC.md 3.6). */
void gs_perceptron_backward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *g, float *scratch);

#endif
