/* The kept array that a node tests and reports instead of its weights (SPEC.md 14.9). */
#include "gs_rules_internal.h"

static uint32_t scoring_class(const gs_node_t *node)
{
    return class_of(node, 0)->scored ? 0 : 1;
}

/* Return the scored array, or NULL if there is none or it holds only zeros. */
static float *filled_array(const gs_node_t *node)
{
    if (!gs_rules_exist(&node->config) || !class_of(node, scoring_class(node))->scored) {
        return NULL;
    }
    const gs_rules_node_t view = seen(node, scoring_class(node));
    float *array = class_of(node, scoring_class(node))->scored(&view);
    for (uint32_t p = 0; array && p < view.parameters; ++p) {
        if (array[p] != 0.0f) {
            return array;
        }
    }
    return NULL;
}

const float *gs_rules_model(const gs_node_t *node)
{
    const float *array = filled_array(node);
    return array ? array : node->w;
}

/* Divide the running statistics by the share that so many steps have in them. Without steps, clear them. */
static void weigh_statistics(const gs_model_t *model, float *array, uint32_t steps)
{
    for (const gs_layer_t *layer = model->layer; layer < model->layer + model->layers; ++layer) {
        const float rate = gs_layer_tracks(layer) ? gs_layer_rate(layer) : 0.0f;
        float share = 0.0f;
        for (uint32_t step = 0; step < steps; ++step) {
            share = (1.0f - rate) * share + rate;
        }
        for (uint32_t at = 0; rate > 0.0f && at < layer->weights; at += GS_STATISTIC_WORDS) {
            float *channel = array + layer->at + at;
            channel[GS_STATISTIC_MEAN] = steps ? channel[GS_STATISTIC_MEAN] / share : 0.0f;
            channel[GS_STATISTIC_VARIANCE] = steps ? channel[GS_STATISTIC_VARIANCE] / share : 0.0f;
        }
    }
}

/* Training moves only the statistics of w, so those of a second model are measured on the round's first batches. */
static void renew_statistics(gs_node_t *node, float *array, const uint16_t *(*next_batch)(gs_node_t *node))
{
    const gs_config_t *config = &node->config;
    const uint32_t steps = (GS_SCORED_SAMPLES + config->batch - 1) / config->batch;
    const uint32_t cursor = node->cursor;
    float *const w = node->w;
    weigh_statistics(&config->model, array, 0);
    node->w = array;
    for (node->cursor = 0; node->cursor < steps; ++node->cursor) {
        const gs_batch_t batch = {&node->samples, next_batch(node), 0, config->batch, NULL};
        (void)gs_node_first_gradient(node, &batch);
    }
    node->w = w;
    node->cursor = cursor;
    weigh_statistics(&config->model, array, steps);
}

void gs_rules_finish_model(gs_node_t *node, const uint16_t *(*next_batch)(gs_node_t *node))
{
    float *array = filled_array(node);
    if (!array) {
        return;
    }
    const gs_rules_class_t *rules = class_of(node, scoring_class(node));
    if (rules->trains_scored && node->config.model.batchwise && node->n_train) {
        renew_statistics(node, array, next_batch);
    }
    if (greatest_magnitude(array, array, node->config.model.parameters) >= INFINITY_BITS) {
        round_of(node)->fault = GS_RULES_FAULT_SCORED;
        round_of(node)->failed_at = rules->scored_at;
    }
}
