/* HERE, the greeting with which boards find each other (SPEC.md 15.5). */
#include "gs_crc.h"
#include "gs_fleet_board.h"

/* The words of HERE. The start's nonce follows, and then what the board has of: its release, the digests, the learner's
   words, and a cue. */
enum { FORMAT, IMAGE_CRC, ROUNDS, SAMPLES, TROUBLE, ASK_SEQ, HERE_WORDS };
#define HERE_BYTES (4u * HERE_WORDS + GS_NONCE_BYTES)
#define HERE_DIGESTS_AT (GS_HERE_RELEASE_AT + 4u)
#define HERE_DIGESTS_END (HERE_DIGESTS_AT + 4u * GS_TOPICS)
#define CUE_BYTES 2u      /* at the end of HERE, after whole words */
#define CUE_AGAIN_MS 400u /* A broadcast is not acknowledged, so HERE is repeated during a cue. */

/* Digests are odd, so a visitor marks its own by adding 1. */
static uint32_t digest_offset(gs_fleet_t *fleet)
{
    if (fleet->visit.is_on) {
        return 1;
    }
    const bool has_visitors = gs_around_count_hosts(&fleet->around) < gs_around_count_present(&fleet->around);
    return has_visitors && gs_visit_is_possible(fleet) && fleet->learner->has_pending(fleet) ? GS_VISIT_PENDING : 0;
}

/* Write the release and the digests behind the nonce, as far as there are any. Returns the bytes of the payload so far. */
static size_t write_digests(gs_fleet_t *fleet, uint8_t *payload)
{
    size_t len = fleet->port.release ? HERE_DIGESTS_AT : HERE_BYTES;
    gs_store_u32(payload + GS_HERE_RELEASE_AT, fleet->port.release ? *fleet->port.release : GS_HERE_NO_RELEASE);
    for (uint32_t topic = 0; topic < GS_TOPICS; ++topic) {
        const uint32_t digest = gs_gossip_digest(fleet->gossip, topic);
        gs_store_u32(payload + HERE_DIGESTS_AT + 4 * topic,
                     digest + (topic == GS_TOPIC_LEARNER ? digest_offset(fleet) : 0));
        len = digest ? HERE_DIGESTS_END : len;
    }
    return len;
}

/* Returns the bytes of the frame. */
static size_t send_here(void *ctx)
{
    gs_fleet_t *fleet = ctx;
    uint8_t packed[GS_HEADER_BYTES + HERE_DIGESTS_END + GS_GREETING_BYTES + CUE_BYTES + GS_TAG_BYTES];
    uint8_t *payload = packed + GS_HEADER_BYTES;
    const uint16_t cue_ms = gs_signals_cue_ms(fleet);
    gs_store_u32(payload + 4 * FORMAT, GS_HERE_VERSION);
    gs_store_u32(payload + 4 * IMAGE_CRC, fleet->config->image_crc);
    gs_store_u32(payload + 4 * ROUNDS, fleet->round);
    gs_store_u32(payload + 4 * SAMPLES, fleet->samples);
    gs_store_u32(payload + 4 * TROUBLE, fleet->shown.trouble);
    gs_store_u32(payload + 4 * ASK_SEQ, fleet->ask_seq);
    memcpy(payload + 4 * HERE_WORDS, fleet->port.nonce, GS_NONCE_BYTES);
    size_t len = write_digests(fleet, payload);
    const size_t bytes = fleet->learner->greet ? fleet->learner->greet(fleet, payload + HERE_DIGESTS_END) : 0;
    if (bytes > 0) { /* With small frames, the last of a long list of routes are left out. */
        const size_t room = (gs_wire_room(fleet->config->mtu, true) - HERE_DIGESTS_END - CUE_BYTES) / 4 * 4;
        len = HERE_DIGESTS_END + (bytes < room ? bytes : room);
    }
    if (cue_ms) {
        gs_store_u16(payload + len, cue_ms);
        len += CUE_BYTES;
    }
    const gs_frame_t here = gs_fleet_next_frame(fleet, GS_MESSAGE_HELLO, GS_COORDINATOR, payload, len);
    fleet->port.send(fleet->port.ctx, packed, gs_wire_pack(&here, &fleet->key, packed));
    gs_around_note_own_greeting(&fleet->around);
    return GS_HEADER_BYTES + len + GS_TAG_BYTES;
}

bool gs_fleet_say_here(gs_fleet_t *fleet)
{
    if (gs_fleet_now(fleet) - fleet->here_ms < (gs_signals_cue_ms(fleet) ? CUE_AGAIN_MS : GS_HERE_MS)) {
        return false;
    }
    fleet->here_ms = gs_fleet_now(fleet);
    (void)send_here(fleet);
    gs_gossip_count_greeting(fleet->gossip);
    return true;
}

static uint32_t now_for_gossip(void *ctx)
{
    return gs_fleet_now(ctx);
}

static uint32_t neighbours_for_gossip(void *ctx, uint16_t *ids)
{
    _Static_assert(GS_FLEET_PEERS_MAX <= GS_GOSSIP_CONTACTS, "every neighbour has a place among the contacts");
    return gs_fleet_neighbours(ctx, ids);
}

void gs_fleet_open_gossip(gs_fleet_t *fleet, gs_gossip_t *gossip)
{
    const gs_gossip_host_t host = {.ctx = fleet,
                                   .now_ms = now_for_gossip,
                                   .greet = send_here,
                                   .neighbours = neighbours_for_gossip,
                                   .around = &fleet->around,
                                   .key = &fleet->key,
                                   .is_confined = fleet->fleet.links > 0 || fleet->fleet.peers == 0};
    fleet->gossip = gossip;
    gs_gossip_open(gossip, &host, gs_crc32(fleet->id, fleet->port.nonce, GS_NONCE_BYTES));
}

/* A board that has just come or started has not heard that we are there. Every HERE goes to all, so only the boards answer
   that it needs at once: its neighbours and the voters, or everybody on its first arrival in a small fleet. */
static void hear_other(gs_fleet_t *fleet, uint16_t id, const uint8_t *payload)
{
    const uint8_t *nonce = payload + 4 * HERE_WORDS;
    gs_around_t *around = &fleet->around;
    const bool has_come = gs_around_hear(around, id, gs_fleet_now(fleet));
    const bool has_started = gs_around_note_start(around, id, (uint8_t)gs_crc32(0, nonce, GS_NONCE_BYTES));
    if (!has_started && !has_come) {
        return;
    }
    if (has_started && gs_around_has_found_twins(around)) {
        gs_owner_log(fleet, "two boards have the number #, and may not hear each other; give one another number", id,
                     0);
    }
    if ((has_come && around->count < GS_AROUND_MAX) || fleet->id < around->pinned || gs_fleet_is_neighbour(fleet, id)) {
        gs_gossip_greet(fleet->gossip);
    }
    gs_gossip_meet(fleet->gossip, id);
    if (fleet->learner->meet) {
        fleet->learner->meet(fleet, id);
    }
}

/* A visitor waits for a host's greeting. Among many hosts, only its neighbours repeat theirs. */
static void answer_visitor(gs_fleet_t *fleet, uint16_t id)
{
    if (!fleet->port.is_visitor &&
        (gs_around_count_hosts(&fleet->around) < GS_AROUND_ALL || gs_fleet_is_neighbour(fleet, id))) {
        gs_gossip_greet_within(fleet->gossip, GS_VISIT_ANSWER_MS);
    }
}

/* Return 0 if the greeting has no digests. */
static uint32_t read_digest(const gs_frame_t *here, uint32_t topic)
{
    return here->len >= HERE_DIGESTS_END ? gs_load_u32(here->payload + HERE_DIGESTS_AT + 4 * topic) : 0;
}

/* Find the learner's words in a greeting, and return their bytes. */
static size_t find_learner_words(const gs_frame_t *here, const uint8_t **words)
{
    const size_t at = here->len < HERE_DIGESTS_END ? here->len : HERE_DIGESTS_END;
    *words = here->payload + at;
    return (here->len - at) / 4 * 4;
}

/* Whether this board can work with the sender of a greeting. One with the policy `local` has no digest. */
static bool is_compatible(const gs_fleet_t *fleet, const gs_frame_t *here)
{
    if (gs_load_u32(here->payload + 4 * FORMAT) != GS_HERE_VERSION) {
        return false;
    }
    if (gs_gossip_digest(fleet->gossip, GS_TOPIC_LEARNER) != 0 && read_digest(here, GS_TOPIC_LEARNER) == 0) {
        return false;
    }
    const uint8_t *words;
    const size_t len = find_learner_words(here, &words);
    return !fleet->learner->accepts_greeting || fleet->learner->accepts_greeting(fleet, words, len);
}

static void ignore_board(gs_fleet_t *fleet, uint16_t id)
{
    if (gs_around_note_incompatible(&fleet->around, id, gs_fleet_now(fleet))) {
        gs_owner_log(fleet,
                     "board # is ignored, because its firmware or policy does not work with this board's; flash both "
                     "from one build",
                     id, 0);
        gs_gossip_greet(fleet->gossip); /* It may not know yet that it has to ignore this board too. */
    }
}

static void hear_digests(gs_fleet_t *fleet, const gs_frame_t *here)
{
    uint32_t digests[GS_TOPICS];
    for (uint32_t topic = 0; topic < GS_TOPICS; ++topic) {
        digests[topic] = read_digest(here, topic);
    }
    const bool is_visitor = digests[GS_TOPIC_LEARNER] != 0 && digests[GS_TOPIC_LEARNER] % 2 == 0;
    gs_around_note_visitor(&fleet->around, here->src, is_visitor);
    if (is_visitor) {
        --digests[GS_TOPIC_LEARNER];
        answer_visitor(fleet, here->src);
    } else {
        gs_visit_hear_host(fleet, here->src, digests);
    }
    for (uint32_t topic = 0; topic < GS_TOPICS; ++topic) {
        gs_gossip_hear_digest(fleet->gossip, topic, here->src, digests[topic]);
    }
    if (fleet->learner->hear_greeting) {
        const uint8_t *words;
        const size_t len = find_learner_words(here, &words);
        fleet->learner->hear_greeting(fleet, here->src, words, len);
    }
}

bool gs_fleet_hear_here(gs_fleet_t *fleet, const gs_frame_t *here)
{
    /* Only the first word is common to all formats, so another one may be shorter. */
    if (here->src != fleet->id && here->len >= sizeof(uint32_t) && !is_compatible(fleet, here)) {
        ignore_board(fleet, here->src);
        return false;
    }
    if (here->len < HERE_BYTES) {
        return false;
    }
    if (here->src != fleet->id) {
        hear_other(fleet, here->src, here->payload);
        hear_digests(fleet, here);
        fleet->is_new = fleet->is_new || (fleet->round == 0 && gs_load_u32(here->payload + 4 * ROUNDS) > GS_NEW_ROUNDS);
        if ((here->len - HERE_BYTES) % 4 == CUE_BYTES) {
            gs_signals_hear_cue(fleet, gs_load_u16(here->payload + here->len - CUE_BYTES));
        }
    } else if (memcmp(here->payload + 4 * HERE_WORDS, fleet->port.nonce, GS_NONCE_BYTES) != 0) {
        fleet->twin_ms = gs_fleet_now(fleet);
        gs_fleet_set_trouble(fleet, GS_TROUBLE_TWIN, true);
    }
    return true;
}
