/* Encryption of an experiment's frames at a broker and over ESP-NOW: AES-256-GCM of Mbed TLS (SPEC.md 9.7).

   A message is a header, which is only authenticated, a random nonce, the ciphertext and its tag. Call these functions
   in the node's task, and only while the radio or the ADC feeds the random number generator. */
#ifndef GS_LINK_CIPHER_H
#define GS_LINK_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gs_options.h"
#include "gs_spec.h"

#if defined(CONFIG_GOSSAMER_WAY_MQTT) || defined(CONFIG_GOSSAMER_RADIO)
#define GS_HAS_LINK_CIPHER
#endif

#define GS_LINK_CIPHER_BYTES (GS_AEAD_NONCE_BYTES + GS_AEAD_TAG_BYTES) /* What encryption adds to a frame. */

/* Derive the link key from the run key. The node refuses to start if Mbed TLS does not take it. */
void gs_link_cipher_start(const uint8_t run_key[GS_KEY_BYTES]);

/* Write `len + GS_LINK_CIPHER_BYTES` bytes behind a message's header. False: the heap is too full for now. */
bool gs_link_encrypt(uint8_t *message, size_t header_len, const uint8_t *frame, size_t len);

/* Decrypt a message in place, and return its frame. NULL: it has another key, was changed, or the heap `lacks_memory`.
   All but the header may then be overwritten. */
const uint8_t *gs_link_decrypt(uint8_t *message, size_t header_len, size_t message_len, size_t *len,
                               bool *lacks_memory);

#endif
