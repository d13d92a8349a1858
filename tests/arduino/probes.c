/* Wrappers inside the library: training steps and windows take time, and the room sees each nonce of the cipher. */
#include "gs_sketch_build.h"

#include "chip.h"
#include "gs_fleet.h"
#include "psa/crypto.h"

__typeof__(gs_fleet_init) __real_gs_fleet_init, __wrap_gs_fleet_init;
__typeof__(gs_front_read) __real_gs_front_read, __wrap_gs_front_read;
__typeof__(psa_aead_encrypt) __real_psa_aead_encrypt, __wrap_psa_aead_encrypt;

static void on_step(void *ctx, uint64_t products)
{
    (void)ctx;
    (void)products;
    ++chip->steps;
    chip_compute(chip->step_us);
}

gs_err_t __wrap_gs_fleet_init(gs_fleet_t *fleet, uint16_t id, const uint8_t key[GS_KEY_BYTES],
                              const gs_fleet_port_t *port, const uint8_t *image, size_t image_len, void *memory,
                              size_t memory_len)
{
    gs_fleet_port_t probed = *port;
    probed.on_step = on_step;
    return __real_gs_fleet_init(fleet, id, key, &probed, image, image_len, memory, memory_len);
}

float __wrap_gs_front_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                           uint8_t *features)
{
    chip_compute(chip->window_us);
    return __real_gs_front_read(fleet, readings, oldest, room, features);
}

psa_status_t __wrap_psa_aead_encrypt(mbedtls_svc_key_id_t key, psa_algorithm_t algorithm, const uint8_t *nonce,
                                     size_t nonce_len, const uint8_t *aad, size_t aad_len, const uint8_t *in,
                                     size_t len, uint8_t *out, size_t capacity, size_t *written)
{
    chip_report("nonce", 0, nonce, (uint32_t)nonce_len);
    return __real_psa_aead_encrypt(key, algorithm, nonce, nonce_len, aad, aad_len, in, len, out, capacity, written);
}
