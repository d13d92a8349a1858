#include "../gs_cipher.h"

#include <string.h>

/* Before version 2.34, `dlopen` needs a library of its own. */
#if defined __GLIBC__ && (__GLIBC__ > 2 || __GLIBC_MINOR__ >= 34)
#include <dlfcn.h>

#define EVP_CTRL_AEAD_GET_TAG 0x10
#define EVP_CTRL_AEAD_SET_TAG 0x11

/* OpenSSL's headers are rarely installed, but the library's name fixes these signatures. */
static struct {
    void *(*new_context)(void);
    const void *(*aes_256_gcm)(void);
    int (*init)(void *context, const void *cipher, void *engine, const uint8_t *key, const uint8_t *nonce, int seals);
    int (*update)(void *context, uint8_t *out, int *out_len, const uint8_t *in, int in_len);
    int (*control)(void *context, int request, int len, void *data);
    int (*finish)(void *context, uint8_t *out, int *out_len);
    void *context;
} evp;

static bool find_function(void *library, const char *name, void *function)
{
    const void *const address = dlsym(library, name);
    memcpy(function, &address, sizeof address); /* ISO C has no cast to a function's pointer. */
    return address != NULL;
}

static bool load_cipher(void)
{
    void *const library = dlopen("libcrypto.so.3", RTLD_LAZY);
    if (!library || !find_function(library, "EVP_CIPHER_CTX_new", &evp.new_context) ||
        !find_function(library, "EVP_aes_256_gcm", &evp.aes_256_gcm) ||
        !find_function(library, "EVP_CipherInit_ex", &evp.init) ||
        !find_function(library, "EVP_CipherUpdate", &evp.update) ||
        !find_function(library, "EVP_CIPHER_CTX_ctrl", &evp.control) ||
        !find_function(library, "EVP_CipherFinal_ex", &evp.finish)) {
        return false;
    }
    evp.context = evp.new_context();
    return evp.context && evp.init(evp.context, evp.aes_256_gcm(), NULL, NULL, NULL, 1) == 1;
}

bool gs_cipher_is_there(void)
{
    static bool has_tried;
    static bool is_there;
    if (!has_tried) {
        has_tried = true;
        is_there = load_cipher();
    }
    return is_there;
}

bool gs_cipher_run(const gs_aead_t *job)
{
    _Static_assert(GS_AEAD_NONCE_BYTES == 12, "OpenSSL assumes this length unless it is told another");
    uint8_t tag[GS_AEAD_TAG_BYTES];
    int len;
    bool is_done = evp.init(evp.context, NULL, NULL, job->key, job->nonce, !job->opens) == 1 &&
                   evp.update(evp.context, NULL, &len, job->aad, GS_AEAD_AAD_BYTES) == 1 &&
                   evp.update(evp.context, job->out, &len, job->in, (int)job->len) == 1;
    if (job->opens) {
        memcpy(tag, job->in + job->len, sizeof tag);
        is_done = is_done && evp.control(evp.context, EVP_CTRL_AEAD_SET_TAG, sizeof tag, tag) == 1 &&
                  evp.finish(evp.context, tag, &len) == 1;
    } else {
        is_done = is_done && evp.finish(evp.context, tag, &len) == 1 &&
                  evp.control(evp.context, EVP_CTRL_AEAD_GET_TAG, sizeof tag, job->out + job->len) == 1;
    }
    if (!is_done) {
        memset(job->out, 0, job->len);
    }
    return is_done;
}
#else
bool gs_cipher_is_there(void)
{
    return false;
}

bool gs_cipher_run(const gs_aead_t *job)
{
    (void)job;
    return false;
}
#endif
