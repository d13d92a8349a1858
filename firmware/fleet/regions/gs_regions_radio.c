/* The exchange of regions (SPEC.md 15.25). Two boards swap the checksums of their regions, and each sends those that the
   other did not list. A replayed message does no harm, because only newer versions are taken. */
#include "../services/gs_seal.h"
#include "gs_crc.h"
#include "gs_regions.h"

enum { REGIONS_OFFER = 1, REGIONS_REPLY, REGIONS_REGION }; /* the first byte of a message */

#define REGIONS_MESSAGE_BYTES (1u + GS_REGION_BYTES)
#define REGIONS_FRAME_BYTES GS_SEALED_FRAME_BYTES(REGIONS_MESSAGE_BYTES)
#define REGIONS_AT_ONCE 3u

_Static_assert(4 * GS_REGIONS_MAX <= GS_REGION_BYTES, "a list is no longer than a region");

static uint32_t region_crc(const gs_region_t *region)
{
    return gs_crc32(0, region, sizeof *region);
}

/* --- sending ---------------------------------------------------------------------------------------------------- */

/* Returns the bytes of the frame. */
static size_t regions_send(gs_fleet_t *fleet, uint16_t to, const uint8_t *message, size_t len)
{
    uint8_t packed[REGIONS_FRAME_BYTES];
    const gs_frame_t frame = gs_fleet_next_frame(fleet, GS_MESSAGE_REGIONS, to, message, len);
    return gs_seal_send_frame(fleet, &fleet->key, frame, packed);
}

static size_t regions_send_list(gs_fleet_t *fleet, uint16_t to, uint8_t kind)
{
    uint8_t message[REGIONS_MESSAGE_BYTES] = {kind};
    size_t len = 1;
    for (uint32_t slot = 0; slot < GS_REGIONS_MAX; ++slot) {
        if (fleet->regions->table[slot].version > 0) {
            gs_store_u32(message + len, region_crc(&fleet->regions->table[slot]));
            len += 4;
        }
    }
    return regions_send(fleet, to, message, len);
}

/* A board without regions has no digest in its greetings, and would report their messages as nonsense. */
static size_t regions_offer(void *owner, uint16_t to)
{
    gs_fleet_t *fleet = owner;
    gs_topic_t *topic = &fleet->regions->topic;
    const bool is_empty = fleet->regions->table[0].version == 0;
    if (is_empty || !gs_topic_is_known_to(topic, to)) {
        gs_topic_hear(topic, to, true);
        return 0;
    }
    return regions_send_list(fleet, to, REGIONS_OFFER);
}

static const gs_topic_kind_t regions_topic = {.tell = regions_offer,
                                              .lead_ms = 2000,
                                              .pace = {.first_ms = 1000, .longest_ms = 600000, .repeats = 3},
                                              .check_ms = 600000,
                                              .greeting_ms = GS_HERE_MS};

void gs_regions_open_radio(gs_fleet_t *fleet)
{
    gs_regions_t *regions = fleet->regions;
    const bool learns_alone =
        !fleet->learner->hear || (fleet->learner->trains && fleet->config->policy == GS_POLICY_LOCAL);
    regions->is_shared = !learns_alone && !fleet->outputs && fleet->config->mtu >= REGIONS_FRAME_BYTES;
    if (regions->is_shared) {
        gs_topic_open(&regions->topic, fleet->gossip, GS_TOPIC_REGIONS, &regions_topic, fleet);
        gs_regions_report(fleet);
    }
}

void gs_regions_report(gs_fleet_t *fleet)
{
    gs_regions_t *regions = fleet->regions;
    if (!regions->is_shared) {
        return;
    }
    uint32_t digest = 0;
    for (uint32_t slot = 0; slot < GS_REGIONS_MAX; ++slot) {
        digest += regions->table[slot].version > 0 ? region_crc(&regions->table[slot]) : 0;
    }
    gs_topic_update(&regions->topic, digest);
}

/* --- receiving -------------------------------------------------------------------------------------------------- */

static bool regions_is_listed(const uint8_t *list, size_t len, const gs_region_t *region)
{
    const uint32_t crc = region_crc(region);
    for (size_t at = 0; at < len; at += 4) {
        if (gs_load_u32(list + at) == crc) {
            return true;
        }
    }
    return false;
}

/* The regions take turns, so that those which the other board declines cannot block the rest. */
static void regions_answer_list(gs_fleet_t *fleet, uint16_t board, const uint8_t *list, size_t len)
{
    gs_regions_t *regions = fleet->regions;
    const uint32_t first = regions->next_to_send;
    uint32_t sent = 0;
    for (uint32_t i = 0; i < GS_REGIONS_MAX && sent < REGIONS_AT_ONCE; ++i) {
        const gs_region_t *region = &regions->table[(first + i) % GS_REGIONS_MAX];
        if (region->version > 0 && !regions_is_listed(list, len, region)) {
            uint8_t message[REGIONS_MESSAGE_BYTES] = {REGIONS_REGION};
            memcpy(message + 1, region, sizeof *region);
            gs_gossip_pay(fleet->gossip, regions_send(fleet, board, message, sizeof message));
            regions->next_to_send = first + i + 1;
            ++sent;
        }
    }
    gs_topic_hear(&regions->topic, board, sent == 0);
}

void gs_regions_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    if (!fleet->regions || !fleet->regions->is_shared || gs_wire_parse(&frame, bytes, len, &fleet->key) ||
        frame.dst != fleet->id || frame.src == fleet->id || frame.src == GS_COORDINATOR) {
        return;
    }
    uint8_t message[REGIONS_MESSAGE_BYTES];
    const size_t opened = gs_seal_open(fleet, &fleet->key, &frame, frame.payload, frame.len, message, sizeof message);
    if (opened == sizeof message && message[0] == REGIONS_REGION) {
        gs_region_t region;
        memcpy(&region, message + 1, sizeof region);
        if (region.version > 0 && region.count <= GS_REGION_BOXES) {
            gs_regions_take(fleet, &region);
        }
    } else if (opened % 4 == 1 && (message[0] == REGIONS_OFFER || message[0] == REGIONS_REPLY)) {
        regions_answer_list(fleet, frame.src, message + 1, opened - 1);
        if (message[0] == REGIONS_OFFER) {
            (void)regions_send_list(fleet, frame.src, REGIONS_REPLY);
        }
    }
}
