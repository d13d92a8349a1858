/* The entry points of Gist, for the table in gs_policy.c. gs_gist.c explains the method. */
#ifndef GS_GIST_H
#define GS_GIST_H

#include "../gs_node_internal.h"

/* The bytes that Gist needs in node->policy. */
size_t gs_gist_bytes(const gs_config_t *config);

/* Rank the trained weights, cut them into segments, and send some of those to the peers. */
void gs_gist_share(gs_node_t *node);

/* The weight in a merge of a message whose sender reported `field`. */
float gs_gist_message_weight(const gs_node_t *node, float field);

/* The weight of the node's values in a merge, beside messages whose weights add up to `others`. */
float gs_gist_own_weight(const gs_node_t *node, float others);

#endif
