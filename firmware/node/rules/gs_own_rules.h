/* How a node calls an author's rules (SPEC.md 14). Where there are none, nothing happens. */
#ifndef GS_OWN_RULES_H
#define GS_OWN_RULES_H

#include "../gs_node_internal.h"

/* Whether the port's rules are those of the image, and need the memory that it says. */
bool gs_rules_fit(const gs_node_t *node);

/* Whether they made a mistake; where in their text, and what it was. No round goes on after one. */
bool gs_rules_failed(const gs_node_t *node);
const char *gs_rules_failed_at(const gs_node_t *node, const char **what);

/* Memory: a part of the arena, and what follows the policy's own in node->policy. */
size_t gs_rules_kept_bytes(const gs_config_t *config);
size_t gs_rules_scratch_bytes(const gs_config_t *config);

#if GS_LANES > 1
/* The bytes that comparing pairs of models needs in node->robust (gs_rules_pairs.h). */
size_t gs_rules_pairs_bytes(const gs_config_t *config);
#endif

void gs_rules_start_anew(gs_node_t *node);
void gs_rules_forget_peers(gs_node_t *node);
void gs_rules_begin_round(gs_node_t *node);
void gs_rules_see_loss(gs_node_t *node);

/* List all samples again, after a round in which the rules may have lowered `samples`. */
void gs_rules_restore_samples(gs_node_t *node);

/* Return the model that the node tests and reports: a class's scored array once that is filled, and otherwise w. */
const float *gs_rules_model(const gs_node_t *node);

/* After the merge, give a scored array its running statistics and check it. `next_batch` returns the rows of step
   node->cursor. */
void gs_rules_finish_model(gs_node_t *node, const uint16_t *(*next_batch)(gs_node_t *node));

/* Write the kept fields that are metrics, the policy's and then the schedule's, a word each, and the local steps if
   rules choose them; returns their end. */
uint8_t *gs_rules_report(const gs_node_t *node, uint8_t *out);

/* Whether there are any. In a build for one experiment without them, most of their code vanishes. */
static inline bool gs_rules_exist(const gs_config_t *config)
{
#ifdef GS_WITHOUT_RULES
    (void)config;
    return false;
#else
    return config->rules.hash != 0;
#endif
}

/* Whether the node has rules that see or change its gradient. */
static inline bool gs_rules_see_gradient(const gs_node_t *node)
{
    const gs_rules_t *rules = node->port.rules;
    return gs_rules_exist(&node->config) && (rules->policy.see_gradient || rules->schedule.see_gradient);
}

/* As gs_node_first_gradient, and let the rules, which must exist, see and change the result. */
float gs_rules_gradient(gs_node_t *node, const gs_batch_t *batch);

/* Whether the policy is an author's. Only then may the next two be called. */
static inline bool gs_rules_are_policy(const gs_config_t *config)
{
#ifdef GS_WITHOUT_RULES
    (void)config;
    return false;
#else
    return config->policy == GS_POLICY_RULES;
#endif
}

/* After a change of peers: if the rules use `sender`, evict the messages for which it would have no place to give. */
void gs_rules_evict_strangers(gs_node_t *node);

/* Let the rules merge what waits, and empty the FIFO; false if they have no merge of their own. */
bool gs_rules_merge(gs_node_t *node);

/* Let the sender of waiting message `from` be that of an earlier one, as gs_fifo_move does with the message. */
void gs_rules_move_sender(gs_node_t *node, uint32_t to, uint32_t from);

/* A SEGMENT is about to wait. It came from the peer at a place of the list, and `field` is its weight. */
void gs_rules_hear(gs_node_t *node, uint32_t place, float field);

/* The row of gs_policy_t for rules that decide what is shared. */
void gs_rules_share(gs_node_t *node);
void gs_rules_answer(gs_node_t *node);
float gs_rules_message_weight(const gs_node_t *node, float field);
float gs_rules_own_weight(const gs_node_t *node, float others);

#endif
