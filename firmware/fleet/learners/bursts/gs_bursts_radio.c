/* The messages of a fleet that learns in bursts (SPEC.md 16.4). A notice sums up a board's state, and gossip decides who
   gets it. */
#include "../../services/gs_seal.h"
#include "gs_bursts.h"
#include "gs_crc.h"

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
    const size_t list = GS_BURST_ITEM_BYTES * config->bursts.teachers;
    const size_t tally = gs_tally_bytes(config, learning);
    const size_t longer = GS_BURST_HEAD_BYTES + (list > tally ? list : tally);
    return longer > radio_notice_bytes(config) ? longer : radio_notice_bytes(config);
}

/* --- encryption ------------------------------------------------------------------------------------------------- */

static void radio_send_sealed(gs_fleet_t *fleet, gs_frame_t frame)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    frame.len = (uint32_t)gs_seal_close(fleet, &fleet->key, &frame, frame.payload, frame.len, radio->sealed);
    frame.payload = radio->sealed;
    if (frame.len > 0) {
        const size_t len = gs_wire_pack(&frame, &fleet->key, radio->message);
        if (frame.type == GS_MESSAGE_BURST || frame.dst == GS_EVERYBODY) { /* These go to boards in reach. */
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
        if (frame.dst == GS_EVERYBODY) {
            frame.round = gs_bursts_of(fleet)->joined;
        } else {
            gs_bursts_of(fleet)->attendance.served |= gs_roster_of(frame.dst);
        }
        radio_send_sealed(fleet, frame);
    }
}

static void radio_send_message(gs_fleet_t *fleet, uint16_t dst, uint32_t round, size_t len)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    if (radio->message[0] == GS_BURST_TALLY || radio->message[0] == GS_BURST_OUTLINES) {
        radio->has_served = true;
        radio->served_ms = gs_fleet_now(fleet);
    }
    /* The highest bit keeps these numbers apart from those of the node's frames. */
    radio_send_sealed(fleet, (gs_frame_t){.type = GS_MESSAGE_BURST,
                                          .src = fleet->id,
                                          .dst = dst,
                                          .round = round,
                                          .seq = ++fleet->published | 1u << 31,
                                          .fragments = 1,
                                          .len = (uint32_t)len,
                                          .payload = radio->message});
}

bool gs_bursts_are_overheard(const gs_fleet_t *fleet)
{
    return fleet->gossip->boards > 2 && gs_routes_allow_broadcasts(fleet);
}

void gs_bursts_send_only_to(gs_fleet_t *fleet, uint16_t to, size_t len)
{
    radio_send_message(fleet, to, GS_BURST_MESSAGE_ROUND, len);
}

void gs_bursts_send(gs_fleet_t *fleet, uint16_t to, size_t len)
{
    const uint8_t kind = gs_bursts_of(fleet)->radio.message[0];
    const bool is_request = kind == GS_BURST_LIST || kind == GS_BURST_WANT || kind == GS_BURST_ASK_OUTLINES;
    if (!is_request && gs_bursts_are_overheard(fleet)) {
        radio_send_message(fleet, GS_EVERYBODY, GS_BURST_MESSAGE_ROUND | (uint32_t)to << 16, len);
    } else {
        gs_bursts_send_only_to(fleet, to, len);
    }
}

void gs_bursts_send_paid(gs_fleet_t *fleet, uint16_t to, size_t len)
{
    gs_bursts_send(fleet, to, len);
    gs_gossip_pay(fleet->gossip, GS_BURST_FRAME_BYTES + len);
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

size_t gs_bursts_ask_for_notice(void *owner, uint16_t to)
{
    gs_fleet_t *fleet = owner;
    radio_send_notice(fleet, to, true);
    return GS_BURST_FRAME_BYTES + radio_notice_bytes(fleet->config);
}

static const gs_topic_kind_t notices_topic = {
    .tell = gs_bursts_ask_for_notice,
    .lead_ms = 100,
    .pace = {.first_ms = GS_BURST_TRIP_MS, .longest_ms = GS_HERE_MS, .repeats = 3},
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

/* A member can do nothing about another result until its burst ends, and it then tells its new one anyway. */
static bool radio_agrees(gs_fleet_t *fleet, const uint8_t *notice)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint8_t *compared = memcpy(bursts->radio.message, notice, radio_notice_bytes(fleet->config));
    if (gs_bursts_is_member(bursts)) {
        memcpy(compared + offsetof(radio_notice_t, result), &bursts->stored.result, sizeof(gs_result_t));
    }
    return radio_state_of(fleet, compared) == bursts->radio.topic.digest;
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
    const bool is_addressee = gs_bursts_is_addressee(fleet, frame);
    if (is_addressee) {
        gs_lists_compare(fleet, frame, message + sizeof notice);
    }
    if (memcmp(message + sizeof notice, gs_bursts_of(fleet)->tallies.digests,
               sizeof(uint32_t) * fleet->config->model.classes) == 0) {
        gs_exposure_hear_agreement(fleet);
    }
    gs_handover_offer(fleet, frame, &notice.result, message + sizeof notice);
    gs_bursts_report(fleet);
    const bool agrees = radio_agrees(fleet, message);
    if (agrees && frame->dst == GS_EVERYBODY) {
        gs_topic_overhear(&gs_bursts_of(fleet)->radio.topic, from);
    } else if (is_addressee) {
        gs_topic_hear(&gs_bursts_of(fleet)->radio.topic, from, agrees);
    }
    if (notice.asks && is_addressee) {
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

bool gs_bursts_accepts_greeting(const gs_fleet_t *fleet, const uint8_t *data, size_t len)
{
    if (fleet->config->policy == GS_POLICY_LOCAL) {
        return true;
    }
    return len >= RADIO_CALL_BYTES && gs_routes_have_known_format(data + RADIO_CALL_BYTES, len - RADIO_CALL_BYTES);
}

/* A call that is over comes only by a notice, which also has its leader. */
void gs_bursts_hear_greeting(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len)
{
    if (fleet->config->policy == GS_POLICY_LOCAL ||
        (fleet->gossip->host.is_confined && !gs_fleet_is_neighbour(fleet, from))) {
        return;
    }
    const uint32_t number = gs_load_u32(data);
    const uint32_t age_ms = gs_load_u32(data + 4);
    const uint32_t period_ms = gs_load_u32(data + 8);
    const gs_call_t *call = &gs_bursts_of(fleet)->call;
    if (radio_is_valid_call(number, period_ms) && age_ms != GS_BURST_OVER) {
        radio_take_newer_call(fleet, number, age_ms, (uint16_t)period_ms);
    }
    gs_routes_check_hearing(fleet, from, data + RADIO_CALL_BYTES);
    if (gs_routes_hear_requests(fleet, from, data + RADIO_CALL_BYTES, len - RADIO_CALL_BYTES)) {
        gs_exposure_hear_greeting(fleet);
    }
    if (gs_topic_was_greeted_alike(&gs_bursts_of(fleet)->radio.topic, from)) {
        gs_exposure_hear_agreement(fleet);
    }
    if (number == call->number) {
        gs_routes_hear_greeting(fleet, from, data + RADIO_CALL_BYTES, len - RADIO_CALL_BYTES);
    }
}

/* --- frames ----------------------------------------------------------------------------------------------------- */

static bool radio_hear_message(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    switch (frame->len < GS_BURST_HEAD_BYTES ? 0 : frame->payload[0]) {
    case GS_BURST_NOTICE:
        gs_outlines_meet(fleet, frame);
        return radio_hear_notice(fleet, frame);
    case GS_BURST_LIST:
        return gs_lists_answer(fleet, frame);
    case GS_BURST_TALLY:
        gs_outlines_meet(fleet, frame);
        return gs_lists_take_tallies(fleet, frame);
    case GS_BURST_WANT:
    case GS_BURST_PIECE:
        return gs_handover_hear(fleet, frame);
    case GS_BURST_ASK_OUTLINES:
        return gs_outlines_answer(fleet, frame);
    case GS_BURST_OUTLINES:
        return gs_outlines_take(fleet, frame);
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
        gs_attendance_count_present(&bursts->attendance, frame->src);
        bursts->turns.heard |= gs_roster_of(frame->src);
    }
    return true;
}

/* Decrypt an authentic frame, and act on it. */
static bool radio_open_frame(gs_fleet_t *fleet, gs_frame_t frame)
{
    gs_bursts_radio_t *radio = &gs_bursts_of(fleet)->radio;
    const bool is_open = gs_seal_open_frame(fleet, &fleet->key, &frame, radio->heard, gs_bursts_room(fleet->config));
    if (frame.type == GS_MESSAGE_SEGMENT && is_open) {
        return radio_hear_weights(fleet, &frame);
    }
    if (frame.type != GS_MESSAGE_BURST || !radio_hear_message(fleet, &frame)) {
        gs_fleet_set_trouble(fleet, GS_TROUBLE_NONSENSE, true);
        return false;
    }
    (void)gs_around_hear(&fleet->around, frame.src, gs_fleet_now(fleet)); /* Its HERE may have been lost. */
    gs_routes_hear_directly(fleet, frame.src);
    gs_attendance_hear_message(fleet, frame.src);
    return true;
}

/* A frame that was repeated does not show that its sender is in reach. */
static bool radio_hear_broadcast(gs_fleet_t *fleet, gs_frame_t frame)
{
    const bool is_repeated = frame.round & GS_BURST_REPEATED;
    const bool is_in_reach = gs_around_has(&fleet->around, frame.src);
    if (!gs_broadcasts_admit(fleet, &frame)) {
        return false;
    }
    gs_bursts_of(fleet)->call.roster |= gs_roster_of(frame.src); /* Its notice may not have come yet. */
    const bool is_taken = gs_bursts_of(fleet)->phase == GS_BURST_TRAINING && radio_open_frame(fleet, frame);
    if (!is_repeated) {
        gs_routes_hear_directly(fleet, frame.src);
    } else if (!is_in_reach) {
        gs_around_lose(&fleet->around, frame.src);
    }
    return is_taken && !is_repeated;
}

static bool radio_hear_frame(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    if (bytes[1] == GS_MESSAGE_RESUME) {
        return gs_network_hear(fleet, bytes, len);
    }
    if (gs_wire_parse(&frame, bytes, len, &fleet->key) || fleet->config->policy == GS_POLICY_LOCAL) {
        return false;
    }
    const bool is_for_all = frame.dst == GS_EVERYBODY && frame.src != fleet->id && !fleet->gossip->host.is_confined;
    if (frame.dst != fleet->id && !is_for_all) {
        return false;
    }
    const bool is_broadcast = frame.type == GS_MESSAGE_SEGMENT && (is_for_all || frame.round & GS_BURST_REPEATED);
    return is_broadcast ? radio_hear_broadcast(fleet, frame) : radio_open_frame(fleet, frame);
}

/* A frame that was passed on does not show that its sender is in reach. */
static void radio_hear_relayed(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    if (len < GS_HEADER_BYTES || (bytes[1] != GS_MESSAGE_SEGMENT && bytes[1] != GS_MESSAGE_RESUME)) {
        return;
    }
    const uint16_t origin = gs_load_u16(bytes + 4);
    if (gs_around_is_incompatible(&fleet->around, origin)) {
        return;
    }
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
