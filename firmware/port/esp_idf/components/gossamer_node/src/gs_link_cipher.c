#include "gs_link_cipher.h"

#ifdef GS_HAS_LINK_CIPHER

#include "esp_random.h"
#include "gs_refuse.h"
#include "gs_sha256.h"
#include "psa/crypto.h"

static psa_key_id_t link_key;

static _Noreturn void refuse_cipher(void)
{
    gs_refuse("Mbed TLS cannot encrypt frames", "build with CONFIG_MBEDTLS_GCM_C, and leave it some free heap");
}

void gs_link_cipher_start(const uint8_t run_key[GS_KEY_BYTES])
{
    static const uint8_t label[] = {'l', 'i', 'n', 'k'};
    gs_hmac_key_t hmac;
    uint8_t key[GS_SHA256_BYTES];
    gs_hmac_init(&hmac, run_key, GS_KEY_BYTES);
    gs_hmac(&hmac, label, sizeof label, key);
    psa_key_attributes_t attributes = psa_key_attributes_init();
    psa_set_key_type(&attributes, PSA_KEY_TYPE_AES);
    psa_set_key_algorithm(&attributes, PSA_ALG_GCM);
    psa_set_key_usage_flags(&attributes, PSA_KEY_USAGE_ENCRYPT | PSA_KEY_USAGE_DECRYPT);
    if (psa_crypto_init() != PSA_SUCCESS || psa_import_key(&attributes, key, sizeof key, &link_key) != PSA_SUCCESS) {
        refuse_cipher();
    }
}

bool gs_link_encrypt(uint8_t *message, size_t header_len, const uint8_t *frame, size_t len)
{
    uint8_t *nonce = message + header_len;
    size_t written;
    esp_fill_random(nonce, GS_AEAD_NONCE_BYTES);
    const psa_status_t status =
        psa_aead_encrypt(link_key, PSA_ALG_GCM, nonce, GS_AEAD_NONCE_BYTES, message, header_len, frame, len,
                         nonce + GS_AEAD_NONCE_BYTES, len + GS_AEAD_TAG_BYTES, &written);
    if (status == PSA_ERROR_NOT_SUPPORTED) {
        refuse_cipher();
    }
    return status == PSA_SUCCESS;
}

const uint8_t *gs_link_decrypt(uint8_t *message, size_t header_len, size_t message_len, size_t *len, bool *lacks_memory)
{
    *lacks_memory = false;
    if (message_len <= header_len + GS_LINK_CIPHER_BYTES) {
        return NULL;
    }
    const uint8_t *nonce = message + header_len;
    uint8_t *frame = message + header_len + GS_AEAD_NONCE_BYTES;
    const size_t frame_len = message_len - header_len - GS_LINK_CIPHER_BYTES;
    /* The PSA API lets the output overlap the input. */
    const psa_status_t status = psa_aead_decrypt(link_key, PSA_ALG_GCM, nonce, GS_AEAD_NONCE_BYTES, message, header_len,
                                                 frame, frame_len + GS_AEAD_TAG_BYTES, frame, frame_len, len);
    *lacks_memory = status == PSA_ERROR_INSUFFICIENT_MEMORY;
    return status == PSA_SUCCESS ? frame : NULL;
}

#endif
