/* A node of the simulator, with the fields that a chip has no use for.

   The simulator has its own build of gs_memory.c, and each of its nodes is the first member of a gs_lender_t. The parts
   that a node needs only while it handles one message are not in its arena. They are on a bench, which is a buffer that one
   thread uses for all nodes in turn, so that it stays in the cache. */
#ifndef GS_LENDER_H
#define GS_LENDER_H

#include "gs_memory_internal.h"

#define GS_LENDER_IN_ARENA SIZE_MAX

typedef struct gs_lender gs_lender_t;

/* What the encoder knows of a message. Each array is empty if it does not apply. */
typedef struct {
    const uint32_t *list; /* The coordinates of its values, which receivers can borrow too. */
    uint32_t listed;
    const float *floats; /* All its values, as receivers will read them. */
    uint32_t float_count;
} gs_lender_contents_t;

/* The slices that have arrived of the message that is lent to a place of the FIFO. */
typedef struct {
    uint32_t missing;
    bool *has_arrived; /* By fragment. */
} gs_lender_checklist_t;

struct gs_lender {
    gs_node_t node;
    size_t bench_at[PARTS];            /* The offset of each part on a bench, or GS_LENDER_IN_ARENA. */
    uint8_t *first_bench;              /* The bench to use during gs_node_init. */
    gs_lender_checklist_t *checklists; /* One for each place of the FIFO. */
    bool has_fragment;                 /* The frame that the node is taking came through gs_node_on_fragment. */
    const gs_foreign_t *foreign;       /* See gs_node_foreign. */
    /* See gs_lender_begin_message. */
    void (*begin_message)(gs_lender_t *lender, const gs_lender_contents_t *contents);
    bool lends_weights; /* begin_message has chosen to lend the weights instead of a copy; see gs_loan_t. */
    /* If this is not NULL, the node may lend its weights. Its merge then writes the new ones here, and swaps the two arrays,
       one of which is in the arena. */
    float *spare;
    /* Take over the mean of the node's weights and the waiting messages, which are whole models. The port reads the FIFO during
       the call, and settles the weights as gs_settle does, before the node's next step or frame. */
    void (*defer_mean)(gs_lender_t *lender, float own);
    bool is_deferred; /* This is set by defer_mean, until the port has settled the weights. */
    /* Compute the CRCs for the next report, unless that was done with the mean. */
    void (*finish_crcs)(gs_lender_t *lender);
    uint32_t weights_crc;
    uint32_t tensor_crcs[2 * GS_LAYERS_ROOM];
};

/* This lies directly ahead of the payload of a lent message. */
typedef struct {
    uint32_t list_back; /* The message's list of units begins so many bytes ahead of the payload. */
    uint32_t listed;    /* Its length; 0 if the message has none. */
    /* If this is not NULL, it points to the values, which are the sender's weights. The payload then holds only its first
       header. If slices of it are missing, it may go to nothing but defer_mean. */
    const float *weights;
    bool is_small; /* gs_lend_is_small */
} gs_loan_t;

/* Whether a node is a lender whose callbacks the core uses. Builds without vectors have the chip's code, which does not. */
static inline bool gs_node_is_lender(const gs_node_t *node)
{
    return GS_LANES > 1 && node->port.lent;
}

/* How many of the samples that are left a node evaluates in one step. A lender has nothing to attend to between steps. */
static inline uint32_t gs_node_measured_at_once(const gs_node_t *node, uint32_t left)
{
    return gs_node_is_lender(node) ? left : gs_min_u32(node->config.batch, left);
}

static inline gs_lender_t *gs_lender_of(gs_node_t *node)
{
    return (gs_lender_t *)(void *)node;
}

/* Announce that a new message will be written to node->message, so that the port can keep the last one where it is, and
   point node->message elsewhere. */
static inline void gs_lender_begin_message(gs_node_t *node, gs_lender_contents_t contents)
{
    if (gs_node_is_lender(node)) {
        gs_lender_of(node)->begin_message(gs_lender_of(node), &contents);
    }
}

/* Whether the encoder is to write only the first header of the message that has begun. */
static inline bool gs_lender_omits_values(gs_node_t *node)
{
    return gs_node_is_lender(node) && gs_lender_of(node)->lends_weights;
}

/* Return the weights for a merge to read. If others may be reading them too, node->w becomes the spare array, which the
   merge must fill. */
static inline float *gs_lender_swap_weights(gs_node_t *node)
{
    float *const w = node->w;
    if (gs_node_is_lender(node) && gs_lender_of(node)->spare) {
        node->w = gs_lender_of(node)->spare;
        gs_lender_of(node)->spare = w;
    }
    return w;
}

/* Fill `count` of the new weights, from number `first` on, with the old ones that gs_lender_swap_weights returned. */
static inline void gs_lender_carry_over(gs_node_t *node, const float *old, uint32_t first, uint32_t count)
{
    if (old != node->w) {
        memcpy(node->w + first, old + first, count * sizeof *old);
    }
}

/* Point the node's temporary parts at a bench, whose contents are arbitrary. */
static inline void gs_lender_use_bench(gs_lender_t *lender, uint8_t *bench)
{
    gs_node_t *node = &lender->node;
    const size_t *at = lender->bench_at;
    float **const arrays[] = {&node->start, &node->gradient, &node->average, &node->scratch, &node->transposed};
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
