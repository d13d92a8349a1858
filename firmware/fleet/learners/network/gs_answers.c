/* The weights that answer are those after the last merge: between rounds the node's own, during one a copy. The node makes
   one for itself when a round begins; only where its policy sorts in that place does the board need another. A frugal
   board has no copy: it answers with the node's own weights, and the node takes the lock while it changes them. */
#include "gs_crc.h"
#include "gs_learner_network.h"
#include "gs_node_internal.h"

static size_t weights_bytes(const gs_config_t *config)
{
    return config->model.parameters * sizeof(float);
}

size_t gs_answers_copy_bytes(const gs_config_t *config)
{
    return config->policy == GS_POLICY_DPSGD && !config->bursts.rounds ? 0 : weights_bytes(config);
}

uint32_t gs_answers_crc(const gs_fleet_t *fleet)
{
    return gs_crc32(0, fleet->node.w, weights_bytes(fleet->config));
}

void gs_answers_open(gs_fleet_t *fleet, float *copy, uint32_t first_crc)
{
    const gs_config_t *config = fleet->config;
    gs_node_t *node = &fleet->node;
    const bool knows = gs_answers_crc(fleet) != first_crc;
    const uint32_t at_first = config->init == GS_INIT_GIVEN; /* given weights count as a round, so that they answer */
    fleet->copy = copy;
    fleet->learned = (gs_learned_t){
        .config = config, .weights = node->w, .scratch = fleet->room, .rounds = knows ? fleet->round : at_first};
}

void gs_answers_hold(gs_fleet_t *fleet)
{
    if (gs_config_is_frugal(fleet->config)) {
        return;
    }
    float *held = fleet->copy ? memcpy(fleet->copy, fleet->node.w, weights_bytes(fleet->config)) : fleet->node.start;
    gs_fleet_enter(fleet);
    fleet->learned.weights = held;
    gs_fleet_leave(fleet);
}

void gs_answers_merge(gs_fleet_t *fleet)
{
    gs_node_t *node = &fleet->node;
    if (fleet->copy) {
        (void)gs_node_step(node);
        if (node->phase == GS_PHASE_FAILED) {
            return; /* an author's rules may have spoiled the weights */
        }
        gs_fleet_enter(fleet);
    } else {
        gs_fleet_enter(fleet); /* the node adds up in the place of its copy */
        (void)gs_node_step(node);
    }
    fleet->learned.weights = node->w;
    if (fleet->learned.rounds || !node->listens || node->counters[GS_METRIC_MESSAGES_MERGED]) {
        fleet->learned.rounds = fleet->round + 1; /* else it only listened, and heard nothing */
    }
    gs_fleet_leave(fleet);
}
