/* The messages of a fleet that learns in bursts (SPEC.md 16.4). A notice sums up a board's state, and gossip decides who
   gets it. Its receiver asks for the tallies of the classes that differ. */
#include "gs_bursts.h"
#include "gs_crc.h"
#include "gs_seal.h"

#ifdef GS_PARTS /* a part of gs_pilot.c */

#define RADIO_TRIP_MS 750u  /* within which an answer usually comes */
#define RADIO_LISTS 3u      /* messages in answer to one notice */
#define RADIO_TALLIES 2u    /* messages in answer to one list; together these fill half of a board's default inbox */
#define RADIO_TAKES_MANY 1u /* The round of a frame tells that its sender takes several classes or tallies at once. */
#define RADIO_FRAME_BYTES (GS_HEADER_BYTES + GS_SEAL_BYTES + GS_TAG_BYTES) /* around a message */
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
        if (frame.type == GS_MESSAGE_BURST) { /* These go only to boards in reach. */
            fleet->port.send(fleet->port.ctx, radio->message, len);
            radio->sent_bytes += (uint32_t)len;
        } else {
            radio->sent_bytes += (uint32_t)gs_routes_send(fleet, radio->message, len);
        }
    }
}

void gs_bursts_send_frame(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    if (bytes[1] == GS_MESSAGE_RESUME) {
        (void)gs_routes_send(fleet, bytes, len);
    } else if (gs_wire_parse(&frame, bytes, len, NULL) == 0) {
        gs_bursts_of(fleet)->attendance.served |= gs_roster_of(frame.dst);
        radio_send_sealed(fleet, frame);
    }
}

void gs_bursts_send(gs_fleet_t *fleet, uint16_t to, size_t len)
{
    /* The highest bit keeps these numbers apart from those of the node's frames. */
    radio_send_sealed(fleet, (gs_frame_t){.type = GS_MESSAGE_BURST,
                                          .src = fleet->id,
                                          .dst = to,
                                          .round = RADIO_TAKES_MANY,
                                          .seq = ++fleet->published | 1u << 31,
                                          .fragments = 1,
                                          .len = (uint32_t)len,
                                          .payload = gs_bursts_of(fleet)->radio.message});
}

/* --- tallies ---------------------------------------------------------------------------------------------------- */

static void radio_send_paid(gs_fleet_t *fleet, uint16_t to, size_t len)
{
    gs_bursts_send(fleet, to, len);
    gs_gossip_pay(fleet->gossip, RADIO_FRAME_BYTES + len);
}

/* The bytes that a message may have for a board that has sent this frame. Older firmware takes one class or tally at a time. */
static size_t radio_room_for(const gs_fleet_t *fleet, const gs_frame_t *frame, size_t least)
{
    return frame->round >= RADIO_TAKES_MANY ? gs_bursts_room(fleet->config) : least;
}

static size_t radio_write_item(uint8_t *out, uint16_t board, uint32_t version, uint32_t crc)
{
    gs_store_u16(out, board);
    gs_store_u32(out + 2, version);
    gs_store_u32(out + 6, crc);
    return RADIO_ITEM_BYTES;
}

/* Add a class to the LIST in `message`, which has `len` bytes so far, and return its new length. */
static size_t radio_add_list(gs_fleet_t *fleet, uint32_t label, size_t len)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint8_t *message = bursts->radio.message;
    if (len == 0) {
        message[len++] = GS_BURST_LIST;
        message[len++] = (uint8_t)label;
    } else {
        len += radio_write_item(message + len, (uint16_t)label, 0, 0); /* No tally has the version 0. */
    }
    for (uint32_t slot = 0; slot < fleet->config->bursts.teachers; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, label, slot);
        if (tally->version > 0) {
            len += radio_write_item(message + len, tally->board, tally->version, tally->crc);
        }
    }
    return len;
}

/* One class of a LIST. */
typedef struct {
    uint32_t label;
    const uint8_t *items;
    const uint8_t *end;
} radio_list_t;

/* Whether the sender of a list would accept a tally. */
static bool radio_is_missed(const gs_fleet_t *fleet, const gs_tally_t *tally, const radio_list_t *list)
{
    uint32_t lower = 0;
    for (const uint8_t *item = list->items; item < list->end; item += RADIO_ITEM_BYTES) {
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
} radio_answer_t;

static void radio_flush_answer(gs_fleet_t *fleet, radio_answer_t *answer)
{
    if (answer->len > RADIO_HEAD_BYTES) {
        gs_store_u16(gs_bursts_of(fleet)->radio.message, GS_BURST_TALLY);
        radio_send_paid(fleet, answer->to, answer->len);
        answer->len = RADIO_HEAD_BYTES;
        --answer->messages_left;
    }
}

static void radio_answer_list(gs_fleet_t *fleet, radio_answer_t *answer, const radio_list_t *list)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const size_t tally_bytes = bursts->tallies.tally_bytes;
    for (uint32_t slot = 0; slot < fleet->config->bursts.teachers && answer->messages_left > 0; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(&bursts->tallies, list->label, slot);
        if (radio_is_missed(fleet, tally, list)) {
            uint8_t *out = memcpy(bursts->radio.message + answer->len, tally, tally_bytes);
            out[offsetof(gs_tally_t, is_local)] = 0;
            answer->len += tally_bytes;
        }
        if (answer->len + tally_bytes > answer->room) {
            radio_flush_answer(fleet, answer);
        }
    }
}

static bool radio_hear_list(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    const uint8_t *end = frame->payload + frame->len;
    const size_t single = RADIO_HEAD_BYTES + gs_bursts_of(fleet)->tallies.tally_bytes;
    radio_answer_t answer = {.to = frame->src, .room = radio_room_for(fleet, frame, single), .len = RADIO_HEAD_BYTES};
    radio_list_t list = {.label = frame->payload[1], .items = frame->payload + RADIO_HEAD_BYTES};
    if ((frame->len - RADIO_HEAD_BYTES) % RADIO_ITEM_BYTES) {
        return false;
    }
    for (uint32_t count = 0; list.label < fleet->config->model.classes; ++count) {
        list.end = list.items;
        while (list.end < end && gs_load_u32(list.end + 2) > 0) {
            list.end += RADIO_ITEM_BYTES;
        }
        answer.messages_left += count < RADIO_LISTS ? RADIO_TALLIES : 0;
        radio_answer_list(fleet, &answer, &list);
        if (list.end == end) {
            radio_flush_answer(fleet, &answer);
            return true;
        }
        list = (radio_list_t){.label = gs_load_u16(list.end), .items = list.end + RADIO_ITEM_BYTES};
    }
    return false;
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
        if (tally->board == fleet->id) {
            gs_heirs_expect(fleet);
        }
        if (tally->lessons) {
            gs_signals_arrival(fleet, fleet->config->bursts.has_means);
        }
    }
    return true;
}

static bool radio_hear_tallies(gs_fleet_t *fleet, const uint8_t *data, size_t len)
{
    const size_t tally_bytes = gs_bursts_of(fleet)->tallies.tally_bytes;
    bool is_valid = len > 0 && len % tally_bytes == 0;
    for (size_t at = 0; is_valid && at < len; at += tally_bytes) {
        is_valid = radio_hear_tally(fleet, data + at, tally_bytes);
    }
    return is_valid;
}

/* --- notices ---------------------------------------------------------------------------------------------------- */

static uint32_t radio_state_of(const gs_fleet_t *fleet, const uint8_t *notice)
{
    const size_t from = offsetof(radio_notice_t, number);
    return gs_crc32(0, notice + from, radio_notice_bytes(fleet->config) - from);
}

static uint32_t radio_call_age_ms(const gs_fleet_t *fleet)
{
    const gs_call_t *call = &gs_bursts_of(fleet)->call;
    return call->is_on ? gs_fleet_since(fleet, call->called_ms) : GS_BURST_OVER;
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
                                   .age_ms = radio_call_age_ms(fleet),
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

static size_t radio_ask_for_notice(void *owner, uint16_t to)
{
    gs_fleet_t *fleet = owner;
    radio_send_notice(fleet, to, true);
    return RADIO_FRAME_BYTES + radio_notice_bytes(fleet->config);
}

static const gs_topic_kind_t notices_topic = {
    .tell = radio_ask_for_notice,
    .lead_ms = 100,
    .pace = {.first_ms = RADIO_TRIP_MS, .longest_ms = GS_HERE_MS, .repeats = 3},
    .check_ms = 600000,
    .greeting_ms = GS_HERE_MS};

void gs_bursts_open_topic(gs_fleet_t *fleet)
{
    if (fleet->config->policy != GS_POLICY_LOCAL) {
        gs_topic_open(&gs_bursts_of(fleet)->radio.topic, fleet->gossip, GS_TOPIC_LEARNER, &notices_topic, fleet);
        gs_bursts_report(fleet);
    }
}

void gs_bursts_report(gs_fleet_t *fleet)
{
    if (fleet->config->policy != GS_POLICY_LOCAL) {
        gs_topic_update(&gs_bursts_of(fleet)->radio.topic, radio_write_notice(fleet, false));
    }
}

static bool radio_is_valid_call(uint32_t number, uint32_t period_ms)
{
    return number <= INT32_MAX && period_ms <= GS_BURST_PERIOD_MS_MAX && (number == 0 || period_ms > 0);
}

static void radio_take_newer_call(gs_fleet_t *fleet, uint32_t number, uint32_t age_ms, uint16_t period_ms)
{
    gs_call_t *call = &gs_bursts_of(fleet)->call;
    if (number > call->number) {
        *call = (gs_call_t){.number = number,
                            .called_ms = gs_fleet_now(fleet) - (age_ms < INT32_MAX ? age_ms : INT32_MAX),
                            .period_ms = period_ms,
                            .is_on = age_ms != GS_BURST_OVER,
                            .has_cut_short = call->is_on};
    }
}

static void radio_merge_call(gs_fleet_t *fleet, const radio_notice_t *notice, const uint8_t *classes)
{
    gs_call_t *call = &gs_bursts_of(fleet)->call;
    radio_take_newer_call(fleet, notice->number, notice->age_ms, notice->period_ms);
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
    if (gs_fleet_since(fleet, radio->listed_ms) >= gs_gossip_stretch(fleet->gossip, RADIO_TRIP_MS)) {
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
static void radio_compare_digests(gs_fleet_t *fleet, const gs_frame_t *notice)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_config_t *config = fleet->config;
    const bool has_other_teachers = bursts->tallies.census.boards & ~gs_roster_of(fleet->id);
    const uint32_t lists_max = config->bursts.has_means ? RADIO_LISTS : config->model.classes;
    const size_t list_bytes = RADIO_ITEM_BYTES * (1 + config->bursts.teachers);
    size_t len = 0;
    for (uint32_t i = 0, lists = 0, sent = 0; i < config->model.classes && lists < lists_max && sent < RADIO_LISTS; ++i) {
        const uint32_t label = bursts->radio.next_label++ % config->model.classes;
        const uint32_t digest = gs_load_u32(notice->payload + sizeof(radio_notice_t) + sizeof(uint32_t) * label);
        if (has_other_teachers && digest != bursts->tallies.digests[label]) {
            /* A burst before the tallies have spread would have to be repeated. */
            bursts->news_ms = gs_fleet_now(fleet);
        }
        if (digest != 0 && digest != bursts->tallies.digests[label] && radio_is_first_with(fleet, digest)) {
            len = radio_add_list(fleet, label, len);
            ++lists;
        }
        if (len > 0 && len + list_bytes > radio_room_for(fleet, notice, 0)) {
            radio_send_paid(fleet, notice->src, len);
            len = 0;
            ++sent;
        }
    }
    if (len > 0) {
        radio_send_paid(fleet, notice->src, len);
    }
}

static bool radio_hear_notice(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    const uint16_t from = frame->src;
    const uint8_t *message = frame->payload;
    radio_notice_t notice;
    if (frame->len != radio_notice_bytes(fleet->config)) {
        return false;
    }
    memcpy(&notice, message, sizeof notice);
    if (!radio_is_valid_call(notice.number, notice.period_ms) || notice.result.maturity > INT32_MAX) {
        return false;
    }
    radio_merge_call(fleet, &notice, message + sizeof notice + sizeof(uint32_t) * fleet->config->model.classes);
    radio_compare_digests(fleet, frame);
    gs_handover_offer(fleet, from, &notice.result);
    gs_topic_t *topic = &gs_bursts_of(fleet)->radio.topic;
    gs_bursts_report(fleet);
    gs_topic_hear(topic, from, radio_state_of(fleet, message) == topic->digest);
    if (notice.asks) {
        radio_send_notice(fleet, from, false);
    }
    return true;
}

/* --- greetings -------------------------------------------------------------------------------------------------- */

#define RADIO_CALL_BYTES 12u /* u32 number, age and period */
_Static_assert(RADIO_CALL_BYTES + GS_ROUTES_GREETING_BYTES <= GS_GREETING_BYTES, "the call and all routes fit");

size_t gs_bursts_greet(gs_fleet_t *fleet, uint8_t *out)
{
    const gs_call_t *call = &gs_bursts_of(fleet)->call;
    if (fleet->config->policy == GS_POLICY_LOCAL) {
        return 0;
    }
    gs_store_u32(out, call->number);
    gs_store_u32(out + 4, radio_call_age_ms(fleet));
    gs_store_u32(out + 8, call->period_ms);
    return RADIO_CALL_BYTES + gs_routes_greet(fleet, out + RADIO_CALL_BYTES);
}

/* A call that is over comes only by a notice, which also has its leader. */
void gs_bursts_hear_greeting(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len)
{
    if (fleet->config->policy == GS_POLICY_LOCAL ||
        (fleet->gossip->host.is_confined && !gs_fleet_is_neighbour(fleet, from))) {
        return;
    }
    if (len < RADIO_CALL_BYTES) {
        gs_routes_meet_older(fleet);
        return;
    }
    const uint32_t number = gs_load_u32(data);
    const uint32_t age_ms = gs_load_u32(data + 4);
    const uint32_t period_ms = gs_load_u32(data + 8);
    const gs_call_t *call = &gs_bursts_of(fleet)->call;
    if (radio_is_valid_call(number, period_ms) && age_ms != GS_BURST_OVER) {
        radio_take_newer_call(fleet, number, age_ms, (uint16_t)period_ms);
    }
    if (number == call->number) {
        gs_routes_hear_greeting(fleet, from, data + RADIO_CALL_BYTES, len - RADIO_CALL_BYTES);
    }
}

/* --- frames ----------------------------------------------------------------------------------------------------- */

static bool radio_hear_message(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    const uint16_t from = frame->src;
    const uint8_t *message = frame->payload;
    const size_t len = frame->len;
    switch (len < RADIO_HEAD_BYTES ? 0 : message[0]) {
    case GS_BURST_NOTICE:
        return radio_hear_notice(fleet, frame);
    case GS_BURST_LIST:
        return radio_hear_list(fleet, frame);
    case GS_BURST_TALLY:
        return radio_hear_tallies(fleet, message + RADIO_HEAD_BYTES, len - RADIO_HEAD_BYTES);
    case GS_BURST_WANT:
    case GS_BURST_PIECE:
        return gs_handover_hear(fleet, from, message, len);
    default:
        return false;
    }
}

/* Give a decrypted frame of a round to the node. */
static bool radio_hear_weights(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint8_t *packed = bursts->radio.message;
    if (bursts->phase != GS_BURST_TRAINING ||
        !gs_network_hear(fleet, packed, gs_wire_pack(frame, &fleet->key, packed))) {
        return false;
    }
    if (frame->fragment + 1 == frame->fragments) {
        gs_bursts_count_present(&bursts->attendance, frame->src);
    }
    return true;
}

static bool radio_hear_frame(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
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
        return radio_hear_weights(fleet, &frame);
    }
    if (frame.type != GS_MESSAGE_BURST || !radio_hear_message(fleet, &frame)) {
        gs_fleet_set_trouble(fleet, GS_TROUBLE_NONSENSE, true);
        return false;
    }
    (void)gs_around_hear(&fleet->around, frame.src, gs_fleet_now(fleet)); /* Its HERE may have been lost. */
    return true;
}

/* A frame that was passed on does not show that its sender is in reach. */
static void radio_hear_relayed(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    if (len < GS_HEADER_BYTES || (bytes[1] != GS_MESSAGE_SEGMENT && bytes[1] != GS_MESSAGE_RESUME)) {
        return;
    }
    const uint16_t origin = gs_load_u16(bytes + 4);
    const bool is_in_reach = gs_around_has(&fleet->around, origin);
    (void)radio_hear_frame(fleet, bytes, len);
    if (!is_in_reach) {
        gs_around_lose(&fleet->around, origin);
    }
}

bool gs_bursts_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t part;
    if (bytes[1] != GS_MESSAGE_RELAYED) {
        return radio_hear_frame(fleet, bytes, len);
    }
    if (gs_wire_parse(&part, bytes, len, &fleet->key) == 0 && part.dst == fleet->id) {
        radio_hear_relayed(fleet, gs_bursts_of(fleet)->radio.sealed, gs_routes_hear_part(fleet, &part));
    }
    return false; /* It may be a replay, so it shows nothing about where its sender is. */
}

#endif
