/* Which classes a board's weights know, and how a burst keeps those whose teachers are away (SPEC.md 16.11). */
#include "gs_bursts.h"
#include "gs_node_internal.h"
#include "gs_own_rules.h"

/* A class is not rehearsed if more than one in so many of its samples was withdrawn. */
#define CLASSES_WITHDRAWN_SHARE 8u
#define CLASSES_RELEARNED_MAX 256u                      /* samples, which the shortest burst can learn again */
#define CLASSES_PATIENCE_MS (3u * GS_BURST_PATIENCE_MS) /* By then, a teacher that is there has called a burst. */

static bool classes_has_samples(const gs_fleet_t *fleet, uint32_t label)
{
    return gs_tallies_samples(&gs_bursts_of(fleet)->tallies, label) > 0;
}

static bool classes_is_given(const gs_fleet_t *fleet)
{
    return fleet->config->init == GS_INIT_GIVEN;
}

/* --- a round's plan --------------------------------------------------------------------------------------------- */

static bool classes_has_weights(const gs_fleet_t *fleet)
{
    return gs_bursts_of(fleet)->stored.result.maturity > 0 || classes_is_given(fleet);
}

/* Rules that change the targets of a batch would not see the stand-ins. */
static bool classes_can_rehearse(const gs_fleet_t *fleet)
{
    const bool has_own_targets = gs_rules_are_policy(fleet->config) && fleet->port.rules->policy.needs_targets;
    return gs_network_of(fleet)->coach.rehearsal.absent && !has_own_targets;
}

/* Return the samples of absent teachers whose outlines this board lacks. */
static uint32_t classes_count_without_outline(const gs_fleet_t *fleet, uint32_t label)
{
    uint32_t samples = 0;
    for (uint32_t slot = 0; slot < fleet->config->bursts.teachers; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(&gs_bursts_of(fleet)->tallies, label, slot);
        const uint32_t absent = gs_attendance_count_absent_of(fleet, tally);
        samples += absent > 0 && !gs_outlines_find(fleet, label, tally->board) ? absent : 0;
    }
    return samples;
}

/* Return the samples that only weights remember. */
static uint32_t classes_count_in_weights(const gs_fleet_t *fleet, uint32_t label)
{
    const bool is_given = gs_growth_is_given_class(fleet, label) && !gs_rehearsal_given_outline(fleet->config, label);
    return classes_count_without_outline(fleet, label) + (is_given ? GS_REHEARSAL_GIVEN_SAMPLES : 0);
}

/* Given weights have learned nothing that was withdrawn later, and do not drift. So they are the better judge, unless the
   result remembers samples that are neither here nor outlined. */
static bool classes_recalls_given(const gs_fleet_t *fleet)
{
    bool recalls_given = gs_rehearsal_has_given(fleet->config);
    for (uint32_t label = 0; recalls_given && label < fleet->config->model.classes; ++label) {
        recalls_given = classes_count_without_outline(fleet, label) == 0;
    }
    return recalls_given;
}

/* The former weights have learned from withdrawn samples too. A few of those hardly show in random rows, but many do. */
static bool classes_is_tainted(const gs_fleet_t *fleet, uint32_t label)
{
    const uint32_t withdrawn = gs_bursts_of(fleet)->tallies.notes[label].withdrawn;
    return withdrawn > 1 && withdrawn * CLASSES_WITHDRAWN_SHARE > classes_count_in_weights(fleet, label) &&
           !classes_recalls_given(fleet);
}

static bool classes_has_withdrawals(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->stored.withdrawals != bursts->tallies.census.withdrawals;
}

/* Give each outline of a class the samples that it stands for, and return their sum. */
static uint32_t classes_weigh_outlines(gs_fleet_t *fleet, uint32_t label)
{
    gs_network_t *network = gs_network_of(fleet);
    const gs_rehearsal_t *rehearsal = &network->coach.rehearsal;
    uint32_t samples = 0;
    for (uint32_t place = 0; place < rehearsal->places; ++place) {
        gs_outline_t *outline = gs_rehearsal_outline(rehearsal, label, place);
        const gs_tally_t *tally = gs_tallies_of(&gs_bursts_of(fleet)->tallies, label, outline->board);
        const bool is_valid = gs_outlines_find(fleet, label, outline->board) == outline;
        const uint32_t absent = is_valid ? gs_attendance_count_absent_of(fleet, tally) : 0;
        network->has_noted_absent &= outline->absent == absent;
        outline->absent = (uint16_t)absent;
        samples += absent;
    }
    return samples;
}

/* Returns false if there is nothing to rehearse. */
static bool classes_plan_rehearsal(gs_fleet_t *fleet, gs_plan_t *plan, uint32_t attending)
{
    gs_network_t *network = gs_network_of(fleet);
    const gs_known_t *known = &gs_bursts_of(fleet)->known;
    /* Outlines need no judge, so they do without one as soon as a single sample was withdrawn. */
    const bool can_judge = gs_bursts_of(fleet)->stored.result.maturity > 0 && !classes_has_withdrawals(fleet);
    gs_absent_t absent = {0};
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        const uint32_t outlined = classes_weigh_outlines(fleet, label);
        const uint32_t others = classes_has_weights(fleet) ? classes_count_in_weights(fleet, label) : 0;
        absent.outlined += outlined;
        if (outlined > 0 && can_judge && (!known->is_exact || gs_set_has(known->classes, label))) {
            gs_set_add(absent.judged, label);
        }
        if (others > 0 && !classes_is_tainted(fleet, label)) {
            gs_set_add(plan->spared, label);
            absent.others += others;
        }
    }
    network->has_noted_absent &= memcmp(network->coach.rehearsal.absent, &absent, sizeof absent) == 0;
    *network->coach.rehearsal.absent = absent;
    const uint32_t rehearsed = absent.outlined + gs_rehearsal_given_samples(fleet->config) + absent.others;
    if (rehearsed > 0) {
        plan->flags |= GS_PLAN_REHEARSES | (classes_recalls_given(fleet) ? GS_PLAN_RECALLS_GIVEN : 0u);
        plan->attendance = (float)attending / (float)(attending + rehearsed);
    }
    return rehearsed > 0;
}

bool gs_classes_rehearses_beside_new(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (bursts->stored.result.basis == bursts->tallies.census.basis) {
        return false;
    }
    for (uint32_t label = 0; classes_is_given(fleet) && label < fleet->config->model.classes; ++label) {
        if (gs_set_has(bursts->call.classes, label) && !gs_growth_is_given_class(fleet, label)) {
            return true;
        }
    }
    return bursts->stored.result.maturity > 0 && gs_attendance_count_all_absent(fleet) > 0;
}

bool gs_classes_start_from_given(const gs_fleet_t *fleet)
{
    return gs_rehearsal_has_given(fleet->config) && classes_has_withdrawals(fleet) &&
           gs_bursts_of(fleet)->tallies.census.samples <= CLASSES_RELEARNED_MAX &&
           gs_attendance_count_all_absent(fleet) == 0;
}

uint32_t gs_classes_protect(gs_fleet_t *fleet, gs_plan_t *plan)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t classes = fleet->config->model.classes;
    const uint32_t all = bursts->tallies.census.samples;
    const uint32_t attending = all - gs_attendance_count_all_absent(fleet);
    if (classes_can_rehearse(fleet) &&
        classes_plan_rehearsal(fleet, plan, attending > bursts->samples ? attending : bursts->samples)) {
        return attending;
    }
    /* Without stand-ins, the classes that no member has are left out of the loss. */
    for (uint32_t label = 0; label < classes; ++label) {
        if ((gs_growth_is_given_class(fleet, label) || classes_has_samples(fleet, label)) &&
            !gs_set_has(bursts->call.classes, label)) {
            gs_set_add(plan->spared, label);
        }
    }
    const bool has_new_class = bursts->making.basis != bursts->stored.result.basis;
    plan->flags |= has_new_class ? GS_PLAN_CONTESTS : 0u;
    /* With means, a few lessons must not train away what many, whose teachers have gone, have left in the rows. */
    plan->attendance = has_new_class || attending >= all ? 1.0f : (float)attending / (float)all;
    return attending;
}

/* --- what the weights know -------------------------------------------------------------------------------------- */

/* Given weights know classes without samples, by which results do not differ. */
static uint32_t classes_count_known(const gs_fleet_t *fleet)
{
    uint32_t count = 0;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        count += gs_set_has(gs_bursts_of(fleet)->known.classes, label) && classes_has_samples(fleet, label);
    }
    return count;
}

static void classes_know_only_given(gs_fleet_t *fleet)
{
    gs_known_t *known = &gs_bursts_of(fleet)->known;
    memset(known->classes, 0, sizeof known->classes);
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        if (gs_growth_is_given_class(fleet, label)) {
            gs_set_add(known->classes, label);
        }
    }
}

/* Whether the last round has trained on a class, by its samples or by an outline. */
static bool classes_was_trained(const gs_fleet_t *fleet, uint32_t label)
{
    const gs_rehearsal_t *rehearsal = &gs_network_of(fleet)->coach.rehearsal;
    bool was_trained = gs_set_has(gs_bursts_of(fleet)->call.classes, label);
    for (uint32_t place = 0; place < rehearsal->places; ++place) {
        was_trained |= gs_rehearsal_outline(rehearsal, label, place)->absent > 0;
    }
    return was_trained;
}

uint32_t gs_classes_finish_burst(gs_fleet_t *fleet, uint32_t maturity)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_known_t *known = &bursts->known;
    if (fleet->config->bursts.has_means) {
        return maturity;
    }
    uint32_t at_most = gs_maturity_classes(maturity);
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        if (classes_was_trained(fleet, label)) {
            gs_set_add(known->classes, label);
            ++at_most;
        } else if (classes_count_in_weights(fleet, label) > 0 && classes_is_tainted(fleet, label)) {
            gs_owner_log(fleet,
                         "the @ class may be lost, because lessons of it were withdrawn while its other teachers were "
                         "away; switch them on, or teach it again",
                         label + 1, 0);
        }
    }
    const uint32_t count = known->is_exact ? classes_count_known(fleet) : at_most;
    return gs_maturity_with_classes(maturity, gs_min_u32(count, bursts->tallies.census.classes));
}

void gs_classes_adopt(gs_fleet_t *fleet)
{
    gs_bursts_of(fleet)->known.is_exact = false;
}

static void classes_name_missing(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t count = gs_maturity_classes(bursts->stored.result.maturity);
    if (!bursts->known.is_exact && count > 0 && count < bursts->tallies.census.classes) {
        gs_owner_log(fleet,
                     "the weights know only # of the # classes that were taught; switch all teachers on, or teach the "
                     "missing classes again",
                     count, bursts->tallies.census.classes);
    }
    for (uint32_t label = 0; bursts->known.is_exact && label < fleet->config->model.classes; ++label) {
        if (classes_has_samples(fleet, label) && !gs_set_has(bursts->known.classes, label)) {
            gs_owner_log(fleet,
                         "the @ class was taught, but the weights lack it; switch its teacher on, or teach it again",
                         label + 1, 0);
        }
    }
}

void gs_classes_watch(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_known_t *known = &bursts->known;
    const gs_result_t *result = &bursts->stored.result;
    const gs_census_t *census = &bursts->tallies.census;
    if (fleet->config->bursts.has_means || bursts->phase != GS_BURST_RESTING) {
        return;
    }
    const uint32_t state = census->basis + result->crc;
    if (known->state != state) {
        const uint32_t count = gs_maturity_classes(result->maturity); /* Older firmware leaves it at 0. */
        known->state = state;
        known->changed_ms = gs_fleet_now(fleet);
        known->has_named = false;
        if (result->maturity > 0 && result->basis == census->basis && (count == 0 || count >= census->classes)) {
            known->is_exact = true;
            classes_know_only_given(fleet);
            for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
                if (classes_has_samples(fleet, label)) {
                    gs_set_add(known->classes, label);
                }
            }
        }
    }
    if (!known->has_named && result->maturity > 0 && !bursts->call.is_on &&
        gs_fleet_since(fleet, known->changed_ms) >= CLASSES_PATIENCE_MS) {
        known->has_named = true;
        classes_name_missing(fleet);
    }
}

void gs_classes_open(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    bursts->known.is_exact = bursts->stored.result.maturity == 0;
    classes_know_only_given(fleet);
    gs_classes_watch(fleet);
}
