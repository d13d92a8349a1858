/* The cipher of the browser port as a module of its own. A job is a key, a nonce, the authenticated data and the input. */
#include "gs_cipher.h"

static uint8_t job[0x2000];
static uint8_t out[0x2000];

__attribute__((export_name("job"))) uint8_t *job_address(void)
{
    return job;
}

/* Return the output, or NULL if the tag is wrong. */
__attribute__((export_name("run"))) uint8_t *run(bool opens, size_t aad_len, size_t len)
{
    const uint8_t *nonce = job + 32;
    const uint8_t *aad = nonce + 12;
    if (opens) {
        return gs_cipher_open(job, nonce, aad, aad_len, aad + aad_len, len, out) ? out : NULL;
    }
    gs_cipher_seal(job, nonce, aad, aad_len, aad + aad_len, len, out);
    return out;
}
