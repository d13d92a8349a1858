/* The cipher of a board under ESP-IDF: AES-256-GCM of Mbed TLS, through the PSA API, which ESP-IDF 5 and 6 both have. */
#ifndef GS_PSA_H
#define GS_PSA_H

#include <string.h>

#include "gs_fleet.h"
#include "psa/crypto.h"

/* Import a key, and return its handle, or 0. */
static inline psa_key_id_t gs_psa_import(const uint8_t *key)
{
    psa_key_id_t handle = 0;
    psa_key_attributes_t attributes = psa_key_attributes_init();
    psa_set_key_type(&attributes, PSA_KEY_TYPE_AES);
    psa_set_key_algorithm(&attributes, PSA_ALG_GCM);
    psa_set_key_usage_flags(&attributes, PSA_KEY_USAGE_ENCRYPT | PSA_KEY_USAGE_DECRYPT);
    if (psa_crypto_init() != PSA_SUCCESS || psa_import_key(&attributes, key, GS_KEY_BYTES, &handle) != PSA_SUCCESS) {
        return 0;
    }
    return handle;
}

/* The `aead` of gs_fleet_port_t. Releases have a key of their own, so the key is imported for each call. That only copies
   it: Mbed TLS expands a key for each operation anyway. */
static inline bool gs_psa_aead(void *ctx, const gs_aead_t *job)
{
    const psa_key_id_t key = gs_psa_import(job->key);
    const size_t sealed_len = job->len + GS_AEAD_TAG_BYTES;
    size_t written;
    psa_status_t status;
    (void)ctx;
    if (!key) {
        return false;
    }
    if (job->opens) {
        status = psa_aead_decrypt(key, PSA_ALG_GCM, job->nonce, GS_AEAD_NONCE_BYTES, job->aad, GS_AEAD_AAD_BYTES,
                                  job->in, sealed_len, job->out, job->len, &written);
    } else {
        status = psa_aead_encrypt(key, PSA_ALG_GCM, job->nonce, GS_AEAD_NONCE_BYTES, job->aad, GS_AEAD_AAD_BYTES,
                                  job->in, job->len, job->out, sealed_len, &written);
    }
    (void)psa_destroy_key(key);
    return status == PSA_SUCCESS;
}

#endif
