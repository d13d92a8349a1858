/* Data frames from node to node over ESP-NOW, past access point and broker; the coordinator has its own way.

   The first frames to a node are broadcast. Once a frame of it was taken, whose tag says that it is true, its address is
   known, and frames to it are acknowledged and repeated by the radio. Frames for GS_EVERYBODY are always broadcast, which
   the radio neither acknowledges nor repeats.

   The driver holds 20 peers, of which the broadcast address is one, but it receives from anybody. So the addresses of the
   128 nodes that were heard last are kept here, and a node becomes a peer only when a frame is sent to it.
   Unless stated otherwise, all is called in the node's task.

   Source: ESP-IDF, docs/en/api-reference/network/esp_now.rst and esp_now.h. */
#ifndef GS_ESPNOW_H
#define GS_ESPNOW_H

#include <stddef.h>
#include <stdint.h>

#include "gs_failure.h"
#include "gs_inbox.h"

/* Begin to send and to receive as node `node`; the radio is on. Call it again after a failure or esp_now_deinit. */
bool gs_espnow_start(uint16_t node, uint32_t mtu, gs_failure_t *failure);

/* Likewise, but refuse to go on after a failure. */
void gs_espnow_open(uint16_t node, uint32_t mtu);

/* From any task: note that the application has stopped or started the Wi-Fi station. */
void gs_espnow_note_station(bool is_on);

/* If the station has started since the last call, set the driver up again and return true. */
bool gs_espnow_follow_station(void);

/* The Wi-Fi task gives it the packets of other programs. It may be NULL. */
extern void (*gs_espnow_on_foreign)(const uint8_t *mac, const uint8_t *data, size_t len);

/* Send a frame to a node; waits until the radio has sent it, or has given up: then it is lost. */
void gs_espnow_send(uint16_t to, const uint8_t *frame, size_t len);

/* Turn what came into a frame, valid until the next call; NULL: there is none yet. */
const uint8_t *gs_espnow_take(const gs_item_t *item, size_t *len);

/* Note that the frame which an item completed is true, and is of this node. */
void gs_espnow_trust(const gs_item_t *item, uint16_t from);

#endif
