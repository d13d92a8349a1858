/* Messages that only the fleet can read (SPEC.md 15.14). `way` has their type, sender and receiver. */
#ifndef GS_SEAL_H
#define GS_SEAL_H

#include "../gs_fleet.h"

void gs_seal_derive_key(const gs_fleet_t *fleet, uint8_t key[GS_SHA256_BYTES]);

/* Write GS_SEAL_BYTES more than `len`; returns whether the cipher worked. A counter must not come twice in one start. */
bool gs_seal_close(const gs_fleet_t *fleet, const uint8_t *key, const gs_frame_t *way, uint32_t counter,
                   const uint8_t *message, size_t len, uint8_t *out);

/* Decrypt into `out`, which has room for `most`; returns the bytes, 0 if it fails. */
size_t gs_seal_open(const gs_fleet_t *fleet, const uint8_t *key, const gs_frame_t *way, const uint8_t *sealed,
                    size_t len, uint8_t *out, size_t most);

/* Send a message with the type, sender, receiver and round of `frame`; `packed` has room for one of its frames. */
void gs_seal_send(gs_fleet_t *fleet, gs_frame_t frame, const uint8_t *message, uint32_t bytes, uint8_t *packed);

/* At a start: return the greatest counter that may have been used, of those that the flash has reserved. */
uint32_t gs_seal_last_counter(const gs_fleet_t *fleet, uint32_t reserved);

#endif
