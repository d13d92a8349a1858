/* Where a node's memory lies on the board that `[[boards]]` gives it (SPEC.md 12.1). No result depends on it. */
#ifndef GS_PROFILE_H
#define GS_PROFILE_H

#include "gs_config.h"

/* What a node may use of its board. A port lowers each figure to what is really free. */
typedef struct {
    size_t ram_bytes;   /* internal, for the gs_node_t as well */
    size_t psram_bytes; /* the size of the chip, of which a sixteenth stays with the system; 0: none */
    size_t shard_bytes; /* of flash that can hold the shard and be read in place; 0: none */
} gs_profile_t;

typedef struct {
    size_t arena_bytes;
    size_t shard_bytes; /* for gs_port_t's `shard`; 0: the shard is in the arena */
    size_t fast_bytes;  /* for gs_port_t's `fast` */
    bool is_external;   /* the arena is in PSRAM */
} gs_placement_t;

/* Read what the image declares for a node, with no limit on flash. False: it declares nothing. */
bool gs_profile_read(const gs_config_t *config, uint16_t id, gs_profile_t *profile);

/* Place everything in internal RAM; or else the shard in flash; or else also the arena in PSRAM, and the most used parts in
   internal RAM. Returns 0 or, if none of these fits, the bytes that are missing. */
size_t gs_profile_place(const gs_config_t *config, const gs_profile_t *profile, gs_placement_t *placement);

/* Bytes of `room_bytes` that a node's most used parts would fill as gs_port_t's `fast`. */
size_t gs_profile_fast_bytes(const gs_config_t *config, size_t room_bytes);

#endif
