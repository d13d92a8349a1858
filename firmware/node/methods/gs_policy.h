/* The sharing policies (SPEC.md 6): what a node sends after training, to whom, and what messages weigh. Their rules are
   in gs_gist.c and gs_policies.h, which are generated from gist.py and policies.py in gossamer/rules. */
#ifndef GS_POLICY_H
#define GS_POLICY_H

#include "../gs_node_internal.h"

/* What distinguishes the policies. Add a row in gs_policy.c to add one; see docs/contributing/extending.md. */
typedef struct {
    /* Make and send this round's messages; called with at least one peer. NULL: nothing is sent. */
    void (*share)(gs_node_t *node);
    /* Answer the pulls noted since; NULL: the policy has none. */
    void (*answer)(gs_node_t *node);
    /* Weight of a message whose header says `field`. */
    float (*message_weight)(const gs_node_t *node, float field);
    /* Weight of the node's own value; `others` is the sum of the messages' weights. */
    float (*own_weight)(const gs_node_t *node, float others);
    /* How messages name their coordinates: GS_CODING_RANGE (part k is the k-th of equal ranges), GS_CODING_MASK, or
       GS_CODING_BITMAP for units by number, in whichever coding is shortest. */
    uint8_t coding;
    /* Change what an experiment's facts are other than one part of all parameters; NULL: nothing. */
    void (*facts)(const gs_config_t *config, gs_facts_t *facts);
} gs_policy_t;

const gs_policy_t *gs_policy_get(uint32_t kind);

/* What an experiment's policy says of itself; node->facts has it, too. */
gs_facts_t gs_policy_facts(const gs_config_t *config);

#endif
