#include "gs_bursts.h"
#include "gs_node_internal.h"

#define CORRECTIONS_PAUSE_MS 1500u /* The rows of a table come sooner after each other. */
#define CORRECTIONS_SURE 0.9f      /* the probability from which a correction is left alone */
#define CORRECTIONS_FRESH_PRESSURE 0.5f
#define CORRECTIONS_OLD_PRESSURE 0.2f /* It is less, so that another board's newer label for the same row wins. */
#define CORRECTIONS_FAILURES_MAX 3u
#define CORRECTIONS_REPORTS_MAX 3u     /* Where classes overlap, steady lessons would flood the log. */
#define CORRECTIONS_SESSION_MS 600000u /* After such a pause, failures are reported again. */

static gs_corrections_t *corrections_of(const gs_fleet_t *fleet)
{
    return &gs_bursts_of(fleet)->corrections;
}

/* --- samples ---------------------------------------------------------------------------------------------------- */

static const uint8_t *corrections_row(const gs_keep_t *keep, uint32_t place)
{
    return keep->features + (size_t)place * keep->config->row_bytes;
}

/* Return the place of a sample, or `count` if the store no longer has it. */
static uint32_t corrections_find(const gs_keep_t *keep, uint32_t number)
{
    uint32_t place = 0;
    while (place < keep->count && keep->numbers[place] != number) {
        ++place;
    }
    return place;
}

static gs_sample_t corrections_sample(const gs_keep_t *keep, uint32_t place)
{
    return (gs_sample_t){
        .number = keep->numbers[place], .label = keep->labels[place], .features = corrections_row(keep, place)};
}

/* Whether a place has another sample with the same features, and another label. */
static bool corrections_contradicts(const gs_keep_t *keep, uint32_t place, const gs_sample_t *sample)
{
    return keep->labels[place] != sample->label && keep->numbers[place] != sample->number &&
           memcmp(corrections_row(keep, place), sample->features, keep->config->row_bytes) == 0;
}

typedef enum { CORRECTIONS_UNDISPUTED, CORRECTIONS_OVERRULES, CORRECTIONS_OVERRULED } corrections_standing_t;

/* Of equal rows, the newest one that a person has labelled is right. */
static corrections_standing_t corrections_standing(const gs_keep_t *keep, const gs_sample_t *sample)
{
    corrections_standing_t standing = CORRECTIONS_UNDISPUTED;
    for (uint32_t place = 0; place < keep->count; ++place) {
        if (corrections_contradicts(keep, place, sample)) {
            if (keep->numbers[place] > sample->number && keep->quiet[place] == GS_BY_PERSON) {
                return CORRECTIONS_OVERRULED;
            }
            standing = CORRECTIONS_OVERRULES;
        }
    }
    return standing;
}

/* Return the probability with which weights give a sample its label, or 0 if they prefer another one. */
static float corrections_obedience(gs_fleet_t *fleet, float *weights, const gs_sample_t *sample)
{
    float probability;
    gs_fleet_enter(fleet); /* The application's guesses use the same scratch. */
    gs_learned_t learned = fleet->learned;
    learned.weights = weights;
    const uint32_t label = gs_node_guess(&learned, sample->features, &probability);
    gs_fleet_leave(fleet);
    return label == sample->label ? probability : 0.0f;
}

static bool corrections_is_obeyed(gs_fleet_t *fleet, const gs_sample_t *sample)
{
    return corrections_obedience(fleet, fleet->copy, sample) > 0.0f;
}

/* --- the list --------------------------------------------------------------------------------------------------- */

static uint32_t corrections_count(const gs_correction_list_t *list)
{
    uint32_t count = 0;
    while (count < GS_CORRECTIONS_PLACES && list->each[count].number) {
        ++count;
    }
    return count;
}

static void corrections_remove(gs_correction_list_t *list, uint32_t index)
{
    memmove(list->each + index, list->each + index + 1, sizeof *list->each * (GS_CORRECTIONS_PLACES - 1 - index));
    list->each[GS_CORRECTIONS_PLACES - 1] = (gs_correction_t){0};
}

/* Remove the entries of the samples from `first` to `last`. */
static void corrections_remove_span(gs_correction_list_t *list, uint32_t first, uint32_t last)
{
    for (uint32_t index = corrections_count(list); index-- > 0;) {
        if (first <= list->each[index].number && list->each[index].number <= last) {
            corrections_remove(list, index);
        }
    }
}

static void corrections_store(gs_fleet_t *fleet, const gs_correction_list_t *list)
{
    gs_network_store(fleet, GS_RECORD_CORRECTIONS, &corrections_of(fleet)->stored, list, sizeof *list);
}

/* Return whether an entry's sample is trained on with its own label, and fill it in if so. */
static bool corrections_holds(const gs_keep_t *keep, gs_correction_t entry, gs_sample_t *sample)
{
    const uint32_t place = corrections_find(keep, entry.number);
    if (place == keep->count || keep->held_out[place]) {
        return false;
    }
    *sample = corrections_sample(keep, place);
    return corrections_standing(keep, sample) != CORRECTIONS_OVERRULED;
}

/* A correction becomes an ordinary sample. The rows that it has overruled get its label for good. */
static void corrections_retire(gs_fleet_t *fleet, gs_correction_list_t *list, uint32_t index)
{
    gs_keep_t *keep = &fleet->keep;
    gs_sample_t sample;
    const bool holds = corrections_holds(keep, list->each[index], &sample);
    for (uint32_t place = 0; holds && place < keep->count; ++place) {
        if (corrections_contradicts(keep, place, &sample)) {
            gs_network_relabel_sample(fleet, place, sample.label);
            gs_bursts_of(fleet)->must_count = true;
        }
    }
    corrections_remove(list, index);
}

/* Drop the entries whose samples were undone or evicted, and the oldest ones that a plan has no room for. */
static void corrections_tidy(gs_fleet_t *fleet)
{
    gs_correction_list_t list = corrections_of(fleet)->stored;
    for (uint32_t index = corrections_count(&list); index-- > 0;) {
        if (corrections_find(&fleet->keep, list.each[index].number) == fleet->keep.count) {
            corrections_remove(&list, index);
        }
    }
    while (corrections_count(&list) > GS_PLAN_CORRECTIONS_MAX) {
        corrections_retire(fleet, &list, 0);
    }
    corrections_store(fleet, &list);
}

/* Find out whether the weights that answer disobey a correction. */
static void corrections_review(gs_fleet_t *fleet)
{
    gs_corrections_t *corrections = corrections_of(fleet);
    corrections->is_pending = false;
    for (uint32_t index = 0; index < corrections_count(&corrections->stored); ++index) {
        gs_sample_t sample;
        corrections->is_pending |= corrections_holds(&fleet->keep, corrections->stored.each[index], &sample) &&
                                   !corrections_is_obeyed(fleet, &sample);
    }
}

void gs_corrections_open(gs_fleet_t *fleet)
{
    if (fleet->config->bursts.has_means) { /* An earlier image may have left some. */
        corrections_store(fleet, &(gs_correction_list_t){0});
    }
    corrections_tidy(fleet);
    corrections_review(fleet);
}

/* --- new lessons ------------------------------------------------------------------------------------------------ */

/* Whether no lesson came for a while. The time for which the next one has waited in the queue does not count, or a long
   write to the flash would cut a table into pieces. */
static bool corrections_has_paused(const gs_fleet_t *fleet, uint32_t waited_ms)
{
    return gs_fleet_since(fleet, corrections_of(fleet)->taught_ms) >= CORRECTIONS_PAUSE_MS + waited_ms;
}

/* Count a wish's lesson; returns whether its run is too long for corrections. */
static bool corrections_is_in_table(gs_fleet_t *fleet, const gs_wish_t *wish)
{
    gs_corrections_t *corrections = corrections_of(fleet);
    const uint16_t waited_ms = (uint16_t)(gs_fleet_now(fleet) - wish->came_ms);
    if (corrections->run_lessons == 0 || corrections_has_paused(fleet, waited_ms)) {
        corrections_tidy(fleet);
        corrections->run_lessons = 1;
        corrections->run_after = fleet->keep.newest;
    } else if (wish->lesson != corrections->lesson) {
        ++corrections->run_lessons;
    }
    if (gs_fleet_since(fleet, corrections->taught_ms) >= CORRECTIONS_SESSION_MS) {
        corrections->reports = 0;
    }
    corrections->lesson = wish->lesson;
    corrections->taught_ms = gs_fleet_now(fleet);
    return corrections->run_lessons > GS_CORRECTIONS_RUN_MAX;
}

/* The first lessons of a class correct nothing. */
static bool corrections_is_mistaken(gs_fleet_t *fleet, const gs_sample_t *sample)
{
    const gs_known_t *known = &gs_bursts_of(fleet)->known;
    return (!known->is_exact || gs_set_has(known->classes, sample->label)) && !corrections_is_obeyed(fleet, sample);
}

bool gs_corrections_see_wish(gs_fleet_t *fleet, const gs_wish_t *wish, const uint8_t *features)
{
    gs_corrections_t *corrections = corrections_of(fleet);
    if (wish->quiet || wish->is_answer || fleet->config->bursts.has_means || fleet->fleet.has_quantity) {
        return false;
    }
    const bool is_in_table = corrections_is_in_table(fleet, wish);
    const gs_sample_t sample = {.number = wish->number, .label = wish->label, .features = features};
    const bool corrects = !is_in_table && (corrections_is_mistaken(fleet, &sample) ||
                                           corrections_standing(&fleet->keep, &sample) == CORRECTIONS_OVERRULES);
    gs_correction_list_t list = corrections->stored;
    corrections_remove_span(&list, wish->number, wish->number); /* The sample may be getting another label. */
    if (is_in_table) {
        corrections_remove_span(&list, corrections->run_after + 1, UINT32_MAX);
    } else if (corrects) {
        if (corrections_count(&list) == GS_CORRECTIONS_PLACES) {
            corrections_retire(fleet, &list, 0);
        }
        list.each[corrections_count(&list)] = (gs_correction_t){.number = wish->number, .is_fresh = true};
        corrections->trained = gs_min_u32(corrections->trained, wish->number - 1);
    }
    corrections_store(fleet, &list); /* ahead of the sample, so that a power cut cannot leave it an ordinary one */
    return corrects;
}

/* --- bursts ----------------------------------------------------------------------------------------------------- */

/* Return what a correction adds to the board's evidence. It falls to 0 as the weights become sure. */
static float corrections_pressure(gs_correction_t entry, float obedience)
{
    const float most = entry.is_fresh ? CORRECTIONS_FRESH_PRESSURE : CORRECTIONS_OLD_PRESSURE / (1.0f + entry.failures);
    return most * (1.0f - obedience / CORRECTIONS_SURE);
}

void gs_corrections_plan(gs_fleet_t *fleet, gs_plan_t *plan)
{
    gs_corrections_t *corrections = corrections_of(fleet);
    const gs_keep_t *keep = &fleet->keep;
    const bool trains = !gs_plan_has(plan, GS_PLAN_SILENT | GS_PLAN_ONLY_SHARES | GS_PLAN_RELAYS);
    float greatest = 0.0f;
    if (gs_plan_has(plan, GS_PLAN_NEW_RUN)) {
        corrections->trained = keep->newest;
        corrections->awaits_verdict = false;
    }
    corrections->is_pending = false;
    for (uint32_t index = corrections_count(&corrections->stored); index-- > 0;) {
        const gs_correction_t entry = corrections->stored.each[index];
        gs_sample_t sample;
        if (plan->corrections == GS_PLAN_CORRECTIONS_MAX || !corrections_holds(keep, entry, &sample)) {
            continue;
        }
        const float obedience = corrections_obedience(fleet, fleet->node.w, &sample);
        const bool is_pressed = obedience < CORRECTIONS_SURE;
        corrections->is_pending |= entry.is_fresh || obedience <= 0.0f;
        if (trains && (is_pressed || corrections_standing(keep, &sample) == CORRECTIONS_OVERRULES)) {
            const float pressure = corrections_pressure(entry, obedience);
            greatest = pressure > greatest ? pressure : greatest;
            gs_plan_add_correction(plan, (uint16_t)corrections_find(keep, entry.number), is_pressed);
        }
    }
    plan->evidence = plan->evidence + greatest < 1.0f ? plan->evidence + greatest : 1.0f;
}

bool gs_corrections_are_pending(const gs_fleet_t *fleet)
{
    return corrections_of(fleet)->is_pending;
}

void gs_corrections_see_result(gs_fleet_t *fleet, bool has_finished)
{
    corrections_of(fleet)->awaits_verdict |= has_finished;
    corrections_review(fleet);
}

/* Count and report the corrections that a burst has not learned. One that keeps failing is given up, since it is
   probably contradicted by another board. */
static void corrections_judge(gs_fleet_t *fleet)
{
    gs_corrections_t *corrections = corrections_of(fleet);
    gs_correction_list_t list = corrections->stored;
    uint8_t named[GS_CLASS_SET_BYTES] = {0};
    for (uint32_t index = corrections_count(&list); index-- > 0;) {
        gs_correction_t *entry = &list.each[index];
        gs_sample_t sample;
        if (entry->number > corrections->trained || !corrections_holds(&fleet->keep, *entry, &sample)) {
            continue;
        }
        if (corrections_is_obeyed(fleet, &sample)) {
            *entry = (gs_correction_t){.number = entry->number};
            continue;
        }
        if (entry->failures == 0 && !gs_set_has(named, sample.label) &&
            corrections->reports < CORRECTIONS_REPORTS_MAX) {
            ++corrections->reports;
            gs_set_add(named, sample.label);
            gs_owner_log(fleet,
                         entry->is_fresh ? "the burst has not learned a correction to the @ class; teach it again, or "
                                           "look for similar lessons with another class"
                                         : "an earlier correction to the @ class is no longer obeyed; teach it again, "
                                           "unless a newer lesson has replaced it",
                         sample.label + 1u, 0);
        }
        if (++entry->failures >= CORRECTIONS_FAILURES_MAX) {
            corrections_retire(fleet, &list, index);
        }
    }
    corrections_store(fleet, &list);
}

void gs_corrections_watch(gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_corrections_t *corrections = corrections_of(fleet);
    if (corrections->run_lessons > 0 && corrections_has_paused(fleet, 0)) {
        corrections->run_lessons = 0;
        corrections_tidy(fleet);
        corrections_review(fleet);
    }
    if (corrections->awaits_verdict && bursts->phase == GS_BURST_RESTING &&
        !gs_bursts_expects_better(fleet, &bursts->stored.result)) {
        corrections->awaits_verdict = false;
        corrections_judge(fleet);
        corrections_review(fleet);
    }
}
