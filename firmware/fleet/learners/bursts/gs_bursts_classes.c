/* Which classes a board's weights know, and how a burst keeps those whose teachers are away (SPEC.md 16.11). */
#include "gs_bursts.h"
#include "gs_node_internal.h"
#include "gs_own_rules.h"

#define CLASSES_SHRINKS_AFTER 16u                       /* bursts with as many samples as now */
#define CLASSES_RELEARNED_MAX 256u                      /* samples, which the shortest burst can learn again */
#define CLASSES_PATIENCE_MS (3u * GS_BURST_PATIENCE_MS) /* By then, a teacher that is there has called a burst. */
#define CLASSES_TRACE_RATIO 100u                        /* One withdrawn sample in so many leaves little trace. */
#define CLASSES_WHOLE 1024u                             /* the unit of shares */
#define CLASSES_LACK_MIN (CLASSES_WHOLE / 8)            /* Chance alone makes boards differ by less. */
#define CLASSES_BALANCED_SHARE 0.75f                    /* of a batch, for a board that lacks everything */

static bool classes_has_samples(const gs_fleet_t *fleet, uint32_t label)
{
    return gs_tallies_samples(&gs_bursts_of(fleet)->tallies, label) > 0;
}

static bool classes_has_result(const gs_fleet_t *fleet)
{
    return gs_bursts_is_trained(fleet, &gs_bursts_of(fleet)->stored.result);
}

static bool classes_has_weights(const gs_fleet_t *fleet)
{
    return classes_has_result(fleet) || fleet->config->init == GS_INIT_GIVEN;
}

/* --- the table of sources --------------------------------------------------------------------------------------- */

static void classes_list_shares(const gs_fleet_t *fleet, uint32_t label, uint64_t members, gs_teacher_share_t *shares)
{
    const gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    const gs_rehearsal_t *rehearsal = &gs_network_of(fleet)->coach.rehearsal;
    for (uint32_t slot = 0; slot < fleet->config->bursts.teachers; ++slot, ++shares) {
        const gs_tally_t *tally = gs_tallies_at(tallies, label, slot);
        *shares = (gs_teacher_share_t){.samples = (uint16_t)gs_tallies_weight(tallies, tally),
                                       .is_present = gs_attendance_has_holder(fleet, tally, members),
                                       .has_outline = gs_outlines_of(fleet, label, tally) != NULL};
    }
    const bool has_outline = gs_rehearsal_has_given_outline(rehearsal, label);
    const uint32_t most = has_outline ? GS_REHEARSAL_TRUSTED_SAMPLES : GS_REHEARSAL_GIVEN_SAMPLES;
    const uint16_t given = (uint16_t)gs_rehearsal_limit_given(fleet->config, label, most);
    *shares = (gs_teacher_share_t){
        .samples = gs_growth_is_given_class(fleet, label) ? given : 0, .has_outline = has_outline, .is_given = true};
}

void gs_classes_count(gs_fleet_t *fleet, uint64_t members)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_teacher_share_t shares[GS_TALLY_TEACHERS_MAX + 1];
    bursts->total = (gs_sources_t){0};
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        classes_list_shares(fleet, label, members, shares);
        const gs_sources_t row = gs_sources_count(shares, fleet->config->bursts.teachers + 1,
                                                  bursts->tallies.notes[label].withdrawn, &bursts->total);
        if (!fleet->config->bursts.has_means) {
            bursts->sources[label] = row;
        }
    }
}

/* --- a round's plan --------------------------------------------------------------------------------------------- */

/* Rules that change the targets of a batch would not see the stand-ins. */
static bool classes_can_rehearse(const gs_fleet_t *fleet)
{
    const bool has_own_targets = fleet->config->rules.hash != 0 &&
                                 (fleet->port.rules->policy.needs_targets || fleet->port.rules->schedule.needs_targets);
    return gs_network_of(fleet)->coach.rehearsal.absent && !has_own_targets;
}

/* Given weights have learned nothing that was withdrawn later, and do not drift. So they give random rows better targets,
   unless the result remembers samples that are neither here nor outlined. */
static bool classes_recalls_given(const gs_fleet_t *fleet)
{
    return gs_rehearsal_has_given(fleet->config) && gs_bursts_of(fleet)->total.of_boards == 0;
}

/* The call also has the classes of members for whose tallies there is no room. */
static bool classes_is_in_burst(const gs_fleet_t *fleet, uint32_t label)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return gs_set_has(bursts->call.classes, label) ||
           (classes_can_rehearse(fleet) && gs_sources_outlined_of_boards(&bursts->sources[label]) > 0);
}

bool gs_classes_rehearses_beside_new(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    bool has_new_class = false;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        has_new_class |= classes_has_samples(fleet, label) && !gs_set_has(bursts->known.classes, label);
    }
    return has_new_class && bursts->stored.result.basis != bursts->tallies.census.basis && classes_has_weights(fleet) &&
           bursts->total.outlined + bursts->total.in_weights > 0;
}

bool gs_classes_can_substitute(const gs_fleet_t *fleet)
{
    const gs_sources_t *total = &gs_bursts_of(fleet)->total;
    return classes_can_rehearse(fleet) && total->outlined >= total->in_weights;
}

/* Find the samples of each outline of a class, by its place, unless its teacher is among `members`. Returns their sum. */
static uint32_t classes_count_outlined(const gs_fleet_t *fleet, uint32_t label, uint64_t members,
                                       uint16_t samples[GS_REHEARSAL_PLACES_MAX])
{
    const gs_tallies_t *tallies = &gs_bursts_of(fleet)->tallies;
    uint32_t sum = 0;
    memset(samples, 0, GS_REHEARSAL_PLACES_MAX * sizeof *samples);
    for (uint32_t slot = 0; slot < fleet->config->bursts.teachers; ++slot) {
        const gs_tally_t *tally = gs_tallies_at(tallies, label, slot);
        const gs_outline_t *outline = gs_outlines_of(fleet, label, tally);
        if (outline && !gs_attendance_has_holder(fleet, tally, members)) {
            samples[outline->place] = (uint16_t)gs_tallies_weight(tallies, tally);
            sum += samples[outline->place];
        }
    }
    return sum;
}

/* These two set what the stand-ins are for. The journal needs it only when it has changed. */
static void classes_weigh_outlines(gs_network_t *network, uint32_t label, const uint16_t *samples)
{
    for (uint32_t place = 0; place < network->coach.rehearsal.places; ++place) {
        gs_outline_t *outline = gs_rehearsal_outline(&network->coach.rehearsal, label, place);
        network->has_noted_absent &= outline->absent == samples[place];
        outline->absent = samples[place];
    }
}

static void classes_set_absent(gs_network_t *network, const gs_absent_t *absent)
{
    network->has_noted_absent &= memcmp(network->coach.rehearsal.absent, absent, sizeof *absent) == 0;
    *network->coach.rehearsal.absent = *absent;
}

/* Return by how much a class's share of the members' samples exceeds its share of this board's, in CLASSES_WHOLE. */
static uint32_t classes_lack(const gs_fleet_t *fleet, uint32_t label)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint32_t held = 0;
    for (uint32_t place = 0; place < fleet->keep.count; ++place) {
        held += fleet->keep.labels[place] == label;
    }
    const uint32_t of_members = CLASSES_WHOLE * bursts->sources[label].present / bursts->total.present;
    const uint32_t of_board = CLASSES_WHOLE * held / fleet->keep.count;
    return of_members > of_board ? of_members - of_board : 0;
}

/* Without stand-ins, the classes that no member has are left out of the loss. */
static void classes_plan_sparing(const gs_fleet_t *fleet, gs_plan_t *plan)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_sources_t *total = &bursts->total;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        if ((gs_growth_is_given_class(fleet, label) || classes_has_samples(fleet, label)) &&
            !gs_set_has(bursts->call.classes, label)) {
            gs_set_add(plan->spared, label);
        }
    }
    const bool has_new_class = bursts->making.basis != bursts->stored.result.basis;
    plan->flags |= has_new_class ? GS_PLAN_CONTESTS : 0u;
    /* With means, a few lessons must not train away what many, whose teachers have gone, have left in the rows. */
    plan->attendance =
        has_new_class || total->away == 0 ? 1.0f : (float)total->present / (float)(total->present + total->away);
}

/* Outlines have labels, so a classifier's do without the former weights as soon as a single sample was withdrawn. Numeric
   targets from outlines are coarse, and would cost more than the trace of a few samples. */
static bool classes_trusts_former(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint32_t withdrawn = 0;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        withdrawn += bursts->tallies.notes[label].withdrawn;
    }
    const bool are_few =
        fleet->fleet.has_quantity && (withdrawn <= 1 || withdrawn * CLASSES_TRACE_RATIO <= bursts->total.outlined);
    return classes_has_result(fleet) && (are_few || !gs_bursts_has_withdrawals(bursts));
}

/* Count the absent samples, and choose the weights that judge their stand-ins. */
static gs_absent_t classes_count_absent(const gs_fleet_t *fleet, gs_plan_t *plan)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const bool recalls_given = classes_recalls_given(fleet);
    const bool can_distil = classes_trusts_former(fleet);
    gs_absent_t absent = {.outlined = gs_sources_outlined_of_boards(&bursts->total)};
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        const gs_sources_t *source = &bursts->sources[label];
        if (gs_sources_outlined_of_boards(source) > 0 && can_distil &&
            (!bursts->known.is_exact || gs_set_has(bursts->known.classes, label))) {
            gs_set_add(absent.judged, label);
        }
        if (source->in_weights > 0 && classes_has_weights(fleet) && (recalls_given || !source->is_tainted)) {
            gs_set_add(plan->spared, label);
            absent.others += source->in_weights;
        }
    }
    return absent;
}

/* What the stand-ins for the classes that a board lacks weigh, with and without an outline. */
typedef struct {
    uint32_t outlined;
    uint32_t others;
} classes_lacks_t;

/* Find the weight of each outline of a class: the samples of an absent teacher, or a part of the board's lack for a present
   one. A board that lacks everything has the lack `whole`. Adds the lack to `sums`. */
static void classes_weigh_class(const gs_fleet_t *fleet, uint32_t label, uint64_t members, uint32_t whole,
                                uint16_t weights[GS_REHEARSAL_PLACES_MAX], classes_lacks_t *sums)
{
    uint16_t all[GS_REHEARSAL_PLACES_MAX];
    const uint32_t away = classes_count_outlined(fleet, label, members, weights);
    const uint32_t present = classes_count_outlined(fleet, label, 0, all) - away;
    const uint32_t lack = whole > 0 ? classes_lack(fleet, label) * whole / CLASSES_WHOLE : 0;
    for (uint32_t place = 0; place < GS_REHEARSAL_PLACES_MAX; ++place) {
        const uint32_t share = present > 0 && weights[place] == 0 ? lack * all[place] / present : 0;
        const uint32_t part = gs_min_u32(share, GS_OUTLINE_LACKED - 1);
        weights[place] = part > 0 ? (uint16_t)(part | GS_OUTLINE_LACKED) : weights[place];
        sums->outlined += part;
    }
    sums->others += present > 0 ? 0 : lack;
}

/* Stand-ins fill the absent samples' share of a batch. The harder a round trains, the more of the rest they take for the
   classes that this board lacks. */
static void classes_plan_stand_ins(gs_fleet_t *fleet, uint64_t members, gs_plan_t *plan)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_network_t *network = gs_network_of(fleet);
    gs_absent_t absent = classes_count_absent(fleet, plan);
    const uint32_t present = bursts->total.present > bursts->samples ? bursts->total.present : bursts->samples;
    const uint32_t rehearsed = bursts->total.outlined + absent.others;
    const float share = fleet->keep.count > 0 ? CLASSES_BALANCED_SHARE * gs_effort_hardness(fleet) : 0.0f;
    /* Beside absent samples, a lack must be counted in samples too. */
    uint32_t whole = share <= 0.0f ? 0 : rehearsed > 0 ? (uint32_t)(share * (float)present) : CLASSES_WHOLE;
    uint16_t weights[GS_REHEARSAL_PLACES_MAX];
    classes_lacks_t lacks = {0};
    for (uint32_t label = 0; whole > 0 && label < fleet->config->model.classes; ++label) {
        classes_weigh_class(fleet, label, members, whole, weights, &lacks);
    }
    if ((lacks.outlined + lacks.others) * CLASSES_WHOLE < CLASSES_LACK_MIN * whole) {
        whole = 0;
    }
    lacks = (classes_lacks_t){0};
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        classes_weigh_class(fleet, label, members, whole, weights, &lacks);
        classes_weigh_outlines(network, label, weights);
    }
    absent.outlined += lacks.outlined;
    absent.others += rehearsed > 0 ? 0 : lacks.others;
    plan->lacking = rehearsed > 0 ? lacks.others : 0;
    classes_set_absent(network, &absent);
    if (rehearsed > 0) {
        plan->flags |= GS_PLAN_REHEARSES | GS_PLAN_COUNTS_ROWS;
        plan->flags |= network->coach.rehearsal.given_count > 0 ? GS_PLAN_TRUSTS_GIVEN : 0u;
        plan->flags |= classes_recalls_given(fleet) ? GS_PLAN_RECALLS_GIVEN : 0u;
        plan->attendance = (float)present / (float)(present + rehearsed);
    } else {
        classes_plan_sparing(fleet, plan);
    }
    if (whole > 0) {
        plan->flags |= GS_PLAN_BALANCES;
        plan->attendance *= 1.0f - share * (float)(lacks.outlined + lacks.others) / (float)whole;
    }
}

/* Return the flag for the weights from which a burst without means starts, or 0 if it continues from the present ones. */
static uint32_t classes_choose_start(const gs_fleet_t *fleet, const gs_plan_t *plan)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_sources_t *total = &bursts->total;
    const uint32_t samples = total->present + total->away;
    const bool can_relearn =
        gs_rehearsal_has_given(fleet->config) && total->away == 0 && samples <= CLASSES_RELEARNED_MAX;
    if ((can_relearn && gs_bursts_has_withdrawals(bursts)) ||
        (bursts->is_substitute && !gs_bursts_has_lessons(fleet))) {
        return GS_PLAN_FROM_GIVEN;
    }
    /* Many bursts on the same samples would learn each of them by heart, even those with wrong labels. Smaller weights undo
       that, but also what absent teachers and given weights have left. Running statistics must not be scaled. Adaptive
       training has a weight decay instead. */
    const bool can_shrink = !gs_effort_is_adaptive(fleet) && fleet->config->init != GS_INIT_GIVEN &&
                            !fleet->config->model.batchwise && total->present > total->away &&
                            !gs_plan_has(plan, GS_PLAN_REHEARSES) && gs_set_count(plan->spared) == 0 &&
                            classes_has_result(fleet);
    const bool is_old = gs_maturity_samples(bursts->stored.result.maturity) / CLASSES_SHRINKS_AFTER > samples;
    return can_shrink && is_old ? GS_PLAN_SHRINKS : 0u;
}

void gs_classes_plan(gs_fleet_t *fleet, uint64_t members, gs_plan_t *plan)
{
    if (classes_can_rehearse(fleet)) {
        classes_plan_stand_ins(fleet, members, plan);
    } else {
        classes_plan_sparing(fleet, plan);
    }
    if (gs_plan_has(plan, GS_PLAN_NEW_RUN) && !fleet->config->bursts.has_means) {
        plan->flags |= classes_choose_start(fleet, plan);
    }
}

/* --- what the weights know -------------------------------------------------------------------------------------- */

/* Take the weights to know the given classes, and perhaps all that have samples. */
static void classes_know(gs_fleet_t *fleet, bool knows_samples)
{
    gs_known_t *known = &gs_bursts_of(fleet)->known;
    memset(known->classes, 0, sizeof known->classes);
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        if (gs_growth_is_given_class(fleet, label) || (knows_samples && classes_has_samples(fleet, label))) {
            gs_set_add(known->classes, label);
        }
    }
}

/* Before the weights of a burst replace the result. Random rows keep a class beside a few corrections, but no more. A class
   is named once for as long as it stays at risk. */
static void classes_name_endangered(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_sources_t *total = &bursts->total;
    const uint32_t news = gs_min_u32(bursts->tallies.changed, total->present);
    const bool changes_much = gs_classes_rehearses_beside_new(fleet) ||
                              GS_BURST_NEWS_FACTOR * news >= total->present + total->outlined + total->in_weights;
    bool has_news = false;
    for (uint32_t label = 0; classes_has_weights(fleet) && label < fleet->config->model.classes; ++label) {
        const gs_sources_t *source = &bursts->sources[label];
        const bool is_untrained =
            source->is_tainted && !classes_recalls_given(fleet) && !classes_is_in_burst(fleet, label);
        const bool is_endangered = is_untrained || (source->is_fragile && changes_much);
        gs_class_notes_t *notes = &bursts->tallies.notes[label];
        const bool is_news = is_endangered && !notes->is_named;
        notes->is_named = is_endangered || (notes->is_named && source->is_fragile);
        if (fleet->fleet.has_quantity) {
            has_news |= is_news;
        } else if (is_news && is_untrained) {
            gs_owner_log(fleet,
                         "the @ class may be lost, because lessons of it were withdrawn while its other teachers were "
                         "away; switch them on, or teach it again",
                         label + 1, 0);
        } else if (is_news) {
            gs_owner_log(fleet,
                         "the @ class may be lost, because others were taught without its samples or an outline of "
                         "them; switch its teachers on, or teach it again",
                         label + 1, 0);
        }
    }
    if (has_news) {
        gs_fleet_log(fleet, "what absent boards were taught may be lost; switch them on, or teach it again");
    }
}

uint32_t gs_classes_finish_burst(gs_fleet_t *fleet, uint32_t maturity)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_known_t *known = &bursts->known;
    if (fleet->config->bursts.has_means) {
        return maturity;
    }
    classes_name_endangered(fleet);
    uint32_t at_most = gs_maturity_classes(maturity);
    uint32_t exactly = 0; /* Given weights know classes without samples, by which results do not differ. */
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        if (classes_is_in_burst(fleet, label)) {
            gs_set_add(known->classes, label);
            ++at_most;
        }
        exactly += gs_set_has(known->classes, label) && classes_has_samples(fleet, label);
    }
    const uint32_t count = known->is_exact ? exactly : at_most;
    return gs_maturity_with_classes(maturity, gs_min_u32(count, bursts->tallies.census.classes));
}

/* The table describes a result only if that has the present tallies. A board that was off at its call also lacks the routes
   and outlines that its members had, and those have named the classes already. */
void gs_classes_adopt(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_result_t *result = &bursts->making;
    const bool has_witnessed = result->burst == bursts->call.number && gs_fleet_since(fleet, bursts->call.called_ms) <=
                                                                           gs_fleet_since(fleet, bursts->opened_ms);
    if (!fleet->config->bursts.has_means && has_witnessed && result->digest == bursts->tallies.census.digest &&
        result->burst != bursts->stored.result.burst) {
        gs_classes_count(fleet, result->roster);
        classes_name_endangered(fleet);
    }
    bursts->known.is_exact = false;
}

static void classes_name_missing(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    static const char lacks_lessons[] = "the weights lack some lessons; switch all teachers on, or teach them again";
    const uint32_t count = gs_maturity_classes(bursts->stored.result.maturity);
    const bool lacks_some = !bursts->known.is_exact && count > 0 && count < bursts->tallies.census.classes;
    if (lacks_some && fleet->fleet.has_quantity) {
        gs_fleet_log(fleet, lacks_lessons);
    } else if (lacks_some) {
        gs_owner_log(fleet,
                     "the weights know only # of the # classes that were taught; switch all teachers on, or teach the "
                     "missing classes again",
                     count, bursts->tallies.census.classes);
    }
    for (uint32_t label = 0; bursts->known.is_exact && label < fleet->config->model.classes; ++label) {
        if (classes_has_samples(fleet, label) && !gs_set_has(bursts->known.classes, label)) {
            if (fleet->fleet.has_quantity) {
                gs_fleet_log(fleet, lacks_lessons);
                return;
            }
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
        const uint32_t count = gs_maturity_classes(result->maturity); /* 0 in a result stored before 0.12.0 */
        known->state = state;
        known->changed_ms = gs_fleet_now(fleet);
        known->has_named = false;
        if (!classes_has_result(fleet) ||
            (result->basis == census->basis && (count == 0 || count >= census->classes))) {
            known->is_exact = true;
            classes_know(fleet, classes_has_result(fleet));
        }
    }
    if (!known->has_named && classes_has_result(fleet) && !bursts->call.is_on &&
        gs_fleet_since(fleet, known->changed_ms) >= CLASSES_PATIENCE_MS) {
        known->has_named = true;
        classes_name_missing(fleet);
    }
}

void gs_classes_open(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    bursts->known.is_exact = bursts->stored.result.maturity == 0;
    classes_know(fleet, false);
    gs_classes_watch(fleet);
}
