/* Passing on the result of a burst, bit for bit (SPEC.md 16.6). The receiver asks for a few pieces at a time, and collects
   them in the node's copy of the weights, which is free between rounds. The pieces are broadcast, so most boards overhear
   them and ask only for those that they have missed. */
#include "gs_bursts.h"
#include "gs_crc.h"
#include "gs_math.h"

#define HANDOVER_HEAD_BYTES \
    12u /* u8 kind, u8 1 in a request for a broadcast, u16 bytes of a piece, u32 CRC of the weights, u32 piece */
#define HANDOVER_WINDOW 6u /* pieces per request: half of a board's default inbox */
#define HANDOVER_WAIT_MS 750u
#define HANDOVER_HOLD_MS 300u /* at least, before a board asks for what it might overhear */
#define HANDOVER_TRIES 6u
#define HANDOVER_LARGE_TRIES 2u    /* Then the pieces shrink, since one lost packet spoils a whole frame. */
#define HANDOVER_PACKET_BYTES 240u /* A frame of this size fits one ESP-NOW packet. */
#define HANDOVER_FAILURES_TOLD 2u

static uint32_t handover_bytes(const gs_fleet_t *fleet)
{
    return (uint32_t)sizeof(float) * fleet->config->model.parameters;
}

static uint32_t handover_piece_bytes(const gs_fleet_t *fleet)
{
    return gs_bursts_room(fleet->config) - HANDOVER_HEAD_BYTES;
}

/* The bytes of the pieces that this board asks for. */
static uint32_t handover_asked_bytes(const gs_fleet_t *fleet)
{
    const uint32_t mtu = fleet->config->mtu;
    const bool shrinks = gs_bursts_of(fleet)->handover.is_small && mtu > HANDOVER_PACKET_BYTES;
    return handover_piece_bytes(fleet) - (shrinks ? mtu - HANDOVER_PACKET_BYTES : 0);
}

/* The length of a piece; 0 beyond the last. */
static uint32_t handover_length(const gs_fleet_t *fleet, uint64_t piece, uint32_t piece_bytes)
{
    const uint64_t at = piece * piece_bytes;
    const uint32_t rest = at < handover_bytes(fleet) ? handover_bytes(fleet) - (uint32_t)at : 0;
    return rest < piece_bytes ? rest : piece_bytes;
}

static uint8_t *handover_begin_message(gs_fleet_t *fleet, uint8_t kind, uint32_t piece_bytes, uint32_t crc,
                                       uint32_t piece)
{
    uint8_t *message = gs_bursts_of(fleet)->radio.message;
    gs_store_u32(message, kind | piece_bytes << 16);
    gs_store_u32(message + 4, crc);
    gs_store_u32(message + 8, piece);
    return message + HANDOVER_HEAD_BYTES;
}

static bool handover_is_better(const gs_result_t *a, const gs_result_t *b)
{
    if (a->maturity != b->maturity) {
        return a->maturity > b->maturity;
    }
    return a->rank != b->rank ? a->rank > b->rank : memcmp(a, b, sizeof *a) > 0;
}

/* A board that returned to the initial weights may not have known of lessons that still count. Equal tallies show that no
   withdrawal of those is under way, and this board's result then moves ahead of the other's. */
static void handover_overrule_reset(gs_fleet_t *fleet, const gs_result_t *reset, const uint8_t *digests)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (bursts->phase == GS_BURST_RESTING &&
        memcmp(digests, bursts->tallies.digests, sizeof(uint32_t) * fleet->config->model.classes) == 0) {
        gs_bursts_record_t record = bursts->stored;
        record.result.maturity = gs_maturity_after(reset->maturity, 0);
        gs_bursts_store(fleet, &record);
    }
}

/* Boards that overhear the same frame wait for different times, so that the first request serves them all. */
static void handover_hold(gs_fleet_t *fleet, gs_handover_t *handover)
{
    const uint32_t spread_ms = gs_gossip_stretch(fleet->gossip, HANDOVER_HOLD_MS);
    const uint32_t hash = gs_around_place_of((uint16_t)(fleet->id + handover->first));
    handover->hold_ms = (uint16_t)(HANDOVER_HOLD_MS + hash % spread_ms);
    handover->asked_ms = gs_fleet_now(fleet);
}

void gs_handover_offer(gs_fleet_t *fleet, const gs_frame_t *notice, const gs_result_t *result, const uint8_t *digests)
{
    const uint16_t from = notice->src;
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_handover_t *handover = &bursts->handover;
    const bool is_fetching = bursts->phase == GS_BURST_FETCHING;
    if ((!is_fetching && bursts->phase != GS_BURST_RESTING) || result->maturity == 0 ||
        gs_bursts_expects_better(fleet, result) || result->crc == handover->refused_crc ||
        !handover_is_better(result, &bursts->stored.result)) {
        return;
    }
    if (!gs_bursts_is_trained(fleet, result) && gs_bursts_is_trained(fleet, &bursts->stored.result) &&
        gs_bursts_has_lessons(fleet)) {
        handover_overrule_reset(fleet, result, digests);
        return;
    }
    if (memcmp(result, &handover->result, sizeof *result) == 0) {
        if (!is_fetching || handover->tries > 2) { /* The pieces that have come stay valid. */
            handover->from = from;
            handover->tries = 0;
        }
    } else if (!is_fetching || handover_is_better(result, &handover->result)) {
        *handover = (gs_handover_t){
            .result = *result, .refused_crc = handover->refused_crc, .from = from, .failures = handover->failures};
        if (!gs_bursts_is_addressee(fleet, notice)) {
            handover_hold(fleet, handover);
        }
    }
    bursts->phase = GS_BURST_FETCHING;
}

/* Return the weights of the stored result, or NULL. Without means, the board answers with them even while it trains. */
static const float *handover_find_weights(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (gs_bursts_holds_result(bursts)) {
        return fleet->node.w;
    }
    return !fleet->config->bursts.has_means && bursts->stored.result.maturity > 0 ? fleet->copy : NULL;
}

static void handover_serve(gs_fleet_t *fleet, uint16_t to, const uint8_t *want)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t piece_bytes = gs_load_u16(want + 2);
    const uint32_t crc = gs_load_u32(want + 4);
    const float *weights = handover_find_weights(fleet);
    if (!weights || crc != bursts->stored.result.crc || piece_bytes > handover_piece_bytes(fleet)) {
        return;
    }
    for (uint32_t bit = 0, sent = 0; bit < 32 && sent < HANDOVER_WINDOW; ++bit) {
        const uint32_t piece = gs_load_u32(want + 8) + bit;
        const uint32_t length = handover_length(fleet, piece, piece_bytes);
        if (length > 0 && gs_set_has(want + HANDOVER_HEAD_BYTES, bit)) {
            memcpy(handover_begin_message(fleet, GS_BURST_PIECE, piece_bytes, crc, piece),
                   (const uint8_t *)weights + piece * piece_bytes, length);
            (want[1] ? gs_bursts_send : gs_bursts_send_only_to)(fleet, to, HANDOVER_HEAD_BYTES + length);
            ++sent;
        }
    }
}

static void handover_take(gs_fleet_t *fleet, uint32_t piece, const uint8_t *data, size_t len)
{
    gs_handover_t *handover = &gs_bursts_of(fleet)->handover;
    const uint32_t bit = piece - handover->first;
    if (bit >= 32 || handover->arrived >> bit & 1) {
        return;
    }
    memcpy((uint8_t *)fleet->node.start + piece * handover_asked_bytes(fleet), data, len);
    for (handover->arrived |= 1u << bit; handover->arrived & 1; handover->arrived >>= 1) {
        ++handover->first;
    }
    handover->is_awaiting &= piece != handover->last; /* Pieces come in order, so those that are missing were lost. */
    handover->tries = 0;
    handover->asked_ms = gs_fleet_now(fleet);
}

bool gs_handover_hear(gs_fleet_t *fleet, const gs_frame_t *frame)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint8_t *message = frame->payload;
    const size_t len = frame->len;
    if (len < HANDOVER_HEAD_BYTES + 1) {
        return false;
    }
    const uint32_t piece = gs_load_u32(message + 8);
    const uint32_t piece_bytes = gs_load_u16(message + 2);
    const bool is_want = message[0] == GS_BURST_WANT;
    if (len - HANDOVER_HEAD_BYTES != (is_want ? 4 : handover_length(fleet, piece, piece_bytes))) {
        return false;
    }
    if (is_want) {
        handover_serve(fleet, frame->src, message);
    } else if (bursts->phase == GS_BURST_FETCHING && gs_load_u32(message + 4) == bursts->handover.result.crc &&
               piece_bytes == handover_asked_bytes(fleet)) {
        handover_take(fleet, piece, message + HANDOVER_HEAD_BYTES, len - HANDOVER_HEAD_BYTES);
        if (!gs_bursts_is_addressee(fleet, frame)) {
            handover_hold(fleet, &bursts->handover);
        }
    }
    return true;
}

static void handover_ask(gs_fleet_t *fleet, gs_handover_t *handover)
{
    if (handover->tries >= HANDOVER_LARGE_TRIES && !handover->is_small) {
        handover->is_small = true;
        handover->first = handover->first * handover_piece_bytes(fleet) / handover_asked_bytes(fleet);
        handover->arrived = 0;
    }
    const uint32_t piece_bytes = handover_asked_bytes(fleet);
    uint32_t wanted = 0;
    for (uint32_t bit = 0, count = 0; bit < 32 && count < HANDOVER_WINDOW; ++bit) {
        if (!(handover->arrived >> bit & 1) && handover_length(fleet, handover->first + bit, piece_bytes) > 0) {
            wanted |= 1u << bit;
            handover->last = handover->first + bit;
            ++count;
        }
    }
    handover->is_awaiting = true;
    handover->hold_ms = 0;
    handover->asked_ms = gs_fleet_now(fleet);
    /* After a failed try on a weak link, the request goes twice. */
    for (uint32_t copies = handover->is_small && handover->tries > 0 ? 2 : 1; copies > 0; --copies) {
        gs_store_u32(handover_begin_message(fleet, GS_BURST_WANT, piece_bytes, handover->result.crc, handover->first),
                     wanted);
        /* After a try without an answer, the pieces are addressed, so that the radio retries. */
        gs_bursts_of(fleet)->radio.message[1] =
            handover->tries == 0 && !handover->is_small && gs_bursts_are_overheard(fleet);
        gs_bursts_send(fleet, handover->from, HANDOVER_HEAD_BYTES + 4);
    }
    ++handover->tries;
}

/* The same test as for a message of the policy (SPEC.md 6.8), which NaN fails. */
static bool handover_is_sound(const gs_fleet_t *fleet, const float *weights, uint32_t crc)
{
    float squares = 0.0f;
    for (uint32_t i = 0; i < fleet->config->model.parameters; ++i) {
        squares = squares + weights[i] * weights[i];
    }
    return gs_sqrtf(squares) <= fleet->config->max_norm && gs_crc32(0, weights, handover_bytes(fleet)) == crc;
}

static void handover_give_up(gs_fleet_t *fleet, gs_handover_t *handover)
{
    gs_bursts_of(fleet)->phase = GS_BURST_RESTING;
    if (handover->failures < HANDOVER_FAILURES_TOLD && ++handover->failures == HANDOVER_FAILURES_TOLD) {
        gs_owner_log(fleet,
                     "what board # has learned cannot be fetched, because requests get no answer; move the boards "
                     "closer, or choose a quieter channel",
                     handover->from, 0);
    }
}

const float *gs_handover_work(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_handover_t *handover = &bursts->handover;
    if (handover_length(fleet, handover->first, handover_asked_bytes(fleet)) == 0) {
        if (handover_is_sound(fleet, fleet->node.start, handover->result.crc)) {
            handover->failures = handover->failures == HANDOVER_FAILURES_TOLD ? HANDOVER_FAILURES_TOLD : 0;
            return fleet->node.start;
        }
        bursts->phase = GS_BURST_RESTING;
        handover->refused_crc = handover->result.crc;
        gs_fleet_set_trouble(fleet, GS_TROUBLE_NONSENSE, true);
        gs_owner_log(fleet,
                     "the weights of board # are ignored, as they are not finite or exceed policy.max_norm; "
                     "lower train.lr, or erase that board",
                     handover->from, 0);
    } else if (gs_fleet_since(fleet, handover->asked_ms) < handover->hold_ms) {
        return NULL;
    } else if (!handover->is_awaiting ||
               gs_fleet_since(fleet, handover->asked_ms) >=
                   gs_gossip_stretch(fleet->gossip, HANDOVER_WAIT_MS * (1u + handover->tries / 2u))) {
        if (handover->tries < HANDOVER_TRIES) {
            handover_ask(fleet, handover);
        } else {
            handover_give_up(fleet, handover);
        }
    }
    return NULL;
}
