#include "gs_periodic.h"

#define PERIODIC_CHECK_MS 5000u /* between two looks at who is still there */
#define PERIODIC_RELAY_EVIDENCE 0.0625f

/* --- starting --------------------------------------------------------------------------------------------------- */

static bool periodic_list_parts(const gs_config_t *config, const gs_learning_t *learning, size_t *parts)
{
    const size_t classes = config->model.classes;
    (void)learning;
    parts[0] = sizeof(gs_periodic_t) + config->peers_max * (sizeof(gs_periodic_neighbour_t) + classes) + classes;
    parts[1] = gs_fleet_frame_bytes(config);
    return true;
}

static void periodic_place(gs_fleet_t *fleet, void *const *at, gs_log_owner_t *log)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    const gs_config_t *config = fleet->config;
    (void)log;
    pacer->frame = at[1];
    pacer->hops = memset(pacer->neighbours + config->peers_max, GS_PERIODIC_NEVER, config->model.classes);
    for (uint32_t i = 0; i < config->peers_max; ++i) {
        pacer->neighbours[i].hops = pacer->hops + (i + 1) * config->model.classes;
    }
}

static void periodic_on_record(gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len)
{
    if (kind == GS_RECORD_TAUGHT && len == sizeof(gs_periodic_taught_t)) {
        memcpy(&gs_periodic_of(fleet)->taught, data, len);
    }
}

static bool periodic_needs_record(const gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len)
{
    return kind == GS_RECORD_TAUGHT && len == sizeof(gs_periodic_taught_t) &&
           !memcmp(&gs_periodic_of(fleet)->taught, data, len);
}

static void periodic_add_missing(gs_fleet_t *fleet)
{
    gs_network_add_missing(fleet, GS_RECORD_TAUGHT, &gs_periodic_of(fleet)->taught, sizeof(gs_periodic_taught_t));
}

static void periodic_open(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    if (pacer->taught.model != fleet->fleet.model) {
        pacer->taught.model = fleet->fleet.model;
        /* Given weights, and those of older firmware, may know any class. */
        memset(pacer->taught.classes, fleet->learned.rounds ? 0xFF : 0, GS_CLASS_SET_BYTES);
    }
    /* A board whose weights start anew learns from its stored samples at once. */
    fleet->had = fleet->round && fleet->learned.rounds ? fleet->last_number : 0;
    fleet->began_ms = gs_fleet_now(fleet);
    pacer->opened_ms = fleet->began_ms;
    pacer->is_stale = true;
    gs_periodic_open_radio(fleet);
}

/* --- extra rounds ----------------------------------------------------------------------------------------------- */

void gs_periodic_hurry(gs_periodic_t *pacer, uint8_t rounds)
{
    pacer->extra_rounds = rounds > pacer->extra_rounds ? rounds : pacer->extra_rounds;
}

static void periodic_see_news(gs_periodic_t *pacer)
{
    gs_periodic_hurry(pacer, GS_PERIODIC_EXTRA_ROUNDS);
    pacer->restarts_rate = true;
    pacer->has_unsaved_news = true;
}

/* A class whose only lesson was undone has no teacher, but must not keep what it has taken from the others. */
void gs_periodic_see_undo(gs_periodic_t *pacer)
{
    periodic_see_news(pacer);
    pacer->contests = true;
    pacer->tells_undo = true;
    gs_topic_tell_neighbours(&pacer->topic);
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
    const gs_periodic_t *pacer = gs_periodic_of(fleet);
    uint8_t least = gs_set_has(pacer->taught.classes, label) ? GS_PERIODIC_GONE : GS_PERIODIC_NEVER;
    for (uint32_t i = 0; i < fleet->config->peers_max; ++i) {
        const gs_periodic_neighbour_t *neighbour = &pacer->neighbours[i];
        if (neighbour->is_used && neighbour->hops[label] < least && gs_around_has(&fleet->around, neighbour->id)) {
            least =
                neighbour->hops[label] < GS_PERIODIC_GONE ? (uint8_t)(neighbour->hops[label] + 1) : GS_PERIODIC_GONE;
        }
    }
    return least;
}

/* Count the classes whose nearest teacher is at most so far away. */
static uint32_t periodic_classes_within(const gs_fleet_t *fleet, uint32_t hops)
{
    uint32_t count = 0;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        count += gs_periodic_of(fleet)->hops[label] <= hops;
    }
    return count;
}

/* Whether a class that had no teacher has got one. After a start, a board merely hears of all teachers again. */
static bool periodic_is_news(const gs_fleet_t *fleet, uint32_t label, uint8_t hops)
{
    const gs_periodic_t *pacer = gs_periodic_of(fleet);
    const bool is_lesson = hops == 0 && pacer->hops[label] == GS_PERIODIC_GONE;
    return hops < GS_PERIODIC_GONE && pacer->hops[label] >= GS_PERIODIC_GONE &&
           (is_lesson || !gs_set_has(pacer->taught.classes, label) ||
            gs_fleet_since(fleet, pacer->opened_ms) > 2 * GS_HERE_MS);
}

static void periodic_find_hops(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    gs_periodic_taught_t taught = pacer->taught;
    uint8_t own[GS_CLASS_SET_BYTES] = {0};
    bool has_news = false;
    gs_periodic_list_neighbours(fleet);
    periodic_find_own(&fleet->keep, own);
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        const uint8_t hops = gs_set_has(own, label) ? 0 : periodic_hops_by_neighbours(fleet, label);
        if (periodic_is_news(fleet, label, hops)) {
            has_news = true;
            pacer->contests |= !gs_set_has(taught.classes, label) && gs_periodic_knows(fleet);
        }
        if (hops != GS_PERIODIC_NEVER) {
            gs_set_add(taught.classes, label);
        }
        pacer->hops[label] = hops;
    }
    gs_network_store(fleet, GS_RECORD_TAUGHT, &pacer->taught, &taught, sizeof taught);
    if (has_news && periodic_classes_within(fleet, GS_PERIODIC_GONE) > 1) {
        periodic_see_news(pacer);
    }
    pacer->checked_ms = gs_fleet_now(fleet);
    pacer->is_stale = false;
}

static bool periodic_see_wish(gs_fleet_t *fleet, const gs_wish_t *wish)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    pacer->is_stale = true;
    if (wish->label == GS_WISH_REMOVAL && gs_periodic_knows(fleet) && periodic_classes_within(fleet, 0) > 0) {
        gs_periodic_see_undo(pacer);
    }
    return true;
}

/* Whether a neighbour has asked for weights, or is farther than this board from the teachers of some class. */
static bool periodic_is_downstream(const gs_fleet_t *fleet, const gs_periodic_neighbour_t *neighbour)
{
    bool is_farther = false;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        is_farther |= neighbour->hops[label] > gs_periodic_of(fleet)->hops[label];
    }
    return is_farther || neighbour->owed > 0;
}

/* A model that has never seen the background would predict it for no window, so no board would ever sample it. */
static bool periodic_lacks_background(const gs_fleet_t *fleet)
{
    return fleet->fleet.has_background && gs_periodic_of(fleet)->hops[fleet->fleet.background] == GS_PERIODIC_NEVER;
}

/* Training needs a second class to tell the own one from. */
static bool periodic_teaches(const gs_fleet_t *fleet)
{
    const uint32_t reach = gs_periodic_of(fleet)->contests ? GS_PERIODIC_GONE : GS_PERIODIC_GONE - 1;
    const uint32_t own = periodic_classes_within(fleet, 0);
    return own > 1 || (own == 1 && periodic_classes_within(fleet, reach) > 1 && !periodic_lacks_background(fleet));
}

static gs_plan_t periodic_plan(const gs_fleet_t *fleet)
{
    const gs_periodic_t *pacer = gs_periodic_of(fleet);
    gs_plan_t plan = {.flags =
                          (pacer->restarts_rate ? GS_PLAN_NEW_RATE : 0u) | (pacer->contests ? GS_PLAN_CONTESTS : 0u),
                      .evidence = 1.0f};
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        if (pacer->hops[label] == GS_PERIODIC_GONE) {
            gs_set_add(plan.spared, label);
        }
    }
    if (periodic_teaches(fleet)) {
        plan.flags |= GS_PLAN_TEACHES;
    } else if (gs_periodic_knows(fleet)) {
        plan.flags |= GS_PLAN_RELAYS;
        plan.evidence = PERIODIC_RELAY_EVIDENCE;
        for (uint32_t place = 0; place < fleet->peers_count; ++place) {
            if (!periodic_is_downstream(fleet, gs_periodic_find(fleet, fleet->peers[1 + place]))) {
                gs_set_add(plan.skipped, place);
            }
        }
    }
    return plan;
}

static void periodic_begin_round(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    const gs_plan_t plan = periodic_plan(fleet);
    bool has_work = fleet->keep.count > 0 || fleet->node.counters[GS_METRIC_FRAMES_RECEIVED] > 0;
    for (uint32_t place = 0; place < fleet->peers_count; ++place) {
        gs_periodic_neighbour_t *neighbour = gs_periodic_find(fleet, fleet->peers[1 + place]);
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
    pacer->tells_undo &= pacer->extra_rounds > GS_PERIODIC_EXTRA_ROUNDS * 3 / 4;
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
    return gs_periodic_knows(fleet) || has_received || is_pioneer;
}

static void periodic_between_rounds(gs_fleet_t *fleet)
{
    const gs_periodic_t *pacer = gs_periodic_of(fleet);
    const uint32_t waited_ms = gs_fleet_since(fleet, fleet->began_ms);
    const bool is_due = fleet->keep.newest - fleet->had >= fleet->fleet.round_new ||
                        waited_ms >= 1000 * fleet->fleet.round_every_s ||
                        (pacer->extra_rounds > 0 && waited_ms >= GS_PERIODIC_EXTRA_MS && periodic_can_hurry(fleet));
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
    const bool ends_news = gs_periodic_of(fleet)->has_unsaved_news && gs_periodic_of(fleet)->extra_rounds == 0;
    return is_early || ends_news || !fleet->has_saved || gs_fleet_since(fleet, fleet->saved_ms) >= GS_PERIODIC_SAVE_MS;
}

static void periodic_end_round(gs_fleet_t *fleet)
{
    gs_periodic_t *pacer = gs_periodic_of(fleet);
    pacer->has_unsaved_news &= pacer->extra_rounds > 0;
    pacer->is_stale = true; /* The node takes no new peers during a round. */
}

const gs_pacer_t gs_pacer_periodic = {.list_parts = periodic_list_parts,
                                      .place = periodic_place,
                                      .on_record = periodic_on_record,
                                      .needs_record = periodic_needs_record,
                                      .add_missing = periodic_add_missing,
                                      .open = periodic_open,
                                      .hear = gs_periodic_hear,
                                      .meet = gs_periodic_meet,
                                      .send = gs_periodic_send,
                                      .see_wish = periodic_see_wish,
                                      .tend = gs_periodic_tend,
                                      .between_rounds = periodic_between_rounds,
                                      .merge = gs_answers_merge,
                                      .wants_checkpoint = periodic_wants_checkpoint,
                                      .end_round = periodic_end_round};
