/* Shortcuts for nodes that share a memory, as in the simulator: they hand each other whole messages instead of frames, and
   messages stay in place instead of being copied. Results are the same. */
#ifndef GS_LEND_H
#define GS_LEND_H

#include "gs_node.h"

/* Take a message, none of whose frames was lost, as the port's `send_message` had it. The form of data is not checked again,
   and their payload not copied: it stays in place until the round is committed. Nor is the norm of its values looked at if
   the port has set node->is_small, once for all who get it. Needs the port's `lent`. */
gs_err_t gs_node_on_message(gs_node_t *node, const gs_frame_t *message);

/* Take one frame of a data message, under the same conditions. Its payload is a piece of the whole message's, which is not
   copied to be joined, so all data that the node receives in frames must come this way. The node must be a lender. In a
   build without vectors, the port defines this function. */
gs_err_t gs_node_on_fragment(gs_node_t *node, const gs_frame_t *frame);

/* As gs_node_on_frame, for a frame that nobody can have changed or forged: its tag is not checked. */
gs_err_t gs_node_on_trusted_frame(gs_node_t *node, const uint8_t *frame, size_t len);

/* Whether the norm of a SEGMENT's values is surely within the bound. */
bool gs_lend_is_small(const gs_node_t *node, const uint8_t *payload, size_t len);

#endif
