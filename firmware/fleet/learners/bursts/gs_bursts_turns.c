/* Which teachers train and broadcast in a round, while the others only merge what they overhear (SPEC.md 16.15).

   The airtime of a round thus does not grow with the fleet. A small fleet's teachers all have a turn in each round.

   Turns are drawn by systematic sampling (Madow, 1949). Each teacher has a stretch of a ring, which is longer if it has more
   samples, and evenly spaced pointers choose the speakers. From round to round, the pointers advance by the golden ratio of
   their spacing, so a teacher's turns are evenly spread too. Each board computes this alone. If two disagree about the
   teachers, a round merely has a speaker more or less. */
#include "gs_bursts.h"
#include "gs_node_internal.h"
#include "gs_own_rules.h"

#define TURNS_LISTENING 0.05f /* A listener's own weights count so much, which bounds the pull of a tiny teacher. */
#define TURNS_LISTENING_FAR \
    0.2f /* Across several hops, a listener hears only some speakers, and has to average over rounds. */
#define TURNS_INBOX_MS 150u /* The default inbox holds the packets of a little more airtime than this. */

/* --- whether there are turns ------------------------------------------------------------------------------------ */

bool gs_turns_suit_policy(const gs_fleet_t *fleet)
{
    if (gs_rules_are_policy(fleet->config)) {
        const gs_rules_class_t *rules = &fleet->port.rules->policy;
        return !rules->heard && !rules->needs_senders && !rules->forget_peers;
    }
    return fleet->config->policy != GS_POLICY_LOCAL;
}

bool gs_turns_sends_to_all(const gs_fleet_t *fleet)
{
    if (gs_rules_are_policy(fleet->config)) {
        return fleet->port.rules->policy.sends_to_all;
    }
    return fleet->config->policy == GS_POLICY_DPSGD || fleet->config->policy == GS_POLICY_TOPK;
}

static bool turns_are_declined(const gs_fleet_t *fleet)
{
    size_t bytes;
    return gs_config_block(fleet->config, GS_BLOCK_ADDRESSED, &bytes) != NULL;
}

/* A frame for one board is better addressed to it. Among a few teachers, other policies than Gist broadcast only what they
   would send to each of them anyway. */
bool gs_turns_are_broadcast(const gs_fleet_t *fleet, uint32_t teachers)
{
    const bool reaches_all = gs_turns_sends_to_all(fleet) && teachers <= fleet->fleet.peers + 1u;
    const uint32_t most_addressed = fleet->config->policy == GS_POLICY_GIST || reaches_all ? 2 : GS_AROUND_ALL;
    return teachers > most_addressed && gs_turns_suit_policy(fleet) && gs_routes_allow_broadcasts(fleet) &&
           !gs_bursts_of(fleet)->is_substitute && !turns_are_declined(fleet);
}

uint32_t gs_turns_speakers(const gs_fleet_t *fleet, uint32_t teachers)
{
    if (!gs_turns_are_broadcast(fleet, teachers) ||
        (teachers <= GS_AROUND_ALL && fleet->config->policy != GS_POLICY_GIST)) {
        return teachers;
    }
    /* Even a burst that cannot grow has about one turn for each teacher. */
    const uint32_t rounds = fleet->config->bursts.rounds;
    const uint32_t needed = gs_timing_can_split(fleet) ? 0 : (teachers + rounds - 1) / rounds;
    return gs_min_u32(teachers, needed > GS_BURST_SPEAKERS ? needed : GS_BURST_SPEAKERS);
}

void gs_turns_check_crowd(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint16_t others[GS_AROUND_MAX];
    const uint32_t teachers = 1 + gs_routes_list_teachers(fleet, others);
    if (bursts->has_warned_of_crowd || teachers <= GS_BURST_ADDRESSED_MAX || bursts->samples == 0) {
        return;
    }
    bursts->has_warned_of_crowd = true;
    if (teachers > GS_BURST_TEACHERS_MAX) {
        gs_owner_log(fleet,
                     "more than # boards have lessons, so bursts leave some out; teach fewer boards, `forget` some, or "
                     "split the fleet",
                     GS_BURST_TEACHERS_MAX, 0);
    } else if (turns_are_declined(fleet) || gs_turns_are_broadcast(fleet, teachers)) {
        bursts->has_warned_of_crowd = false;
    } else {
        gs_owner_log(fleet,
                     "# teachers learn slowly and less well, because fleet.links or the policy keeps them "
                     "from taking turns; teach at most # boards",
                     teachers, GS_BURST_ADDRESSED_MAX);
    }
}

/* --- the draw --------------------------------------------------------------------------------------------------- */

/* The teachers in the order of the ring, and the lengths of their stretches. */
typedef struct {
    uint16_t ids[GS_AROUND_MAX + 1];
    uint16_t lengths[GS_AROUND_MAX + 1];
    uint32_t count;
    uint32_t length; /* of the ring */
} turns_ring_t;

/* Each burst has another order, so that other teachers speak together. */
static uint32_t turns_key_of(const gs_fleet_t *fleet, uint16_t teacher)
{
    return gs_around_place_of(teacher) * (2 * gs_bursts_of(fleet)->joined * GS_GOLDEN_RATIO + 1);
}

static void turns_sort(const gs_fleet_t *fleet, turns_ring_t *ring)
{
    for (uint32_t i = 1; i < ring->count; ++i) {
        const uint16_t id = ring->ids[i];
        const uint32_t key = turns_key_of(fleet, id);
        uint32_t place = i;
        for (; place > 0 && turns_key_of(fleet, ring->ids[place - 1]) > key; --place) {
            ring->ids[place] = ring->ids[place - 1];
        }
        ring->ids[place] = id;
    }
}

static uint32_t turns_samples_of(const gs_fleet_t *fleet, uint16_t teacher)
{
    const gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    uint32_t samples = 0;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        samples += gs_tallies_weight(tallies, gs_tallies_of(tallies, label, teacher));
    }
    return gs_min_u32(samples, UINT16_MAX / 4);
}

/* Two thirds of the ring go by samples, and one third is shared equally. A teacher whose tallies have found no room counts
   as an average one. */
static void turns_measure(const gs_fleet_t *fleet, turns_ring_t *ring)
{
    uint32_t samples = 0;
    uint32_t counted = 0;
    for (uint32_t i = 0; i < ring->count; ++i) {
        ring->lengths[i] = (uint16_t)turns_samples_of(fleet, ring->ids[i]);
        samples += ring->lengths[i];
        counted += ring->lengths[i] > 0;
    }
    const uint32_t mean = counted ? samples / counted : 1;
    ring->length = 0;
    for (uint32_t i = 0; i < ring->count; ++i) {
        ring->lengths[i] = (uint16_t)(2 * (ring->lengths[i] ? ring->lengths[i] : mean) + mean);
        ring->length += ring->lengths[i];
    }
}

/* A board with corrections wants to speak in every round. Since all teachers may have some, it starts with a small chance of
   an extra turn, raises that after a quiet round, and halves it after a crowded one. */
static void turns_adapt_backoff(gs_burst_state_t *bursts, uint32_t teachers, uint32_t speakers)
{
    gs_turns_t *turns = &bursts->turns;
    if (turns->burst != bursts->joined) {
        turns->burst = bursts->joined;
        turns->backoff = teachers / 2;
    } else if (gs_roster_count(turns->heard) > 2 * speakers) {
        turns->backoff = gs_min_u32(2 * turns->backoff + 1, 2 * teachers);
    } else {
        turns->backoff -= (turns->backoff + 3) / 4;
    }
    turns->heard = 0;
}

static bool turns_has_extra(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t draw = (gs_around_place_of(fleet->id) + bursts->round) * GS_GOLDEN_RATIO;
    return gs_corrections_are_pending(fleet) && draw <= UINT32_MAX / (1 + bursts->turns.backoff);
}

uint64_t gs_turns_plan(gs_fleet_t *fleet, uint32_t skipped, gs_plan_t *plan)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_turns_t *turns = &bursts->turns;
    turns_ring_t ring;
    ring.count = gs_routes_list_teachers(fleet, ring.ids);
    ring.ids[ring.count++] = fleet->id;
    const uint32_t speakers = gs_turns_speakers(fleet, ring.count);
    turns->are_broadcast = gs_turns_are_broadcast(fleet, ring.count);
    turns->are_taken = speakers < ring.count;
    turns_adapt_backoff(bursts, ring.count, speakers);
    plan->flags |= turns->are_broadcast ? GS_PLAN_BROADCASTS : 0u;
    turns->speakers = speakers;
    turns->slot = 0;
    if (!turns->are_taken) {
        for (uint32_t i = 0; i < ring.count; ++i) {
            turns->slot += ring.ids[i] < fleet->id;
        }
        return UINT64_MAX;
    }
    turns_sort(fleet, &ring);
    turns_measure(fleet, &ring);
    /* With all stretches multiplied by the speakers, the pointers are one ring apart. */
    uint64_t others = 0;
    bool has_turn = true;
    for (uint32_t i = 0, from = 0; i < ring.count; from += speakers * ring.lengths[i++]) {
        const uint32_t length = gs_min_u32(speakers * ring.lengths[i], ring.length);
        bool is_drawn = false;
        for (uint32_t round = bursts->round - skipped; round <= bursts->round; ++round) {
            is_drawn |= gs_burst_plan_has_turn(round, ring.length, from, length);
        }
        if (ring.ids[i] != fleet->id) {
            others |= is_drawn ? gs_roster_of(ring.ids[i]) : 0;
            turns->slot += ring.ids[i] < fleet->id && gs_burst_plan_has_turn(bursts->round, ring.length, from, length);
        } else if (is_drawn) { /* A teacher that speaks seldom counts more when it does. */
            plan->evidence = plan->evidence * ((float)ring.length / (float)length);
        } else {
            has_turn = turns_has_extra(fleet);
        }
    }
    if (!has_turn) {
        plan->flags |= GS_PLAN_SILENT | GS_PLAN_ONLY_SHARES;
        plan->evidence = gs_routes_farthest(fleet) > 2 ? TURNS_LISTENING_FAR : TURNS_LISTENING;
    }
    return others;
}

/* --- the order within a round ----------------------------------------------------------------------------------- */

/* A board does not empty its inbox while it sends. So if the others' messages would not fit there, the speakers divide the
   round's airtime into slots. Returns the length of one, or 0 if all may send at once. */
static uint32_t turns_slot_ms(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t air_ms = gs_min_u32(gs_timing_air_ms(fleet), bursts->call.period_ms / bursts->split);
    const uint32_t slot_ms = air_ms / bursts->turns.speakers;
    return air_ms - slot_ms > TURNS_INBOX_MS ? slot_ms : 0;
}

/* The slots begin when training is over. A lesson does not wait for them, and neither does a newer burst. */
bool gs_turns_awaits_slot(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_node_t *node = &fleet->node;
    if (bursts->turns.slot == 0 || gs_plan_has(node->config.model.plan, GS_PLAN_SILENT) || fleet->wishes_count > 0 ||
        bursts->joined != bursts->call.number) {
        return false;
    }
    const uint32_t slot_ms = turns_slot_ms(fleet);
    const uint32_t training_ms = bursts->speed.training_ms * node->local_steps / fleet->config->local_steps;
    return slot_ms > 0 && !gs_timing_has_run_for(fleet, training_ms + bursts->turns.slot * slot_ms);
}

bool gs_turns_can_keep_slot(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t slot_ms = turns_slot_ms(fleet);
    return slot_ms > 0 && bursts->speed.training_ms + slot_ms <= bursts->call.period_ms / bursts->split;
}
