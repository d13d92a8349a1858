#include "gs_bursts.h"

#include "gs_node_internal.h"

#define BURSTS_BACKGROUND_MIN 8u /* The mean of fewer still windows is mostly noise. */
#define BURSTS_UNFINISHED 3u     /* starts, after which a board takes itself to be in a restart loop */
#define BURSTS_PROBATION_MS 15000u
#define BURSTS_PROBATION_DOUBLINGS 8u

/* --- starting --------------------------------------------------------------------------------------------------- */

void gs_bursts_note(gs_fleet_t *fleet, uint32_t event, uint32_t number)
{
    const uint32_t words[] = {event, number, gs_bursts_of(fleet)->radio.sent_bytes};
    gs_notes_add(fleet, GS_NOTE_BURST, words, sizeof words);
    gs_notes_tell(fleet, GS_NOTE_BURST, words, sizeof words);
}

const gs_result_t *gs_bursts_origin(const gs_burst_state_t *bursts)
{
    return gs_bursts_holds_result(bursts) ? &bursts->stored.result : &bursts->making;
}

/* Bring the weights that answer up to date. Rows that were trained for other classes give way to the nearest mean. */
static void bursts_answer(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_network_t *network = gs_network_of(fleet);
    const gs_census_t *census = &bursts->tallies.census;
    const gs_result_t *result = gs_bursts_origin(bursts);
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
        fleet->lacks_background =
            fleet->fleet.has_background && network->coach.counts[fleet->fleet.background] < BURSTS_BACKGROUND_MIN;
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

/* A visitor may never stay on for long, so some of its visits are exempt, and the longer the probation, the fewer. The
   nonce is drawn for each visit. */
static bool bursts_is_on_probation(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t probation_ms = bursts_probation_ms(bursts);
    if (gs_fleet_since(fleet, bursts->opened_ms) >= probation_ms) {
        return false;
    }
    return !fleet->visit.is_on || gs_load_u16(fleet->port.nonce) % (2 * probation_ms / BURSTS_PROBATION_MS) != 0;
}

bool gs_bursts_may_disturb(const gs_fleet_t *fleet)
{
    return !(fleet->trouble & GS_TROUBLE_TWIN) && !bursts_is_on_probation(fleet);
}

const char *gs_bursts_why_unshared(const gs_fleet_t *fleet)
{
    if (!bursts_is_on_probation(fleet)) {
        return NULL;
    }
    return "this sync has only fetched, because the board has often restarted while it was learning; check its power "
           "supply, and a later sync will share its lessons";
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
    gs_bursts_store(fleet, &record);
    bursts->has_disturbed = fleet->port.has_slept; /* A wake is neither counted nor put on probation. */
    bursts->phase = GS_BURST_RESTING;
    bursts->must_count = true;
    bursts->quiet_count = UINT32_MAX;
    bursts->opened_ms = gs_fleet_now(fleet);
    bursts->news_ms = bursts->opened_ms;
    bursts->taught_ms = bursts->opened_ms - GS_BURST_PATIENCE_MS;
    bursts->content_ms = bursts->opened_ms;
    bursts->fresh_ms = bursts->opened_ms;
    bursts->call = (gs_call_t){.number = record.result.burst, .period_ms = GS_BURST_SOLO_MS};
    bursts->split = 1;
    gs_network_of(fleet)->coach.rehearsal.former = fleet->copy;
    gs_classes_open(fleet);
    bursts_answer(fleet);
    gs_corrections_open(fleet);
    gs_spacing_open(fleet);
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

/* --- working ---------------------------------------------------------------------------------------------------- */

void gs_bursts_commit(gs_fleet_t *fleet, bool has_finished)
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
        const uint32_t trained = gs_calls_checksum(fleet, bursts->inputs);
        /* Any other value asks for another burst. */
        record.trained = gs_attendance_wants_repeat(fleet) ? ~trained : trained;
        record.withdrawals = bursts->is_substitute ? bursts->inputs.withdrawals : record.withdrawals;
        record.unfinished = 0;
    }
    if (fleet->port.is_visitor) {
        record.trained = gs_visits_trained_after(fleet, &record, has_finished);
    }
    gs_spacing_charge(fleet, record.result.burst != bursts->stored.result.burst);
    gs_bursts_store(fleet, &record);
    bursts->learned_lessons = 0;
    gs_bursts_note(fleet, event, record.result.burst);
    bursts->phase = GS_BURST_RESTING;
    bursts_answer(fleet);
    gs_corrections_see_result(fleet, has_finished);
}

static void bursts_fetch(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const float *weights = gs_handover_work(fleet);
    if (weights) {
        bursts->making = bursts->handover.result;
        bursts->phase = GS_BURST_ADOPTING;
        gs_rounds_note_means(fleet);
        gs_network_adopt(fleet, weights);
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
        gs_lists_announce(fleet);
        gs_rounds_include_late_tallies(fleet);
        gs_calls_note_learned(fleet);
        gs_classes_watch(fleet);
        gs_corrections_watch(fleet);
        gs_outlines_work(fleet);
        gs_spacing_watch(fleet);
        gs_calls_consider_calling(fleet);
        gs_calls_consider_substituting(fleet);
        gs_calls_show_failure(fleet);
    }
    if (fleet->config->bursts.has_means && bursts->reported != bursts->tallies.census.digest) {
        bursts->reported = bursts->tallies.census.digest;
        bursts_answer(fleet);
        if (fleet->learned.rounds > 0) {
            gs_bursts_note(fleet, GS_BURST_EVENT_MEANS, bursts->call.number + 1);
        }
    }
    if (bursts->joined != bursts->call.number) {
        gs_calls_follow(fleet);
    }
    if (bursts->phase == GS_BURST_FETCHING) {
        bursts_fetch(fleet);
    } else if (gs_bursts_is_member(bursts) && gs_timing_has_reached_round(fleet, bursts->round)) {
        gs_rounds_begin(fleet);
    }
}

/* A visitor calls a burst only once it has had time to catch up with a host. */
static void bursts_await_host(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    bursts->news_ms = gs_fleet_now(fleet);
    bursts->content_ms = bursts->news_ms;
    if (gs_fleet_is_offline(fleet) && bursts->phase == GS_BURST_FETCHING) {
        bursts->phase = GS_BURST_RESTING;
    }
}

bool gs_bursts_are_finished(gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_bursts_report(fleet);
    const bool has_news = bursts->must_count || bursts->is_withholding || bursts->corrections.awaits_verdict;
    return bursts->phase == GS_BURST_RESTING && (!has_news || bursts_is_on_probation(fleet)) &&
           !gs_calls_awaits_result(fleet) && !gs_outlines_may_be_asked(fleet, 1);
}

/* A round merges at the end of its period, when the others' messages have come, unless it holds up a lesson. */
static bool bursts_tend(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    bursts->call.is_on = !gs_timing_has_reached_step(fleet, fleet->config->bursts.rounds + GS_BURST_SHARING_ROUNDS + 2);
    fleet->gossip->is_bystander = bursts->samples == 0 && gs_routes_allow_broadcasts(fleet);
    if (fleet->port.is_visitor && !fleet->visit.has_host) {
        bursts_await_host(fleet);
    }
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
        gs_bursts_commit(fleet, false);
    } else if (bursts->round == gs_timing_rounds(fleet)) {
        gs_speed_end_burst(fleet);
        gs_turns_check_crowd(fleet);
        gs_bursts_commit(fleet, true);
    } else if ((!has_others || is_settling) && bursts->samples > 0) {
        bursts_answer(fleet);
    }
}

const gs_pacer_t gs_pacer_bursts = {.list_parts = gs_bursts_list_parts,
                                    .place = gs_bursts_place,
                                    .on_record = gs_bursts_on_record,
                                    .needs_record = gs_bursts_needs_record,
                                    .add_missing = gs_bursts_add_missing,
                                    .carry = gs_growth_carry,
                                    .open = bursts_open,
                                    .hear = gs_bursts_hear,
                                    .meet = gs_outlines_search_again,
                                    .send = gs_bursts_send_frame,
                                    .see_wish = gs_news_see_wish,
                                    .tend = bursts_tend,
                                    .holds_share = gs_turns_awaits_slot,
                                    .between_rounds = bursts_between_rounds,
                                    .merge = bursts_merge,
                                    .wants_checkpoint = bursts_wants_checkpoint,
                                    .end_round = bursts_end_round};
