/* The memory of a network in bursts, and its records in flash (SPEC.md 16.6). */
#include "gs_bursts.h"

enum {
    BURSTS_STATE,
    BURSTS_TALLIES,
    BURSTS_SOURCES,
    BURSTS_COACH,
    BURSTS_FRAMES,
    BURSTS_SCRATCH,
    BURSTS_LOG,
    BURSTS_PARTS
};
_Static_assert(BURSTS_PARTS <= GS_PACER_PARTS, "a network has room for all parts");

/* Of the longest record, or 0 if that fits the store's buffer. */
static size_t bursts_record_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    const size_t outline_bytes = gs_rehearsal_places(config) ? gs_outline_bytes(config) : 0;
    const size_t tally_bytes = gs_tally_bytes(config, learning);
    const size_t bytes = outline_bytes > tally_bytes ? outline_bytes : tally_bytes;
    return bytes > GS_KEEP_NOTE_BYTES ? bytes : 0;
}

bool gs_bursts_list_parts(const gs_config_t *config, const gs_learning_t *learning, size_t *parts)
{
    size_t names_bytes;
    (void)gs_config_block(config, GS_BLOCK_CLASSES, &names_bytes);
    const bool is_taken = names_bytes == 4 * (size_t)config->model.classes && !gs_config_is_frugal(config) &&
                          gs_bursts_message_bytes(config, learning) <= gs_bursts_room(config);
    if (!is_taken) {
        return false;
    }
    parts[BURSTS_STATE] = sizeof(gs_burst_state_t);
    parts[BURSTS_TALLIES] = gs_tallies_bytes(config, learning);
    parts[BURSTS_SOURCES] = config->bursts.has_means ? 0 : sizeof(gs_sources_t) * config->model.classes;
    parts[BURSTS_COACH] = gs_coach_bytes(config);
    parts[BURSTS_FRAMES] = 3 * (size_t)config->mtu;
    parts[BURSTS_SCRATCH] = gs_rehearsal_places(config) ? 2 * sizeof(int32_t) * config->model.inputs : 0;
    parts[BURSTS_LOG] = bursts_record_bytes(config, learning);
    return true;
}

void gs_bursts_place(gs_fleet_t *fleet, void *const *at, gs_log_owner_t *log)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_bursts_radio_t *radio = &bursts->radio;
    gs_tallies_open(&bursts->tallies, fleet, at[BURSTS_TALLIES]);
    gs_coach_open(&gs_network_of(fleet)->coach, fleet->config, at[BURSTS_COACH]);
    radio->message = at[BURSTS_FRAMES];
    radio->sealed = radio->message + fleet->config->mtu;
    radio->heard = radio->sealed + fleet->config->mtu;
    bursts->sources = at[BURSTS_SOURCES];
    bursts->outlines.scratch = at[BURSTS_SCRATCH];
    log->room = at[BURSTS_LOG];
    log->room_bytes = bursts_record_bytes(fleet->config, &fleet->learning);
    bursts->phase = GS_BURST_SAVING;
}

/* The stored record alone decides whether withdrawals are pending. The classes' counts only say how large they are. */
static void bursts_settle_withdrawals(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    for (uint32_t label = 0; !gs_bursts_has_withdrawals(bursts) && label < fleet->config->model.classes; ++label) {
        bursts->tallies.notes[label].withdrawn = 0;
    }
}

/* The kinds that have a single record, and where the state holds it. */
#define BURSTS_SINGLE(kind, member) {kind, offsetof(gs_burst_state_t, member), sizeof((gs_burst_state_t *)0)->member}
static const struct {
    uint8_t kind;
    uint16_t offset;
    uint16_t bytes;
} bursts_singles[] = {BURSTS_SINGLE(GS_RECORD_EXPOSURE, exposure.stored), BURSTS_SINGLE(GS_RECORD_BURSTS, stored),
                      BURSTS_SINGLE(GS_RECORD_CORRECTIONS, corrections.stored),
                      BURSTS_SINGLE(GS_RECORD_SPACING, spacing.stored),
                      BURSTS_SINGLE(GS_RECORD_REQUESTS, requests.stored)};

/* Return where the state holds a record, or NULL if it is none of those. */
static void *bursts_find_single(const gs_fleet_t *fleet, uint8_t kind, size_t len)
{
    for (size_t i = 0; i < sizeof bursts_singles / sizeof *bursts_singles; ++i) {
        if (bursts_singles[i].kind == kind && bursts_singles[i].bytes == len) {
            return (uint8_t *)gs_bursts_of(fleet) + bursts_singles[i].offset;
        }
    }
    return NULL;
}

void gs_bursts_on_record(gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    void *held = bursts_find_single(fleet, kind, len);
    if (held) {
        memcpy(held, data, len);
    } else if (kind == GS_RECORD_TALLY && gs_tallies_read(&bursts->tallies, data, len)) {
        (void)gs_tallies_accept(&bursts->tallies, false);
    } else if (kind == GS_RECORD_OUTLINE) {
        gs_outlines_read_record(fleet, data, len, fleet->fleet.model);
    }
    if (held == &bursts->stored) {
        bursts_settle_withdrawals(fleet);
    }
}

void gs_bursts_add_missing(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    for (size_t i = 0; i < sizeof bursts_singles / sizeof *bursts_singles; ++i) {
        gs_network_add_missing(fleet, bursts_singles[i].kind, (uint8_t *)bursts + bursts_singles[i].offset,
                               bursts_singles[i].bytes);
    }
    gs_tallies_add_missing(&bursts->tallies);
    gs_outlines_add_missing(fleet);
}

bool gs_bursts_needs_record(const gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const void *held = bursts_find_single(fleet, kind, len);
    if (held) {
        return memcmp(held, data, len) == 0;
    }
    if (kind == GS_RECORD_ORDER) {
        return gs_growth_is_order(fleet, data, len);
    }
    if (kind == GS_RECORD_OUTLINE) {
        return gs_outlines_need_record(fleet, data, len);
    }
    return kind == GS_RECORD_TALLY && gs_tallies_has(&bursts->tallies, data, len);
}

void gs_bursts_store(gs_fleet_t *fleet, const gs_bursts_record_t *record)
{
    gs_network_store(fleet, GS_RECORD_BURSTS, &gs_bursts_of(fleet)->stored, record, sizeof *record);
    bursts_settle_withdrawals(fleet);
}
