#include "gs_scoring.h"

#include "gs_hessian.h"

/* The probes per batch that the block PROBES gives; 0 if it is missing or out of range. */
static uint32_t scoring_probes(const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_PROBES, &bytes);
    return bytes == 4 && gs_load_u32(block) <= GS_PROBES_MAX ? gs_load_u32(block) : 0;
}

bool gs_scoring_is_possible(const gs_config_t *config)
{
    const gs_model_t *model = &config->model;
    if (gs_score_of(config).source == GS_FROM_HESSIAN) {
        return model->perceptron && model->task == GS_TASK_CLASSIFICATION && scoring_probes(config);
    }
    return !model->batchwise;
}

static void scoring_add_gradients(gs_node_t *node, const uint16_t *rows, uint32_t count)
{
    const gs_model_t *model = &node->config.model;
    const gs_score_t score = gs_score_of(&node->config);
    for (uint32_t s = 0; s < count; ++s) {
        const gs_batch_t sample = {.samples = &node->samples, .rows = rows + s, .count = 1};
        if (gs_node_is_foreign(node)) {
            (void)gs_node_foreign(node)->gradient(node, &sample, false);
        } else {
            (void)gs_nn_gradient(model, node->w, &sample, NULL, 0, node->gradient, node->scratch);
        }
        for (uint32_t p = 0; p < model->parameters; ++p) {
            node->average[p] = node->average[p] + gs_score_term(score, node->gradient[p], node->w[p]);
        }
    }
}

/* Each batch has its own probes. The gradient's room is free after training, so it holds the current one. */
static void scoring_add_probes(gs_node_t *node, uint32_t batch, const uint16_t *rows, uint32_t count)
{
    const gs_model_t *model = &node->config.model;
    const uint32_t probes = scoring_probes(&node->config);
    const uint32_t words = (model->parameters + 31) / 32;
    float *probe = node->gradient;
    gs_rng_t rng;
    gs_rng_init(&rng, node->config.seed, GS_STREAM_PROBE, node->round, node->id);
    for (uint32_t number = batch * probes; number < (batch + 1) * probes; ++number) {
        for (uint32_t p = 0; p < model->parameters; ++p) {
            probe[p] = gs_rng_at(&rng, number * words + p / 32) >> p % 32 & 1 ? 1.0f : -1.0f;
        }
        for (uint32_t s = 0; s < count; ++s) {
            gs_hessian_add(model, node->w, &node->samples, rows[s], probe, node->average,
                           node->average + model->parameters);
        }
    }
}

/* Turn the sums of so many terms into scores. */
static void scoring_finish(gs_node_t *node, uint32_t terms)
{
    const uint32_t weight_power = gs_score_of(&node->config).weight_power;
    for (uint32_t p = 0; p < node->config.model.parameters; ++p) {
        float score = gs_absf(node->average[p] / (float)terms);
        for (uint32_t k = 0; k < weight_power; ++k) {
            score = score * gs_absf(node->w[p]);
        }
        node->average[p] = score;
    }
}

static bool scoring_batch(gs_node_t *node, uint32_t batch)
{
    const gs_config_t *config = &node->config;
    const bool is_probed = gs_score_of(config).source == GS_FROM_HESSIAN;
    const uint32_t first = batch * config->batch;
    const uint32_t count = gs_min_u32(config->batch, node->n_train - first);
    const uint16_t *rows = node->lists + node->n_val + first;
    if (is_probed) {
        scoring_add_probes(node, batch, rows, count);
    } else {
        scoring_add_gradients(node, rows, count);
    }
    if (first + count < node->n_train) {
        return false;
    }
    scoring_finish(node, is_probed ? node->n_train * scoring_probes(config) : node->n_train);
    return true;
}

const gs_samplewise_t gs_scoring = {.score_batch = scoring_batch};
