/* What a member does in a round of a burst: its plan, and the notes that a replay needs (SPEC.md 16.5). */
#include "gs_bursts.h"
#include "gs_node_internal.h"

void gs_rounds_note_means(gs_fleet_t *fleet)
{
    gs_network_t *network = gs_network_of(fleet);
    if (fleet->config->bursts.has_means && !network->has_noted_coach) {
        gs_notes_add(fleet, GS_NOTE_MEANS, network->coach.counts, gs_coach_noted_bytes(fleet->config));
        network->has_noted_coach = true;
    }
}

static void rounds_note_rehearsal(gs_fleet_t *fleet, const gs_plan_t *plan)
{
    gs_network_t *network = gs_network_of(fleet);
    const gs_absent_t *absent = network->coach.rehearsal.absent;
    const bool has_random_rows = absent->others > 0 && gs_plan_has(plan, GS_PLAN_REHEARSES);
    const bool asks_former =
        (has_random_rows && !gs_plan_has(plan, GS_PLAN_RECALLS_GIVEN)) || gs_set_count(absent->judged) > 0;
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
static uint32_t rounds_begin_training(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_census_t *census = &bursts->tallies.census;
    const bool is_other_basis = census->basis != gs_bursts_origin(bursts)->basis;
    bursts->repeats = gs_calls_has_same_inputs(fleet) ? bursts->repeats + 1 : 1;
    bursts->inputs = gs_calls_inputs(fleet);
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

static gs_plan_t rounds_plan(gs_fleet_t *fleet, uint64_t members, uint32_t flags, uint32_t skipped)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_config_t *config = fleet->config;
    const uint32_t all = bursts->tallies.census.samples;
    const uint32_t training = gs_timing_training_rounds(fleet);
    gs_plan_t plan = {.flags = flags, .step = gs_min_u32(bursts->round, training - 1)};
    if (bursts->split > 1 && gs_timing_counts_rounds(fleet)) {
        plan.flags |= bursts->split << GS_PLAN_SPLIT_SHIFT;
    } else { /* The schedule runs over the image's rounds, however many the burst has. */
        plan.step = plan.step * config->bursts.rounds / training;
    }
    gs_classes_plan(fleet, members, &plan);
    gs_effort_plan(fleet, &plan);
    const bool trains = bursts->is_substitute ? gs_bursts_has_lessons(fleet) : bursts->samples > 0;
    plan.flags |= trains ? GS_PLAN_TEACHES : GS_PLAN_RELAYS;
    plan.flags |= bursts->round >= training ? GS_PLAN_ONLY_SHARES : 0u;
    /* A relay stands for all teachers behind it. It mostly returns what it was sent, so less would hardly couple them. */
    plan.evidence =
        bursts->samples > 0 ? (float)bursts->samples / (float)(all > bursts->samples ? all : bursts->samples) : 1.0f;
    gs_attendance_count_turns(&bursts->attendance, gs_turns_plan(fleet, skipped, &plan));
    gs_corrections_plan(fleet, &plan);
    return plan;
}

void gs_rounds_begin(gs_fleet_t *fleet)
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
    const gs_plan_t plan = rounds_plan(fleet, members, bursts->round == 0 ? rounds_begin_training(fleet) : 0, skipped);
    bursts->making.roster = bursts->call.is_ambiguous ? members & gs_roster_of(fleet->id) : members;
    /* The weights have the same lessons of absent teachers already. Without this, those would call a burst on their return. */
    if (bursts->making.digest == bursts->stored.result.digest) {
        bursts->making.roster |= bursts->stored.result.roster & ~bursts->call.roster;
    }
    ++bursts->round;
    gs_rounds_note_means(fleet);
    if (gs_rehearsal_is_planned(&plan)) {
        rounds_note_rehearsal(fleet, &plan);
    }
    (void)gs_network_begin_round(fleet, &plan);
}

/* Without means, a member needs the others' tallies only to weigh its own share, and a teacher whose lessons are newer than
   the burst calls another one itself. So tallies that merely arrive late, as in a crowd, count as part of this burst. */
void gs_rounds_include_late_tallies(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_census_t *census = &bursts->tallies.census;
    const uint32_t maturity = gs_maturity_after(bursts->stored.result.maturity, census->samples);
    const bool has_same_lessons =
        bursts->inputs.lessons == bursts->lessons && bursts->inputs.withdrawals == census->withdrawals;
    const bool is_in_time =
        bursts->turns.are_taken || 2 * bursts->round <= fleet->config->bursts.rounds * bursts->split;
    if (bursts->phase == GS_BURST_TRAINING && !fleet->config->bursts.has_means && !bursts->is_substitute &&
        has_same_lessons && is_in_time && census->basis == bursts->making.basis &&
        maturity >= bursts->making.maturity) {
        bursts->making.maturity = maturity;
        bursts->making.digest = census->digest;
        bursts->repeats = gs_calls_has_same_inputs(fleet) ? bursts->repeats : 1; /* They are news. */
        bursts->inputs = gs_calls_inputs(fleet);
    }
}
