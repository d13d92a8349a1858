/* Run a model on the caller's weights and samples, outside of any node: for predictions, callbacks and class scores. */
#include <string.h>

#include "gs_aligned.h"
#include "gs_config.h"
#include "gs_native.h"
#include "gs_nn.h"

#define INFER_BATCH 64u /* Samples that are evaluated together; their activations should stay in the cache. */

typedef struct {
    gs_config_t config;
    gs_samples_t samples;
    float *scratch;
} inference_t;

/* Read the model, and allocate scratch for batches of `batch` samples. If this succeeds, the caller frees the scratch. */
static bool begin_inference(inference_t *inference, const gs_native_query_t *query, uint32_t batch)
{
    const gs_model_t *model = &inference->config.model;
    uint32_t bad_word;
    if (gs_config_load(&inference->config, query->image, query->image_len, &bad_word) != GS_OK ||
        (query->targets && !gs_task_takes(model, query->targets, query->count))) {
        return false;
    }
    inference->samples = inference->config.test;
    inference->samples.features = query->features;
    inference->samples.labels = query->targets;
    inference->samples.type = query->feature_type;
    const size_t bytes = gs_nn_scratch_floats(model, batch) * sizeof(float);
    inference->scratch = gs_aligned_new(bytes);
    if (inference->scratch) {
        memset(inference->scratch, 0, bytes);
    }
    return inference->scratch != NULL;
}

static gs_batch_t batch_at(const inference_t *inference, const gs_native_query_t *query, uint32_t first)
{
    const uint32_t left = query->count - first;
    return (gs_batch_t){
        .samples = &inference->samples, .first = first, .count = left < INFER_BATCH ? left : INFER_BATCH};
}

bool gs_native_outputs(const gs_native_query_t *query, float *outputs)
{
    inference_t inference;
    if (!begin_inference(&inference, query, INFER_BATCH)) {
        return false;
    }
    gs_model_t *model = &inference.config.model;
#if GS_LANES > 1
    model->task = GS_TASK_CLASSIFICATION; /* Its `evaluate` hands out the outputs, which do not depend on the task. */
    for (uint32_t first = 0; first < query->count; first += INFER_BATCH) {
        float unused[1 + GS_SUMS] = {0};
        gs_batch_t batch = batch_at(&inference, query, first);
        const gs_soft_t soft = {.outputs = outputs + (size_t)first * model->classes};
        batch.soft = &soft;
        gs_nn_measure(model, query->weights, &batch, unused, unused + 1, inference.scratch);
    }
#else
    const size_t row_bytes = (size_t)model->inputs * (query->feature_type == GS_FEATURE_U8 ? 1 : sizeof(float));
    for (size_t s = 0; s < query->count; ++s, inference.samples.features += row_bytes) {
        const float *logits = gs_nn_logits(model, query->weights, &inference.samples, inference.scratch);
        memcpy(outputs + s * model->classes, logits, model->classes * sizeof *logits);
    }
#endif
    gs_aligned_free(inference.scratch);
    return true;
}

bool gs_native_measure(const gs_native_query_t *query, float *totals)
{
    inference_t inference;
    if (!begin_inference(&inference, query, INFER_BATCH)) {
        return false;
    }
    for (uint32_t first = 0; first < query->count; first += INFER_BATCH) {
        const gs_batch_t batch = batch_at(&inference, query, first);
        gs_nn_measure(&inference.config.model, query->weights, &batch, totals, totals + 1, inference.scratch);
    }
    gs_aligned_free(inference.scratch);
    return true;
}

bool gs_native_gradient(const gs_native_query_t *query, float *gradient)
{
    inference_t inference;
    if (!begin_inference(&inference, query, query->count)) {
        return false;
    }
    /* A model that trains a BATCH_NORM always draws for its dropout. With a rate of 0, the draws change nothing. */
    gs_model_t *model = &inference.config.model;
    for (gs_layer_t *layer = model->layer; layer < model->layer + model->layers; ++layer) {
        if (layer->kind == GS_KIND_DROPOUT || layer->kind == GS_KIND_CHANNEL_DROPOUT) {
            layer->option = 0;
        }
    }
    gs_rng_t draws;
    gs_rng_init(&draws, inference.config.seed, GS_STREAM_DROPOUT, 0, 0);
    const gs_batch_t batch = {.samples = &inference.samples, .count = query->count};
    gs_nn_gradient(model, query->weights, &batch, &draws, 0, gradient, inference.scratch);
    gs_aligned_free(inference.scratch);
    return true;
}
