/* Find an optional block of the image (SPEC.md 11). gs_config.c and the modules that check blocks for it both need this. */
#include "base/gs_bytes.h"
#include "gs_config.h"

const uint8_t *gs_config_block(const gs_config_t *config, uint32_t tag, size_t *bytes)
{
    for (size_t at = 0; at < config->behind_bytes; at += gs_load_u32(config->behind + at + 4)) {
        if (gs_load_u32(config->behind + at) == tag) {
            *bytes = gs_load_u32(config->behind + at + 4) - GS_BLOCK_HEADER_BYTES;
            return config->behind + at + GS_BLOCK_HEADER_BYTES;
        }
    }
    *bytes = 0;
    return NULL;
}
