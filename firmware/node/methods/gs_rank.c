#include "gs_rank.h"

#include "gs_rank_lanes.h"

void gs_rank(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const uint32_t units = gs_units_count(&config->model, config->unit);
    float *scores = node->gradient;
    if (config->unit != GS_UNIT_PARAMETER) {
        /* In place: parameter u lies in a unit whose number is at most u, because every unit before it holds at least
           one parameter with a lower index. So what is overwritten has been read. */
        for (uint32_t u = 0; u < units; ++u) {
            const gs_unit_t unit = gs_units_get(&config->model, config->unit, u);
            scores[u] = gs_units_importance(&unit, scores, config->reduce);
        }
    }
    uint32_t *order = gs_rank_order(node);
#if GS_LANES > 1
    if (config->policy == GS_POLICY_TOPK || config->policy == GS_POLICY_CHOCO) {
        gs_rank_lanes_select(scores, units, config->top, order, gs_policy_room(node));
    } else {
        gs_rank_lanes_sort(scores, units, order, gs_policy_room(node));
    }
#else
    for (uint32_t u = 0; u < units; ++u) {
        order[u] = u;
    }
    gs_units_sort(order, units, scores, gs_policy_room(node));
#endif
}

size_t gs_rank_encode(gs_node_t *node, uint32_t part, uint32_t first, uint32_t end, float weight)
{
    uint32_t *list = gs_rank_order(node) + first;
    const uint32_t count = end - first;
    gs_walk_t walk;
#if GS_LANES > 1
    gs_rank_lanes_ascend(list, count, gs_units_count(&node->config.model, node->config.unit), gs_policy_room(node));
#else
    gs_units_sort(list, count, NULL, gs_policy_room(node));
#endif
    gs_walk_list(&walk, &node->config.model, node->config.unit, list, count);
    return gs_segment_encode(node, part, &walk, list, count, weight);
}
