#include "gs_node_radio.h"

#include <stdio.h>
#include <string.h>

#include "esp_heap_caps.h"
#include "esp_log.h"
#include "gs_bytes.h"
#include "gs_espnow.h"
#include "gs_link_cipher.h"
#include "gs_node_internal.h"
#include "gs_radio.h"
#include "gs_refuse.h"
#include "gs_wire.h"

#ifdef CONFIG_GOSSAMER_RADIO

#define ERROR_TEXT_AT (GS_NONCE_BYTES + 4u)

/* A node may answer a frame while it reads it, so each direction has a buffer. */
static uint8_t *outgoing;
static uint8_t *incoming;

void gs_node_radio_open(uint16_t id, uint32_t mtu)
{
    const uint32_t message_bytes = GS_LINK_CIPHER_BYTES + mtu;
    if (message_bytes > GS_RADIO_FRAME_BYTES_MAX) {
        gs_refuse("ESP-NOW: frames are longer than 61,682 bytes", "choose a smaller link.mtu_bytes");
    }
    outgoing = heap_caps_malloc(2 * (size_t)message_bytes, MALLOC_CAP_8BIT);
    if (!outgoing) {
        gs_refuse("there is not enough memory to encrypt frames", "choose a smaller link.mtu_bytes");
    }
    incoming = outgoing + message_bytes;
    gs_espnow_open(id, message_bytes);
}

void gs_node_radio_send(const uint8_t *frame, size_t len)
{
    if (gs_link_encrypt(outgoing, 0, frame, len)) {
        gs_espnow_send(gs_load_u16(frame + 6), outgoing, GS_LINK_CIPHER_BYTES + len);
    }
}

/* The two nodes would otherwise train apart unnoticed. The tag tells a peer from the boards of a fleet nearby. */
static void report_if_unencrypted(gs_node_t *node, const uint8_t *message, size_t len)
{
    static bool has_told;
    gs_frame_t frame;
    if (has_told || gs_wire_parse(&frame, message, len, node->config.auth ? &node->key : NULL) != 0 ||
        (!node->config.auth && len != GS_HEADER_BYTES + frame.len)) {
        return;
    }
    has_told = true;
    char error[ERROR_TEXT_AT + 112] = {0}; /* Its code is 0, since the core has not failed. */
    memcpy(error, node->nonces, GS_NONCE_BYTES);
    const int text_len =
        snprintf(error + ERROR_TEXT_AT, sizeof error - ERROR_TEXT_AT,
                 "node %u runs Gossamer 0.28.0 or earlier, which does not encrypt its frames; flash it again",
                 (unsigned)frame.src);
    ESP_LOGE("gossamer", "%s", error + ERROR_TEXT_AT);
    gs_node_tell(node, GS_MESSAGE_ERROR, (const uint8_t *)error, ERROR_TEXT_AT + (size_t)text_len);
}

void gs_node_radio_take(gs_node_t *node, const gs_item_t *item)
{
    size_t message_len;
    const uint8_t *message = gs_espnow_take(item, &message_len);
    if (!message) {
        return;
    }
    size_t len;
    bool lacks_memory;
    memcpy(incoming, message, message_len);
    const uint8_t *frame = gs_link_decrypt(incoming, 0, message_len, &len, &lacks_memory);
    if (!frame) {
        report_if_unencrypted(node, message, message_len);
        gs_node_note_garbage(node, 1);
    } else if (gs_node_on_frame(node, frame, len) == GS_OK) {
        gs_espnow_trust(item, gs_load_u16(frame + 4));
    }
}

#endif
