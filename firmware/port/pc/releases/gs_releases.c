/* Releases for a board on this PC, whose experiment.bin then stands for the whole partition. This file is apart from the port
   because it needs Mbed TLS, which `gossamer fleet try` does not. */
#include "gs_releases.h"

#include <stdlib.h>
#include <string.h>

#include "../../esp_idf/components/gossamer_fleet/src/gs_release_psa.h"
#include "../../native/gs_aligned.h"
#include "gs_bytes.h"
#include "gs_identity.h"

static FILE *file;
static uint8_t *partition;

static gs_err_t store(uint32_t offset, size_t len)
{
    const bool is_stored =
        fseek(file, offset, SEEK_SET) == 0 && fwrite(partition + offset, 1, len, file) == len && fflush(file) == 0;
    return is_stored ? GS_OK : GS_ERR_CHECKPOINT;
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    (void)ctx;
    memset(partition + offset, 0xFF, GS_FLASH_SECTOR_BYTES);
    return store(offset, GS_FLASH_SECTOR_BYTES);
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    (void)ctx;
    for (size_t i = 0; i < len; ++i) {
        partition[offset + i] &= data[i];
    }
    return store(offset, len);
}

gs_releases_t *gs_pc_open_releases(FILE *experiment, uint32_t bytes, const uint8_t *identity, size_t identity_len,
                                   void (*restart)(void))
{
    static gs_releases_t releases;
    file = experiment;
    partition = gs_aligned_new(bytes);
    if (!partition || identity_len < GS_IDENTITY_BYTES + GS_RELEASE_OWNER_BYTES) {
        return NULL;
    }
    const size_t len = fread(memset(partition, 0xFF, bytes), 1, bytes, file);
    const gs_release_port_t port = {.flash = {.erase = on_erase, .program = on_program, .bytes = bytes},
                                    .mapped = partition,
                                    .digest = gs_psa_digest,
                                    .verify = gs_psa_verify,
                                    .restart = restart};
    const bool is_open = (len == bytes || store((uint32_t)len, bytes - len) == GS_OK) &&
                         gs_releases_open(&releases, &port, identity + GS_IDENTITY_BYTES, gs_load_u32(identity + 8));
    return is_open ? &releases : NULL;
}
