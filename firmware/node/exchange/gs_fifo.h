/* Messages that wait to be merged (SPEC.md 6.8). */
#ifndef GS_FIFO_H
#define GS_FIFO_H

#include "../gs_lender.h"
#include "gs_reader.h"

/* Which message a place of the FIFO holds, so that its further slices find it. */
typedef struct {
    uint32_t first_seq;
    uint16_t src;
    uint16_t fragments; /* 0: it was lent, and its lender has found it acceptable */
} gs_fifo_name_t;

/* Whether places have names. They need none if every message arrives in one piece. */
static inline bool gs_fifo_has_names(const gs_config_t *config, const gs_facts_t *facts)
{
    return gs_config_has_slices(config) && facts->message_bytes > gs_slice_room(config);
}

/* Bytes at node->fifo_lens: the lengths of the messages, then their names. */
static inline size_t gs_fifo_list_bytes(const gs_config_t *config, const gs_facts_t *facts)
{
    return config->fifo * (sizeof(uint32_t) + (gs_fifo_has_names(config, facts) ? sizeof(gs_fifo_name_t) : 0));
}

/* Check and queue a SEGMENT of the peer at a place of the list; counts what is rejected. Returns GS_ERR_MALFORMED for
   what no encoder writes. */
gs_err_t gs_fifo_take(gs_node_t *node, uint32_t peer, const uint8_t *payload, size_t len);

/* The same for one slice (SPEC.md 10.6), which joins its message if that waits, and otherwise begins it. While the node is
   `lending`, the frame holds all slices of a message. */
gs_err_t gs_fifo_take_slice(gs_node_t *node, uint32_t peer, const gs_frame_t *frame);

/* Whether a receiver may use the slices that have arrived of waiting message `number`. */
bool gs_fifo_accepts(const gs_node_t *node, uint32_t number);

/* Begin to read message `number` of those that wait. */
void gs_fifo_read(const gs_node_t *node, uint32_t number, gs_reader_t *reader);

/* Take that message apart, or one of its slices for the part number and the weight field. */
void gs_fifo_get(const gs_node_t *node, uint32_t number, gs_segment_t *segment);

/* Take one of its slices apart; returns false if that has not arrived. */
bool gs_fifo_get_slice(const gs_node_t *node, uint32_t number, uint32_t fragment, gs_segment_t *slice);

/* Return that message's bytes, and set *len to their number. */
const uint8_t *gs_fifo_message(const gs_node_t *node, uint32_t number, uint32_t *len);

#if GS_LANES > 1
/* If those bytes are lent and include slices that have not arrived, return for each slice whether it has; otherwise NULL. */
const bool *gs_fifo_checklist(const gs_node_t *node, uint32_t number);

/* Return what its sender lent with it; zeros if it was copied. */
gs_loan_t gs_fifo_loan(const gs_node_t *node, uint32_t number);
#endif

/* Let waiting message `from` take the place of an earlier one, or its own. */
void gs_fifo_move(gs_node_t *node, uint32_t to, uint32_t from);

/* Copy what is lent (gs_lend.h), ahead of its end. */
void gs_fifo_keep(gs_node_t *node);

#endif
