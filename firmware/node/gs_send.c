/* What a node says, and the time that its work takes. */
#include "gs_node_internal.h"

/* --- sending ---------------------------------------------------------------------------------------------------- */

const gs_hmac_key_t *gs_node_key(const gs_node_t *node, uint8_t type)
{
    if (!node->config.auth) {
        return NULL;
    }
    return gs_wire_is_of_session(type) ? &node->session : &node->key;
}

void gs_node_send(gs_node_t *node, uint8_t type, uint16_t dst, const uint8_t *payload, size_t len)
{
    const bool data = type >= GS_DATA_TYPE_MIN;
    const gs_hmac_key_t *key = gs_node_key(node, type);
    const size_t room = gs_wire_room(gs_config_frame_bytes(&node->config), key != NULL);
    const size_t fragments = len ? (len + room - 1) / room : 1;
    uint32_t *seq = data ? &node->state->data_seq : &node->state->control_seq;
    gs_frame_t frame = {.type = type,
                        .src = node->id,
                        .dst = dst,
                        .round = node->round,
                        .seq = *seq + 1,
                        .fragments = (uint16_t)fragments};
    *seq += (uint32_t)fragments;
    if (data) {
        node->counters[GS_METRIC_FRAMES_SENT] += (uint32_t)fragments;
        node->counters[GS_METRIC_BYTES_SENT] += (uint32_t)(len + fragments * (node->config.mtu - room));
    }
    if (node->port.send_message) {
        frame.len = (uint32_t)len;
        frame.payload = payload;
        node->port.send_message(node->port.ctx, &frame);
        return;
    }
    for (; frame.fragment < fragments; ++frame.fragment, ++frame.seq) {
        const size_t rest = len - frame.fragment * room;
        frame.len = (uint32_t)(rest < room ? rest : room);
        frame.payload = payload + frame.fragment * room;
        node->port.send(node->port.ctx, node->frame, gs_wire_pack(&frame, key, node->frame));
    }
}

void gs_node_tell(gs_node_t *node, uint8_t type, const uint8_t *payload, size_t len)
{
    gs_node_send(node, type, GS_COORDINATOR, payload, len);
}

/* --- time ------------------------------------------------------------------------------------------------------- */

void gs_node_begin_ticks(gs_node_t *node)
{
    if (node->port.ticks) {
        node->since = node->port.ticks(node->port.ctx);
    }
}

void gs_node_end_ticks(gs_node_t *node, uint32_t phase)
{
    const uint32_t since = node->since;
    if (node->port.ticks) {
        gs_node_begin_ticks(node);
        node->ticks[phase] += node->since - since;
    }
}
