/* What gs_memory.c shares with gs_profile.c: the parts of a node's arena, in their order. */
#ifndef GS_MEMORY_INTERNAL_H
#define GS_MEMORY_INTERNAL_H

#include "gs_node_internal.h"

enum {
    PART_STATE,
    PART_WEIGHTS,
    PART_OPTIMIZER,
    PART_RESIDUAL,
    PART_REFERENCE,
    PART_GAP,
    PART_VELOCITY,
    PART_RULES,
    PART_FIFO,
    PART_PEERS, /* a checkpoint ends here */
    PART_START,
    PART_GRADIENT,
    PART_AVERAGE,
    PART_ACTIVATIONS,
    PART_TRANSPOSED,
    PART_SHARD,
    PART_LISTS,
    PART_POLICY,
    PART_ROBUST,
    PART_REASSEMBLY,
    PARTS,
};

_Static_assert(PARTS <= GS_ARENA_PARTS, "a caller's array of parts is too short");

/* Bytes that a part takes. Where there are vectors, those behind what a checkpoint holds are whole ones. */
static inline size_t taken(uint32_t part, size_t bytes)
{
    const size_t unit = GS_LANES > 1 && part >= PART_START ? GS_LANES * sizeof(float) : 8;
    return (bytes + unit - 1) / unit * unit;
}

static inline size_t greater(size_t a, size_t b)
{
    return a > b ? a : b;
}

/* Give `fast` to the parts that every training step works on, the most used first; a part that does not fit is passed over.
   What a checkpoint holds, with the weights and the optimizer, moves as one. Sets `at` unless it is NULL, and returns the
   bytes that were given. */
size_t gs_memory_place_fast(const gs_arena_part_t parts[PARTS], uint8_t *fast, size_t fast_bytes, uint8_t *at[PARTS]);

#endif
