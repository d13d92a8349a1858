/* The exchange of the shared outputs' commands (SPEC.md 15.23).

   Every frame has all of its sender's commands, so any later frame makes up for a lost one. It also says what the receiver's
   clock showed, at least, when it was sent. The receiver thereby knows the frame's greatest possible age without a round trip,
   and can refuse one that was recorded or held back without storing anything. */
#include "../services/gs_seal.h"
#include "../services/gs_services.h"
#include "gs_crc.h"
#include "gs_outputs.h"

#define OUTPUTS_MESSAGE_BYTES (GS_OUTPUTS_HEAD_BYTES + GS_ACTIONS_MAX * GS_OUTPUTS_ROW_BYTES) /* at most */
#define CLOCK_DRIFT_MS 100u /* by which an estimate of this board's clock may be ahead */

enum { OUTPUTS_OFFER = 1, OUTPUTS_REPLY, OUTPUTS_CHALLENGE };

/* Offsets in the payload, and in each of the rows that follow its head. */
enum { OUTPUTS_AT_SENDER = 1, OUTPUTS_AT_RECEIVER = OUTPUTS_AT_SENDER + GS_NONCE_BYTES + 4 };
enum { ROW_AT_COMMAND = 4, ROW_AT_LABEL = ROW_AT_COMMAND + GS_COMMAND_BYTES, ROW_AT_AGE };

/* --- the other boards ------------------------------------------------------------------------------------------- */

static bool is_sharing(const gs_fleet_t *fleet)
{
    return fleet->outputs && fleet->outputs->radio;
}

static gs_output_peer_t *find_peer(gs_outputs_radio_t *radio, uint16_t id)
{
    for (uint32_t i = 0; i < radio->peer_count; ++i) {
        if (radio->peers[i].id == id) {
            return &radio->peers[i];
        }
    }
    return NULL;
}

/* A frame that was delayed or replayed shows an earlier time, which would make this board's commands seem older than they are.
   So a known clock is set back only by what drift explains, or after a challenge. */
static gs_peer_clock_t best_clock(const gs_fleet_t *fleet, const gs_frame_t *frame, gs_peer_clock_t clock)
{
    const gs_output_peer_t *peer = is_sharing(fleet) ? find_peer(fleet->outputs->radio, frame->src) : NULL;
    if (!peer || frame->payload[0] == OUTPUTS_CHALLENGE ||
        memcmp(peer->clock.nonce, clock.nonce, GS_NONCE_BYTES) != 0) {
        return clock;
    }
    const uint32_t back_ms = peer->clock.ahead_ms - clock.ahead_ms;
    return back_ms > CLOCK_DRIFT_MS && back_ms <= INT32_MAX ? peer->clock : clock;
}

/* A board that has left keeps its place until that is needed. Without a place, each offer to a board takes a challenge. */
static void remember_clock(gs_fleet_t *fleet, uint16_t id, const gs_peer_clock_t *clock)
{
    gs_outputs_radio_t *radio = fleet->outputs->radio;
    gs_output_peer_t *peer = find_peer(radio, id);
    if (!peer && radio->peer_count < GS_AROUND_MAX) {
        peer = &radio->peers[radio->peer_count++];
    }
    for (uint32_t i = 0; !peer && i < GS_AROUND_MAX; ++i) {
        peer = gs_around_has(&fleet->around, radio->peers[i].id) ? NULL : &radio->peers[i];
    }
    if (peer) {
        *peer = (gs_output_peer_t){.clock = *clock, .id = id};
    }
}

/* --- sending ---------------------------------------------------------------------------------------------------- */

/* Return the shared output after `output`, or the first after NULL. Returns NULL at the end. */
static gs_output_t *next_shared(gs_fleet_outputs_t *outputs, gs_output_t *output)
{
    if (!outputs) {
        return NULL;
    }
    for (output = output ? output + 1 : outputs->each; output < outputs->each + outputs->count; ++output) {
        if (output->action.flags & GS_OUTPUT_SHARED) {
            return output;
        }
    }
    return NULL;
}

/* Returns the bytes of the frame. */
static size_t send_commands(gs_fleet_t *fleet, uint8_t kind, uint16_t to, const gs_peer_clock_t *clock)
{
    uint8_t payload[OUTPUTS_MESSAGE_BYTES] = {kind};
    uint8_t packed[GS_SEALED_FRAME_BYTES(sizeof payload)];
    uint8_t *row = payload + GS_OUTPUTS_HEAD_BYTES;
    gs_fleet_enter(fleet);
    const uint32_t now_ms = gs_fleet_now(fleet);
    for (gs_output_t *output = NULL; (output = next_shared(fleet->outputs, output)); row += GS_OUTPUTS_ROW_BYTES) {
        gs_store_u32(row, output->name);
        gs_command_pack(&output->last, row + ROW_AT_COMMAND);
        row[ROW_AT_LABEL] = output->last.label;
        gs_store_u32(row + ROW_AT_AGE, now_ms - output->last.at_ms);
    }
    gs_fleet_leave(fleet);
    memcpy(payload + OUTPUTS_AT_SENDER, fleet->port.nonce, GS_NONCE_BYTES);
    gs_store_u32(payload + OUTPUTS_AT_SENDER + GS_NONCE_BYTES, now_ms);
    memcpy(payload + OUTPUTS_AT_RECEIVER, clock->nonce, GS_NONCE_BYTES);
    gs_store_u32(payload + OUTPUTS_AT_RECEIVER + GS_NONCE_BYTES, now_ms + clock->ahead_ms);
    const gs_frame_t frame = gs_fleet_next_frame(fleet, GS_MESSAGE_OUTPUTS, to, payload, (size_t)(row - payload));
    return gs_seal_send_frame(fleet, &fleet->key, frame, packed);
}

static size_t offer_commands(void *owner, uint16_t to)
{
    gs_fleet_t *fleet = owner;
    const gs_output_peer_t *peer = find_peer(fleet->outputs->radio, to);
    return send_commands(fleet, OUTPUTS_OFFER, to, peer ? &peer->clock : &(gs_peer_clock_t){0});
}

static const gs_topic_kind_t outputs_topic = {
    .tell = offer_commands,
    .pace = {.first_ms = 40, .longest_ms = 2000, .repeats = 6}, /* At first, each turn of the learning task repeats. */
    .check_ms = 2400000, /* Two crystals drift apart by less than CLOCK_DRIFT_MS in this time. */
    .greeting_ms = 30000,
    .is_command = true};

/* The digest is a sum, because boards may list their outputs in different orders. */
static void report_commands(gs_fleet_t *fleet)
{
    uint32_t digest = 0;
    gs_fleet_enter(fleet);
    for (gs_output_t *output = NULL; (output = next_shared(fleet->outputs, output));) {
        uint8_t command[GS_COMMAND_BYTES];
        gs_command_pack(&output->last, command);
        digest += gs_crc32(output->name, command, sizeof command);
    }
    gs_fleet_leave(fleet);
    gs_topic_update(&fleet->outputs->radio->topic, digest);
}

void gs_outputs_open_radio(gs_fleet_t *fleet, gs_outputs_radio_t *memory)
{
    fleet->outputs->radio = memory;
    gs_topic_open(&memory->topic, fleet->gossip, GS_TOPIC_OUTPUTS, &outputs_topic, fleet);
    report_commands(fleet);
}

void gs_outputs_announce(gs_fleet_t *fleet)
{
    report_commands(fleet);
    gs_topic_tell_everybody(&fleet->outputs->radio->topic);
}

/* --- receiving -------------------------------------------------------------------------------------------------- */

static uint32_t rows_in(const gs_frame_t *frame)
{
    return (frame->len - GS_OUTPUTS_HEAD_BYTES) / GS_OUTPUTS_ROW_BYTES;
}

static gs_command_t command_in(const uint8_t *row, uint32_t sent_ms)
{
    const uint32_t age_ms = gs_load_u32(row + ROW_AT_AGE);
    const uint32_t at_ms = sent_ms - (age_ms < GS_OUTPUTS_AGE_MS_MAX ? age_ms : GS_OUTPUTS_AGE_MS_MAX);
    return gs_command_unpack(row + ROW_AT_COMMAND, row[ROW_AT_LABEL], at_ms);
}

static bool is_well_formed(const gs_fleet_t *fleet, const gs_frame_t *frame)
{
    if (frame->len < GS_OUTPUTS_HEAD_BYTES || (frame->len - GS_OUTPUTS_HEAD_BYTES) % GS_OUTPUTS_ROW_BYTES != 0 ||
        frame->payload[0] < OUTPUTS_OFFER || frame->payload[0] > OUTPUTS_CHALLENGE) {
        return false;
    }
    for (uint32_t at = GS_OUTPUTS_HEAD_BYTES; at < frame->len; at += GS_OUTPUTS_ROW_BYTES) {
        const gs_command_t command = command_in(frame->payload + at, 0);
        if ((command.label >= fleet->config->model.classes && command.label != GOSSAMER_UNKNOWN) ||
            (command.effect != GS_EFFECT_ON && command.effect != GS_EFFECT_OFF && command.effect != GS_EFFECT_PULSE)) {
            return false;
        }
    }
    return true;
}

typedef struct {
    bool is_sender_behind;
    bool has_other_outputs;
} comparison_t;

static comparison_t merge_rows(gs_fleet_t *fleet, const gs_frame_t *frame, uint32_t sent_ms)
{
    comparison_t result = {0};
    uint32_t unmatched_rows = (1u << rows_in(frame)) - 1;
    gs_fleet_enter(fleet);
    for (gs_output_t *output = NULL; (output = next_shared(fleet->outputs, output));) {
        bool is_matched = false;
        for (uint32_t i = 0; i < rows_in(frame); ++i) {
            const uint8_t *row = frame->payload + GS_OUTPUTS_HEAD_BYTES + i * GS_OUTPUTS_ROW_BYTES;
            if (gs_load_u32(row) == output->name) {
                const gs_command_t command = command_in(row, sent_ms);
                gs_outputs_merge(fleet, output, &command);
                result.is_sender_behind |= gs_command_outranks(&output->last, &command);
                unmatched_rows &= ~(1u << i);
                is_matched = true;
            }
        }
        result.has_other_outputs |= !is_matched;
    }
    gs_fleet_leave(fleet);
    result.has_other_outputs |= unmatched_rows != 0;
    return result;
}

static void take_commands(gs_fleet_t *fleet, const gs_frame_t *frame, const gs_peer_clock_t *clock, uint32_t sent_ms)
{
    const comparison_t result = merge_rows(fleet, frame, sent_ms);
    if (result.has_other_outputs) {
        fleet->other_actions_ms = gs_fleet_now(fleet);
        gs_fleet_set_trouble(fleet, GS_TROUBLE_ACTIONS, true);
    }
    if (is_sharing(fleet)) {
        remember_clock(fleet, frame->src, clock);
        report_commands(fleet);
        gs_topic_hear(&fleet->outputs->radio->topic, frame->src, !result.is_sender_behind);
    }
}

void gs_outputs_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    uint8_t message[OUTPUTS_MESSAGE_BYTES];
    if (gs_wire_parse(&frame, bytes, len, &fleet->key) || frame.dst != fleet->id || frame.src == fleet->id ||
        frame.src == GS_COORDINATOR || !gs_seal_open_frame(fleet, &fleet->key, &frame, message, sizeof message) ||
        !is_well_formed(fleet, &frame)) {
        return;
    }
    const uint8_t kind = frame.payload[0];
    const uint8_t *sender = frame.payload + OUTPUTS_AT_SENDER;
    const uint8_t *receiver = frame.payload + OUTPUTS_AT_RECEIVER;
    const uint32_t now_ms = gs_fleet_now(fleet);
    const uint32_t estimate_ms = gs_load_u32(receiver + GS_NONCE_BYTES);
    const uint32_t sent_ms = estimate_ms - now_ms <= CLOCK_DRIFT_MS ? now_ms : estimate_ms;
    const bool is_fresh =
        memcmp(receiver, fleet->port.nonce, GS_NONCE_BYTES) == 0 && now_ms - sent_ms <= GS_OUTPUTS_LATE_MS;
    gs_peer_clock_t clock = {.ahead_ms = gs_load_u32(sender + GS_NONCE_BYTES) - now_ms};
    memcpy(clock.nonce, sender, GS_NONCE_BYTES);
    if (is_fresh) {
        clock = best_clock(fleet, &frame, clock);
        take_commands(fleet, &frame, &clock, sent_ms);
    }
    if (kind == OUTPUTS_OFFER || (kind == OUTPUTS_CHALLENGE && is_fresh)) {
        (void)send_commands(fleet, is_fresh ? OUTPUTS_REPLY : OUTPUTS_CHALLENGE, frame.src, &clock);
    }
}
