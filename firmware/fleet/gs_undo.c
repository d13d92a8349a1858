/* Undoing the lessons of a network (SPEC.md 15.4). A sample outside all remembered spans is a lesson by itself. */
#include "gs_network.h"

#ifdef GS_PARTS /* a part of gs_pilot.c */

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

/* The place of the newest sample that a person labelled, or `count`. */
static uint32_t undo_newest_place(const gs_keep_t *keep)
{
    uint32_t newest = keep->count;
    for (uint32_t place = 0; place < keep->count; ++place) {
        if (keep->quiet[place] == GS_BY_PERSON &&
            (newest == keep->count || keep->numbers[place] > keep->numbers[newest])) {
            newest = place;
        }
    }
    return newest;
}

static void undo_remove_from(gs_fleet_t *fleet, uint32_t first, uint8_t label)
{
    gs_keep_t *keep = &fleet->keep;
    for (uint32_t place = keep->count; place-- > 0;) {
        if (keep->quiet[place] == GS_BY_PERSON && keep->numbers[place] >= first && keep->labels[place] == label) {
            gs_fleet_set_trouble(fleet, GS_TROUBLE_SAMPLES, gs_keep_remove(keep, place) != GS_OK);
            gs_notes_add_sample(fleet, keep->count);
            if (place < keep->count) {
                gs_notes_add_sample(fleet, place);
            }
        }
    }
}

/* The span goes after its samples, so that another undo completes one that a power cut has interrupted. */
static void undo_lesson_of(gs_fleet_t *fleet, uint32_t number, uint8_t label)
{
    gs_undo_t *undo = &gs_network_of(fleet)->undo;
    gs_span_t others[GS_UNDO_SPANS] = {{0}};
    uint32_t first = 0;
    for (uint32_t i = 0, kept = 0; i < GS_UNDO_SPANS; ++i) {
        const gs_span_t span = undo->stored[i];
        if (first == 0 && span.first <= number && number <= span.last) {
            first = span.first;
        } else if (span.first <= number) {
            others[kept++] = span;
        }
    }
    undo_remove_from(fleet, first ? first : number, label);
    gs_network_store(fleet, GS_RECORD_UNDO, undo->stored, others, sizeof others);
}

void gs_undo_last_lesson(gs_fleet_t *fleet)
{
    const gs_keep_t *keep = &fleet->keep;
    const uint32_t place = undo_newest_place(keep);
    const bool has_lesson = place < keep->count;
    const uint8_t label = has_lesson ? keep->labels[place] : 0;
    gs_undo_save(fleet);
    gs_network_of(fleet)->undo.open = (gs_span_t){0};
    if (has_lesson) {
        undo_lesson_of(fleet, keep->numbers[place], label);
    }
    gs_fleet_enter(fleet);
    gs_lesson_note(fleet, has_lesson ? GS_LESSON_UNDONE : GS_LESSON_NO_UNDO, label, 0);
    gs_fleet_leave(fleet);
}

#endif
