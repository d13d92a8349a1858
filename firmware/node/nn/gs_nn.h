/* Train and evaluate a model in the exact order of SPEC.md 3.
   All memory is the caller's, nothing is kept between calls; targets are valid (gs_task.h), rows below the shard's size.
   Perceptrons go a batch at a time, other models sample after sample, for the memory of one sample. A model that trains
   a BATCH_NORM needs that memory for each sample of a batch. With vectors, other models need it for a group of samples
   (gs_sweep.h). */
#ifndef GS_NN_H
#define GS_NN_H

#include "../base/gs_rng.h"
#include "gs_model.h"
#include "gs_perceptron.h"
#include "gs_samples.h"
#include "tasks/gs_task.h"

/* Floats of scratch that the functions below need for batches of up to `batch` samples: the values of the layers, and what
   they work with. */
size_t gs_nn_scratch_floats(const gs_model_t *model, uint32_t batch);

/* Set w[P] to the initial parameters (SPEC.md 3.2); `init` is GS_INIT_... */
void gs_nn_init(const gs_model_t *model, uint32_t init, const uint32_t seed[2], float *w);

/* Write the gradient g[gs_model_trained] of a batch and return its loss (SPEC.md 3.5, 3.6). `dropout` stands at stream DROPOUT of the round
   and the node, `first_draw` is the batch's first draw, step * count * model->dropped; for models without DROPOUT they may be
   NULL and 0. With NULL, a model that trains no BATCH_NORM drops nothing. */
float gs_nn_gradient(const gs_model_t *model, const float *w, const gs_batch_t *batch, gs_rng_t *dropout,
                     uint32_t first_draw, float *g, float *scratch);

/* Copy the running statistics of all BATCH_NORMs that learn from w to the start of the scratch, and back. gs_nn_gradient
   leaves their next values there. Both do nothing for other models. */
void gs_nn_save_statistics(const gs_model_t *model, const float *w, float *scratch);
void gs_nn_load_statistics(const gs_model_t *model, float *w, const float *scratch);

/* Add the losses of a batch, one after the other, to *loss, and the terms of the task's score to the sums. With vectors,
   the scratch for GS_PERCEPTRON_MEASURED samples serves any number of them. */
void gs_nn_measure(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, float sums[GS_SUMS],
                   float *scratch);

/* The correct predictions that the sums count; 0 for any other task than classification. */
static inline uint32_t gs_nn_correct(const gs_model_t *model, const float sums[GS_SUMS])
{
    return model->task == GS_TASK_CLASSIFICATION ? (uint32_t)sums[0] : 0;
}

/* gs_nn_measure, which adds the correct predictions to *correct. */
void gs_nn_evaluate(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, uint32_t *correct,
                    float *scratch);

/* Of classification: the likeliest class of the first of some samples; *probability is what the model gives it. */
uint32_t gs_nn_guess(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *probability,
                     float *scratch);

/* The outputs [classes] for the first of some samples; they lie in the scratch. */
const float *gs_nn_logits(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *scratch);

/* The same with the starting weights of an image that holds those of all layers (GS_INIT_GIVEN). */
const float *gs_nn_given_logits(const gs_model_t *model, const gs_samples_t *samples, float *scratch);

/* Widen ranges[layers][2], the least and the greatest output of each layer, by the first of some samples. The scratch
   has model->values floats at least, which may be more than a perceptron needs otherwise. */
void gs_nn_widen(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *ranges, float *scratch);

#endif
