#include "gs_nn.h"

#include <string.h>

#include "../base/gs_math.h"
#include "gs_loss.h"
#include "gs_pass.h"
#include "gs_sweep.h"

/* --- memory and initial parameters ------------------------------------------------------------------------------ */

size_t gs_nn_scratch_floats(const gs_model_t *model, uint32_t batch)
{
    if (GS_LANES > 1 && model->foreign) {
        return gs_statistics_count(model);
    }
    if (gs_model_is_perceptron(model)) {
        return gs_perceptron_scratch_floats(model, batch);
    }
    if (!model->batchwise) {
#if GS_LANES > 1
        return groups_floats(model);
#else
        return shared_at(model) + shared_floats(model);
#endif
    }
    const uint64_t floats =
        normal_at(model, model->layers) + (uint64_t)batch * sample_floats(model) + sweep_floats(model, batch);
#if GS_LANES > 1
    if (floats < groups_floats(model)) {
        return groups_floats(model);
    }
#endif
    return floats < SIZE_MAX / 16 ? (size_t)floats : SIZE_MAX / 16; /* more than any arena, without overflow */
}

/* Set W and b of a layer whose first parameter is number `p` of the model. */
static void set_initial(const gs_layer_t *layer, uint32_t init, gs_rng_t *rng, uint32_t p, float *w)
{
    const uint32_t fan_in = layer->weights / layer->outputs;
    const uint32_t fan_out = layer->kind == GS_KIND_CONV
                                 ? layer->y.kernel * layer->x.kernel * (layer->outputs / layer->option)
                                 : layer->outputs;
    const uint32_t fan = init == GS_INIT_GLOROT ? fan_in + fan_out : fan_in;
    const float limit = gs_sqrtf(6.0f / (float)fan);
    for (uint32_t i = 0; i < layer->weights; ++i) {
        if (layer->kind == GS_KIND_BATCH_NORM) {
            w[i] = i % GS_STATISTIC_WORDS == GS_STATISTIC_MEAN ? 0.0f : 1.0f;
        } else {
            w[i] = layer->kind == GS_KIND_NORM ? 1.0f : (gs_rng_unit(gs_rng_at(rng, p + i)) * 2.0f - 1.0f) * limit;
        }
    }
    memset(w + layer->weights, 0, gs_layer_biases(layer) * sizeof *w);
}

void gs_nn_init(const gs_model_t *model, uint32_t init, const uint32_t seed[2], float *w)
{
    gs_rng_t rng;
    uint32_t p = 0;
    gs_rng_init(&rng, seed, GS_STREAM_INIT, 0, 0);
    for (uint32_t l = 0; l < model->layers; ++l) {
        const gs_layer_t *layer = &model->layer[l];
        const uint32_t count = gs_layer_parameters(layer);
        if (gs_layer_learns(layer)) {
            float *own = w + layer->at;
            if (init == GS_INIT_GIVEN) {
                memcpy(own, model->given + p, count * sizeof *own);
            } else {
                set_initial(layer, init, &rng, p, own);
            }
        }
        p += count;
    }
}

void gs_nn_save_statistics(const gs_model_t *model, const float *w, float *scratch)
{
    for (const gs_layer_t *layer = model->layer; model->batchwise && layer < model->layer + model->layers; ++layer) {
        for (uint32_t at = 0; gs_layer_tracks(layer) && at < layer->weights; at += GS_STATISTIC_WORDS) {
            *scratch++ = w[layer->at + at + GS_STATISTIC_MEAN];
            *scratch++ = w[layer->at + at + GS_STATISTIC_VARIANCE];
        }
    }
}

void gs_nn_load_statistics(const gs_model_t *model, float *w, const float *scratch)
{
    for (const gs_layer_t *layer = model->layer; model->batchwise && layer < model->layer + model->layers; ++layer) {
        for (uint32_t at = 0; gs_layer_tracks(layer) && at < layer->weights; at += GS_STATISTIC_WORDS) {
            w[layer->at + at + GS_STATISTIC_MEAN] = *scratch++;
            w[layer->at + at + GS_STATISTIC_VARIANCE] = *scratch++;
        }
    }
}

/* --- batches ---------------------------------------------------------------------------------------------------- */

#define CHOICES (GS_TUNED ? GS_LAYERS_ROOM : 1)

/* The next samples of a perceptron's batch, whose losses are computed side by side. */
static gs_outputs_t some_of(const gs_model_t *model, const gs_batch_t *batch, uint32_t first, float *z)
{
    const uint32_t count = batch->count - first < GS_LANES ? batch->count - first : GS_LANES;
    return (gs_outputs_t){model, batch, first, count, z + first, gs_perceptron_row(batch->count)};
}

float gs_nn_gradient(const gs_model_t *model, const float *w, const gs_batch_t *batch, gs_rng_t *dropout,
                     uint32_t first_draw, float *g, float *scratch)
{
    const float inv = 1.0f / (float)batch->count;
    float loss = 0.0f;
#if GS_TUNED
    if (gs_model_is_perceptron(model) && gs_sparse_gradient(model, w, batch, &loss, g, scratch)) {
        return loss / (float)batch->count;
    }
#endif
    if (gs_model_is_perceptron(model)) {
        float *z = gs_perceptron_forward(model, w, batch, scratch);
        for (uint32_t first = 0; first < batch->count; first += GS_LANES) {
            const gs_outputs_t out = some_of(model, batch, first, z);
            gs_task_gradient(&out, inv, &loss);
        }
        gs_perceptron_backward(model, w, batch, g, scratch);
        return loss / (float)batch->count;
    }
#if GS_TUNED
    gs_loop_clear(g, gs_model_trained(model));
#else
    memset(g, 0, gs_model_trained(model) * sizeof *g);
#endif
    gs_sparse_choice_t choices[CHOICES] = {{0}};
    drops_t drops = {dropout, first_draw, {0}};
    if (model->batchwise) {
        return batchwise_gradient((pass_t){model, w, &drops, NULL, NULL, choices}, batch, g, scratch);
    }
    scratch = aligned_values(model, scratch);
    const pass_t pass = {model, w, dropout ? &drops : NULL, scratch, scratch + shared_at(model), choices};
#if GS_LANES > 1
    if (batch->count > 1 && group_size(model) > 1) {
        sweep_groups(pass, batch, g, &loss, NULL);
        return loss / (float)batch->count;
    }
#endif
    for (uint32_t s = 0; s < batch->count; ++s, drops.first += model->dropped) {
        sample_gradient(&pass, batch, s, inv, g, &loss);
    }
    return loss / (float)batch->count;
}

void gs_nn_measure(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, float sums[GS_SUMS],
                   float *scratch)
{
    const bool perceptron = gs_model_is_perceptron(model);
#if GS_TUNED
    if (perceptron && gs_sparse_evaluate(model, w, batch, loss, sums, scratch)) {
        return;
    }
#endif
#if GS_LANES > 1
    if (perceptron) {
        gs_perceptron_measure(model, w, batch, loss, sums, scratch, NULL);
        return;
    }
#endif
    gs_sparse_choice_t choices[CHOICES] = {{0}};
    float *values = perceptron ? scratch : aligned_values(model, scratch);
    const pass_t pass = {model, w, NULL, values, values + shared_at(model), choices};
#if GS_LANES > 1
    if (!perceptron && batch->count > 1 && group_size(model) > 1) {
        sweep_groups(pass, batch, NULL, loss, sums);
        return;
    }
#endif
    const gs_task_t *task = gs_task_of(model);
    float *const logits = perceptron ? gs_perceptron_forward(model, w, batch, scratch) : NULL;
    for (uint32_t s = 0; s < batch->count; s += perceptron ? GS_LANES : 1) {
        if (perceptron) {
            const gs_outputs_t out = some_of(model, batch, s, logits);
            task->evaluate(&out, loss, sums);
        } else {
            float *z = forward(&pass, batch->samples, gs_batch_row(batch, s));
            task->evaluate(&(gs_outputs_t){model, batch, s, 1, z, 1}, loss, sums);
        }
    }
}

void gs_nn_evaluate(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, uint32_t *correct,
                    float *scratch)
{
    float sums[GS_SUMS] = {0};
    gs_nn_measure(model, w, batch, loss, sums, scratch);
    *correct += gs_nn_correct(model, sums);
}

uint32_t gs_nn_guess(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *probability,
                     float *scratch)
{
    const gs_batch_t batch = {samples, NULL, 0, 1, NULL};
    const pass_t pass = {model, w, NULL, scratch, scratch + shared_at(model), NULL};
    const bool perceptron = gs_model_is_perceptron(model);
    float *logits = perceptron ? gs_perceptron_forward(model, w, &batch, scratch) : forward(&pass, samples, 0);
    gs_losses_t losses = {.label = {0}};
    gs_loss(logits, perceptron ? gs_perceptron_row(1) : 1, model->classes, 1, &losses);
    *probability = 1.0f / losses.sum[0]; /* the greatest exponential is 1 */
    return losses.best[0];
}

const float *gs_nn_logits(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *scratch)
{
    if (!gs_model_is_perceptron(model)) {
        return forward(&(pass_t){model, w, NULL, scratch, scratch + shared_at(model), NULL}, samples, 0);
    }
    float *logits = gs_perceptron_forward(model, w, &(gs_batch_t){samples, NULL, 0, 1, NULL}, scratch);
    for (uint32_t i = 1; i < model->classes; ++i) {
        logits[i] = logits[i * gs_perceptron_row(1)];
    }
    return logits;
}

const float *gs_nn_given_logits(const gs_model_t *model, const gs_samples_t *samples, float *scratch)
{
    if (model->given_count == model->parameters) {
        return gs_nn_logits(model, model->given, samples, scratch);
    }
    pass_t pass = {model, model->given, NULL, scratch, scratch + shared_at(model), NULL};
    gs_samples_read(samples, 0, model->inputs, input_of(&pass, 0));
    for (uint32_t l = 0; l < model->layers; ++l) {
        forward_layer(&pass, l);
        if (gs_layer_is_frozen(&model->layer[l])) { /* The places of the layers that learn do not count this one. */
            pass.w += gs_layer_parameters(&model->layer[l]);
        }
    }
    return scratch + model->layer[model->layers - 1].value;
}

void gs_nn_widen(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *ranges, float *scratch)
{
    const pass_t pass = {model, w, NULL, scratch, scratch + shared_at(model), NULL};
    gs_samples_read(samples, 0, model->inputs, input_of(&pass, 0));
    for (uint32_t l = 0; l < model->layers; ++l, ranges += 2) {
        const float *z = scratch + model->layer[l].value;
        forward_layer(&pass, l);
        for (uint32_t i = 0; i < gs_layer_outputs(&model->layer[l]); ++i) {
            ranges[0] = z[i] < ranges[0] ? z[i] : ranges[0];
            ranges[1] = z[i] > ranges[1] ? z[i] : ranges[1];
        }
    }
}
