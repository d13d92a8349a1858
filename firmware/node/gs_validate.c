/* Which samples a node holds back from training, and how good its weights are on them. */
#include "gs_lender.h"

void gs_node_split(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const uint32_t samples = gs_load_u32(node->shard + 4);
    for (uint32_t i = 0; i < samples; ++i) {
        node->lists[i] = (uint16_t)i;
    }
    /* With bit 16 set, the word counts the validation samples with which the shard begins (SPEC.md 4.1). */
    const bool is_count = config->val_permille > UINT16_MAX;
    uint32_t held_out = is_count ? config->val_permille & UINT16_MAX : samples * config->val_permille / 1000;
    if (config->val_permille > 0 && held_out == 0) {
        held_out = 1;
    }
    node->listens = samples == 0;
    node->n_val = node->listens ? 0 : gs_min_u32(held_out, samples - 1);
    node->n_train = samples - node->n_val;
    gs_rng_t rng;
    gs_rng_init(&rng, config->seed, GS_STREAM_SPLIT, 0, node->id);
    for (uint32_t t = 0; !is_count && t < node->n_val; ++t) {
        const uint32_t j = t + gs_rng_below(gs_rng_at(&rng, t), samples - t);
        const uint16_t chosen = node->lists[j];
        node->lists[j] = node->lists[t];
        node->lists[t] = chosen;
    }
}

bool gs_node_validate_some(gs_node_t *node, uint32_t *cursor, float *loss, float sums[GS_SUMS])
{
    const uint32_t count = gs_node_measured_at_once(node, node->n_val - *cursor);
    const gs_batch_t batch = {&node->samples, node->lists + *cursor, 0, count, NULL};
    gs_node_measure(node, node->w, &batch, loss, sums);
    *cursor += count;
    if (*cursor < node->n_val) {
        return false;
    }
    if (node->n_val) {
        *loss = *loss / (float)node->n_val;
    }
    return true;
}

float gs_node_success(const gs_node_t *node, float loss, const float sums[GS_SUMS])
{
    const gs_task_t *task = gs_task_of(&node->config.model);
    if (task->is_fraction) {
        return task->score(sums, (float)node->n_val);
    }
    return gs_is_finite(loss) ? 1.0f / (1.0f + loss) : 0.0f;
}

void gs_node_validate(gs_node_t *node, float *loss, uint32_t *correct)
{
    float sums[GS_SUMS] = {0};
    *loss = 0.0f;
    gs_node_validate_all(node, loss, sums);
    *correct = gs_nn_correct(&node->config.model, sums);
}
