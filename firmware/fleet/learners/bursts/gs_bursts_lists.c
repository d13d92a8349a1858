/* How two boards make their tallies equal (SPEC.md 16.4). A teacher broadcasts its new ones. If a notice then still has
   another digest for a class, its receiver sends a LIST of the tallies that it has, and gets those that it lacks. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define LISTS_PER_NOTICE 3u  /* messages in answer to one notice */
#define LISTS_ANSWERS 2u     /* messages in answer to one list; together these fill half of a board's default inbox */
#define LISTS_COPIES_MAX 4u  /* of a teacher's broadcast; a small fleet gets one, since its repairs are cheap */
#define LISTS_COPY_MS 200u   /* between them */
#define LISTS_FLOW_MS 1500u  /* While tallies come this often unasked, a crowd sends no lists, */
#define LISTS_HOLD_MS 15000u /* but not for longer than this. */

/* --- asking ----------------------------------------------------------------------------------------------------- */

static size_t lists_write_item(uint8_t *out, uint16_t board, uint32_t version, uint32_t crc)
{
    gs_store_u16(out, board);
    gs_store_u32(out + 2, version);
    gs_store_u32(out + 6, crc);
    return GS_BURST_ITEM_BYTES;
}

/* Add a class to the LIST in `message`, which has `len` bytes so far, and return its new length. */
static size_t lists_add_class(gs_fleet_t *fleet, uint32_t label, size_t len)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint8_t *message = bursts->radio.message;
    if (len == 0) {
        message[len++] = GS_BURST_LIST;
        message[len++] = (uint8_t)label;
    } else {
        len += lists_write_item(message + len, (uint16_t)label, 0, 0); /* No tally has the version 0. */
    }
    for (uint32_t slot = 0; slot < fleet->config->bursts.teachers; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, label, slot);
        if (tally->version > 0) {
            len += lists_write_item(message + len, tally->board, tally->version, tally->crc);
        }
    }
    return len;
}

/* Several neighbours usually bring the same news at once, and only the first is asked for it. */
static bool lists_is_first_with(gs_fleet_t *fleet, uint32_t digest)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    if (gs_fleet_since(fleet, radio->listed_ms) >= gs_gossip_stretch(fleet->gossip, GS_BURST_TRIP_MS)) {
        memset(radio->listed, 0, sizeof radio->listed);
        radio->listed_ms = gs_fleet_now(fleet);
    }
    for (size_t i = 0; i < sizeof radio->listed / sizeof *radio->listed; ++i) {
        if (radio->listed[i] == digest) {
            return false;
        }
    }
    memmove(radio->listed + 1, radio->listed, sizeof radio->listed - sizeof *radio->listed);
    radio->listed[0] = digest;
    return true;
}

/* Without means, tallies are so short that an answer has room for those of many classes. */
void gs_lists_compare(gs_fleet_t *fleet, const gs_frame_t *notice, const uint8_t *digests)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_config_t *config = fleet->config;
    const bool has_other_teachers = bursts->tallies.census.boards & ~gs_roster_of(fleet->id);
    const uint32_t lists_max = config->bursts.has_means ? LISTS_PER_NOTICE : config->model.classes;
    const size_t list_bytes = GS_BURST_ITEM_BYTES * (1 + config->bursts.teachers);
    const bool is_held = gs_gossip_stretch(fleet->gossip, 1) > 1 &&
                         gs_fleet_since(fleet, bursts->radio.overheard_ms) < LISTS_FLOW_MS &&
                         gs_fleet_since(fleet, bursts->radio.flow_ms) < LISTS_HOLD_MS;
    size_t len = 0;
    for (uint32_t i = 0, lists = 0, sent = 0; i < config->model.classes && lists < lists_max && sent < LISTS_PER_NOTICE;
         ++i) {
        const uint32_t label = bursts->radio.next_label++ % config->model.classes;
        const uint32_t digest = gs_load_u32(digests + sizeof(uint32_t) * label);
        if ((has_other_teachers || bursts->samples == 0) && digest != bursts->tallies.digests[label]) {
            /* A burst before the tallies have spread would have to be repeated. */
            bursts->news_ms = gs_fleet_now(fleet);
        }
        if (!is_held && digest != 0 && digest != bursts->tallies.digests[label] && lists_is_first_with(fleet, digest)) {
            len = lists_add_class(fleet, label, len);
            ++lists;
        }
        if (len > 0 && len + list_bytes > gs_bursts_room(config)) {
            gs_bursts_send_paid(fleet, notice->src, len);
            len = 0;
            ++sent;
        }
    }
    if (len > 0) {
        gs_bursts_send_paid(fleet, notice->src, len);
    }
}

/* --- answering -------------------------------------------------------------------------------------------------- */

/* One class of a LIST. */
typedef struct {
    uint32_t label;
    const uint8_t *items;
    const uint8_t *end;
} lists_class_t;

/* Whether the sender of a list would accept a tally. */
static bool lists_is_missed(const gs_fleet_t *fleet, const gs_tally_t *tally, const lists_class_t *list)
{
    uint32_t lower = 0;
    for (const uint8_t *item = list->items; item < list->end; item += GS_BURST_ITEM_BYTES) {
        if (gs_load_u16(item) == tally->board) {
            return gs_tally_is_newer(tally, gs_load_u32(item + 2), gs_load_u32(item + 6));
        }
        lower += gs_load_u16(item) < tally->board;
    }
    return tally->version > 0 && lower < fleet->config->bursts.teachers;
}

/* The TALLY that is being filled in `message`. */
typedef struct {
    uint16_t to;
    size_t room;
    size_t len;
    uint32_t messages_left;
} lists_answer_t;

static void lists_flush_answer(gs_fleet_t *fleet, lists_answer_t *answer)
{
    if (answer->len > GS_BURST_HEAD_BYTES) {
        gs_store_u16(gs_bursts_of(fleet)->radio.message, GS_BURST_TALLY);
        gs_bursts_send_paid(fleet, answer->to, answer->len);
        answer->len = GS_BURST_HEAD_BYTES;
        --answer->messages_left;
    }
}

static void lists_add_tally(gs_fleet_t *fleet, lists_answer_t *answer, const gs_tally_t *tally)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const size_t tally_bytes = bursts->tallies.tally_bytes;
    uint8_t *out = memcpy(bursts->radio.message + answer->len, tally, tally_bytes);
    out[offsetof(gs_tally_t, is_local)] = 0;
    answer->len += tally_bytes;
    if (answer->len + tally_bytes > answer->room) {
        lists_flush_answer(fleet, answer);
    }
}

static void lists_answer_class(gs_fleet_t *fleet, lists_answer_t *answer, const lists_class_t *list)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    for (uint32_t slot = 0; slot < fleet->config->bursts.teachers && answer->messages_left > 0; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, list->label, slot);
        if (lists_is_missed(fleet, tally, list)) {
            lists_add_tally(fleet, answer, tally);
        }
    }
}

bool gs_lists_answer(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    const uint8_t *end = frame->payload + frame->len;
    lists_answer_t answer = {.to = frame->src, .room = gs_bursts_room(fleet->config), .len = GS_BURST_HEAD_BYTES};
    lists_class_t list = {.label = frame->payload[1], .items = frame->payload + GS_BURST_HEAD_BYTES};
    if ((frame->len - GS_BURST_HEAD_BYTES) % GS_BURST_ITEM_BYTES) {
        return false;
    }
    for (uint32_t count = 0; list.label < fleet->config->model.classes; ++count) {
        list.end = list.items;
        while (list.end < end && gs_load_u32(list.end + 2) > 0) {
            list.end += GS_BURST_ITEM_BYTES;
        }
        answer.messages_left += count < LISTS_PER_NOTICE ? LISTS_ANSWERS : 0;
        lists_answer_class(fleet, &answer, &list);
        if (list.end == end) {
            lists_flush_answer(fleet, &answer);
            return true;
        }
        list = (lists_class_t){.label = gs_load_u16(list.end), .items = list.end + GS_BURST_ITEM_BYTES};
    }
    return false;
}

/* --- announcing ------------------------------------------------------------------------------------------------- */

/* Teachers that are taught together wait for different times. */
static uint32_t lists_pause_ms(const gs_fleet_t *fleet)
{
    const uint32_t spread_ms = gs_gossip_stretch(fleet->gossip, LISTS_COPY_MS);
    return spread_ms / 2 + gs_around_place_of(fleet->id) % spread_ms;
}

void gs_lists_announce(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_bursts_radio_t *radio = &bursts->radio;
    if (gs_set_count(bursts->tallies.published) > 0) {
        radio->announced_ms = radio->copies_left > 0 ? radio->announced_ms : gs_fleet_now(fleet);
        for (uint32_t i = 0; i < GS_CLASS_SET_BYTES; ++i) {
            radio->announced[i] =
                (uint8_t)((radio->copies_left > 0 ? radio->announced[i] : 0) | bursts->tallies.published[i]);
            bursts->tallies.published[i] = 0;
        }
        radio->copies_left = gs_min_u32(gs_gossip_stretch(fleet->gossip, 1), LISTS_COPIES_MAX);
    }
    if (!gs_bursts_are_overheard(fleet) || fleet->config->policy == GS_POLICY_LOCAL) {
        radio->copies_left = 0;
    }
    if (radio->copies_left == 0 || gs_fleet_since(fleet, radio->announced_ms) < lists_pause_ms(fleet)) {
        return;
    }
    --radio->copies_left;
    radio->announced_ms = gs_fleet_now(fleet);
    lists_answer_t answer = {.to = GS_EVERYBODY, .room = gs_bursts_room(fleet->config), .len = GS_BURST_HEAD_BYTES};
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        const gs_tally_t *tally = gs_tallies_of(&bursts->tallies, label, fleet->id);
        if (tally->is_local && gs_set_has(radio->announced, label)) {
            lists_add_tally(fleet, &answer, tally);
        }
    }
    lists_flush_answer(fleet, &answer);
}

/* --- taking the answer ------------------------------------------------------------------------------------------ */

static bool lists_hear_tally(gs_fleet_t *fleet, const uint8_t *data, size_t len)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_tally_t *tally = bursts->tallies.draft;
    if (!gs_tallies_read(&bursts->tallies, data, len) || tally->is_local) {
        return false;
    }
    const bool had_room = gs_tallies_has_room(&bursts->tallies);
    if (gs_tallies_accept(&bursts->tallies, true)) {
        bursts->news_ms = gs_fleet_now(fleet);
        bursts->must_count |= tally->board == fleet->id || had_room != gs_tallies_has_room(&bursts->tallies);
        if (tally->board == fleet->id) {
            gs_heirs_expect(fleet);
        }
        if (tally->lessons) {
            gs_signals_arrival(fleet, fleet->config->bursts.has_means);
        }
    }
    return true;
}

bool gs_lists_take_tallies(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_bursts_radio_t *radio = &bursts->radio;
    const uint8_t *data = frame->payload + GS_BURST_HEAD_BYTES;
    const size_t len = frame->len - GS_BURST_HEAD_BYTES;
    const size_t tally_bytes = bursts->tallies.tally_bytes;
    const uint32_t digest = bursts->tallies.census.digest;
    bool is_valid = len > 0 && len % tally_bytes == 0;
    for (size_t at = 0; is_valid && at < len; at += tally_bytes) {
        is_valid = lists_hear_tally(fleet, data + at, tally_bytes);
    }
    if (frame->round >> 16 == GS_EVERYBODY && digest != bursts->tallies.census.digest) {
        const bool has_paused = gs_fleet_since(fleet, radio->overheard_ms) >= LISTS_FLOW_MS;
        radio->overheard_ms = gs_fleet_now(fleet);
        radio->flow_ms = has_paused ? radio->overheard_ms : radio->flow_ms;
    }
    return is_valid;
}
