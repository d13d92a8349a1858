/* Multi-layer perceptrons (models of dense layers only), a whole batch at a time: faster than sample by sample, for the
   memory of the batch's activations. */
#ifndef GS_PERCEPTRON_H
#define GS_PERCEPTRON_H

#include "../base/gs_inline.h"
#include "gs_model.h"
#include "gs_optimizer.h"
#include "gs_panel.h"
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

/* Floats of scratch for batches of up to `count`: the activations of all layers, and room for products. Without
   vectors, input features are converted on the way and never held as floats. */
size_t gs_perceptron_scratch_floats(const gs_model_t *model, uint32_t count);

/* Compute the activations; returns the logits [classes][gs_perceptron_row], in the scratch. */
float *gs_perceptron_forward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *scratch);

/* After gs_perceptron_forward: the outputs of layer l, which is not the last, for sample s, *stride floats apart. */
const float *gs_perceptron_hidden(const gs_model_t *model, const gs_batch_t *batch, float *scratch, uint32_t l,
                                  uint32_t s, size_t *stride);

/* Write the gradient g[P] from the one by the logits, which stands in their place (SPEC.md 3.6). */
void gs_perceptron_backward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *g, float *scratch);

#if GS_LANES > 1
/* Many batches go faster if the first layer is transposed once for all of them. This is the room for its weights and their
   moments. */
static inline size_t gs_perceptron_transposed_floats(const gs_model_t *model, const gs_optimizer_t *optimizer)
{
    return GS_LANES +
           (1 + gs_optimizer_moments(optimizer)) * (model->inputs * gs_perceptron_row(model->layer->outputs));
}

/* The samples that a test takes at a time. Their sums and a panel of weights stay in the level 1 cache. */
#define GS_PERCEPTRON_MEASURED 32u

/* gs_nn_measure. The scratch for GS_PERCEPTRON_MEASURED samples serves any number. `transposed` may be NULL. */
void gs_perceptron_measure(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, float *sums,
                           float *scratch, float *transposed);

/* Several steps of training. */
typedef struct {
    const gs_samples_t *samples;
    const uint16_t *(*next_rows)(void *ctx); /* the samples of the next batch */
    void *ctx;
    uint32_t batch;
    uint32_t steps;
    const gs_optimizer_t *optimizer;
    float rate;
    float *state;    /* the optimizer's */
    float *gradient; /* [P] of scratch */
    float *start;    /* [P], or NULL. It gets the former weights unless the new ones are surely finite. */
} gs_descent_t;

/* Take the steps, and add each one's loss to *loss. Returns whether the weights are then surely finite. The bits are those of
   gs_nn_gradient and gs_optimizer_step, but weights move while their gradient is in registers or in the level 1 cache. */
bool gs_perceptron_descend(const gs_model_t *model, float *w, const gs_descent_t *descent, float *loss, float *scratch,
                           float *transposed);
#else
/* Add the gradient by a layer's weights to a product whose b is the panel and whose columns are inputs, from number `from`
   on; of dz[outputs][samples] and x[fan_in][samples]. Where x is NULL the batch is read, and the panel's other columns must
   have a value. */
GS_INLINE void gs_perceptron_add_gradient(gs_panel_product_t *product, const float *dz, const gs_batch_t *batch,
                                          const float *x, uint32_t fan_in, uint32_t from, gs_panel_row_t *panel)
{
    const uint32_t samples = batch->count;
    if (x) {
        gs_panel_add_strips(product, dz, x + (size_t)from * samples, 1, samples, samples, panel);
        return;
    }
    for (uint32_t first = 0; first < samples; first += GS_PANEL_TERMS) {
        product->a = dz + first;
        product->terms = gs_panel_next(samples, first, GS_PANEL_TERMS);
        for (uint32_t s = 0; s < product->terms; ++s) {
            const size_t row = gs_batch_row(batch, first + s);
            gs_samples_read(batch->samples, row * fan_in + from, product->columns, panel[s].column);
        }
        gs_panel_add(product);
    }
}
#endif

#endif
