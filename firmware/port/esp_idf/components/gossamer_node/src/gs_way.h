/* The way to the coordinator. Exactly one is built in: gs_way_mqtt.c or gs_way_uart.c.

   All is called in the node's task; what comes is posted to the inbox. */
#ifndef GS_WAY_H
#define GS_WAY_H

#include <stddef.h>
#include <stdint.h>

#include "gs_inbox.h"
#include "gs_settings.h"

/* Bytes of a message with a frame of up to `mtu` bytes: what a place of the inbox has to hold. */
size_t gs_way_message_bytes(uint32_t mtu);

/* Open the way for node `node`; the inbox is open, and so it stays. Refuses what can never be. */
void gs_way_open(const gs_settings_t *settings, uint32_t node, uint32_t mtu);

/* Send a frame; waits while the way cannot take it. */
void gs_way_send(const uint8_t *frame, size_t len);

/* Send a line for the run's log; see gossamer_node_report. */
void gs_way_send_log(const char *text);

/* Turn what came into a frame, in place; NULL: it was none, and what it said is done. */
const uint8_t *gs_way_take(const gs_item_t *item, size_t *len);

/* Called when nothing else is to be done. */
void gs_way_idle(void);

/* Runs of bytes that were no frame, since the last call. */
uint32_t gs_way_garbage(void);

/* Wait until all has left. */
void gs_way_close(void);

/* Serial lines only: say why the node does not start, as text, since the console may have no cable. */
void gs_way_send_refusal(const char *what, const char *mend);

#endif
