#include "gs_lesson.h"

#include "gs_cosine.h"
#include "gs_fleet_board.h"
#include "gs_texts.h"

/* These are ratios to the liveliness of the quietest window. Those of a steady noise differ by less than 1 dB. */
#define STANDS_OUT 1.41f  /* 3 dB */
#define SPEECH_FAINT 1.1f /* Between this ratio and the next, a speech model's features decide. */
#define SPEECH_CLEAR 3.0f
/* A window of noise usually has a cosine above 0.7 with another one, and a word in that noise has about 0. */
#define NOISE_LIKE 0.4f
#define FITS_TEXT 0.6f /* With the built-in limit, a typed command needs about this cosine or more to be recognized. */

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

/* The window that shows the room's noise, or NULL if lessons of this class are not compared with one. */
static const gs_recent_window_t *find_noise(const gs_fleet_t *fleet, uint8_t label)
{
    const gs_recent_t *recent = &fleet->recent;
    const uint32_t held = gs_recent_held(recent);
    /* Just after the start, a word may be in all the windows there are. */
    if (!gs_lesson_is_of_sound(fleet, label) || held * fleet->fleet.step <= fleet->fleet.window) {
        return NULL;
    }
    const gs_recent_window_t *quietest = recent->windows;
    for (uint32_t place = 1; place < held; ++place) {
        if (recent->windows[place].lively < quietest->lively) {
            quietest = &recent->windows[place];
        }
    }
    return quietest;
}

/* Loudness alone misleads beside a fan: its hum can outweigh a word that the model hears well, and a gust is louder than
   the quietest window although it holds no word. */
static bool stands_out(const gs_fleet_t *fleet, const gs_recent_window_t *window, const gs_recent_window_t *noise)
{
    const gs_recent_t *recent = &fleet->recent;
    if (!fleet->sense.plan.is_speech) {
        return window->lively > STANDS_OUT * noise->lively;
    }
    if (window->lively > SPEECH_CLEAR * noise->lively) {
        return true;
    }
    return window->lively > SPEECH_FAINT * noise->lively &&
           gs_cosine_of_bytes(gs_recent_features(recent, window), gs_recent_features(recent, noise),
                              fleet->fleet.features) < NOISE_LIKE;
}

/* A cough, or a loud first word before a pause, can be livelier than the whole command. Such a lesson would have no
   effect, so it gives way to the window that fits the text best, if that one fits well. */
static gs_recent_window_t *prefer_text(const gs_fleet_t *fleet, gs_recent_window_t *chosen, uint8_t label,
                                       uint32_t now_ms, uint32_t last_ms)
{
    const gs_recent_t *recent = &fleet->recent;
    gs_given_t given;
    if (!gs_given_load(&given, fleet->config) ||
        gs_texts_cosine(&given, gs_recent_features(recent, chosen), label) > GS_TEXTS_ALIKE_ABOVE) {
        return chosen;
    }
    const gs_recent_window_t *noise = find_noise(fleet, label);
    float best = FITS_TEXT;
    for (uint32_t place = 0; place < gs_recent_held(recent); ++place) {
        gs_recent_window_t *window = &recent->windows[place];
        if (!gs_recent_is_within(window, now_ms, last_ms)) {
            continue;
        }
        const float cosine = gs_texts_cosine(&given, gs_recent_features(recent, window), label);
        if (cosine > best && (!noise || stands_out(fleet, window, noise))) {
            best = cosine;
            chosen = window;
        }
    }
    return chosen;
}

gs_recent_window_t *gs_lesson_choose(const gs_fleet_t *fleet, gs_recent_window_t *liveliest, uint8_t label,
                                     uint32_t now_ms, uint32_t last_ms)
{
    const gs_recent_window_t *noise = find_noise(fleet, label);
    gs_recent_window_t *chosen = NULL;
    for (uint32_t place = 0; noise && place < gs_recent_held(&fleet->recent); ++place) {
        gs_recent_window_t *window = &fleet->recent.windows[place];
        if (gs_recent_is_within(window, now_ms, last_ms) && (!chosen || window->lively > chosen->lively) &&
            stands_out(fleet, window, noise)) {
            chosen = window;
        }
    }
    return liveliest->number ? liveliest : prefer_text(fleet, chosen ? chosen : liveliest, label, now_ms, last_ms);
}

bool gs_lesson_is_silent(const gs_fleet_t *fleet, const gs_recent_window_t *window, uint8_t label)
{
    const gs_recent_window_t *noise = find_noise(fleet, label);
    return noise && !window->number && !stands_out(fleet, window, noise);
}

void gs_lesson_accept(gs_fleet_t *fleet, const gs_recent_window_t *window, uint8_t label)
{
    gs_lesson_note(fleet, window->is_clipped ? GS_LESSON_CLIPPED : GS_LESSON_TAUGHT, label, 0);
    gs_given_t given;
    if (gs_given_load(&given, fleet->config) &&
        gs_texts_are_unlike(&given, gs_recent_features(&fleet->recent, window), label)) {
        /* Only the next solution shows whether the lesson has an effect. */
        gs_signals_show(fleet, GOSSAMER_SIGNAL_NONE);
    }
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
        [GS_LESSON_NO_UNDO] = "this board has no lesson to undo",
        [GS_LESSON_RATE] = "the lesson of the @ class is refused, as the audio has a wrong sample rate; check the "
                           "microphone's clock",
        [GS_LESSON_UNLIKE] =
            "the lesson of the @ class sounds nothing like its text; teach it again to add that wording, or undo it",
    };
    const gs_lesson_t *lesson = &fleet->shown.lesson;
    if (fleet->fleet.has_quantity && lesson->outcome == GS_LESSON_UNDONE) {
        gs_fleet_log(fleet, "the last lesson is undone");
    } else if (texts[lesson->outcome]) {
        gs_owner_log(fleet, texts[lesson->outcome], lesson->label + 1, lesson->other + 1);
        gs_notes_tell(fleet, GS_NOTE_LESSON, lesson, sizeof *lesson);
    }
}
