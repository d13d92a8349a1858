/* Slices: the frames of a SEGMENT when each of them can be used without the others (SPEC.md 10.6).

   A slice has its own scale and positions. Every slice but the last is padded to the room of a frame, so the ordinary
   fragmentation cuts a message exactly between its slices, and a receiver keeps slice f at f times that room. */
#ifndef GS_SLICE_H
#define GS_SLICE_H

#include "../base/gs_inline.h"
#include "gs_segment.h"

/* The first byte of a waiting message's slice that has not arrived. No slice begins with it. */
#define GS_SLICE_MISSING 0xffu

/* The payload bytes of a full frame. */
static inline uint32_t gs_slice_room(const gs_config_t *config)
{
    return gs_wire_room(gs_config_frame_bytes(config), config->auth);
}

/* The bytes of a slice that come before its values. */
static inline uint32_t gs_slice_header_bytes(const gs_config_t *config)
{
    return GS_SLICE_HEADER_BYTES + (config->unit == GS_UNIT_PARAMETER ? 0 : GS_SLICE_SKIP_BYTES);
}

/* Whether a waiting message lacks the slice that would begin at byte `at`. */
GS_INLINE bool gs_slice_is_missing(const uint8_t *message, size_t len, size_t at)
{
    return at >= len || message[at] == GS_SLICE_MISSING;
}

/* Whether slices hold running statistics that are wider than their other values. */
static inline bool gs_slice_has_statistics(const gs_config_t *config)
{
    return gs_config_has_slices(config) && config->model.batchwise && config->bits < GS_STATISTIC_BITS;
}

/* The values in a full slice that has neither an index nor such statistics. */
static inline uint32_t gs_slice_values(const gs_config_t *config)
{
    return 8 * (gs_slice_room(config) - GS_SLICE_HEADER_BYTES) / config->bits;
}

/* An upper bound on the length of a policy's messages. */
size_t gs_slice_message_bytes(const gs_config_t *config, const gs_facts_t *facts);

/* As gs_segment_encode, in slices. */
size_t gs_slice_encode(gs_node_t *node, uint32_t part, const uint32_t *list, uint32_t listed, float weight);

/* Take slice `fragment` of a message apart. Returns GS_ERR_MALFORMED if its header does not fit its length or the
   experiment. Its index is not looked at. */
gs_err_t gs_slice_parse(const gs_node_t *node, const uint8_t *payload, size_t len, uint32_t fragment,
                        gs_segment_t *slice);

/* Take slice `fragment` out of a message that has been checked. Returns false if it has not arrived. */
bool gs_slice_find(const gs_node_t *node, const uint8_t *message, size_t len, uint32_t fragment, gs_segment_t *slice);

/* Walk the coordinates of a slice. The walk may go on beyond its last value. */
void gs_slice_walk(const gs_node_t *node, const gs_segment_t *slice, gs_walk_t *walk);

#endif
