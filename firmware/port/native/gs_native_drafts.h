/* The messages of drafts, which Python writes and reads (SPEC.md 10.8). */
#ifndef GS_NATIVE_DRAFTS_H
#define GS_NATIVE_DRAFTS_H

#include "gs_rules.h"

/* cffi: begin */

/* Pack a copy of a payload of any length, and return its number for gs_rules_send. A build without vectors copies messages
   to the receiver's FIFO, so it returns 0 for one that is longer than a place there. */
uint32_t gs_native_pack_payload(gs_rules_node_t *view, const uint8_t *payload, size_t len);

/* In `merge`: return such a payload, or NULL if the waiting message holds the model or does not exist. */
const uint8_t *gs_native_waiting_payload(const gs_rules_node_t *view, uint32_t message, uint32_t *len);

/* Replace floats by what a liar sends, where `first` others precede them in its message. */
void gs_native_falsify(const gs_rules_node_t *view, float *values, uint32_t count, uint32_t first);

/* cffi: end */

#endif
