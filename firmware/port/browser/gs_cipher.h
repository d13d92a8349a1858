/* AES-256-GCM with a key of 32 bytes, a nonce of 12 and a tag of 16, which follows the `len` bytes of ciphertext.
   gs_cipher.zig defines these functions. `in` and `out` do not overlap. */
#ifndef GS_CIPHER_H
#define GS_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

void gs_cipher_seal(const uint8_t *key, const uint8_t *nonce, const uint8_t *aad, size_t aad_len, const uint8_t *in,
                    size_t len, uint8_t *out);

/* Returns whether the tag is right. If it is not, the contents of `out` are undefined. */
bool gs_cipher_open(const uint8_t *key, const uint8_t *nonce, const uint8_t *aad, size_t aad_len, const uint8_t *in,
                    size_t len, uint8_t *out);

#endif
