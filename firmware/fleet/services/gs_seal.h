/* Encryption of everything that a board sends, except for its greeting and RESUME (SPEC.md 15.14).

   `key` is the key that tags the frames, from which the cipher's key is derived. `way` has the message's type, sender and
   receiver. All calls belong to the learning task, and those that encrypt need the learner's store to be open. */
#ifndef GS_SEAL_H
#define GS_SEAL_H

#include "../gs_fleet.h"

/* Encrypt a message into `out`, and return its new length, which is GS_SEAL_BYTES more. If the cipher fails, this returns
   0 and sets the trouble CIPHER. */
size_t gs_seal_close(gs_fleet_t *fleet, const gs_hmac_key_t *key, const gs_frame_t *way, const uint8_t *message,
                     size_t len, uint8_t *out);

/* Decrypt a message into `out`, which has room for `most` bytes. Returns its length, or 0 if that fails. */
size_t gs_seal_open(const gs_fleet_t *fleet, const gs_hmac_key_t *key, const gs_frame_t *way, const uint8_t *sealed,
                    size_t len, uint8_t *out, size_t most);

/* Encrypt a frame's payload and send the frame. `packed` has room for GS_SEALED_FRAME_BYTES(frame.len). Returns the bytes
   that were sent, which are 0 if the cipher fails. */
size_t gs_seal_send_frame(gs_fleet_t *fleet, const gs_hmac_key_t *key, gs_frame_t frame, uint8_t *packed);

/* Decrypt the payload of a parsed frame into `out`, and point the frame there. Returns whether that succeeded. */
bool gs_seal_open_frame(const gs_fleet_t *fleet, const gs_hmac_key_t *key, gs_frame_t *frame, uint8_t *out,
                        size_t most);

/* Send an encrypted message in as many frames as it needs, with the type, sender, receiver and round of `frame`. `packed`
   has room for one of those. */
void gs_seal_send_fragments(gs_fleet_t *fleet, gs_frame_t frame, const uint8_t *sealed, size_t bytes, uint8_t *packed);

#endif
