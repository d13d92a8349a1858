/* Undoing the lessons of a network (SPEC.md 15.4). A sample outside all remembered spans is a lesson by itself. */
#include "gs_learner_network.h"

void gs_undo_save(gs_fleet_t *fleet)
{
    gs_undo_t *undo = &gs_network_of(fleet)->undo;
    if (undo->open.last > undo->open.first) {
        gs_span_t spans[GS_UNDO_SPANS] = {undo->open};
        const gs_span_t *earlier = undo->stored[0].first == undo->open.first ? undo->stored + 1 : undo->stored;
        memcpy(spans + 1, earlier, sizeof spans - sizeof *spans);
        gs_network_store(fleet, GS_RECORD_UNDO, undo->stored, spans, sizeof spans);
    }
}

void gs_undo_see(gs_fleet_t *fleet, const gs_wish_t *wish)
{
    gs_undo_t *undo = &gs_network_of(fleet)->undo;
    if (wish->quiet || wish->is_answer) {
        return;
    }
    if (wish->lesson != undo->lesson || undo->open.first == 0) {
        gs_undo_save(fleet);
        undo->lesson = wish->lesson;
        undo->open = (gs_span_t){wish->number, wish->number};
    }
    const uint32_t last = wish->number + wish->copies;
    undo->open.first = wish->number < undo->open.first ? wish->number : undo->open.first;
    undo->open.last = last > undo->open.last ? last : undo->open.last;
}

static bool undo_covers(gs_span_t span, uint32_t number)
{
    return span.first <= number && number <= span.last;
}

static bool undo_is_lesson_in(const gs_keep_t *keep, uint32_t place, gs_span_t span)
{
    return keep->quiet[place] == GS_BY_PERSON && undo_covers(span, keep->numbers[place]);
}

/* The place of the newest sample in a span that a person labelled, or `count`. */
static uint32_t undo_newest_place(const gs_keep_t *keep, gs_span_t span)
{
    uint32_t newest = keep->count;
    for (uint32_t place = 0; place < keep->count; ++place) {
        if (undo_is_lesson_in(keep, place, span) &&
            (newest == keep->count || keep->numbers[place] > keep->numbers[newest])) {
            newest = place;
        }
    }
    return newest;
}

/* The span of the last lesson that still has a sample. The open one goes first: it may have corrected an older sample. */
static gs_span_t undo_last_span(const gs_undo_t *undo, const gs_keep_t *keep)
{
    const uint32_t place = undo_newest_place(keep, (gs_span_t){1, UINT32_MAX});
    if (place == keep->count || undo_newest_place(keep, undo->open) < keep->count) {
        return undo->open;
    }
    for (uint32_t i = 0; i < GS_UNDO_SPANS; ++i) {
        if (undo_covers(undo->stored[i], keep->numbers[place])) {
            return undo->stored[i];
        }
    }
    return (gs_span_t){keep->numbers[place], keep->numbers[place]};
}

static void undo_remove_samples(gs_fleet_t *fleet, gs_span_t span, uint8_t label)
{
    const gs_keep_t *keep = &fleet->keep;
    for (uint32_t place = keep->count; place-- > 0;) {
        if (undo_is_lesson_in(keep, place, span) && keep->labels[place] == label) {
            gs_network_remove_sample(fleet, place);
        }
    }
}

/* Spans without samples go too, since a board may use their numbers again after a restart. */
static void undo_remove_span(gs_fleet_t *fleet, gs_span_t undone)
{
    gs_undo_t *undo = &gs_network_of(fleet)->undo;
    gs_span_t others[GS_UNDO_SPANS] = {{0}};
    for (uint32_t i = 0, kept = 0; i < GS_UNDO_SPANS; ++i) {
        const gs_span_t span = undo->stored[i];
        if (memcmp(&span, &undone, sizeof span) != 0 && undo_newest_place(&fleet->keep, span) < fleet->keep.count) {
            others[kept++] = span;
        }
    }
    gs_network_store(fleet, GS_RECORD_UNDO, undo->stored, others, sizeof others);
}

void gs_undo_last_lesson(gs_fleet_t *fleet)
{
    const gs_keep_t *keep = &fleet->keep;
    gs_undo_t *undo = &gs_network_of(fleet)->undo;
    const gs_span_t span = undo_last_span(undo, keep);
    const uint32_t place = undo_newest_place(keep, span);
    const bool has_lesson = place < keep->count;
    const uint8_t label = has_lesson ? keep->labels[place] : 0;
    gs_undo_save(fleet);
    undo->open = (gs_span_t){0};
    /* The span goes after its samples, so that another undo completes one that a power cut has interrupted. */
    undo_remove_samples(fleet, span, label);
    undo_remove_span(fleet, span);
    gs_fleet_enter(fleet);
    gs_lesson_note(fleet, has_lesson ? GS_LESSON_UNDONE : GS_LESSON_NO_UNDO, label, 0);
    gs_fleet_leave(fleet);
}
