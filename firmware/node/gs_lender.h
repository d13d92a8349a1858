/* A node of the simulator, with the fields that a chip has no use for.

   The simulator builds gs_memory.c with GS_SIMULATOR, and each of its nodes is the first member of a gs_lender_t. The parts
   that a node needs only while it handles one message are not in its arena. They are on a bench, which is a buffer that one
   thread uses for all nodes in turn, so that it stays in the cache. */
#ifndef GS_LENDER_H
#define GS_LENDER_H

#include "gs_memory_internal.h"

#define GS_LENDER_IN_ARENA SIZE_MAX

typedef struct {
    gs_node_t node;
    size_t bench_at[PARTS]; /* The offset of each part on a bench, or GS_LENDER_IN_ARENA. */
    uint8_t *first_bench;   /* The bench to use during gs_node_init. */
} gs_lender_t;

static inline gs_lender_t *gs_lender_of(gs_node_t *node)
{
    return (gs_lender_t *)(void *)node;
}

/* Point the node's temporary parts at a bench, whose contents are arbitrary. */
static inline void gs_lender_use_bench(gs_lender_t *lender, uint8_t *bench)
{
    gs_node_t *node = &lender->node;
    const size_t *at = lender->bench_at;
    float **const arrays[] = {&node->start, &node->gradient, &node->average, &node->scratch, &node->floats};
    _Static_assert(sizeof arrays / sizeof *arrays == PART_SHARD - PART_START, "list every part, in order");
    for (size_t i = 0; i < PART_SHARD - PART_START; ++i) {
        if (*arrays[i] && at[PART_START + i] != GS_LENDER_IN_ARENA) {
            *arrays[i] = (float *)(void *)(bench + at[PART_START + i]);
        }
    }
    node->robust = bench + at[PART_ROBUST];
    node->message = bench + at[PART_ACTIVATIONS];
    node->frame = node->message + (node->message_bytes + 7) / 8 * 8;
}

#endif
