/* The pacer of a network without bursts (SPEC.md 15.6). A round begins after some samples or some time, and a few extra
   rounds follow a new class, an undo or a newcomer's request.

   Neighbours tell each other how many hops away the nearest teacher of each class is. So an untaught board relays weights
   only away from their teachers, who would otherwise be held back by their own echo, and training spares the classes whose
   teachers have gone. */
#include "gs_crc.h"
#include "gs_learner_network.h"
#include "gs_seal.h"

#ifdef GS_PARTS /* a part of gs_pilot.c */

#define PERIODIC_SAVE_MS 600000u
#define PERIODIC_EXTRA_MS 2000u   /* between extra rounds */
#define PERIODIC_EXTRA_ROUNDS 16u /* for a new class or an undo, and to pass on a model in parts */
#define PERIODIC_CHECK_MS 5000u   /* between two looks at who is still there */
#define PERIODIC_ASK_MS 3000u     /* before a board without weights first asks for them */
#define PERIODIC_FAVOURS 8u /* requests that are granted per PERIODIC_SAVE_MS, lest a restart loop keep a board busy */
#define PERIODIC_GONE 32u   /* hops: the class was taught, but no teacher of it is left */
#define PERIODIC_NEVER 255u
#define PERIODIC_RELAY_EVIDENCE 0.0625f
#define PERIODIC_SLICE 24u /* classes in one message, which then fits the smallest frame */

/* The flags of TEACHERS. */
enum {
    PERIODIC_KNOWS = 1,   /* The sender has weights. */
    PERIODIC_ASKS = 2,    /* It asks for some. */
    PERIODIC_WONDERS = 4, /* It has had no TEACHERS from the receiver. */
    PERIODIC_UNDONE = 8,  /* A lesson has just been undone somewhere. */
};

typedef struct {
    uint8_t *hops; /* [classes] */
    uint32_t first_shared_ms;
    uint16_t id;
    bool is_used;
    bool has_shared;
    bool has_told; /* It has sent TEACHERS, which firmware before release 0.9.0 never does. */
    bool knows;
    bool must_ask; /* The next TEACHERS to it asks for weights. */
    uint8_t owed;  /* rounds in which it gets weights because it asked */
} periodic_neighbour_t;

/* The record of the classes that the fleet has ever been taught. */
typedef struct {
    uint32_t model;
    uint8_t classes[GS_CLASS_SET_BYTES];
} periodic_taught_t;

typedef struct {
    periodic_taught_t taught;
    gs_topic_t topic; /* It stays closed with the policy `local`. */
    uint8_t *hops;    /* [classes]: this board's own */
    uint32_t opened_ms;
    uint32_t checked_ms;
    uint32_t asked_ms;
    uint32_t ask_after_ms;
    uint32_t favours_ms;
    uint8_t favours;
    uint8_t extra_rounds;
    bool is_stale; /* `hops` must be computed again */
    bool restarts_rate;
    bool contests;
    bool tells_undo;
    bool has_unsaved_news;
    periodic_neighbour_t neighbours[]; /* [peers_max]; all hops follow */
} periodic_t;

static periodic_t *periodic_of(const gs_fleet_t *fleet)
{
    return gs_network_of(fleet)->pacer;
}

static size_t periodic_bytes(const gs_config_t *config, const gs_learning_t *learning)
{
    const size_t classes = config->model.classes;
    (void)learning;
    return sizeof(periodic_t) + config->peers_max * (sizeof(periodic_neighbour_t) + classes) + classes;
}

static void periodic_place(gs_fleet_t *fleet, gs_log_owner_t *log)
{
    periodic_t *pacer = periodic_of(fleet);
    const gs_config_t *config = fleet->config;
    (void)log;
    pacer->hops = memset(pacer->neighbours + config->peers_max, PERIODIC_NEVER, config->model.classes);
    for (uint32_t i = 0; i < config->peers_max; ++i) {
        pacer->neighbours[i].hops = pacer->hops + (i + 1) * config->model.classes;
    }
}

static void periodic_on_record(gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len)
{
    if (kind == GS_RECORD_TAUGHT && len == sizeof(periodic_taught_t)) {
        memcpy(&periodic_of(fleet)->taught, data, len);
    }
}

static bool periodic_needs_record(const gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len)
{
    return kind == GS_RECORD_TAUGHT && len == sizeof(periodic_taught_t) &&
           !memcmp(&periodic_of(fleet)->taught, data, len);
}

/* --- neighbours ------------------------------------------------------------------------------------------------- */

static periodic_neighbour_t *periodic_find(const gs_fleet_t *fleet, uint16_t id)
{
    for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
        periodic_neighbour_t *neighbour = &periodic_of(fleet)->neighbours[i];
        if (neighbour->is_used && neighbour->id == id) {
            return neighbour;
        }
    }
    return NULL;
}

/* Give each neighbour a slot, and tell the node about them if it is between rounds. */
static void periodic_list_neighbours(gs_fleet_t *fleet)
{
    periodic_t *pacer = periodic_of(fleet);
    uint16_t ids[GS_FLEET_PEERS_MAX];
    const uint32_t count = gs_fleet_neighbours(fleet, ids);
    for (uint32_t slot = 0; slot < fleet->config->peers_max; ++slot) {
        bool stays = false;
        for (uint32_t i = 0; i < count; ++i) {
            stays |= ids[i] == pacer->neighbours[slot].id;
        }
        pacer->neighbours[slot].is_used &= stays;
    }
    periodic_neighbour_t *vacant = pacer->neighbours;
    for (uint32_t i = 0; i < count; ++i) {
        if (!periodic_find(fleet, ids[i])) {
            while (vacant->is_used) {
                ++vacant;
            }
            *vacant = (periodic_neighbour_t){.hops = vacant->hops, .id = ids[i], .is_used = true};
            memset(vacant->hops, PERIODIC_NEVER, fleet->config->model.classes);
        }
    }
    if (!gs_network_is_in_round(fleet)) {
        gs_fleet_set_peers(fleet, ids, count);
    }
}

static void periodic_meet(gs_fleet_t *fleet, uint16_t board)
{
    (void)board;
    periodic_list_neighbours(fleet);
    periodic_of(fleet)->is_stale = true;
}

static void periodic_hurry(periodic_t *pacer, uint8_t rounds)
{
    pacer->extra_rounds = rounds > pacer->extra_rounds ? rounds : pacer->extra_rounds;
}

static void periodic_see_news(periodic_t *pacer)
{
    periodic_hurry(pacer, PERIODIC_EXTRA_ROUNDS);
    pacer->restarts_rate = true;
    pacer->has_unsaved_news = true;
}

/* A class whose only lesson was undone has no teacher, but must not keep what it has taken from the others. */
static void periodic_see_undo(periodic_t *pacer)
{
    periodic_see_news(pacer);
    pacer->contests = true;
    pacer->tells_undo = true;
    gs_topic_tell_neighbours(&pacer->topic);
}

/* The rounds in which a whole model reaches a neighbour. */
static uint8_t periodic_passing_rounds(const gs_fleet_t *fleet)
{
    return fleet->node.facts.values < fleet->config->model.parameters ? PERIODIC_EXTRA_ROUNDS : 1;
}

/* Given weights answer from the start, but they are not yet what the fleet has learned. */
static bool periodic_knows(const gs_fleet_t *fleet)
{
    return fleet->learned.rounds > 0 && fleet->round > 0;
}

/* Count a neighbour's request for extra rounds; returns whether it is granted. */
static bool periodic_grant(gs_fleet_t *fleet)
{
    periodic_t *pacer = periodic_of(fleet);
    if (gs_fleet_since(fleet, pacer->favours_ms) >= PERIODIC_SAVE_MS) {
        pacer->favours_ms = gs_fleet_now(fleet);
        pacer->favours = 0;
    }
    if (pacer->favours == PERIODIC_FAVOURS) {
        return false;
    }
    ++pacer->favours;
    return true;
}

static void periodic_hear_flags(gs_fleet_t *fleet, periodic_neighbour_t *neighbour, uint8_t flags)
{
    periodic_t *pacer = periodic_of(fleet);
    neighbour->knows = flags & PERIODIC_KNOWS;
    if (flags & PERIODIC_WONDERS) {
        gs_topic_tell_neighbour(&pacer->topic, neighbour->id);
    }
    if (flags & PERIODIC_ASKS && periodic_knows(fleet)) {
        neighbour->owed = periodic_passing_rounds(fleet);
        if (periodic_grant(fleet)) {
            periodic_hurry(pacer, neighbour->owed);
        }
    }
    /* An undo is told in the first quarter of its rounds, so its echo is over before the second half. */
    if (flags & PERIODIC_UNDONE && pacer->extra_rounds < PERIODIC_EXTRA_ROUNDS / 2 && periodic_grant(fleet)) {
        periodic_see_undo(pacer);
    }
}

static void periodic_hear_teachers(gs_fleet_t *fleet, periodic_neighbour_t *neighbour, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    if (gs_wire_parse(&frame, bytes, len, &fleet->key) || frame.dst != fleet->id || frame.len < 2 ||
        frame.payload[1] + frame.len - 2 > fleet->config->model.classes) {
        return;
    }
    memcpy(neighbour->hops + frame.payload[1], frame.payload + 2, frame.len - 2);
    neighbour->has_told = true;
    periodic_of(fleet)->is_stale = true;
    if (frame.payload[1] == 0) {
        periodic_hear_flags(fleet, neighbour, frame.payload[0]);
    }
}

static bool periodic_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    periodic_neighbour_t *neighbour = periodic_find(fleet, gs_load_u16(bytes + 4));
    if (bytes[1] == GS_MESSAGE_TEACHERS) {
        if (neighbour) {
            periodic_hear_teachers(fleet, neighbour, bytes, len);
        }
        return false; /* It may be a replay, so it shows nothing about where its sender is. */
    }
    if (!gs_network_hear(fleet, bytes, len)) {
        return false;
    }
    if (neighbour && !neighbour->has_shared) {
        neighbour->has_shared = true;
        neighbour->first_shared_ms = gs_fleet_now(fleet);
        if (!neighbour->has_told) {
            gs_topic_tell_neighbour(&periodic_of(fleet)->topic, neighbour->id);
        }
    }
    const bool ends_message = gs_load_u16(bytes + 16) + 1u == gs_load_u16(bytes + 18);
    if (ends_message && !periodic_knows(fleet) && !gs_network_is_in_round(fleet)) {
        periodic_hurry(periodic_of(fleet), periodic_passing_rounds(fleet));
    }
    return true;
}

static void periodic_send(gs_fleet_t *fleet, const uint8_t *frame, size_t len)
{
    fleet->port.send(fleet->port.ctx, frame, len);
}

static uint8_t periodic_flags_for(const gs_fleet_t *fleet, const periodic_neighbour_t *neighbour)
{
    return (uint8_t)((periodic_knows(fleet) ? PERIODIC_KNOWS : 0) | (neighbour->must_ask ? PERIODIC_ASKS : 0) |
                     (neighbour->has_told ? 0 : PERIODIC_WONDERS) |
                     (periodic_of(fleet)->tells_undo ? PERIODIC_UNDONE : 0));
}

static size_t periodic_tell(void *owner, uint16_t to)
{
    gs_fleet_t *fleet = owner;
    periodic_neighbour_t *neighbour = periodic_find(fleet, to);
    if (!neighbour || periodic_of(fleet)->is_stale) {
        return 0;
    }
    const uint8_t flags = periodic_flags_for(fleet, neighbour);
    size_t bytes = 0;
    neighbour->must_ask = false;
    /* Firmware that does not know the type drops this round as stale, without reporting a trouble. */
    const gs_frame_t way = {.type = GS_MESSAGE_TEACHERS, .src = fleet->id, .dst = to, .round = UINT32_MAX};
    const uint32_t classes = fleet->config->model.classes;
    for (uint32_t first = 0; first < classes; first += PERIODIC_SLICE) {
        uint8_t payload[2 + PERIODIC_SLICE] = {flags, (uint8_t)first};
        uint8_t packed[GS_HEADER_BYTES + sizeof payload + GS_TAG_BYTES];
        const uint32_t count = classes - first < PERIODIC_SLICE ? classes - first : PERIODIC_SLICE;
        memcpy(payload + 2, periodic_of(fleet)->hops + first, count);
        gs_seal_send(fleet, way, payload, 2 + count, packed);
        bytes += GS_HEADER_BYTES + 2 + count + GS_TAG_BYTES;
    }
    return bytes;
}

/* Each board has distances of its own, so there is no digest to compare and no answer. */
static const gs_topic_kind_t teachers_topic = {
    .tell = periodic_tell,
    .lead_ms = 100,
    .pace = {.first_ms = PERIODIC_EXTRA_MS, .longest_ms = PERIODIC_EXTRA_MS, .repeats = 1},
    .check_ms = GS_GONE_MS,
    .blind_tells = 3};

static void periodic_open(gs_fleet_t *fleet)
{
    periodic_t *pacer = periodic_of(fleet);
    if (pacer->taught.model != fleet->fleet.model) {
        pacer->taught.model = fleet->fleet.model;
        /* Given weights, and those of older firmware, may know any class. */
        memset(pacer->taught.classes, fleet->learned.rounds ? 0xFF : 0, GS_CLASS_SET_BYTES);
    }
    /* A board whose weights start anew learns from its stored samples at once. */
    fleet->had = fleet->round && fleet->learned.rounds ? fleet->last_number : 0;
    fleet->began_ms = gs_fleet_now(fleet);
    pacer->opened_ms = fleet->began_ms;
    pacer->ask_after_ms = PERIODIC_ASK_MS;
    pacer->is_stale = true;
    if (fleet->config->policy != GS_POLICY_LOCAL) {
        gs_topic_open(&pacer->topic, fleet->gossip, GS_TOPIC_LEARNER, &teachers_topic, fleet);
    }
}

/* A board without weights asks at growing intervals, once it has heard that there are some. */
static bool periodic_must_ask(gs_fleet_t *fleet)
{
    periodic_t *pacer = periodic_of(fleet);
    bool is_offered = fleet->is_new;
    for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
        is_offered |= pacer->neighbours[i].is_used && pacer->neighbours[i].knows;
    }
    if (!is_offered || periodic_knows(fleet)) {
        pacer->asked_ms = gs_fleet_now(fleet);
    }
    return gs_fleet_since(fleet, pacer->asked_ms) >= pacer->ask_after_ms;
}

static bool periodic_tend(gs_fleet_t *fleet)
{
    periodic_t *pacer = periodic_of(fleet);
    if (periodic_must_ask(fleet)) {
        for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
            pacer->neighbours[i].must_ask = true;
        }
        gs_topic_tell_neighbours(&pacer->topic);
        pacer->asked_ms = gs_fleet_now(fleet);
        pacer->ask_after_ms += pacer->ask_after_ms < GS_GONE_MS ? pacer->ask_after_ms : 0;
    }
    if (fleet->config->policy != GS_POLICY_LOCAL) {
        gs_topic_update(&pacer->topic, gs_crc32(periodic_knows(fleet), pacer->hops, fleet->config->model.classes));
    }
    return true;
}

/* --- rounds ----------------------------------------------------------------------------------------------------- */

/* Find the classes that this board trains on. A board that has only seen the background teaches none. */
static void periodic_find_own(const gs_keep_t *keep, uint8_t classes[GS_CLASS_SET_BYTES])
{
    bool is_taught = false;
    for (uint32_t place = 0; place < keep->count; ++place) {
        is_taught |= keep->quiet[place] != GS_BY_NOBODY;
    }
    for (uint32_t place = 0; is_taught && place < keep->count; ++place) {
        if (!keep->held_out[place]) {
            gs_set_add(classes, keep->labels[place]);
        }
    }
}

static uint8_t periodic_hops_by_neighbours(const gs_fleet_t *fleet, uint32_t label)
{
    const periodic_t *pacer = periodic_of(fleet);
    uint8_t least = gs_set_has(pacer->taught.classes, label) ? PERIODIC_GONE : PERIODIC_NEVER;
    for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
        const periodic_neighbour_t *neighbour = &pacer->neighbours[i];
        if (neighbour->is_used && neighbour->hops[label] < least && gs_around_has(&fleet->around, neighbour->id)) {
            least = neighbour->hops[label] < PERIODIC_GONE ? (uint8_t)(neighbour->hops[label] + 1) : PERIODIC_GONE;
        }
    }
    return least;
}

/* A neighbour that shares weights and does not answer TEACHERS has older firmware, which shares only if it teaches. */
static void periodic_find_older_teachers(gs_fleet_t *fleet)
{
    for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
        const periodic_neighbour_t *neighbour = &periodic_of(fleet)->neighbours[i];
        if (neighbour->has_shared && !neighbour->has_told &&
            gs_fleet_since(fleet, neighbour->first_shared_ms) >= PERIODIC_CHECK_MS) {
            memset(neighbour->hops, 0, fleet->config->model.classes);
        }
    }
}

/* Count the classes whose nearest teacher is at most so far away. */
static uint32_t periodic_classes_within(const gs_fleet_t *fleet, uint32_t hops)
{
    uint32_t count = 0;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        count += periodic_of(fleet)->hops[label] <= hops;
    }
    return count;
}

/* Whether a class that had no teacher has got one. After a start, a board merely hears of all teachers again. */
static bool periodic_is_news(const gs_fleet_t *fleet, uint32_t label, uint8_t hops)
{
    const periodic_t *pacer = periodic_of(fleet);
    const bool is_lesson = hops == 0 && pacer->hops[label] == PERIODIC_GONE;
    return hops < PERIODIC_GONE && pacer->hops[label] >= PERIODIC_GONE &&
           (is_lesson || !gs_set_has(pacer->taught.classes, label) ||
            gs_fleet_since(fleet, pacer->opened_ms) > 2 * GS_HERE_MS);
}

static void periodic_find_hops(gs_fleet_t *fleet)
{
    periodic_t *pacer = periodic_of(fleet);
    periodic_taught_t taught = pacer->taught;
    uint8_t own[GS_CLASS_SET_BYTES] = {0};
    bool has_news = false;
    periodic_list_neighbours(fleet);
    periodic_find_older_teachers(fleet);
    periodic_find_own(&fleet->keep, own);
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        const uint8_t hops = gs_set_has(own, label) ? 0 : periodic_hops_by_neighbours(fleet, label);
        if (periodic_is_news(fleet, label, hops)) {
            has_news = true;
            pacer->contests |= !gs_set_has(taught.classes, label) && periodic_knows(fleet);
        }
        if (hops != PERIODIC_NEVER) {
            gs_set_add(taught.classes, label);
        }
        pacer->hops[label] = hops;
    }
    gs_network_store(fleet, GS_RECORD_TAUGHT, &pacer->taught, &taught, sizeof taught);
    if (has_news && periodic_classes_within(fleet, PERIODIC_GONE) > 1) {
        periodic_see_news(pacer);
    }
    pacer->checked_ms = gs_fleet_now(fleet);
    pacer->is_stale = false;
}

static bool periodic_see_wish(gs_fleet_t *fleet, const gs_wish_t *wish)
{
    periodic_t *pacer = periodic_of(fleet);
    pacer->is_stale = true;
    if (wish->label == GS_WISH_REMOVAL && periodic_knows(fleet) && periodic_classes_within(fleet, 0) > 0) {
        periodic_see_undo(pacer);
    }
    return true;
}

/* Whether a neighbour has asked for weights, or is farther than this board from the teachers of some class. */
static bool periodic_is_downstream(const gs_fleet_t *fleet, const periodic_neighbour_t *neighbour)
{
    bool is_farther = false;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        is_farther |= neighbour->hops[label] > periodic_of(fleet)->hops[label];
    }
    return is_farther || neighbour->owed > 0;
}

/* A model that has never seen the background would predict it for no window, so no board would ever sample it. */
static bool periodic_lacks_background(const gs_fleet_t *fleet)
{
    return fleet->fleet.has_background && periodic_of(fleet)->hops[fleet->fleet.background] == PERIODIC_NEVER;
}

/* Training needs a second class to tell the own one from. */
static bool periodic_teaches(const gs_fleet_t *fleet)
{
    const uint32_t reach = periodic_of(fleet)->contests ? PERIODIC_GONE : PERIODIC_GONE - 1;
    const uint32_t own = periodic_classes_within(fleet, 0);
    return own > 1 || (own == 1 && periodic_classes_within(fleet, reach) > 1 && !periodic_lacks_background(fleet));
}

static gs_plan_t periodic_plan(const gs_fleet_t *fleet)
{
    const periodic_t *pacer = periodic_of(fleet);
    gs_plan_t plan = {.flags =
                          (pacer->restarts_rate ? GS_PLAN_NEW_RATE : 0u) | (pacer->contests ? GS_PLAN_CONTESTS : 0u),
                      .evidence = 1.0f};
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        if (pacer->hops[label] == PERIODIC_GONE) {
            gs_set_add(plan.spared, label);
        }
    }
    if (periodic_teaches(fleet)) {
        plan.flags |= GS_PLAN_TEACHES;
    } else if (periodic_knows(fleet)) {
        plan.flags |= GS_PLAN_RELAYS;
        plan.evidence = PERIODIC_RELAY_EVIDENCE;
        for (uint32_t place = 0; place < fleet->peers_count; ++place) {
            if (!periodic_is_downstream(fleet, periodic_find(fleet, fleet->peers[1 + place]))) {
                gs_set_add(plan.skipped, place);
            }
        }
    }
    return plan;
}

static void periodic_begin_round(gs_fleet_t *fleet)
{
    periodic_t *pacer = periodic_of(fleet);
    const gs_plan_t plan = periodic_plan(fleet);
    bool has_work = fleet->keep.count > 0 || fleet->node.counters[GS_METRIC_FRAMES_RECEIVED] > 0;
    for (uint32_t place = 0; place < fleet->peers_count; ++place) {
        periodic_neighbour_t *neighbour = periodic_find(fleet, fleet->peers[1 + place]);
        has_work |= gs_plan_has(&plan, GS_PLAN_RELAYS) && !gs_set_has(plan.skipped, place);
        if (neighbour->owed > 0) {
            --neighbour->owed;
        }
    }
    fleet->began_ms = gs_fleet_now(fleet);
    fleet->had = fleet->keep.newest;
    pacer->restarts_rate = false;
    if (pacer->extra_rounds > 0 && --pacer->extra_rounds == 0) {
        pacer->contests = false;
    }
    pacer->tells_undo &= pacer->extra_rounds > PERIODIC_EXTRA_ROUNDS * 3 / 4;
    if (!has_work || fleet->trouble & GS_TROUBLE_RULES) {
        return;
    }
    if (fleet->copy) { /* an author's `begin_round` may change the weights */
        gs_answers_hold(fleet);
    }
    if (gs_network_begin_round(fleet, &plan) && !fleet->copy) {
        gs_answers_hold(fleet);
    }
}

/* The extra rounds of a board without weights wait until some have come, unless it is among the fleet's first teachers. */
static bool periodic_can_hurry(const gs_fleet_t *fleet)
{
    const bool is_pioneer = !fleet->is_new && periodic_teaches(fleet) && !periodic_lacks_background(fleet);
    const bool has_received = fleet->node.counters[GS_METRIC_FRAMES_RECEIVED] > 0;
    return periodic_knows(fleet) || has_received || is_pioneer;
}

static void periodic_between_rounds(gs_fleet_t *fleet)
{
    const periodic_t *pacer = periodic_of(fleet);
    const uint32_t waited_ms = gs_fleet_since(fleet, fleet->began_ms);
    const bool is_due = fleet->keep.newest - fleet->had >= fleet->fleet.round_new ||
                        waited_ms >= 1000 * fleet->fleet.round_every_s ||
                        (pacer->extra_rounds > 0 && waited_ms >= PERIODIC_EXTRA_MS && periodic_can_hurry(fleet));
    if (is_due || pacer->is_stale || gs_fleet_since(fleet, pacer->checked_ms) >= PERIODIC_CHECK_MS) {
        periodic_find_hops(fleet);
    }
    if (is_due) {
        periodic_begin_round(fleet);
    }
}

/* The flash takes one checkpoint in ten minutes, and those after 1, 2, 4, 8, ... rounds: at first each has much that is new.
   It also takes the outcome of extra rounds, lest a power cut bring back a lesson that was undone. */
static bool periodic_wants_checkpoint(const gs_fleet_t *fleet)
{
    const bool is_early = ((fleet->round + 1) & fleet->round) == 0;
    const bool ends_news = periodic_of(fleet)->has_unsaved_news && periodic_of(fleet)->extra_rounds == 0;
    return is_early || ends_news || !fleet->has_saved || gs_fleet_since(fleet, fleet->saved_ms) >= PERIODIC_SAVE_MS;
}

static void periodic_end_round(gs_fleet_t *fleet)
{
    periodic_t *pacer = periodic_of(fleet);
    pacer->has_unsaved_news &= pacer->extra_rounds > 0;
    pacer->is_stale = true; /* The node takes no new peers during a round. */
}

const gs_pacer_t gs_pacer_periodic = {.bytes = periodic_bytes,
                                      .place = periodic_place,
                                      .on_record = periodic_on_record,
                                      .needs_record = periodic_needs_record,
                                      .open = periodic_open,
                                      .hear = periodic_hear,
                                      .meet = periodic_meet,
                                      .send = periodic_send,
                                      .see_wish = periodic_see_wish,
                                      .tend = periodic_tend,
                                      .between_rounds = periodic_between_rounds,
                                      .merge = gs_answers_merge,
                                      .wants_checkpoint = periodic_wants_checkpoint,
                                      .end_round = periodic_end_round};

#endif
