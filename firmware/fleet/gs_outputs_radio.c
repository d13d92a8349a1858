/* The exchange of the shared outputs' commands (SPEC.md 15.23).

   Every frame has all of its sender's commands, so any later frame makes up for a lost one. It also says what the receiver's
   clock showed, at least, when it was sent. The receiver thereby knows the frame's greatest possible age without a round trip,
   and can refuse one that was recorded or held back without storing anything. */
#include "gs_fleet_internal.h"
#include "gs_outputs.h"

#ifdef GS_PARTS /* a part of gs_owner.c */

#define OFFER_QUICK_MS 40u /* just below the learning task's rest, so that each of its turns repeats an offer */
#define OFFERS_QUICK 6u
#define OFFER_SOON_MS 250u
#define OFFERS_SOON 12u
#define OFFER_SLOW_MS 2000u
#define PEER_CHECK_MS 10000u /* between offers without a reason, which go to each board in turn */
#define GREETING_MS 250u     /* HERE is repeated so long after the start, and then after twice the time, and so on. */
#define GREETINGS 7u
#define CLOCK_DRIFT_MS 100u /* by which an estimate of this board's clock may be ahead */

enum { OUTPUTS_OFFER = 1, OUTPUTS_REPLY, OUTPUTS_CHALLENGE };

/* Offsets in the payload, and in each of the rows that follow its head. */
enum { OUTPUTS_AT_SENDER = 1, OUTPUTS_AT_RECEIVER = OUTPUTS_AT_SENDER + GS_NONCE_BYTES + 4 };
enum { ROW_AT_COMMAND = 4, ROW_AT_LABEL = ROW_AT_COMMAND + GS_COMMAND_BYTES, ROW_AT_AGE };

/* --- the other boards ------------------------------------------------------------------------------------------- */

static void mark_behind(gs_output_peer_t *peer)
{
    peer->is_behind = true;
    peer->offers = 0;
}

/* Find or add a board. One that has left stays until its place is needed, so that it catches up as soon as it is in reach.
   Returns NULL if there is no place. */
static gs_output_peer_t *admit_peer(gs_fleet_t *fleet, uint16_t id)
{
    gs_fleet_outputs_t *outputs = fleet->outputs;
    if (!outputs || !outputs->peers) {
        return NULL;
    }
    for (uint32_t i = 0; i < outputs->peer_count; ++i) {
        if (outputs->peers[i].id == id) {
            return &outputs->peers[i];
        }
    }
    gs_output_peer_t *peer = outputs->peer_count < GS_AROUND_MAX ? &outputs->peers[outputs->peer_count++] : NULL;
    for (uint32_t i = 0; !peer && i < GS_AROUND_MAX; ++i) {
        peer = gs_around_has(&fleet->around, outputs->peers[i].id) ? NULL : &outputs->peers[i];
    }
    if (peer) {
        *peer = (gs_output_peer_t){.id = id, .is_behind = true};
    }
    return peer;
}

void gs_outputs_meet(gs_fleet_t *fleet, uint16_t id, const uint8_t *nonce)
{
    gs_output_peer_t *peer = admit_peer(fleet, id);
    if (!peer) {
        return;
    }
    if (peer->is_behind) {
        peer->offered_ms = gs_fleet_now(fleet) - PEER_CHECK_MS; /* The next offer is due at once. */
    } else if (memcmp(peer->clock.nonce, nonce, GS_NONCE_BYTES) != 0) {
        mark_behind(peer);
    }
}

/* Pass a command on, for the boards that are out of its sender's reach. */
static void mark_neighbours_behind(gs_fleet_t *fleet)
{
    uint16_t ids[GS_FLEET_PEERS_MAX];
    const uint32_t count = gs_fleet_neighbours(fleet, ids);
    for (uint32_t i = 0; i < count; ++i) {
        gs_output_peer_t *peer = admit_peer(fleet, ids[i]);
        if (peer) {
            mark_behind(peer);
        }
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

static void send_commands(gs_fleet_t *fleet, uint8_t kind, uint16_t to, const gs_peer_clock_t *clock)
{
    uint8_t payload[GS_OUTPUTS_HEAD_BYTES + GS_ACTIONS_MAX * GS_OUTPUTS_ROW_BYTES] = {kind};
    uint8_t packed[GS_HEADER_BYTES + sizeof payload + GS_TAG_BYTES];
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
    const gs_frame_t frame = {.type = GS_MESSAGE_OUTPUTS,
                              .src = fleet->id,
                              .dst = to,
                              .seq = ++fleet->published,
                              .fragments = 1,
                              .len = (uint32_t)(row - payload),
                              .payload = payload};
    fleet->port.send(fleet->port.ctx, packed, gs_wire_pack(&frame, &fleet->key, packed));
}

static uint32_t offer_pause_ms(uint8_t offers)
{
    if (offers < OFFERS_QUICK) {
        return offers == 0 ? 0 : OFFER_QUICK_MS;
    }
    if (offers < OFFERS_SOON) {
        return OFFER_SOON_MS;
    }
    return offers < UINT8_MAX ? OFFER_SLOW_MS : PEER_CHECK_MS;
}

void gs_outputs_offer(gs_fleet_t *fleet, bool has_own_news)
{
    gs_fleet_outputs_t *outputs = fleet->outputs;
    const uint32_t now_ms = gs_fleet_now(fleet);
    if (outputs->greetings < GREETINGS && now_ms - outputs->started_ms >= GREETING_MS << outputs->greetings) {
        ++outputs->greetings;
        gs_fleet_greet(fleet); /* Otherwise one lost HERE would leave a lamp out for a minute. */
    }
    if (outputs->peer_count > 0 && now_ms - outputs->checked_ms >= PEER_CHECK_MS) {
        gs_output_peer_t *peer = &outputs->peers[outputs->checks++ % outputs->peer_count];
        outputs->checked_ms = now_ms;
        if (!peer->is_behind) {
            peer->is_behind = true;
            peer->offers = OFFERS_SOON; /* There is no hurry. */
        }
    }
    for (gs_output_peer_t *peer = outputs->peers; peer < outputs->peers + outputs->peer_count; ++peer) {
        if (has_own_news) {
            mark_behind(peer);
        }
        if (peer->is_behind && now_ms - peer->offered_ms >= offer_pause_ms(peer->offers)) {
            peer->offered_ms = now_ms;
            peer->offers = peer->offers < UINT8_MAX ? (uint8_t)(peer->offers + 1) : UINT8_MAX;
            send_commands(fleet, OUTPUTS_OFFER, peer->id, &peer->clock);
        }
    }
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
        rows_in(frame) > GS_ACTIONS_MAX || frame->payload[0] < OUTPUTS_OFFER || frame->payload[0] > OUTPUTS_CHALLENGE) {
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
    bool has_changed;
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
                result.has_changed |= gs_outputs_merge(fleet, output, &command);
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
    if (result.has_changed) {
        mark_neighbours_behind(fleet);
    }
    gs_output_peer_t *peer = admit_peer(fleet, frame->src);
    if (peer) {
        peer->clock = *clock;
        peer->is_behind = result.is_sender_behind;
        peer->offers = 1; /* The pause before the next offer leaves time for frames that are under way. */
    }
}

void gs_outputs_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    if (gs_wire_parse(&frame, bytes, len, &fleet->key) || frame.dst != fleet->id || frame.src == fleet->id ||
        frame.src == GS_COORDINATOR || !is_well_formed(fleet, &frame)) {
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
        take_commands(fleet, &frame, &clock, sent_ms);
    }
    if (kind == OUTPUTS_OFFER || (kind == OUTPUTS_CHALLENGE && is_fresh)) {
        send_commands(fleet, is_fresh ? OUTPUTS_REPLY : OUTPUTS_CHALLENGE, frame.src, &clock);
    }
}

#endif
