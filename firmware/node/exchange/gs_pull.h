/* The message PULL (SPEC.md 6.5): nodes ask each other for parts. */
#ifndef GS_PULL_H
#define GS_PULL_H

#include "../gs_node_internal.h"

/* Bytes that pulls take of node->policy, just ahead of facts.rules_at; zeros at the start of a round. */
size_t gs_pull_bytes(const gs_config_t *config, uint32_t parts);

/* Note what to ask a peer for; ask all peers for what was noted. */
void gs_pull_want(gs_node_t *node, uint32_t peer, uint32_t part);
void gs_pull_send(gs_node_t *node);

/* Note a PULL. Returns GS_ERR_MALFORMED for what no encoder writes. */
gs_err_t gs_pull_take(gs_node_t *node, uint32_t peer, const uint8_t *payload, size_t len);

/* Whether a peer asked for a part, or any peer for any; forget them, once answered. */
bool gs_pull_is_asked(const gs_node_t *node, uint32_t peer, uint32_t part);
bool gs_pull_is_any(const gs_node_t *node);
void gs_pull_forget(gs_node_t *node);

#endif
