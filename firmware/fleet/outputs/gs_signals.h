/* Decide what reaches the LED, the pins and home automation, and keep lessons from switching anything (SPEC.md 15.23).

   A *trigger* is an event, or the begin of a state. While a lesson is taught here or on another board, the board is *muted*:
   it drops events, and catches up with a state afterwards. Ports use gs_fleet_cue, _light and _end_pulses of gs_fleet.h. */
#ifndef GS_SIGNALS_H
#define GS_SIGNALS_H

#include "../learners/gs_learner.h"
#include "gs_actions.h"
#include "gs_feedback.h"

#define GS_CUE_MS_MAX 30000u
#define GS_TRIGGERS 4u /* that can wait for the learning task; older ones are dropped */

/* All of it is behind the guard. */
typedef struct {
    gs_feedback_t feedback;
    gs_actions_t actions;
    uint32_t muted_ms;     /* when the board was last muted, */
    uint32_t muted_for_ms; /* and for how long; 0 once that is over */
    uint32_t arrived_ms;   /* when something last arrived from a neighbour, if `has_arrival` */
    uint32_t answered_ms;  /* when the board first had an answer, unless `phase` is GS_SIGNALS_UNTAUGHT */
    enum { GS_SIGNALS_UNTAUGHT, GS_SIGNALS_SETTLING, GS_SIGNALS_SETTLED } phase;
    uint8_t state;    /* that the pins follow */
    bool is_deferred; /* The state changed while the board was muted. */
    bool has_arrival;
    uint8_t triggers[GS_TRIGGERS]; /* the oldest first */
    uint8_t trigger_count;
} gs_signals_t;

/* For gs_fleet_init: drive the outputs to their safe or restored states. `memory` has gs_outputs_bytes of zeros. */
void gs_signals_open(gs_fleet_t *fleet, void *memory);

/* Behind the guard: act on the guess of a window that ends now. */
void gs_signals_window(gs_fleet_t *fleet, const gossamer_guess_t *guess);

/* Behind the guard: show that the wake word was heard, or that a command was rejected. */
void gs_signals_verdict(gs_fleet_t *fleet, uint8_t verdict);

/* Behind the guard: show what became of a lesson, which is GS_LESSON_... */
void gs_signals_lesson(gs_fleet_t *fleet, uint32_t outcome);

/* Behind the guard: replace the signal of a lesson. A cue goes on, since the next lesson has then begun. */
void gs_signals_show(gs_fleet_t *fleet, gossamer_signal_t signal);

/* Show the result of a call that teaches, where no outcome does. Returns `err`. */
gossamer_err_t gs_signals_result(gs_fleet_t *fleet, gossamer_err_t err);

/* In the learning task: a neighbour's sample, or else a part of its weights, has arrived. */
void gs_signals_arrival(gs_fleet_t *fleet, bool is_sample);

/* In the learning task: return for how many more ms this board's cue lasts, which HERE tells the others; 0 without one. */
uint16_t gs_signals_cue_ms(gs_fleet_t *fleet);

/* In the learning task: another board's cue lasts for so many more ms. */
void gs_signals_hear_cue(gs_fleet_t *fleet, uint16_t for_ms);

/* In the learning task: pass the waiting triggers to the port, together with fleet->shown. */
void gs_signals_publish(gs_fleet_t *fleet);

#endif
