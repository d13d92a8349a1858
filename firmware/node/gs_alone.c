/* What a node needs that learns without a PC: little memory, samples of its own, and answers (gs_node.h). */
#include "gs_lean.h"
#include "rules/gs_own_rules.h"

size_t gs_lean_arena_bytes(const gs_config_t *config)
{
    return gs_memory_bytes(config, GS_LEAN, NULL, NULL);
}

gs_err_t gs_lean_init(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                      const uint8_t *image, size_t image_len, void *arena, size_t arena_len)
{
    return gs_node_start(node, id, key, port, image, image_len, arena, arena_len, GS_LEAN);
}

/* Whether the samples that are left to train on are of two classes at least. */
static bool is_enough(const uint8_t *labels, const uint16_t *training, uint32_t count)
{
    for (uint32_t i = 1; i < count; ++i) {
        if (labels[training[i]] != labels[training[0]]) {
            return true;
        }
    }
    return false;
}

static bool is_between_rounds(const gs_node_t *node)
{
    return node->phase == GS_PHASE_IDLE && !node->sharing_done;
}

gs_err_t gs_node_take(gs_node_t *node, const uint8_t *features, const uint8_t *labels, const uint8_t *held_out,
                      uint32_t count)
{
    if (!is_between_rounds(node)) {
        return GS_ERR_STATE;
    }
    if (count > node->config.shard_max || node->config.model.task != GS_TASK_CLASSIFICATION) {
        return GS_ERR_SHARD;
    }
    for (uint32_t i = 0; i < count; ++i) {
        if (labels[i] >= node->config.model.classes) {
            return GS_ERR_SHARD;
        }
    }
    uint32_t listed = 0;
    for (uint32_t i = 0; i < count; ++i) {
        if (held_out[i]) {
            node->lists[listed++] = (uint16_t)i;
        }
    }
    node->n_val = listed;
    for (uint32_t i = 0; i < count; ++i) {
        if (!held_out[i]) {
            node->lists[listed++] = (uint16_t)i;
        }
    }
    node->n_train = count - node->n_val;
    node->samples = node->config.test; /* of the same form */
    node->samples.features = features;
    node->samples.labels = labels;
    node->listens = !is_enough(labels, node->lists + node->n_val, node->n_train);
    node->provisioned = true;
    return GS_OK;
}

void gs_node_skip_numbers(gs_node_t *node, uint32_t seq)
{
    node->state->data_seq = seq > node->state->data_seq ? seq : node->state->data_seq;
}

uint8_t *gs_node_room(const gs_node_t *node)
{
    return node->shard;
}

static size_t weights_bytes(const gs_config_t *config)
{
    return (config->model.parameters * sizeof(float) + 7) / 8 * 8;
}

size_t gs_learned_bytes(const gs_config_t *config)
{
    return weights_bytes(config) + gs_nn_scratch_floats(&config->model, 1) * sizeof(float);
}

void gs_learned_init(gs_learned_t *learned, const gs_config_t *config, void *memory)
{
    *learned = (gs_learned_t){
        .config = config, .weights = memory, .scratch = (float *)(void *)((uint8_t *)memory + weights_bytes(config))};
    gs_nn_init(&config->model, config->init, config->seed, learned->weights);
}

gs_err_t gs_node_tell_learned(const gs_node_t *node, gs_learned_t *learned)
{
    if (!is_between_rounds(node)) {
        return GS_ERR_STATE;
    }
    const size_t bytes = node->config.model.parameters * sizeof(float);
    const float *model = gs_rules_model(node);
    if (learned->rounds || memcmp(learned->weights, model, bytes) != 0) { /* else it only listened, and heard nothing */
        memcpy(learned->weights, model, bytes);
        learned->rounds = node->state->rounds_done;
    }
    return GS_OK;
}

uint32_t gs_node_guess(const gs_learned_t *learned, const uint8_t *features, float *probability)
{
    const gs_config_t *config = learned->config;
    gs_samples_t sample = config->test;
    sample.features = features;
    return gs_nn_guess(&config->model, learned->weights, &sample, probability, learned->scratch);
}
