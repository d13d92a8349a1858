#include "gs_profile.h"

#include "base/gs_bytes.h"
#include "gs_memory_internal.h"

#define PROFILE_ENTRY_BYTES 16u /* first node, last node, RAM, PSRAM */

bool gs_profile_read(const gs_config_t *config, uint16_t id, gs_profile_t *profile)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_BOARDS, &bytes);
    for (size_t at = 0; at + PROFILE_ENTRY_BYTES <= bytes; at += PROFILE_ENTRY_BYTES) {
        if (gs_load_u32(block + at) <= id && id <= gs_load_u32(block + at + 4)) {
            *profile = (gs_profile_t){gs_load_u32(block + at + 8), gs_load_u32(block + at + 12), SIZE_MAX};
            return true;
        }
    }
    return false;
}

size_t gs_profile_fast_bytes(const gs_config_t *config, size_t room_bytes)
{
    gs_arena_part_t parts[PARTS];
    size_t count;
    (void)gs_node_arena_bytes(config, parts, &count);
    return gs_memory_place_fast(parts, NULL, room_bytes, NULL);
}

static size_t less(size_t bytes, size_t by)
{
    return bytes > by ? bytes - by : 0;
}

size_t gs_profile_place(const gs_config_t *config, const gs_profile_t *profile, gs_placement_t *placement)
{
    const size_t ram_bytes = less(profile->ram_bytes, sizeof(gs_node_t));
    const size_t psram_bytes = profile->psram_bytes / 16 * 15;
    const size_t shard_bytes = gs_memory_shard_room(config);
    *placement = (gs_placement_t){.arena_bytes = gs_node_arena_bytes(config, NULL, NULL)};
    if (placement->arena_bytes > ram_bytes && shard_bytes <= profile->shard_bytes) {
        placement->shard_bytes = shard_bytes;
        placement->arena_bytes -= shard_bytes;
    }
    if (placement->arena_bytes > ram_bytes && placement->arena_bytes <= psram_bytes) {
        placement->is_external = true;
        placement->fast_bytes = gs_profile_fast_bytes(config, ram_bytes);
    }
    return less(placement->arena_bytes, greater(ram_bytes, psram_bytes));
}
