/* Makes this machine's Mbed TLS allocate as version 3.6 does under ESP-IDF 5: a PSA call copies its input, and the output of
   a cipher, to internal RAM, and fails if that has no room. The linker sends the port's calls here (--wrap). */
#include "esp_heap_caps.h"
#include "esp_random.h"
#include "stub.h"

#ifdef GS_HAS_PSA
#include "psa/crypto.h"

__typeof__(psa_crypto_init) __real_psa_crypto_init;
__typeof__(psa_hash_compute) __real_psa_hash_compute;
__typeof__(psa_hash_update) __real_psa_hash_update;
__typeof__(psa_aead_encrypt) __real_psa_aead_encrypt;
__typeof__(psa_aead_decrypt) __real_psa_aead_decrypt;

static bool can_copy(size_t bytes)
{
    return bytes <= heap_caps_get_largest_free_block(MALLOC_CAP_INTERNAL);
}

/* The first call seeds a generator from the chip's. */
psa_status_t __wrap_psa_crypto_init(void)
{
    static bool is_seeded;
    if (!is_seeded) {
        (void)esp_random();
        is_seeded = true;
    }
    return __real_psa_crypto_init();
}

psa_status_t __wrap_psa_hash_compute(psa_algorithm_t alg, const uint8_t *in, size_t len, uint8_t *out, size_t room,
                                     size_t *written)
{
    return can_copy(len) ? __real_psa_hash_compute(alg, in, len, out, room, written) : PSA_ERROR_INSUFFICIENT_MEMORY;
}

psa_status_t __wrap_psa_hash_update(psa_hash_operation_t *hash, const uint8_t *in, size_t len)
{
    return can_copy(len) ? __real_psa_hash_update(hash, in, len) : PSA_ERROR_INSUFFICIENT_MEMORY;
}

psa_status_t __wrap_psa_aead_encrypt(psa_key_id_t key, psa_algorithm_t alg, const uint8_t *nonce, size_t nonce_len,
                                     const uint8_t *aad, size_t aad_len, const uint8_t *in, size_t len, uint8_t *out,
                                     size_t room, size_t *written)
{
    return can_copy(aad_len + len + room)
               ? __real_psa_aead_encrypt(key, alg, nonce, nonce_len, aad, aad_len, in, len, out, room, written)
               : PSA_ERROR_INSUFFICIENT_MEMORY;
}

psa_status_t __wrap_psa_aead_decrypt(psa_key_id_t key, psa_algorithm_t alg, const uint8_t *nonce, size_t nonce_len,
                                     const uint8_t *aad, size_t aad_len, const uint8_t *in, size_t len, uint8_t *out,
                                     size_t room, size_t *written)
{
    return can_copy(aad_len + len + room)
               ? __real_psa_aead_decrypt(key, alg, nonce, nonce_len, aad, aad_len, in, len, out, room, written)
               : PSA_ERROR_INSUFFICIENT_MEMORY;
}

#endif
