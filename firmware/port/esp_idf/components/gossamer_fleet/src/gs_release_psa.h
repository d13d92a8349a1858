/* `digest` and `verify` of gs_release_port_t: SHA-256 and ECDSA of Mbed TLS, through the PSA API. */
#ifndef GS_RELEASE_PSA_H
#define GS_RELEASE_PSA_H

#include "psa/crypto.h"
#include "updates/gs_release.h"

#define GS_PSA_PIECE_BYTES 1024u

/* In pieces, because Mbed TLS 3.6 copies the input of each PSA call to the heap, where a large layer has no room. */
static inline bool gs_psa_digest(const uint8_t *data, size_t len, uint8_t out[GS_SHA256_BYTES])
{
    psa_hash_operation_t hash = psa_hash_operation_init();
    size_t written;
    bool works = psa_crypto_init() == PSA_SUCCESS && psa_hash_setup(&hash, PSA_ALG_SHA_256) == PSA_SUCCESS;
    for (size_t at = 0; works && at < len; at += GS_PSA_PIECE_BYTES) {
        const size_t some = len - at < GS_PSA_PIECE_BYTES ? len - at : GS_PSA_PIECE_BYTES;
        works = psa_hash_update(&hash, data + at, some) == PSA_SUCCESS;
    }
    works = works && psa_hash_finish(&hash, out, GS_SHA256_BYTES, &written) == PSA_SUCCESS;
    (void)psa_hash_abort(&hash);
    return works;
}

static inline bool gs_psa_verify(const uint8_t key[GS_RELEASE_PUBLIC_BYTES], const uint8_t digest[GS_SHA256_BYTES],
                                 const uint8_t signature[GS_RELEASE_SIGNATURE_BYTES])
{
    const psa_algorithm_t algorithm = PSA_ALG_ECDSA(PSA_ALG_SHA_256);
    psa_key_attributes_t attributes = psa_key_attributes_init();
    psa_key_id_t handle;
    psa_set_key_type(&attributes, PSA_KEY_TYPE_ECC_PUBLIC_KEY(PSA_ECC_FAMILY_SECP_R1));
    psa_set_key_algorithm(&attributes, algorithm);
    psa_set_key_usage_flags(&attributes, PSA_KEY_USAGE_VERIFY_HASH);
    if (psa_crypto_init() != PSA_SUCCESS ||
        psa_import_key(&attributes, key, GS_RELEASE_PUBLIC_BYTES, &handle) != PSA_SUCCESS) {
        return false;
    }
    const psa_status_t status =
        psa_verify_hash(handle, algorithm, digest, GS_SHA256_BYTES, signature, GS_RELEASE_SIGNATURE_BYTES);
    (void)psa_destroy_key(handle);
    return status == PSA_SUCCESS;
}

#endif
