/* When a board calls a burst, and when it joins one (SPEC.md 16.5). */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define CALLS_CALM_MS 8000u        /* without news, before a burst is called */
#define CALLS_SPREAD_MS 2000u      /* likewise once the lessons have ended, so that only their tallies have to spread */
#define CALLS_TABLE_PAUSE_MS 3000u /* A table has ended after so long. */
#define CALLS_LEADER_MS 10000u /* for which boards wait for the leader's result, rather than fetch one after another */
#define CALLS_SUBSTITUTE_MS 20000u /* after a withdrawal, within which a running teacher would have called */
#define CALLS_REPEATS 3u           /* at most, for the same news */

gs_inputs_t gs_calls_inputs(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_census_t *census = &bursts->tallies.census;
    return (gs_inputs_t){fleet->port.is_visitor ? gs_visits_digest(census) : census->digest, census->withdrawals,
                         bursts->lessons};
}

bool gs_calls_has_same_inputs(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->inputs.digest == gs_calls_inputs(fleet).digest && bursts->inputs.lessons == bursts->lessons;
}

uint32_t gs_calls_checksum(const gs_fleet_t *fleet, gs_inputs_t inputs)
{
    return inputs.digest + inputs.lessons + fleet->config->image_crc;
}

static bool calls_can_teach(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->samples > 0 && (gs_bursts_has_lessons(fleet) || fleet->config->init == GS_INIT_GIVEN);
}

/* Whether the weights lack something that this board could add. */
static bool calls_is_left_out(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_result_t *result = &bursts->stored.result;
    if (fleet->port.is_visitor) {
        return calls_can_teach(fleet) && gs_visits_has_news(fleet);
    }
    return calls_can_teach(fleet) &&
           (bursts->stored.trained != gs_calls_checksum(fleet, gs_calls_inputs(fleet)) ||
            result->digest != bursts->tallies.census.digest || !(result->roster & gs_roster_of(fleet->id)));
}

static bool calls_has_given_up(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return gs_calls_has_same_inputs(fleet) && bursts->repeats >= CALLS_REPEATS;
}

static bool calls_is_wanted(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool is_under_way = gs_calls_has_same_inputs(fleet) && gs_bursts_is_member(bursts);
    return calls_is_left_out(fleet) && !is_under_way && !calls_has_given_up(fleet);
}

/* Report a board that has tried in vain, once no better result can be expected. */
void gs_calls_show_failure(gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool has_failed = calls_is_left_out(fleet) && calls_has_given_up(fleet);
    if (bursts->phase == GS_BURST_RESTING && !gs_bursts_expects_better(fleet, &bursts->stored.result) &&
        has_failed != ((fleet->shown.trouble & GS_TROUBLE_UNMERGED) != 0)) {
        gs_fleet_set_trouble(fleet, GS_TROUBLE_UNMERGED, has_failed);
    }
}

/* Whether this board can tell that the latest lessons have ended, because they were its own. */
static bool calls_has_ended_lessons(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t pause_ms = gs_fleet_since(fleet, bursts->taught_ms);
    const bool is_table = bursts->quick_samples > GS_CORRECTIONS_RUN_MAX;
    return fleet->visit.is_on ||
           (bursts->inputs.lessons != bursts->lessons && !bursts->is_withholding && pause_ms < GS_BURST_PATIENCE_MS &&
            pause_ms >= (is_table ? CALLS_TABLE_PAUSE_MS : CALLS_CALM_MS));
}

/* In a crowd, news takes longer to come, so only neighbours that agree show that none is under way. */
static bool calls_is_calm(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t quiet_ms = gs_fleet_since(fleet, bursts->news_ms);
    const bool is_settled = gs_topic_is_settled(&bursts->radio.topic);
    return quiet_ms >= (is_settled ? CALLS_CALM_MS : gs_gossip_stretch(fleet->gossip, CALLS_CALM_MS)) ||
           (calls_has_ended_lessons(fleet) && quiet_ms >= gs_gossip_stretch(fleet->gossip, CALLS_SPREAD_MS));
}

static uint64_t calls_expected_members(const gs_fleet_t *fleet)
{
    uint16_t teachers[GS_AROUND_MAX];
    uint64_t members = gs_roster_of(fleet->id);
    for (uint32_t left = gs_routes_list_teachers(fleet, teachers); left-- > 0;) {
        members |= gs_roster_of(teachers[left]);
    }
    return members;
}

static void calls_call(gs_fleet_t *fleet, bool is_substitute)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_news_disturb(fleet);
    bursts->is_substitute = is_substitute;
    gs_classes_count(fleet, is_substitute ? 0 : calls_expected_members(fleet));
    bursts->call = (gs_call_t){.number = bursts->call.number + 1,
                               .called_ms = gs_fleet_now(fleet),
                               .period_ms = gs_timing_period_ms(fleet),
                               .is_on = true,
                               .has_cut_short = bursts->call.is_on};
    gs_fleet_greet(fleet);
}

static bool calls_may_call(gs_fleet_t *fleet)
{
    return gs_spacing_allows(fleet) && gs_timing_shortest_ms(fleet) <= gs_visits_time_ms(fleet);
}

/* Only a member cuts a burst short, and only once in a row, so that steady lessons cannot keep results from coming. A fleet
   that has neither means nor trained weights to answer with needs a result first. */
static bool calls_may_cut_short(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool has_answers = fleet->config->bursts.has_means || fleet->config->init == GS_INIT_GIVEN ||
                             gs_bursts_is_trained(fleet, &bursts->stored.result);
    return bursts->phase == GS_BURST_TRAINING && !bursts->call.has_cut_short && has_answers;
}

void gs_calls_consider_calling(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_call_t *call = &bursts->call;
    const bool is_calm = calls_is_calm(fleet);
    const bool is_wanted = calls_is_wanted(fleet);
    /* A board that has to wait for the pace has come to rest too, so its restarts are no sign of a fault. */
    if (is_calm && !gs_bursts_is_member(bursts) && bursts->stored.unfinished > 0 &&
        (!is_wanted || !calls_may_call(fleet))) {
        gs_bursts_record_t record = bursts->stored;
        record.unfinished = 0;
        gs_bursts_store(fleet, &record);
    }
    if (!is_wanted) {
        bursts->content_ms = gs_fleet_now(fleet);
        return;
    }
    const bool is_time = call->is_on || gs_bursts_is_member(bursts)
                             ? is_calm && calls_may_cut_short(fleet)
                             : is_calm || gs_fleet_since(fleet, bursts->content_ms) >=
                                              gs_gossip_stretch(fleet->gossip, GS_BURST_PATIENCE_MS);
    const bool is_waiting = gs_calls_has_same_inputs(fleet) && gs_bursts_expects_better(fleet, &bursts->stored.result);
    /* A visitor has had no earlier chance to fetch the outlines that it is about to rehearse. */
    const bool is_fetching =
        bursts->phase == GS_BURST_FETCHING ||
        (fleet->port.is_visitor && is_calm && bursts->outlines.lacking && bursts->outlines.tries > 1);
    if (is_time && !is_waiting && !is_fetching && calls_may_call(fleet)) {
        calls_call(fleet, false);
    }
}

bool gs_bursts_expects_better(const gs_fleet_t *fleet, const gs_result_t *result)
{
    const gs_call_t *call = &gs_bursts_of(fleet)->call;
    const uint32_t stretched_ms = gs_gossip_stretch(fleet->gossip, CALLS_LEADER_MS);
    const uint32_t wait_ms =
        gs_bursts_are_overheard(fleet) ? gs_min_u32(stretched_ms, 2 * CALLS_LEADER_MS) : stretched_ms;
    return result->burst == call->number && result->rank < call->leader &&
           gs_fleet_since(fleet, call->called_ms) < gs_timing_length_ms(fleet) + wait_ms;
}

/* A board whose weights are older than the last burst catches up first, since it would pull the others back. Weights that
   were trained from the same means are close enough. */
static bool calls_can_join(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool is_close =
        fleet->config->bursts.has_means && bursts->stored.result.basis == bursts->tallies.census.basis;
    const bool is_behind =
        bursts->phase == GS_BURST_FETCHING && !is_close && bursts->handover.result.burst != bursts->stored.result.burst;
    return (calls_can_teach(fleet) || gs_routes_are_links(fleet)) && !is_behind && gs_visits_can_stay(fleet) &&
           !gs_timing_has_reached_step(fleet, (fleet->config->bursts.rounds + 3) / 4);
}

/* The longest period in the members' notices wins, so a slow chip gets the one that it would have called itself. A visitor's
   limit goes first. */
static void calls_ask_for_time(gs_fleet_t *fleet)
{
    gs_call_t *call = &gs_bursts_of(fleet)->call;
    const bool has_visitor =
        fleet->port.is_visitor || gs_around_count_hosts(&fleet->around) < gs_around_count_present(&fleet->around);
    if (gs_speed_is_slow(fleet) && !has_visitor && !gs_bursts_of(fleet)->is_substitute &&
        !gs_timing_has_reached_step(fleet, 0)) {
        gs_classes_count(fleet, calls_expected_members(fleet));
        const uint16_t period_ms = gs_timing_period_ms(fleet);
        call->period_ms = period_ms > call->period_ms ? period_ms : call->period_ms;
    }
}

static void calls_join(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_call_t *call = &bursts->call;
    if (bursts->phase != GS_BURST_TRAINING) {
        bursts->phase = GS_BURST_WAITING;
    }
    bursts->joined = call->number;
    bursts->round = 0;
    bursts->content_ms = gs_fleet_now(fleet);
    bursts->handover = (gs_handover_t){.refused_crc = bursts->handover.refused_crc};
    bursts->rank = fleet->id;
    for (uint32_t place = 0; place < fleet->keep.count; ++place) {
        bursts->rank += fleet->keep.quiet[place] == GS_BY_NOBODY ? 0 : 1u << 16;
    }
    call->leader = bursts->rank > call->leader ? bursts->rank : call->leader;
    call->roster |= bursts->is_substitute ? 0 : gs_roster_of(fleet->id);
    for (uint32_t i = 0; i < GS_CLASS_SET_BYTES; ++i) {
        call->classes[i] |= bursts->classes[i];
    }
    calls_ask_for_time(fleet);
    gs_bursts_note(fleet, GS_BURST_EVENT_JOINED, call->number);
}

/* Whether the result has learned from lessons that were withdrawn. One that was undone before its burst leaves no trace. */
static bool calls_has_stale_result(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_census_t *census = &bursts->tallies.census;
    if (!gs_bursts_is_trained(fleet, &bursts->stored.result) || bursts->stored.result.digest == census->digest) {
        return false;
    }
    return gs_bursts_has_lessons(fleet)
               ? gs_bursts_has_withdrawals(bursts) && bursts->learned_lessons != census->lessons
               : census->withdrawals > 0;
}

/* If no teacher acts on a withdrawal, a board without samples does. It trains on outlines, or returns to the initial weights
   if no lessons are left. Its result spreads like any other, so all boards change. */
void gs_calls_consider_substituting(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (bursts->phase != GS_BURST_RESTING || bursts->call.is_on || calls_can_teach(fleet) ||
        !calls_has_stale_result(fleet)) {
        bursts->fresh_ms = gs_fleet_now(fleet);
        return;
    }
    const bool has_lessons = gs_bursts_has_lessons(fleet);
    const uint32_t wait_ms = gs_gossip_stretch(fleet->gossip, has_lessons ? CALLS_SUBSTITUTE_MS : CALLS_CALM_MS);
    if (gs_fleet_since(fleet, bursts->fresh_ms) < wait_ms || gs_fleet_since(fleet, bursts->news_ms) < wait_ms ||
        !calls_may_call(fleet)) {
        return;
    }
    bursts->fresh_ms = gs_fleet_now(fleet);
    gs_classes_count(fleet, 0);
    if (!has_lessons || gs_classes_can_substitute(fleet)) {
        calls_call(fleet, true);
        calls_join(fleet);
    } else if (bursts->explained != bursts->tallies.census.withdrawals) {
        bursts->explained = bursts->tallies.census.withdrawals;
        gs_owner_log(fleet,
                     "lessons were withdrawn, but the answers stay, because no running board has samples or enough "
                     "outlines; switch a teacher on, or teach the right class",
                     0, 0);
    }
}

static bool calls_will_substitute(gs_fleet_t *fleet)
{
    if (gs_bursts_of(fleet)->phase != GS_BURST_RESTING || calls_can_teach(fleet) || !calls_has_stale_result(fleet)) {
        return false;
    }
    gs_classes_count(fleet, 0);
    return !gs_bursts_has_lessons(fleet) || gs_classes_can_substitute(fleet);
}

bool gs_calls_is_pending(gs_fleet_t *fleet)
{
    return gs_bursts_may_disturb(fleet) && !(fleet->trouble & GS_TROUBLE_RULES) &&
           (calls_is_wanted(fleet) || calls_will_substitute(fleet)) && gs_spacing_allows(fleet);
}

bool gs_calls_awaits_result(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->stored.result.burst < bursts->call.number &&
           gs_fleet_since(fleet, bursts->call.called_ms) < gs_timing_length_ms(fleet) + CALLS_LEADER_MS;
}

void gs_calls_follow(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (calls_can_join(fleet)) {
        bursts->is_substitute = false;
        calls_join(fleet);
    } else if (bursts->phase == GS_BURST_TRAINING) {
        gs_bursts_commit(fleet, false);
    } else if (bursts->phase == GS_BURST_WAITING) {
        bursts->phase = GS_BURST_RESTING;
    }
}

/* In a crowd, a tally can reach one member only after the burst. If the result has it, the burst has not missed it. */
static void calls_accept_late_tallies(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_inputs_t inputs = gs_calls_inputs(fleet);
    gs_bursts_record_t record = bursts->stored;
    if (bursts->phase == GS_BURST_RESTING && bursts->turns.are_taken && record.result.burst == bursts->joined &&
        record.result.digest == inputs.digest && inputs.lessons == bursts->inputs.lessons &&
        record.trained == gs_calls_checksum(fleet, bursts->inputs)) {
        bursts->inputs = inputs;
        record.trained = gs_calls_checksum(fleet, inputs);
        gs_bursts_store(fleet, &record);
    }
}

/* Once the result has all lessons, later ones are the news that decides the length of the next burst. */
void gs_calls_note_learned(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_tallies_t *tallies = &bursts->tallies;
    calls_accept_late_tallies(fleet);
    if (bursts->phase == GS_BURST_RESTING && bursts->stored.result.digest == tallies->census.digest &&
        !calls_is_left_out(fleet)) {
        gs_bursts_record_t record = bursts->stored;
        record.withdrawals = tallies->census.withdrawals;
        gs_bursts_store(fleet, &record);
        bursts->learned_lessons = tallies->census.lessons;
        tallies->changed = 0;
    }
}
