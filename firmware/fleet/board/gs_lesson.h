/* What becomes of a lesson, which is one call that teaches, and how people hear of it (SPEC.md 15.19). */
#ifndef GS_LESSON_H
#define GS_LESSON_H

#include "../learners/gs_learner.h"
#include "../sensing/gs_recent.h"

/* The latest news about lessons. The note LESSON holds these words in this order. */
typedef struct {
    uint32_t outcome; /* GS_LESSON_... */
    uint32_t label;
    uint32_t other; /* with GS_LESSON_CLOSE, the class that it resembles */
    uint32_t count; /* of such news since the start */
} gs_lesson_t;

/* Behind the guard: note an outcome, which the learning task passes on. */
void gs_lesson_note(gs_fleet_t *fleet, uint32_t outcome, uint8_t label, uint8_t other);

/* Behind the guard: note why a lesson is not stored. Returns GOSSAMER_REFUSED. */
gossamer_err_t gs_lesson_refuse(gs_fleet_t *fleet, uint8_t label, uint32_t why);

/* Whether a class stands for words or short sounds, which differ from what the board hears between them. */
bool gs_lesson_is_of_sound(const gs_fleet_t *fleet, uint8_t label);

/* Behind the guard: return the window that a label of an event is about. Of those that ended in the last `last_ms`, it is the
   liveliest that stands out from the noise. It is `liveliest` if none does, or if that one is a sample already. A window
   that sounds nothing like its class's text gives way to one that fits it (SPEC.md 15.19). */
gs_recent_window_t *gs_lesson_choose(const gs_fleet_t *fleet, gs_recent_window_t *liveliest, uint8_t label,
                                     uint32_t now_ms, uint32_t last_ms);

/* Behind the guard: whether a lesson about this window is refused because nothing can be heard in it. */
bool gs_lesson_is_silent(const gs_fleet_t *fleet, const gs_recent_window_t *window, uint8_t label);

/* Behind the guard: note that a lesson about this window has been accepted. */
void gs_lesson_accept(gs_fleet_t *fleet, const gs_recent_window_t *window, uint8_t label);

/* In the learning task: log fleet->shown.lesson and tell the owner, unless it is an ordinary lesson. */
void gs_lesson_tell(gs_fleet_t *fleet);

#endif
