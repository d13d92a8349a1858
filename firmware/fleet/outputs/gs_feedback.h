/* What a board's LED shows (SPEC.md 15.23). The light is a function of the time, so it needs no task or timer. */
#ifndef GS_FEEDBACK_H
#define GS_FEEDBACK_H

#include "gossamer.h"

/* The newest signal. It starts as zeros. */
typedef struct {
    gossamer_signal_t signal;
    uint8_t label; /* of GOSSAMER_SIGNAL_CLASS */
    uint32_t began_ms;
    uint32_t for_ms;
} gs_feedback_t;

/* Begin a signal that has a rhythm, in the place of the current one. */
void gs_feedback_begin(gs_feedback_t *feedback, gossamer_signal_t signal, uint8_t label, uint32_t now_ms);

/* Forget a signal that is over, so that it cannot return when the clock wraps, and return the one that is left. */
gossamer_signal_t gs_feedback_signal(gs_feedback_t *feedback, uint32_t now_ms);

/* Return the light at a time. `lasting` is ALARM, NOTICE, AWAKE or NONE, and shows whenever no other signal does. */
gossamer_light_t gs_feedback_light(gs_feedback_t *feedback, gossamer_signal_t lasting, uint32_t now_ms);

#endif
