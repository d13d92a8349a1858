#include "gs_bursts.h"

#include "gs_node_internal.h"

#define BURSTS_CALM_MS 8000u    /* without news, before a burst is called */
#define BURSTS_LEADER_MS 10000u /* for which boards wait for the leader's result, rather than fetch one after another */
#define BURSTS_SUBSTITUTE_MS 20000u /* after a withdrawal, within which a running teacher would have called */
#define BURSTS_REPEATS 3u           /* at most, for the same news */
#define BURSTS_UNFINISHED 3u        /* starts, after which a board takes itself to be in a restart loop */
#define BURSTS_PROBATION_MS 15000u
#define BURSTS_PROBATION_DOUBLINGS 8u

/* --- starting --------------------------------------------------------------------------------------------------- */

static void bursts_note(gs_fleet_t *fleet, uint32_t event, uint32_t number)
{
    const uint32_t words[] = {event, number, gs_bursts_of(fleet)->radio.sent_bytes};
    gs_notes_add(fleet, GS_NOTE_BURST, words, sizeof words);
    gs_notes_tell(fleet, GS_NOTE_BURST, words, sizeof words);
}

/* Return where the node's weights come from. */
static const gs_result_t *bursts_origin(const gs_burst_state_t *bursts)
{
    return gs_bursts_holds_result(bursts) ? &bursts->stored.result : &bursts->making;
}

/* Bring the weights that answer up to date. Rows that were trained for other classes give way to the nearest mean. */
static void bursts_answer(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_network_t *network = gs_network_of(fleet);
    const gs_census_t *census = &bursts->tallies.census;
    const gs_result_t *result = bursts_origin(bursts);
    bool knows = gs_bursts_is_trained(fleet, result) || fleet->config->init == GS_INIT_GIVEN;
    gs_fleet_enter(fleet);
    if (fleet->config->bursts.has_means) {
        if (bursts->pooled != census->digest) {
            gs_tallies_pool(&bursts->tallies, &network->coach);
            bursts->pooled = census->digest;
            network->has_noted_coach = false;
        }
        gs_coach_classifier(&network->coach, knows && result->basis == census->basis ? fleet->node.w : NULL,
                            fleet->copy);
        knows = census->classes >= (fleet->learning.unknown_below > 0.0f ? 1u : 2u);
    } else {
        memcpy(fleet->copy, fleet->node.w, sizeof(float) * fleet->config->model.parameters);
        network->has_noted_coach = false;
    }
    fleet->learned.weights = fleet->copy;
    fleet->learned.rounds = !knows ? 0 : fleet->round ? fleet->round : 1;
    gs_fleet_leave(fleet);
}

uint32_t gs_bursts_check_view(const gs_fleet_t *fleet, const uint8_t *features)
{
    if (!fleet->learning.has_signatures || !fleet->config->bursts.has_means || fleet->learned.rounds == 0) {
        return 0;
    }
    return gs_tallies_judge(&gs_bursts_of(fleet)->tallies, features + fleet->fleet.features - GS_SIGNATURE_BYTES);
}

/* For so long after its start, a board in a restart loop neither publishes nor calls. */
static uint32_t bursts_probation_ms(const gs_burst_state_t *bursts)
{
    if (bursts->has_disturbed || bursts->stored.unfinished < BURSTS_UNFINISHED) {
        return 0;
    }
    return BURSTS_PROBATION_MS << gs_min_u32(bursts->stored.unfinished - BURSTS_UNFINISHED, BURSTS_PROBATION_DOUBLINGS);
}

bool gs_bursts_may_disturb(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return !(fleet->trouble & GS_TROUBLE_TWIN) &&
           gs_fleet_since(fleet, bursts->opened_ms) >= bursts_probation_ms(bursts);
}

static void bursts_open(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_bursts_record_t record = bursts->stored;
    const uint32_t crc = gs_answers_crc(fleet);
    if (fleet->round == 0) {
        record.result = (gs_result_t){0};
    } else if (record.result.crc != crc) { /* The power failed between the checkpoint and its record. */
        record.result = (gs_result_t){.maturity = record.result.maturity ? record.result.maturity : 1, .crc = crc};
    }
    /* Neighbours would refuse all notices with a greater maturity or number. */
    record.result.maturity = record.result.maturity > INT32_MAX ? GS_MATURITY_SLOW : record.result.maturity;
    record.result.burst = record.result.burst > INT32_MAX / 2 ? 0 : record.result.burst;
    record.reserved = record.reserved > INT32_MAX ? 0 : record.reserved; /* This takes 32,768 starts. */
    gs_bursts_store(fleet, &record);
    fleet->sealed = record.reserved;
    bursts->phase = GS_BURST_RESTING;
    bursts->must_count = true;
    bursts->quiet_count = UINT32_MAX;
    bursts->opened_ms = gs_fleet_now(fleet);
    bursts->news_ms = bursts->opened_ms;
    bursts->content_ms = bursts->opened_ms;
    bursts->fresh_ms = bursts->opened_ms;
    bursts->call = (gs_call_t){.number = record.result.burst, .period_ms = GS_BURST_SOLO_MS};
    bursts->split = 1;
    gs_network_of(fleet)->coach.rehearsal.former = fleet->copy;
    gs_classes_open(fleet);
    bursts_answer(fleet);
    bursts->reported = bursts->pooled;
    gs_bursts_open_topic(fleet);
    gs_heirs_expect(fleet);
    gs_fleet_set_trouble(fleet, GS_TROUBLE_CIPHER, !fleet->port.aead);
    if (bursts_probation_ms(bursts) > 0) {
        gs_owner_log(
            fleet,
            "this board has restarted # times while it was learning, so it keeps its lessons to itself for # s; "
            "check its power supply",
            record.unfinished, bursts_probation_ms(bursts) / 1000);
    }
}

/* --- calling and joining ---------------------------------------------------------------------------------------- */

static gs_inputs_t bursts_inputs(const gs_burst_state_t *bursts)
{
    return (gs_inputs_t){bursts->tallies.census.digest, bursts->tallies.census.withdrawals, bursts->lessons};
}

/* Whether this board's present or last burst has all lessons. */
static bool bursts_has_same_inputs(const gs_burst_state_t *bursts)
{
    return bursts->inputs.digest == bursts->tallies.census.digest && bursts->inputs.lessons == bursts->lessons;
}

/* The flash has one word for a burst's inputs and its image. */
static uint32_t bursts_checksum(const gs_fleet_t *fleet, gs_inputs_t inputs)
{
    return inputs.digest + inputs.lessons + fleet->config->image_crc;
}

static bool bursts_can_teach(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->samples > 0 && (bursts->tallies.census.classes > 1 || fleet->config->init == GS_INIT_GIVEN);
}

/* Whether the weights lack something that this board could add. */
static bool bursts_is_left_out(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_result_t *result = &bursts->stored.result;
    return bursts_can_teach(fleet) &&
           (bursts->stored.trained != bursts_checksum(fleet, bursts_inputs(bursts)) ||
            result->digest != bursts->tallies.census.digest || !(result->roster & gs_roster_of(fleet->id)));
}

/* Without means, a member needs the others' tallies only to weigh its own share, and a teacher whose lessons are newer than
   the burst calls another one itself. So tallies that merely arrive late, as in a crowd, count as part of this burst. */
static void bursts_include_late_tallies(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_census_t *census = &bursts->tallies.census;
    const uint32_t maturity = gs_maturity_after(bursts->stored.result.maturity, census->samples);
    const bool has_same_lessons =
        bursts->inputs.lessons == bursts->lessons && bursts->inputs.withdrawals == census->withdrawals;
    if (bursts->phase == GS_BURST_TRAINING && !fleet->config->bursts.has_means && !bursts->is_substitute &&
        has_same_lessons && 2 * bursts->round <= fleet->config->bursts.rounds * bursts->split &&
        census->basis == bursts->making.basis && maturity >= bursts->making.maturity) {
        bursts->making.maturity = maturity;
        bursts->making.digest = census->digest;
        bursts->inputs = bursts_inputs(bursts);
    }
}

static bool bursts_has_given_up(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts_has_same_inputs(bursts) && bursts->repeats >= BURSTS_REPEATS;
}

static bool bursts_is_wanted(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool is_under_way = bursts_has_same_inputs(bursts) && gs_bursts_is_member(bursts);
    return bursts_is_left_out(fleet) && !is_under_way && !bursts_has_given_up(fleet);
}

/* Report a board that has tried in vain, once no better result can be expected. */
static void bursts_show_failure(gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool has_failed = bursts_is_left_out(fleet) && bursts_has_given_up(fleet);
    if (bursts->phase == GS_BURST_RESTING && !gs_bursts_expects_better(fleet, &bursts->stored.result) &&
        has_failed != ((fleet->shown.trouble & GS_TROUBLE_UNMERGED) != 0)) {
        gs_fleet_set_trouble(fleet, GS_TROUBLE_UNMERGED, has_failed);
    }
}

/* In a crowd, news takes longer to come, so only neighbours that agree show that none is under way. */
static bool bursts_is_calm(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool is_settled = gs_topic_is_settled(&bursts->radio.topic);
    return gs_fleet_since(fleet, bursts->news_ms) >=
           (is_settled ? BURSTS_CALM_MS : gs_gossip_stretch(fleet->gossip, BURSTS_CALM_MS));
}

static void bursts_call(gs_fleet_t *fleet, bool is_substitute)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_news_disturb(fleet);
    bursts->is_substitute = is_substitute;
    bursts->call = (gs_call_t){.number = bursts->call.number + 1,
                               .called_ms = gs_fleet_now(fleet),
                               .period_ms = gs_timing_period_ms(fleet),
                               .is_on = true,
                               .has_cut_short = bursts->call.is_on};
    gs_fleet_greet(fleet);
}

static void bursts_consider_calling(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_call_t *call = &bursts->call;
    const bool is_calm = bursts_is_calm(fleet);
    if (!bursts_is_wanted(fleet)) {
        bursts->content_ms = gs_fleet_now(fleet);
        if (is_calm && !gs_bursts_is_member(bursts) && bursts->stored.unfinished > 0) {
            gs_bursts_record_t record = bursts->stored;
            record.unfinished = 0;
            gs_bursts_store(fleet, &record);
        }
        return;
    }
    /* Only a member cuts a burst short, and only once in a row, so that steady lessons cannot keep results from coming. */
    const bool is_time = call->is_on || gs_bursts_is_member(bursts)
                             ? is_calm && bursts->phase == GS_BURST_TRAINING && !call->has_cut_short
                             : is_calm || gs_fleet_since(fleet, bursts->content_ms) >=
                                              gs_gossip_stretch(fleet->gossip, GS_BURST_PATIENCE_MS);
    const bool is_waiting = bursts_has_same_inputs(bursts) && gs_bursts_expects_better(fleet, &bursts->stored.result);
    if (is_time && !is_waiting && bursts->phase != GS_BURST_FETCHING && gs_spacing_allows(fleet)) {
        bursts_call(fleet, false);
    }
}

bool gs_bursts_expects_better(const gs_fleet_t *fleet, const gs_result_t *result)
{
    const gs_call_t *call = &gs_bursts_of(fleet)->call;
    return result->burst == call->number && result->rank < call->leader &&
           gs_fleet_since(fleet, call->called_ms) <
               gs_timing_length_ms(fleet) + gs_gossip_stretch(fleet->gossip, BURSTS_LEADER_MS);
}

/* A board whose weights are older than the last burst catches up first, since it would pull the others back. Weights that
   were trained from the same means are close enough. */
static bool bursts_can_join(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool is_close =
        fleet->config->bursts.has_means && bursts->stored.result.basis == bursts->tallies.census.basis;
    const bool is_behind =
        bursts->phase == GS_BURST_FETCHING && !is_close && bursts->handover.result.burst != bursts->stored.result.burst;
    return (bursts_can_teach(fleet) || gs_routes_are_links(fleet)) && !is_behind &&
           !gs_timing_has_reached_step(fleet, (fleet->config->bursts.rounds + 3) / 4);
}

static void bursts_join(gs_fleet_t *fleet)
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
    bursts_note(fleet, GS_BURST_EVENT_JOINED, call->number);
}

/* Whether the result has learned from lessons that were withdrawn. One that was undone before its burst leaves no trace. */
static bool bursts_has_stale_result(const gs_fleet_t *fleet)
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
   if no lessons are left. Its result spreads like any other, so all boards change, whatever their firmware. */
static void bursts_consider_substituting(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (bursts->phase != GS_BURST_RESTING || bursts->call.is_on || bursts_can_teach(fleet) ||
        !bursts_has_stale_result(fleet)) {
        bursts->fresh_ms = gs_fleet_now(fleet);
        return;
    }
    const bool has_lessons = gs_bursts_has_lessons(fleet);
    const uint32_t wait_ms = gs_gossip_stretch(fleet->gossip, has_lessons ? BURSTS_SUBSTITUTE_MS : BURSTS_CALM_MS);
    if (gs_fleet_since(fleet, bursts->fresh_ms) < wait_ms || gs_fleet_since(fleet, bursts->news_ms) < wait_ms ||
        !gs_spacing_allows(fleet)) {
        return;
    }
    bursts->fresh_ms = gs_fleet_now(fleet);
    gs_classes_count(fleet, 0);
    if (!has_lessons || gs_classes_can_substitute(fleet)) {
        bursts_call(fleet, true);
        bursts_join(fleet);
    } else if (bursts->explained != bursts->tallies.census.withdrawals) {
        bursts->explained = bursts->tallies.census.withdrawals;
        gs_owner_log(fleet,
                     "lessons were withdrawn, but the answers stay, because no running board has samples or enough "
                     "outlines; switch a teacher on, or teach the right class",
                     0, 0);
    }
}

/* --- rounds ----------------------------------------------------------------------------------------------------- */

static void bursts_note_means(gs_fleet_t *fleet)
{
    gs_network_t *network = gs_network_of(fleet);
    if (fleet->config->bursts.has_means && !network->has_noted_coach) {
        gs_notes_add(fleet, GS_NOTE_MEANS, network->coach.counts, gs_coach_noted_bytes(fleet->config));
        network->has_noted_coach = true;
    }
}

static void bursts_note_rehearsal(gs_fleet_t *fleet, const gs_plan_t *plan)
{
    gs_network_t *network = gs_network_of(fleet);
    const gs_absent_t *absent = network->coach.rehearsal.absent;
    const bool asks_former = (absent->others > 0 && !gs_plan_has(plan, GS_PLAN_RECALLS_GIVEN | GS_PLAN_BALANCES)) ||
                             gs_set_count(absent->judged) > 0;
    if (asks_former && !network->has_noted_coach) {
        gs_notes_add(fleet, GS_NOTE_FORMER, fleet->copy, sizeof(float) * fleet->config->model.parameters);
        network->has_noted_coach = true;
    }
    if (!network->has_noted_absent) {
        gs_notes_add(fleet, GS_NOTE_ABSENT, absent,
                     absent->outlined ? gs_rehearsal_absent_bytes(fleet->config) : sizeof *absent);
        network->has_noted_absent = true;
    }
}

/* Before this board's first round of a burst; returns the flags of its plan. */
static uint32_t bursts_begin_training(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_census_t *census = &bursts->tallies.census;
    const bool is_other_basis = census->basis != bursts_origin(bursts)->basis;
    bursts->repeats = bursts_has_same_inputs(bursts) ? bursts->repeats + 1 : 1;
    bursts->inputs = bursts_inputs(bursts);
    const uint32_t samples = bursts->is_substitute ? 0 : census->samples; /* A teacher's result beats a substitute's. */
    bursts->making = (gs_result_t){.maturity = gs_maturity_after(bursts->stored.result.maturity, samples),
                                   .rank = bursts->rank,
                                   .digest = census->digest,
                                   .basis = census->basis,
                                   .burst = bursts->joined};
    bursts->phase = GS_BURST_TRAINING;
    bursts->split = gs_timing_split(fleet);
    while (bursts->round < fleet->config->bursts.rounds / 4 * bursts->split &&
           gs_timing_has_reached_round(fleet, bursts->round + 1)) {
        ++bursts->round;
    }
    return GS_PLAN_NEW_RATE | GS_PLAN_NEW_RUN | (is_other_basis ? GS_PLAN_FROM_MEANS : 0u);
}

static gs_plan_t bursts_plan(gs_fleet_t *fleet, uint64_t members, uint32_t flags)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_config_t *config = fleet->config;
    const uint32_t all = bursts->tallies.census.samples;
    /* The schedule runs over the image's rounds, however many the burst has. */
    const uint32_t training = gs_timing_training_rounds(fleet);
    gs_plan_t plan = {.flags = flags,
                      .step = gs_min_u32(bursts->round, training - 1) * config->bursts.rounds / training};
    gs_classes_plan(fleet, members, &plan);
    gs_effort_plan(fleet, &plan);
    const bool trains = bursts->is_substitute ? gs_bursts_has_lessons(fleet) : bursts->samples > 0;
    plan.flags |= trains ? GS_PLAN_TEACHES : GS_PLAN_RELAYS;
    plan.flags |= bursts->round >= training ? GS_PLAN_ONLY_SHARES : 0u;
    /* A relay stands for all teachers behind it. It mostly returns what it was sent, so less would hardly couple them. */
    plan.evidence =
        bursts->samples > 0 ? (float)bursts->samples / (float)(all > bursts->samples ? all : bursts->samples) : 1.0f;
    return plan;
}

static void bursts_begin_round(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t skipped = gs_timing_rounds_overdue(fleet);
    gs_speed_begin_round(fleet, skipped);
    bursts->round += skipped;
    gs_attendance_begin_round(fleet, 1 + skipped);
    fleet->is_new = false; /* A member has caught up. */
    if (bursts->round == 0) {
        bursts->attendance = (gs_attendance_t){0};
    }
    const uint64_t members =
        bursts->is_substitute ? 0 : (bursts->call.roster & ~gs_attendance_missed(fleet)) | gs_roster_of(fleet->id);
    gs_classes_count(fleet, members);
    const gs_plan_t plan = bursts_plan(fleet, members, bursts->round == 0 ? bursts_begin_training(fleet) : 0);
    bursts->making.roster = bursts->call.is_ambiguous ? members & gs_roster_of(fleet->id) : members;
    ++bursts->round;
    bursts_note_means(fleet);
    if (gs_rehearsal_is_planned(&plan)) {
        bursts_note_rehearsal(fleet, &plan);
    }
    (void)gs_network_begin_round(fleet, &plan);
}

/* Make the node's weights the result that this board keeps and offers. */
static void bursts_commit(gs_fleet_t *fleet, bool has_finished)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t event = bursts->phase == GS_BURST_ADOPTING ? GS_BURST_EVENT_ADOPTED : GS_BURST_EVENT_FINISHED;
    bursts->phase = GS_BURST_SAVING;
    gs_memory_save(&fleet->node);
    gs_bursts_record_t record = bursts->stored;
    record.result = bursts->making;
    record.result.crc = gs_answers_crc(fleet);
    if (event == GS_BURST_EVENT_ADOPTED) {
        gs_classes_adopt(fleet);
    } else {
        record.result.maturity = gs_classes_finish_burst(fleet, record.result.maturity);
    }
    if (has_finished) {
        bursts->routes.shunned = gs_attendance_missed(fleet);
        const uint32_t trained = bursts_checksum(fleet, bursts->inputs);
        record.trained = bursts->routes.shunned ? ~trained : trained; /* Any other value asks for another burst. */
        record.withdrawals = bursts->is_substitute ? bursts->inputs.withdrawals : record.withdrawals;
        record.unfinished = 0;
    }
    gs_bursts_store(fleet, &record);
    bursts->learned_lessons = 0;
    bursts_note(fleet, event, record.result.burst);
    bursts->phase = GS_BURST_RESTING;
    bursts_answer(fleet);
}

/* Join a burst that this board has not been in, or else leave the one that it replaces. */
static void bursts_follow_call(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (bursts_can_join(fleet)) {
        bursts->is_substitute = false;
        bursts_join(fleet);
    } else if (bursts->phase == GS_BURST_TRAINING) {
        bursts_commit(fleet, false);
    } else if (bursts->phase == GS_BURST_WAITING) {
        bursts->phase = GS_BURST_RESTING;
    }
}

static void bursts_fetch(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const float *weights = gs_handover_work(fleet);
    if (weights) {
        bursts->making = bursts->handover.result;
        bursts->phase = GS_BURST_ADOPTING;
        bursts_note_means(fleet);
        gs_network_adopt(fleet, weights);
    }
}

/* Once the result has all lessons, later ones are the news that decides the length of the next burst. */
static void bursts_note_learned(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_tallies_t *tallies = &bursts->tallies;
    if (bursts->phase == GS_BURST_RESTING && bursts->stored.result.digest == tallies->census.digest &&
        !bursts_is_left_out(fleet)) {
        gs_bursts_record_t record = bursts->stored;
        record.withdrawals = tallies->census.withdrawals;
        gs_bursts_store(fleet, &record);
        bursts->learned_lessons = tallies->census.lessons;
        tallies->changed = 0;
    }
}

static void bursts_between_rounds(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (fleet->trouble & GS_TROUBLE_RULES) {
        return;
    }
    if (gs_bursts_may_disturb(fleet)) {
        gs_heirs_watch(fleet);
        gs_news_count_samples(fleet);
        bursts_include_late_tallies(fleet);
        bursts_note_learned(fleet);
        gs_classes_watch(fleet);
        gs_outlines_work(fleet);
        gs_spacing_watch(fleet);
        bursts_consider_calling(fleet);
        bursts_consider_substituting(fleet);
        bursts_show_failure(fleet);
    }
    if (fleet->config->bursts.has_means && bursts->reported != bursts->tallies.census.digest) {
        bursts->reported = bursts->tallies.census.digest;
        bursts_answer(fleet);
        if (fleet->learned.rounds > 0) {
            bursts_note(fleet, GS_BURST_EVENT_MEANS, bursts->call.number + 1);
        }
    }
    if (bursts->joined != bursts->call.number) {
        bursts_follow_call(fleet);
    }
    if (bursts->phase == GS_BURST_FETCHING) {
        bursts_fetch(fleet);
    } else if (gs_bursts_is_member(bursts) && gs_timing_has_reached_round(fleet, bursts->round)) {
        bursts_begin_round(fleet);
    }
}

/* A round merges at the end of its period, when the others' messages have come, unless it holds up a lesson. */
static bool bursts_tend(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    bursts->call.is_on = !gs_timing_has_reached_step(fleet, fleet->config->bursts.rounds + GS_BURST_SHARING_ROUNDS + 2);
    gs_bursts_report(fleet);
    gs_speed_watch(fleet);
    gs_fleet_enter(fleet);
    const bool is_pressed = fleet->wishes_count > 0 && fleet->node.n_val > 0;
    gs_fleet_leave(fleet);
    return is_pressed || bursts->joined != bursts->call.number || gs_timing_may_merge(fleet);
}

static void bursts_merge(gs_fleet_t *fleet)
{
    (void)gs_node_step(&fleet->node);
}

static bool bursts_wants_checkpoint(const gs_fleet_t *fleet)
{
    return gs_bursts_of(fleet)->phase == GS_BURST_SAVING;
}

/* During a burst, a board's weights lean towards its own samples. So it answers with them only if it has no others, or with
   means from the middle on, since a burst of many teachers can be long. */
static void bursts_end_round(gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool has_others =
        fleet->config->bursts.has_means || fleet->config->init == GS_INIT_GIVEN || bursts->stored.result.maturity > 0;
    const bool is_settling = fleet->config->bursts.has_means && 2 * bursts->round > fleet->config->bursts.rounds;
    if (bursts->phase == GS_BURST_ADOPTING) {
        bursts_commit(fleet, false);
    } else if (bursts->round == gs_timing_rounds(fleet)) {
        gs_speed_end_burst(fleet);
        bursts_commit(fleet, true);
    } else if ((!has_others || is_settling) && bursts->samples > 0) {
        bursts_answer(fleet);
    }
}

const gs_pacer_t gs_pacer_bursts = {.bytes = gs_bursts_bytes,
                                    .place = gs_bursts_place,
                                    .on_record = gs_bursts_on_record,
                                    .needs_record = gs_bursts_needs_record,
                                    .carry = gs_growth_carry,
                                    .open = bursts_open,
                                    .hear = gs_bursts_hear,
                                    .meet = gs_outlines_search_again,
                                    .send = gs_bursts_send_frame,
                                    .see_wish = gs_news_see_wish,
                                    .tend = bursts_tend,
                                    .between_rounds = bursts_between_rounds,
                                    .merge = bursts_merge,
                                    .wants_checkpoint = bursts_wants_checkpoint,
                                    .end_round = bursts_end_round};
