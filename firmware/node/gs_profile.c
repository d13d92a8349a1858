#include "gs_profile.h"

#include "gs_bytes.h"
#include "gs_memory_internal.h"

#ifdef GS_PARTS /* a part of gs_memory.c */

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

/* Give `fast` to the parts that every training step works on, the most used first; a part that does not fit is passed over.
   What a checkpoint holds, with the weights and the optimizer, moves as one. Sets `at` unless it is NULL, and returns the
   bytes that were given. */
static size_t place_fast(const gs_arena_part_t parts[PARTS], uint8_t *fast, size_t fast_bytes, uint8_t *at[PARTS])
{
    static const uint8_t hot[][2] = {{PART_ACTIVATIONS, PART_ACTIVATIONS},
                                     {PART_GRADIENT, PART_GRADIENT},
                                     {PART_STATE, PART_PEERS},
                                     {PART_AVERAGE, PART_AVERAGE},
                                     {PART_START, PART_START}};
    size_t used = 0;
    for (size_t h = 0; h < sizeof hot / sizeof *hot; ++h) {
        size_t bytes = 0;
        for (uint32_t i = hot[h][0]; i <= hot[h][1]; ++i) {
            bytes += taken(i, parts[i].bytes);
        }
        if (bytes == 0 || bytes > fast_bytes - used) {
            continue;
        }
        for (uint32_t i = hot[h][0]; i <= hot[h][1]; ++i) {
            if (at) {
                at[i] = fast + used;
            }
            used += taken(i, parts[i].bytes);
        }
    }
    return used;
}

size_t gs_profile_fast_bytes(const gs_config_t *config, size_t room_bytes)
{
    gs_arena_part_t parts[PARTS];
    size_t count;
    (void)gs_node_arena_bytes(config, parts, &count);
    return place_fast(parts, NULL, room_bytes, NULL);
}

size_t gs_memory_shard_room(const gs_config_t *config)
{
    return taken(PART_SHARD, gs_memory_shard_bytes(config, config->shard_max));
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

#endif
