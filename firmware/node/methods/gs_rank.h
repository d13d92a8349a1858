/* A node's units in the order of their importance (SPEC.md 6.3, 6.4 a), and messages of some of them. */
#ifndef GS_RANK_H
#define GS_RANK_H

#include "../exchange/gs_segment.h"

/* Turn the scores of parameters in node->gradient, none negative, into the importance of units, and order the units: most
   important first, of equals the lower number. Writes over node->start and node->message.
   The policies topk and choco get only their first `top` units, in any order. */
void gs_rank(gs_node_t *node);

static inline uint32_t *gs_rank_order(const gs_node_t *node)
{
    return (uint32_t *)(void *)node->start;
}

/* Parameters of a unit. */
static inline uint32_t gs_rank_unit_size(const gs_node_t *node, uint32_t number)
{
    if (node->config.unit == GS_UNIT_PARAMETER) {
        return 1;
    }
    const gs_unit_t unit = gs_units_get(&node->config.model, node->config.unit, number);
    return gs_unit_size(&unit);
}

/* gs_segment_encode of the units order[first..end), first < end, which then stand there in ascending order. */
size_t gs_rank_encode(gs_node_t *node, uint32_t part, uint32_t first, uint32_t end, float weight);

#endif
