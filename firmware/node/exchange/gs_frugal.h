/* Frugal nodes (SPEC.md 6.16). They merge every frame into their weights as it arrives, so they need no queue of messages, no
   room to reassemble one, and no second copy of the weights. Their state takes the place of the FIFO in the arena, and so is
   part of every checkpoint. */
#ifndef GS_FRUGAL_H
#define GS_FRUGAL_H

#include "../gs_node_internal.h"

/* Bytes of that state; zeros are its start. */
size_t gs_frugal_bytes(const gs_config_t *config);

/* Begin a new mean of the node's own weights and those that will arrive. If `counts_own` is false, the next to arrive replace
   the node's own. */
void gs_frugal_begin_mean(gs_node_t *node, bool counts_own);

/* Merge a frame of a SEGMENT from the peer at a place of the list; a whole message if node->lending. Returns false if the
   frame is dropped, which is counted. */
bool gs_frugal_take(gs_node_t *node, uint32_t peer, const gs_frame_t *frame);

/* Give up on messages that are incomplete. What was merged of them stays. */
void gs_frugal_close(gs_node_t *node);

/* Take or release the port's lock around a change of the weights, which others read in place. Other nodes do nothing. */
static inline void gs_frugal_guard(const gs_node_t *node, bool enters)
{
    if (gs_config_is_frugal(&node->config) && node->port.guard) {
        node->port.guard(node->port.ctx, enters);
    }
}

#endif
