#include "gs_lesson.h"

#include "gs_fleet_internal.h"

#ifdef GS_PARTS /* a part of gs_owner.c */

#define STANDS_OUT 1.41f /* 3 dB; the windows of a steady noise differ by less than 1 dB */

void gs_lesson_note(gs_fleet_t *fleet, uint32_t outcome, uint8_t label, uint8_t other)
{
    fleet->show.lesson = (gs_lesson_t){outcome, label, other, fleet->show.lesson.count + 1};
    gs_signals_lesson(fleet, outcome);
}

gossamer_err_t gs_lesson_refuse(gs_fleet_t *fleet, uint8_t label, uint32_t why)
{
    gs_lesson_note(fleet, why, label, 0);
    return GOSSAMER_REFUSED;
}

bool gs_lesson_is_of_sound(const gs_fleet_t *fleet, uint8_t label)
{
    const gs_fleet_config_t *form = &fleet->fleet;
    /* With neither a limit nor a background, every window gets a class, so one of the classes must be the quiet room. */
    const bool ignores_quiet = fleet->learning.unknown_below > 0.0f || form->has_background;
    return fleet->sense.plan.is_sound && form->meaning == GS_MEANING_EVENT && ignores_quiet &&
           label != form->background;
}

bool gs_lesson_is_silent(const gs_fleet_t *fleet, const gs_recent_window_t *window, uint8_t label)
{
    const uint32_t held = gs_recent_held(&fleet->recent);
    /* Just after the start, a word may be in all the windows there are. */
    if (!gs_lesson_is_of_sound(fleet, label) || window->number || held * fleet->fleet.step <= fleet->fleet.window) {
        return false;
    }
    for (uint32_t place = 0; place < held; ++place) {
        if (window->lively > STANDS_OUT * fleet->recent.windows[place].lively) {
            return false;
        }
    }
    return true;
}

void gs_lesson_accept(gs_fleet_t *fleet, const gs_recent_window_t *window, uint8_t label)
{
    gs_lesson_note(fleet, window->is_clipped ? GS_LESSON_CLIPPED : GS_LESSON_TAUGHT, label, 0);
}

void gs_lesson_tell(gs_fleet_t *fleet)
{
    /* Boards do not know the names of classes. An ordinal is clear whether the application counts from 0 or from 1. */
    static const char *const texts[] = {
        [GS_LESSON_SILENT] = "the lesson of the @ class is refused, as nothing stood out from the noise; say it again, "
                             "closer (steady sounds need labels = \"state\")",
        [GS_LESSON_DARK] = "the lesson of the @ class is refused, as it is too dark; uncover the lens or add light",
        [GS_LESSON_CLIPPED] =
            "the lesson of the @ class is clipped; undo it, and teach it from farther away or with less gain",
        [GS_LESSON_CLOSE] = "the lesson of the @ class sounds like the @ class; undo it if it was a mistake, or choose "
                            "words that differ more",
        [GS_LESSON_UNDONE] = "the last lesson, of the @ class, is undone",
        [GS_LESSON_NO_UNDO] = "this board has no lesson to undo; only the last one can be undone",
        [GS_LESSON_RATE] = "the lesson of the @ class is refused, as the audio has a wrong sample rate; check the "
                           "microphone's clock",
        [GS_LESSON_UNLIKE] = "the lessons of the @ class sound nothing like its text, so only they count now; undo the "
                             "last one if it was a mistake",
    };
    const gs_lesson_t *lesson = &fleet->shown.lesson;
    if (texts[lesson->outcome]) {
        gs_owner_log(fleet, texts[lesson->outcome], lesson->label + 1, lesson->other + 1);
        gs_notes_tell(fleet, GS_NOTE_LESSON, lesson, sizeof *lesson);
    }
}

#endif
