/* Lets test_pc_board.py call the cipher of a board on the PC. */
#include <stdio.h>

#include "parts/gs_cipher.c"

int probe_cipher(bool opens, const uint8_t *key, const uint8_t *nonce, const uint8_t *aad, const uint8_t *in,
                 size_t len, uint8_t *out);

/* Returns -1 if the system has no library, and otherwise whether the job was done. */
int probe_cipher(bool opens, const uint8_t *key, const uint8_t *nonce, const uint8_t *aad, const uint8_t *in,
                 size_t len, uint8_t *out)
{
    return gs_cipher_is_there() ? gs_cipher_run(&(gs_aead_t){opens, key, nonce, aad, in, len, out}) : -1;
}
