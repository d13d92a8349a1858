/* What a board shows of its guesses: events for the application, and a status for people (SPEC.md 15.9, 15.15). */
#ifndef GS_SHOW_H
#define GS_SHOW_H

#include "../board/gs_lesson.h"
#include "../learners/gs_learner.h"
#include "../sensing/gs_hold.h"
#include "../sensing/gs_spot.h"
#include "gs_commands.h"

/* How a machine vibrates, with the front end `vibration`. */
typedef struct {
    uint32_t is_known;     /* 0 with other front ends, and while the board learns */
    int32_t tenths_db;     /* above the nearest taught samples */
    uint32_t band_from_hz; /* The band that differs most from them; both are 0 while the state is normal. */
    uint32_t band_to_hz;
} gs_level_t;

/* How a board is, for people. The note STATUS holds these words in this order. */
typedef struct {
    int32_t guess;   /* the class of the last window, or GOSSAMER_UNKNOWN; -1: there is none, or nothing is learned */
    int32_t percent; /* of held-out samples that are answered rightly; -1: there are none */
    uint32_t rounds;
    uint32_t samples;
    uint32_t trouble;    /* GS_TROUBLE_... */
    uint32_t distance;   /* of the last window, in thousandths */
    int32_t event;       /* the class of the last event; -1: there was none */
    uint32_t events;     /* since the start */
    uint32_t learning_s; /* for how much longer the board takes what it senses as normal */
    gs_lesson_t lesson;
    gs_level_t level;
} gs_status_t;

typedef struct {
    /* Behind the guard; these are as gs_status_t has them. */
    gs_spot_t spot;
    uint32_t distance;
    uint32_t events;
    uint32_t learning_s;
    gs_lesson_t lesson;
    gs_level_t level;
    const uint8_t *held; /* The state of a learner that applies the hold time itself, or NULL. */
    gs_hold_t hold;
    uint32_t window_ms; /* when the hold took its last window */
    bool is_holding;    /* the hold has started */
    uint8_t verdict;    /* of the candidate in `spot` */
    uint8_t event;
    gs_wake_t wake;

    /* Of the task that learns. */
    gs_status_t sent;
    uint32_t sent_ms;
    uint32_t event_ms; /* of the last event's best window */
} gs_show_t;

/* Behind the guard: note the guess of a window that ends now, apply the hold time to its label, and fill in its event. */
void gs_show_window(gs_fleet_t *fleet, gossamer_guess_t *guess);

/* Behind the guard: return the board's status. */
gs_status_t gs_show_status(const gs_fleet_t *fleet);

/* In the learning task: publish fleet->shown if `at_once`, or if it has changed and the last message is old enough. */
void gs_show_publish(gs_fleet_t *fleet, bool at_once);

#endif
