/* The messages of a fleet that learns in bursts (SPEC.md 16.4). A notice sums up a board's state. A board repeats it, at
   growing intervals, to each neighbour whose last notice was different, and asks for the tallies of classes that differ. */
#include "gs_bursts.h"
#include "gs_crc.h"
#include "gs_seal.h"

#ifdef GS_PARTS /* a part of gs_pilot.c */

#define RADIO_GAP_MS 400u     /* at least, between two notices to a neighbour */
#define RADIO_REPEAT_MS 1000u /* before the first repetition */
#define RADIO_SHARE_MS 80u    /* The gap is at least this for each board, since all share one channel. */
#define RADIO_TRIP_MS 750u    /* within which an answer usually comes */
#define RADIO_CHECK_MS 600000u
#define RADIO_LISTS 3u   /* in answer to one notice */
#define RADIO_TALLIES 2u /* in answer to one list; together these fill half of a board's default inbox */
#define RADIO_HEAD_BYTES 2u
#define RADIO_ITEM_BYTES 10u  /* of a list: u16 board, u32 version, u32 CRC */
#define RADIO_COUNTERS 65536u /* reserved at once */

/* Each class's digest follows, and then the set of the burst's classes. All from `number` on is the board's state. */
typedef struct {
    uint8_t kind;
    uint8_t asks;
    uint16_t period_ms;
    uint32_t age_ms;
    uint32_t number;
    uint32_t leader;
    uint64_t roster;
    gs_result_t result;
} radio_notice_t;

/* The radio carries this struct as it lies in memory. */
_Static_assert(sizeof(radio_notice_t) == 56 && offsetof(radio_notice_t, kind) == 0 &&
                   offsetof(radio_notice_t, asks) == 1 && offsetof(radio_notice_t, period_ms) == 2 &&
                   offsetof(radio_notice_t, age_ms) == 4 && offsetof(radio_notice_t, number) == 8 &&
                   offsetof(radio_notice_t, leader) == 12 && offsetof(radio_notice_t, roster) == 16 &&
                   offsetof(radio_notice_t, result) == 24,
               "a notice has the layout of SPEC.md 16.4");

static size_t radio_notice_bytes(const gs_config_t *config)
{
    return sizeof(radio_notice_t) + sizeof(uint32_t) * config->model.classes + (config->model.classes + 7) / 8;
}

size_t gs_bursts_message_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    const size_t list = RADIO_ITEM_BYTES * config->bursts.teachers;
    const size_t tally = gs_tally_bytes(config, learning);
    const size_t longer = RADIO_HEAD_BYTES + (list > tally ? list : tally);
    return longer > radio_notice_bytes(config) ? longer : radio_notice_bytes(config);
}

/* --- encryption ------------------------------------------------------------------------------------------------- */

/* Counters are reserved in flash, so that a nonce stays unique even if two starts draw the same random number. */
static size_t radio_seal(gs_fleet_t *fleet, const gs_frame_t *way, const uint8_t *message, size_t len, uint8_t *out)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (fleet->sealed >= bursts->stored.reserved) {
        gs_bursts_record_t record = bursts->stored;
        record.reserved = fleet->sealed < UINT32_MAX - RADIO_COUNTERS ? fleet->sealed + RADIO_COUNTERS : UINT32_MAX;
        gs_bursts_store(fleet, &record);
    }
    const bool is_sealed =
        fleet->sealed < UINT32_MAX && gs_seal_close(fleet, bursts->radio.key, way, ++fleet->sealed, message, len, out);
    gs_fleet_set_trouble(fleet, GS_TROUBLE_CIPHER, !is_sealed);
    return is_sealed ? len + GS_SEAL_BYTES : 0;
}

size_t gs_bursts_seal_note(gs_fleet_t *fleet, uint8_t type, const uint8_t *piece, size_t len, uint8_t *out)
{
    return radio_seal(fleet, &(gs_frame_t){.type = type, .src = fleet->id, .dst = GS_COORDINATOR}, piece, len, out);
}

static void radio_send_sealed(gs_fleet_t *fleet, gs_frame_t frame)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    frame.len = (uint32_t)radio_seal(fleet, &frame, frame.payload, frame.len, radio->sealed);
    frame.payload = radio->sealed;
    if (frame.len > 0) {
        const size_t len = gs_wire_pack(&frame, &fleet->key, radio->message);
        radio->sent_bytes += (uint32_t)len;
        fleet->port.send(fleet->port.ctx, radio->message, len);
    }
}

void gs_bursts_send_frame(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    if (gs_wire_parse(&frame, bytes, len, NULL) == 0) {
        radio_send_sealed(fleet, frame);
    }
}

void gs_bursts_send(gs_fleet_t *fleet, uint16_t to, size_t len)
{
    /* The highest bit keeps these numbers apart from those of the node's frames. */
    radio_send_sealed(fleet, (gs_frame_t){.type = GS_MESSAGE_BURST,
                                          .src = fleet->id,
                                          .dst = to,
                                          .seq = ++fleet->published | 1u << 31,
                                          .fragments = 1,
                                          .len = (uint32_t)len,
                                          .payload = gs_bursts_of(fleet)->radio.message});
}

/* --- tallies ---------------------------------------------------------------------------------------------------- */

static void radio_send_list(gs_fleet_t *fleet, uint16_t to, uint32_t label)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint8_t *message = bursts->radio.message;
    size_t len = RADIO_HEAD_BYTES;
    message[0] = GS_BURST_LIST;
    message[1] = (uint8_t)label;
    for (uint32_t slot = 0; slot < fleet->config->bursts.teachers; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, label, slot);
        if (tally->version > 0) {
            gs_store_u16(message + len, tally->board);
            gs_store_u32(message + len + 2, tally->version);
            gs_store_u32(message + len + 6, tally->crc);
            len += RADIO_ITEM_BYTES;
        }
    }
    gs_bursts_send(fleet, to, len);
}

/* Whether the sender of a list would accept a tally. */
static bool radio_is_missed(const gs_fleet_t *fleet, const gs_tally_t *tally, const uint8_t *list, size_t len)
{
    uint32_t lower = 0;
    for (const uint8_t *item = list + RADIO_HEAD_BYTES; item < list + len; item += RADIO_ITEM_BYTES) {
        if (gs_load_u16(item) == tally->board) {
            return gs_tally_is_newer(tally, gs_load_u32(item + 2), gs_load_u32(item + 6));
        }
        lower += gs_load_u16(item) < tally->board;
    }
    return tally->version > 0 && lower < fleet->config->bursts.teachers;
}

static bool radio_hear_list(gs_fleet_t *fleet, uint16_t from, const uint8_t *list, size_t len)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const size_t tally_bytes = bursts->tallies.tally_bytes;
    uint8_t *message = bursts->radio.message;
    if (list[1] >= fleet->config->model.classes || (len - RADIO_HEAD_BYTES) % RADIO_ITEM_BYTES) {
        return false;
    }
    for (uint32_t slot = 0, sent = 0; slot < fleet->config->bursts.teachers && sent < RADIO_TALLIES; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, list[1], slot);
        if (radio_is_missed(fleet, tally, list, len)) {
            gs_store_u16(message, GS_BURST_TALLY);
            memcpy(message + RADIO_HEAD_BYTES, tally, tally_bytes);
            message[RADIO_HEAD_BYTES + offsetof(gs_tally_t, is_local)] = 0;
            gs_bursts_send(fleet, from, RADIO_HEAD_BYTES + tally_bytes);
            ++sent;
        }
    }
    return true;
}

static bool radio_hear_tally(gs_fleet_t *fleet, const uint8_t *data, size_t len)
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
        if (tally->lessons) {
            gs_signals_arrival(fleet, fleet->config->bursts.has_means);
        }
    }
    return true;
}

/* --- notices ---------------------------------------------------------------------------------------------------- */

static uint32_t radio_state_of(const gs_fleet_t *fleet, const uint8_t *notice)
{
    const size_t from = offsetof(radio_notice_t, number);
    return gs_crc32(0, notice + from, radio_notice_bytes(fleet->config) - from);
}

/* Write this board's notice into `message`; returns its state. */
static uint32_t radio_write_notice(gs_fleet_t *fleet, bool asks)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_call_t *call = &bursts->call;
    const size_t classes = fleet->config->model.classes;
    const radio_notice_t notice = {.kind = GS_BURST_NOTICE,
                                   .asks = asks,
                                   .period_ms = call->period_ms,
                                   .age_ms = call->is_on ? gs_fleet_since(fleet, call->called_ms) : GS_BURST_OVER,
                                   .number = call->number,
                                   .leader = call->leader,
                                   .roster = call->roster,
                                   .result = bursts->stored.result};
    uint8_t *message = memcpy(bursts->radio.message, &notice, sizeof notice);
    memcpy(message + sizeof notice, bursts->tallies.digests, sizeof(uint32_t) * classes);
    memcpy(message + sizeof notice + sizeof(uint32_t) * classes, call->classes, (classes + 7) / 8);
    return radio_state_of(fleet, message);
}

static void radio_send_notice(gs_fleet_t *fleet, uint16_t to, bool asks)
{
    (void)radio_write_notice(fleet, asks);
    gs_bursts_send(fleet, to, radio_notice_bytes(fleet->config));
}

static gs_agreement_t *radio_find(const gs_bursts_radio_t *radio, uint16_t id)
{
    for (uint32_t i = 0; i < radio->neighbour_count; ++i) {
        if (radio->neighbours[i].id == id) {
            return &radio->neighbours[i];
        }
    }
    return NULL;
}

static void radio_merge_call(gs_fleet_t *fleet, const radio_notice_t *notice, const uint8_t *classes)
{
    gs_call_t *call = &gs_bursts_of(fleet)->call;
    if (notice->number > call->number) {
        *call =
            (gs_call_t){.number = notice->number,
                        .called_ms = gs_fleet_now(fleet) - (notice->age_ms < INT32_MAX ? notice->age_ms : INT32_MAX),
                        .period_ms = notice->period_ms,
                        .is_on = notice->age_ms != GS_BURST_OVER,
                        .has_cut_short = call->is_on};
    }
    if (notice->number == call->number) {
        const uint32_t age_ms = gs_fleet_since(fleet, call->called_ms);
        const uint32_t apart_ms = age_ms > notice->age_ms ? age_ms - notice->age_ms : notice->age_ms - age_ms;
        call->is_ambiguous |=
            notice->roster & ~call->roster && apart_ms > fleet->config->bursts.rounds * call->period_ms / 2;
        call->leader = notice->leader > call->leader ? notice->leader : call->leader;
        call->roster |= notice->roster;
        call->period_ms = notice->period_ms > call->period_ms ? notice->period_ms : call->period_ms;
        for (uint32_t i = 0; i < (fleet->config->model.classes + 7) / 8; ++i) {
            call->classes[i] |= classes[i];
        }
    }
}

/* Several neighbours usually bring the same news at once, and only the first is asked for it. */
static bool radio_is_first_with(gs_fleet_t *fleet, uint32_t digest)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    if (gs_fleet_since(fleet, radio->listed_ms) >= RADIO_TRIP_MS) {
        memset(radio->listed, 0, sizeof radio->listed);
    }
    for (size_t i = 0; i < sizeof radio->listed / sizeof *radio->listed; ++i) {
        if (radio->listed[i] == digest) {
            return false;
        }
    }
    memmove(radio->listed + 1, radio->listed, sizeof radio->listed - sizeof *radio->listed);
    radio->listed[0] = digest;
    radio->listed_ms = gs_fleet_now(fleet);
    return true;
}

/* A neighbour needs no answer if this board's own notice has just left for it, or soon will. One that is catching up
   needs it at once, to ask for the next tallies. */
static bool radio_must_answer(gs_fleet_t *fleet, const gs_agreement_t *neighbour, bool has_changed)
{
    const gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    const uint32_t state = radio_write_notice(fleet, false);
    if (neighbour->state != state) {
        return state == radio->state && (has_changed || radio->wait_ms > 2 * RADIO_REPEAT_MS);
    }
    return state != radio->state || !neighbour->was_told || gs_fleet_since(fleet, radio->told_ms) >= RADIO_TRIP_MS;
}

static void radio_compare_digests(gs_fleet_t *fleet, uint16_t from, const uint8_t *digests)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t classes = fleet->config->model.classes;
    for (uint32_t i = 0, sent = 0; i < classes && sent < RADIO_LISTS; ++i) {
        const uint32_t label = bursts->radio.next_label++ % classes;
        const uint32_t digest = gs_load_u32(digests + sizeof(uint32_t) * label);
        if (digest != 0 && digest != bursts->tallies.digests[label] && radio_is_first_with(fleet, digest)) {
            radio_send_list(fleet, from, label);
            ++sent;
        }
    }
}

static bool radio_hear_notice(gs_fleet_t *fleet, uint16_t from, const uint8_t *message, size_t len)
{
    radio_notice_t notice;
    if (len != radio_notice_bytes(fleet->config)) {
        return false;
    }
    memcpy(&notice, message, sizeof notice);
    if (notice.number > INT32_MAX || notice.result.maturity > INT32_MAX || notice.period_ms > GS_BURST_PERIOD_MS_MAX ||
        (notice.number > 0 && notice.period_ms == 0)) {
        return false;
    }
    gs_agreement_t *neighbour = radio_find(&gs_bursts_of(fleet)->radio, from);
    const bool has_changed = neighbour && neighbour->state != radio_state_of(fleet, message);
    if (neighbour) {
        neighbour->state = radio_state_of(fleet, message);
    }
    radio_merge_call(fleet, &notice, message + sizeof notice + sizeof(uint32_t) * fleet->config->model.classes);
    radio_compare_digests(fleet, from, message + sizeof notice);
    gs_handover_offer(fleet, from, &notice.result);
    if (notice.asks && (!neighbour || radio_must_answer(fleet, neighbour, has_changed))) {
        radio_send_notice(fleet, from, false);
    }
    return true;
}

void gs_bursts_meet(gs_fleet_t *fleet, uint16_t board)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    gs_agreement_t *neighbour = radio_find(radio, board);
    if (neighbour) {
        neighbour->state = 0;
    }
    radio->state = 0;
}

void gs_bursts_work(gs_fleet_t *fleet)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    const uint32_t waited_ms = gs_fleet_since(fleet, radio->told_ms);
    if (waited_ms < RADIO_GAP_MS || waited_ms < RADIO_SHARE_MS * fleet->around.count ||
        fleet->config->policy == GS_POLICY_LOCAL) {
        return;
    }
    const uint32_t state = radio_write_notice(fleet, true);
    if (state == radio->state && gs_fleet_since(fleet, radio->looked_ms) < radio->wait_ms) {
        return;
    }
    const uint32_t longer_ms = radio->wait_ms + radio->wait_ms / 2;
    radio->wait_ms = state != radio->state ? RADIO_REPEAT_MS : longer_ms < GS_HERE_MS ? longer_ms : GS_HERE_MS;
    radio->state = state;
    radio->looked_ms = gs_fleet_now(fleet);
    const bool doubts = gs_fleet_since(fleet, radio->checked_ms) >= RADIO_CHECK_MS;
    radio->checked_ms = doubts ? radio->looked_ms : radio->checked_ms;

    uint16_t ids[GS_FLEET_PEERS_MAX];
    radio->neighbour_count = gs_fleet_neighbours(fleet, ids);
    for (uint32_t i = 0; i < radio->neighbour_count; ++i) {
        if (doubts || radio->neighbours[i].id != ids[i]) {
            radio->neighbours[i] = (gs_agreement_t){.id = ids[i]};
        }
        radio->neighbours[i].was_told =
            radio->neighbours[i].state != state && (doubts || gs_around_has(&fleet->around, ids[i]));
        if (radio->neighbours[i].was_told) {
            radio->told_ms = radio->looked_ms;
            radio_send_notice(fleet, ids[i], true);
        }
    }
}

/* --- frames ----------------------------------------------------------------------------------------------------- */

static bool radio_hear_message(gs_fleet_t *fleet, uint16_t from, const uint8_t *message, size_t len)
{
    switch (len < RADIO_HEAD_BYTES ? 0 : message[0]) {
    case GS_BURST_NOTICE:
        return radio_hear_notice(fleet, from, message, len);
    case GS_BURST_LIST:
        return radio_hear_list(fleet, from, message, len);
    case GS_BURST_TALLY:
        return radio_hear_tally(fleet, message + RADIO_HEAD_BYTES, len - RADIO_HEAD_BYTES);
    case GS_BURST_WANT:
    case GS_BURST_PIECE:
        return gs_handover_hear(fleet, from, message, len);
    default:
        return false;
    }
}

bool gs_bursts_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_bursts_radio_t *radio = &bursts->radio;
    gs_frame_t frame;
    if (bytes[1] == GS_MESSAGE_RESUME) {
        return gs_network_hear(fleet, bytes, len);
    }
    if (gs_wire_parse(&frame, bytes, len, &fleet->key) || frame.dst != fleet->id ||
        fleet->config->policy == GS_POLICY_LOCAL) {
        return false;
    }
    frame.len = (uint32_t)gs_seal_open(fleet, radio->key, &frame, frame.payload, frame.len, radio->heard,
                                       gs_bursts_room(fleet->config));
    frame.payload = radio->heard;
    if (frame.type == GS_MESSAGE_SEGMENT && frame.len > 0) {
        return bursts->phase == GS_BURST_TRAINING &&
               gs_network_hear(fleet, radio->message, gs_wire_pack(&frame, &fleet->key, radio->message));
    }
    if (frame.type != GS_MESSAGE_BURST || !radio_hear_message(fleet, frame.src, frame.payload, frame.len)) {
        gs_fleet_set_trouble(fleet, GS_TROUBLE_NONSENSE, true);
        return false;
    }
    if (gs_around_hear(&fleet->around, frame.src, gs_fleet_now(fleet))) { /* Its HERE was lost. */
        gs_bursts_meet(fleet, frame.src);
    }
    return true;
}

#endif
