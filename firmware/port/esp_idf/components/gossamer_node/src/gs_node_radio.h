/* The data frames of an experiment's node over ESP-NOW, encrypted (SPEC.md 9.7). All is called in the node's task. */
#ifndef GS_NODE_RADIO_H
#define GS_NODE_RADIO_H

#include <stddef.h>
#include <stdint.h>

#include "gs_inbox.h"
#include "gs_node.h"

/* Begin to send and to receive frames of up to `mtu` bytes as node `id`, or refuse to start. The radio is on. */
void gs_node_radio_open(uint16_t id, uint32_t mtu);

/* Send a frame to the node that its header names. Like the radio, this may lose it. */
void gs_node_radio_send(const uint8_t *frame, size_t len);

/* Give the node the frame that a packet completes. A peer that does not encrypt is reported to the coordinator. */
void gs_node_radio_take(gs_node_t *node, const gs_item_t *item);

#endif
