/* The cipher of a board under ESP-IDF: AES-256-GCM of Mbed TLS, through the PSA API, which ESP-IDF 5 and 6 both have. */
#ifndef GS_PSA_H
#define GS_PSA_H

#include <string.h>

#include "gs_fleet.h"
#include "psa/crypto.h"

/* Return the handle of a key, or 0. A board has one key, so it is imported once. */
static inline psa_key_id_t gs_psa_key(const uint8_t *key)
{
    static psa_key_id_t handle;
    if (!handle && psa_crypto_init() == PSA_SUCCESS) {
        psa_key_attributes_t attributes = psa_key_attributes_init();
        psa_set_key_type(&attributes, PSA_KEY_TYPE_AES);
        psa_set_key_algorithm(&attributes, PSA_ALG_GCM);
        psa_set_key_usage_flags(&attributes, PSA_KEY_USAGE_ENCRYPT | PSA_KEY_USAGE_DECRYPT);
        if (psa_import_key(&attributes, key, GS_KEY_BYTES, &handle) != PSA_SUCCESS) {
            handle = 0;
        }
    }
    return handle;
}

/* The `aead` of gs_fleet_port_t. */
static inline bool gs_psa_aead(void *ctx, const gs_aead_t *job)
{
    const psa_key_id_t key = gs_psa_key(job->key);
    const size_t sealed_len = job->len + GS_AEAD_TAG_BYTES;
    size_t written;
    (void)ctx;
    if (!key) {
        return false;
    }
    if (job->opens) {
        return psa_aead_decrypt(key, PSA_ALG_GCM, job->nonce, GS_AEAD_NONCE_BYTES, job->aad, GS_AEAD_AAD_BYTES, job->in,
                                sealed_len, job->out, job->len, &written) == PSA_SUCCESS;
    }
    return psa_aead_encrypt(key, PSA_ALG_GCM, job->nonce, GS_AEAD_NONCE_BYTES, job->aad, GS_AEAD_AAD_BYTES, job->in,
                            job->len, job->out, sealed_len, &written) == PSA_SUCCESS;
}

#endif
