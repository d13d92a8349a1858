#include "gs_sketch_layout.h"

#include "gs_fleet.h"
#include "gs_node_internal.h"
#include "gs_sketch.h"

#define CHECKPOINT_PLACES (GS_FLASH_SLOTS + 1)
#define LOG_SECTORS_MIN 8u
#define LOG_SPARE_SECTORS 2u   /* One is erased, and one is being filled. */
#define LOG_SECTOR_BYTES 3500u /* The end of a sector stays free for the longest record. */
#define SAMPLE_HEAD_BYTES 16u
#define EXAMPLE_HEAD_BYTES 32u

gs_sketch_needs_t gs_sketch_needs(void)
{
    gs_config_t config;
    uint32_t bad_word;
    if (gs_config_load(&config, gs_sketch_fleet.image, gs_sketch_fleet.image_len, &bad_word) != GS_OK ||
        !gs_config_select(&config, gs_sketch_number)) {
        return (gs_sketch_needs_t){.sample_bytes = 1, .keep = 1}; /* The learning task explains a bad image. */
    }
    const bool is_network = gs_sketch_fleet.trains;
    const uint32_t place_bytes = is_network ? GS_FLASH_HEAD_BYTES + (uint32_t)gs_node_checkpoint_bytes(&config) : 0;
    return (gs_sketch_needs_t){.checkpoint_sectors = (place_bytes + GS_FLASH_SECTOR_BYTES - 1) / GS_FLASH_SECTOR_BYTES,
                               .sample_bytes = (is_network ? SAMPLE_HEAD_BYTES : EXAMPLE_HEAD_BYTES) + config.row_bytes,
                               .keep = config.shard_max,
                               .has_weights = config.init == GS_INIT_GIVEN};
}

/* Checkpoints get at least a third, which spreads their wear and lets a small model grow. */
gs_sketch_layout_t gs_sketch_layout_for(const gs_sketch_needs_t *needs, uint32_t sectors)
{
    const gs_sketch_layout_t full = GS_SKETCH_FULL_LAYOUT;
    if (sectors >= gs_sketch_layout_sectors(full)) {
        return full;
    }
    const uint32_t usable = sectors - gs_min_u32(sectors, GS_SKETCH_MARK_SECTORS);
    const uint32_t least = CHECKPOINT_PLACES * needs->checkpoint_sectors;
    const uint32_t checkpoints = least > 0 && least < usable / 3 ? usable / 3 : gs_min_u32(least, usable);
    const uint32_t samples = gs_min_u32(usable - checkpoints, full.samples);
    return (gs_sketch_layout_t){(uint8_t)samples, (uint8_t)(usable - samples)};
}

/* Samples may fill half of a small log. The rest holds what is known of other boards, and keeps erases rare. */
uint32_t gs_sketch_layout_capacity(const gs_sketch_needs_t *needs, gs_sketch_layout_t layout)
{
    if (gs_sketch_layout_is_full(layout)) {
        return needs->keep;
    }
    if (layout.samples < LOG_SECTORS_MIN || layout.checkpoints < CHECKPOINT_PLACES * needs->checkpoint_sectors) {
        return 0;
    }
    const uint32_t fitting = (layout.samples - LOG_SPARE_SECTORS) * LOG_SECTOR_BYTES / 2 / needs->sample_bytes;
    if (fitting >= needs->keep) {
        return needs->keep;
    }
    return needs->checkpoint_sectors > 0 ? fitting : 0;
}
