/* How good a node's weights are on the samples that it holds back from training. */
#include "gs_node_internal.h"

bool gs_node_validate_some(gs_node_t *node, uint32_t *cursor, float *loss, float sums[GS_SUMS])
{
    const gs_config_t *config = &node->config;
    const uint32_t count = gs_min_u32(config->batch, node->n_val - *cursor);
    const gs_batch_t batch = {&node->samples, node->lists + *cursor, 0, count, NULL};
    gs_nn_measure(&config->model, node->w, &batch, loss, sums, node->scratch);
    *cursor += count;
    if (*cursor < node->n_val) {
        return false;
    }
    if (node->n_val) {
        *loss = *loss / (float)node->n_val;
    }
    return true;
}

void gs_node_validate(gs_node_t *node, float *loss, uint32_t *correct)
{
    uint32_t cursor = 0;
    float sums[GS_SUMS] = {0};
    *loss = 0.0f;
    while (!gs_node_validate_some(node, &cursor, loss, sums)) {
    }
    *correct = gs_nn_correct(&node->config.model, sums);
}
