/* When a board tells the fleet of its own lessons, by publishing its tallies (SPEC.md 16.2). */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define NEWS_PAUSE_MS 6000u       /* without a lesson, before small changes are published */
#define NEWS_TABLE_PAUSE_MS 1500u /* likewise after a table, whose rows all come sooner than that */
#define NEWS_TABLE_ROWS 64u

bool gs_news_see_wish(gs_fleet_t *fleet, const gs_wish_t *wish)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (!wish->quiet) {
        const bool is_quick = gs_fleet_since(fleet, bursts->taught_ms) < NEWS_TABLE_PAUSE_MS;
        bursts->quick_samples = is_quick ? gs_min_u32(bursts->quick_samples + 1, NEWS_TABLE_ROWS) : 0;
        bursts->taught_ms = gs_fleet_now(fleet);
        bursts->news_ms = bursts->taught_ms;
    } else if (fleet->keep.count != bursts->quiet_count ||
               gs_fleet_since(fleet, bursts->quiet_ms) >= 1000 * fleet->fleet.round_every_s) {
        bursts->quiet_count = fleet->keep.count;
        bursts->quiet_ms = gs_fleet_now(fleet);
    } else {
        return false; /* Once the background has all its places, it is renewed slowly, which spares the flash. */
    }
    if (wish->label == GS_WISH_REMOVAL) {
        bursts->has_removed = true;
    } else {
        if (bursts->has_removed && gs_bursts_may_disturb(fleet)) {
            gs_news_count_samples(fleet); /* The new sample would hide that a count has fallen. */
        }
        gs_heirs_finish_forgetting(fleet);
        gs_exposure_see_wish(fleet, wish);
    }
    bursts->must_count = true;
    return true;
}

void gs_news_disturb(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (!bursts->has_disturbed && !gs_fleet_is_offline(fleet)) {
        gs_bursts_record_t record = bursts->stored;
        ++record.unfinished;
        gs_bursts_store(fleet, &record);
        bursts->has_disturbed = true;
    }
}

/* Publish the draft if it is news. Unlabelled windows are news only when their number has doubled. A board without samples
   leaves the tally of its predecessor alone, so that erasing a board does not make the fleet forget. */
static void news_publish(gs_fleet_t *fleet, const gs_tally_t *before, bool is_overdue)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_tally_t *draft = bursts->tallies.draft;
    const bool has_doubled = draft->count > 0 && draft->count >= 2u * before->count;
    if (!has_doubled && (draft->lessons == before->lessons || (draft->count == 0 && !before->is_local))) {
        return;
    }
    if (is_overdue || draft->withdrawals != before->withdrawals || 2u * draft->count >= 3u * before->count) {
        gs_news_disturb(fleet);
        gs_tallies_publish(&bursts->tallies);
        bursts->news_ms = is_overdue ? bursts->news_ms : gs_fleet_now(fleet);
    } else if (!bursts->is_withholding) {
        bursts->is_withholding = true;
        bursts->withheld_ms = gs_fleet_now(fleet);
    }
}

void gs_news_count_samples(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_tally_t *draft = bursts->tallies.draft;
    const uint32_t pause_ms = bursts->quick_samples == NEWS_TABLE_ROWS ? NEWS_TABLE_PAUSE_MS : NEWS_PAUSE_MS;
    const bool is_urgent = fleet->visit.is_on || bursts->phase == GS_BURST_WAITING; /* for a burst's first round */
    const bool is_overdue =
        bursts->is_withholding && (is_urgent || gs_fleet_since(fleet, bursts->taught_ms) >= pause_ms ||
                                   gs_fleet_since(fleet, bursts->withheld_ms) >= GS_BURST_PATIENCE_MS);
    if (!bursts->must_count && !is_overdue) {
        return;
    }
    gs_heirs_finish_forgetting(fleet);
    bursts->must_count = false;
    bursts->has_removed = false;
    bursts->is_withholding &= !is_overdue;
    bursts->samples = 0;
    bursts->lessons = 0;
    memset(bursts->classes, 0, sizeof bursts->classes);
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        const bool is_settled = gs_heirs_settle(fleet, label);
        const gs_tally_t *before = gs_tallies_count(&bursts->tallies, label);
        bursts->samples += draft->count;
        bursts->lessons += draft->lessons;
        if (draft->count > 0) {
            gs_set_add(bursts->classes, label);
        }
        if (!is_settled) {
            continue;
        }
        if (gs_tallies_has_room(&bursts->tallies)) {
            news_publish(fleet, before, is_overdue);
        } else if (draft->lessons && fleet->config->bursts.has_means && !bursts->has_warned_of_room) {
            bursts->has_warned_of_room = true;
            gs_owner_log(
                fleet,
                "the @ class already has # teachers, so this board's lessons are trained on, but are not in its "
                "mean; raise model.teachers",
                label + 1, fleet->config->bursts.teachers);
        }
        if (gs_tallies_of(&bursts->tallies, label, fleet->id)->lessons == draft->lessons) {
            bursts->tallies.notes[label].newest = fleet->keep.newest;
        }
    }
}
