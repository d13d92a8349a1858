/* What the boards of a periodic network tell each other (SPEC.md 15.5 and 15.6): greetings say who links with whom, and
   TEACHERS has the distances and the requests. */
#include "../../services/gs_seal.h"
#include "gs_crc.h"
#include "gs_periodic.h"

#define PERIODIC_ASK_MS 3000u /* before a board without weights first asks for them */
#define PERIODIC_FAVOURS \
    8u /* requests that are granted per GS_PERIODIC_SAVE_MS, lest a restart loop keep a board busy */
#define PERIODIC_SLICE 24u          /* classes in one message, which then fits the smallest frame */
#define PERIODIC_GREETING_BYTES 16u /* u64 offers, and u64 neighbours */
#define PERIODIC_WIDE_BYTES 20u     /* A u32 0 follows, from a board that takes numbers from 64 on modulo 64. */
#define PERIODIC_BRIDGES_MTU 128u   /* In smaller frames, a greeting has no room for these. */

/* The flags of TEACHERS. */
enum {
    PERIODIC_KNOWS = 1,   /* The sender has weights. */
    PERIODIC_ASKS = 2,    /* It asks for some. */
    PERIODIC_WONDERS = 4, /* It has had no TEACHERS from the receiver. */
    PERIODIC_UNDONE = 8,  /* A lesson has just been undone somewhere. */
};

/* --- neighbours ------------------------------------------------------------------------------------------------- */

gs_periodic_neighbour_t *gs_periodic_find(const gs_fleet_t *fleet, uint16_t id)
{
    for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
        gs_periodic_neighbour_t *neighbour = &gs_periodic_of(fleet)->neighbours[i];
        if (neighbour->is_used && neighbour->id == id) {
            return neighbour;
        }
    }
    return NULL;
}

static void periodic_reset_neighbour(const gs_fleet_t *fleet, gs_periodic_neighbour_t *neighbour, uint16_t id)
{
    *neighbour = (gs_periodic_neighbour_t){.hops = neighbour->hops, .id = id, .is_used = true};
    memset(neighbour->hops, GS_PERIODIC_NEVER, fleet->config->model.classes);
}

/* Have changes of this board's links told, and say so if it lacks room for its bridges long after the last change. */
static void periodic_watch_bridges(gs_fleet_t *fleet, const uint16_t *ids, uint32_t count)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    const uint64_t words[] = {gs_bridges_offers(fleet->bridges), gs_bridges_set_of(ids, count)};
    const uint32_t links = gs_crc32(0, words, sizeof words);
    const uint32_t needed = gs_bridges_count(fleet->bridges);
    if (links != pacer->links) {
        pacer->links = links;
        pacer->linked_ms = gs_fleet_now(fleet);
        gs_gossip_restart_greetings(fleet->gossip);
    }
    if (needed > count && !pacer->has_warned && gs_fleet_since(fleet, pacer->linked_ms) >= GS_HERE_MS) {
        pacer->has_warned = true;
        gs_owner_log(fleet,
                     "this board joins # groups of boards that do not hear each other, so some may never learn; raise "
                     "fleet.peers to #, or set model.bursts = true",
                     needed, needed);
    }
}

void gs_periodic_list_neighbours(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    uint16_t ids[GS_FLEET_PEERS_MAX];
    const uint32_t count = gs_fleet_neighbours(fleet, ids);
    for (uint32_t slot = 0; slot < fleet->config->peers_max; ++slot) {
        bool stays = false;
        for (uint32_t i = 0; i < count; ++i) {
            stays |= ids[i] == pacer->neighbours[slot].id;
        }
        pacer->neighbours[slot].is_used &= stays;
    }
    gs_periodic_neighbour_t *vacant = pacer->neighbours;
    for (uint32_t i = 0; i < count; ++i) {
        if (!gs_periodic_find(fleet, ids[i])) {
            while (vacant->is_used) {
                ++vacant;
            }
            periodic_reset_neighbour(fleet, vacant, ids[i]);
        }
    }
    if (!gs_network_is_in_round(fleet)) {
        gs_fleet_set_peers(fleet, ids, count);
    }
    if (fleet->bridges) {
        periodic_watch_bridges(fleet, ids, count);
    }
}

void gs_periodic_meet(gs_fleet_t *fleet, uint16_t board)
{
    (void)board;
    gs_periodic_list_neighbours(fleet);
    gs_periodic_of(fleet)->is_stale = true;
}

/* --- TEACHERS and weights --------------------------------------------------------------------------------------- */

/* The rounds in which a whole model reaches a neighbour. */
static uint8_t periodic_passing_rounds(const gs_fleet_t *fleet)
{
    return fleet->node.facts.values < fleet->config->model.parameters ? GS_PERIODIC_EXTRA_ROUNDS : 1;
}

/* Count a neighbour's request for extra rounds; returns whether it is granted. */
static bool periodic_grant(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    if (gs_fleet_since(fleet, pacer->favours_ms) >= GS_PERIODIC_SAVE_MS) {
        pacer->favours_ms = gs_fleet_now(fleet);
        pacer->favours = 0;
    }
    if (pacer->favours == PERIODIC_FAVOURS) {
        return false;
    }
    ++pacer->favours;
    return true;
}

static void periodic_hear_flags(gs_fleet_t *fleet, gs_periodic_neighbour_t *neighbour, uint8_t flags)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    neighbour->knows = flags & PERIODIC_KNOWS;
    if (flags & PERIODIC_WONDERS) {
        gs_topic_tell_neighbour(&pacer->topic, neighbour->id);
    }
    if (flags & PERIODIC_ASKS && gs_periodic_knows(fleet)) {
        neighbour->owed = periodic_passing_rounds(fleet);
        if (periodic_grant(fleet)) {
            gs_periodic_hurry(pacer, neighbour->owed);
        }
    }
    /* An undo is told in the first quarter of its rounds, so its echo is over before the second half. */
    if (flags & PERIODIC_UNDONE && pacer->extra_rounds < GS_PERIODIC_EXTRA_ROUNDS / 2 && periodic_grant(fleet)) {
        gs_periodic_see_undo(pacer);
    }
}

static void periodic_hear_teachers(gs_fleet_t *fleet, gs_periodic_neighbour_t *neighbour, const gs_frame_t *frame)
{
    if (frame->len < 2 || frame->payload[1] + frame->len - 2 > fleet->config->model.classes) {
        return;
    }
    memcpy(neighbour->hops + frame->payload[1], frame->payload + 2, frame->len - 2);
    neighbour->has_told = true;
    gs_periodic_of(fleet)->is_stale = true;
    if (frame->payload[1] == 0) {
        periodic_hear_flags(fleet, neighbour, frame->payload[0]);
    }
}

/* The node cuts its messages into frames as it would without encryption, so journals and checkpoints do not depend on it. */
void gs_periodic_send(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    if (bytes[1] == GS_MESSAGE_RESUME) {
        fleet->port.send(fleet->port.ctx, bytes, len);
    } else if (gs_wire_parse(&frame, bytes, len, NULL) == 0) {
        (void)gs_seal_send_frame(fleet, &fleet->key, frame, gs_periodic_of(fleet)->frame);
    }
}

/* Check and decrypt a frame for this board. The payload then lies at its place in the pacer's `frame`. */
static bool periodic_open_frame(gs_fleet_t *fleet, gs_frame_t *frame, const uint8_t *bytes, size_t len)
{
    uint8_t *payload = gs_periodic_of(fleet)->frame + GS_HEADER_BYTES;
    return gs_wire_parse(frame, bytes, len, &fleet->key) == 0 && frame->dst == fleet->id &&
           gs_seal_open_frame(fleet, &fleet->key, frame, payload, gs_wire_room(fleet->config->mtu, true));
}

bool gs_periodic_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    if (bytes[1] == GS_MESSAGE_RESUME) {
        return gs_network_hear(fleet, bytes, len);
    }
    if (!periodic_open_frame(fleet, &frame, bytes, len)) {
        return false;
    }
    gs_periodic_neighbour_t *neighbour = gs_periodic_find(fleet, frame.src);
    if (frame.type == GS_MESSAGE_TEACHERS) {
        if (neighbour) {
            periodic_hear_teachers(fleet, neighbour, &frame);
        }
        return false; /* It may be a replay, so it shows nothing about where its sender is. */
    }
    uint8_t *plain = gs_periodic_of(fleet)->frame;
    if (!gs_network_hear(fleet, plain, gs_wire_pack(&frame, &fleet->key, plain))) {
        return false;
    }
    if (neighbour && !neighbour->has_shared) {
        neighbour->has_shared = true;
        if (!neighbour->has_told) {
            gs_topic_tell_neighbour(&gs_periodic_of(fleet)->topic, neighbour->id);
        }
    }
    const bool ends_message = frame.fragment + 1u == frame.fragments;
    if (ends_message && !gs_periodic_knows(fleet) && !gs_network_is_in_round(fleet)) {
        gs_periodic_hurry(gs_periodic_of(fleet), periodic_passing_rounds(fleet));
    }
    return true;
}

static uint8_t periodic_flags_for(const gs_fleet_t *fleet, const gs_periodic_neighbour_t *neighbour)
{
    return (uint8_t)((gs_periodic_knows(fleet) ? PERIODIC_KNOWS : 0) | (neighbour->must_ask ? PERIODIC_ASKS : 0) |
                     (neighbour->has_told ? 0 : PERIODIC_WONDERS) |
                     (gs_periodic_of(fleet)->tells_undo ? PERIODIC_UNDONE : 0));
}

static size_t periodic_tell(void *owner, uint16_t to)
{
    gs_fleet_t *fleet = owner;
    gs_periodic_neighbour_t *neighbour = gs_periodic_find(fleet, to);
    if (!neighbour || gs_periodic_of(fleet)->is_stale) {
        return 0;
    }
    const uint8_t flags = periodic_flags_for(fleet, neighbour);
    size_t bytes = 0;
    neighbour->must_ask = false;
    const uint32_t classes = fleet->config->model.classes;
    for (uint32_t first = 0; first < classes; first += PERIODIC_SLICE) {
        uint8_t payload[2 + PERIODIC_SLICE] = {flags, (uint8_t)first};
        uint8_t packed[GS_SEALED_FRAME_BYTES(sizeof payload)];
        const uint32_t count = classes - first < PERIODIC_SLICE ? classes - first : PERIODIC_SLICE;
        memcpy(payload + 2, gs_periodic_of(fleet)->hops + first, count);
        gs_frame_t frame = gs_fleet_next_frame(fleet, GS_MESSAGE_TEACHERS, to, payload, 2 + count);
        frame.round = UINT32_MAX;
        bytes += gs_seal_send_frame(fleet, &fleet->key, frame, packed);
    }
    return bytes;
}

/* Each board has distances of its own, so there is no digest to compare and no answer. */
static const gs_topic_kind_t teachers_topic = {
    .tell = periodic_tell,
    .lead_ms = 100,
    .pace = {.first_ms = GS_PERIODIC_EXTRA_MS, .longest_ms = GS_PERIODIC_EXTRA_MS, .repeats = 1},
    .check_ms = GS_GONE_MS,
    .blind_tells = 3};

/* A board without weights asks at growing intervals, once it has heard that there are some. */
static bool periodic_must_ask(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    bool is_offered = fleet->is_new;
    for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
        is_offered |= pacer->neighbours[i].is_used && pacer->neighbours[i].knows;
    }
    if (!is_offered || gs_periodic_knows(fleet)) {
        pacer->asked_ms = gs_fleet_now(fleet);
    }
    return gs_fleet_since(fleet, pacer->asked_ms) >= pacer->ask_after_ms;
}

bool gs_periodic_tend(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    if (periodic_must_ask(fleet)) {
        for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
            pacer->neighbours[i].must_ask = true;
        }
        gs_topic_tell_neighbours(&pacer->topic);
        pacer->asked_ms = gs_fleet_now(fleet);
        pacer->ask_after_ms += pacer->ask_after_ms < GS_GONE_MS ? pacer->ask_after_ms : 0;
    }
    if (fleet->config->policy != GS_POLICY_LOCAL) {
        gs_topic_update(&pacer->topic, gs_crc32(gs_periodic_knows(fleet), pacer->hops, fleet->config->model.classes));
    }
    return true;
}

/* --- greetings -------------------------------------------------------------------------------------------------- */

size_t gs_periodic_greet(gs_fleet_t *fleet, uint8_t *out)
{
    if (!fleet->bridges) {
        return 0;
    }
    uint16_t ids[GS_FLEET_PEERS_MAX];
    const uint64_t neighbours = gs_bridges_set_of(ids, gs_fleet_neighbours(fleet, ids));
    const uint64_t words[] = {gs_bridges_offers(fleet->bridges), neighbours, 0};
    memcpy(out, words, PERIODIC_WIDE_BYTES);
    return gs_bridges_has_small_numbers(&fleet->around) ? PERIODIC_GREETING_BYTES : PERIODIC_WIDE_BYTES;
}

void gs_periodic_hear_greeting(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len)
{
    if (!fleet->bridges) {
        return;
    }
    const bool is_wide = from >= GS_BRIDGES_BOARDS || fleet->id >= GS_BRIDGES_BOARDS;
    if (len < (is_wide ? PERIODIC_WIDE_BYTES : PERIODIC_GREETING_BYTES)) {
        gs_bridges_exclude(fleet->bridges, from);
        return;
    }
    uint64_t words[2];
    memcpy(words, data, PERIODIC_GREETING_BYTES);
    gs_bridges_hear(fleet->bridges, &fleet->around, from, words[0]);
    gs_periodic_of(fleet)->is_stale |= fleet->bridges->is_stale;
    /* A board that has dropped this one sends no more weights, so it must not pass for the way to a teacher. */
    gs_periodic_neighbour_t *neighbour = gs_periodic_find(fleet, from);
    if (neighbour && neighbour->has_told && gs_bridges_bit(fleet->id) & ~words[1]) {
        periodic_reset_neighbour(fleet, neighbour, from);
        gs_periodic_of(fleet)->is_stale = true;
    }
}

/* --- starting --------------------------------------------------------------------------------------------------- */

void gs_periodic_open_radio(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    pacer->ask_after_ms = PERIODIC_ASK_MS;
    if (fleet->config->policy == GS_POLICY_LOCAL) {
        return;
    }
    gs_topic_open(&pacer->topic, fleet->gossip, GS_TOPIC_LEARNER, &teachers_topic, fleet);
    if (!fleet->fleet.links && fleet->fleet.peers >= 2 && fleet->config->mtu >= PERIODIC_BRIDGES_MTU) {
        fleet->bridges = &pacer->bridges;
    }
}
