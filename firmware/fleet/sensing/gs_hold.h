/* The hold time: a state is reported only once it has lasted, so that nobody has to debounce it (SPEC.md 15.15). */
#ifndef GS_HOLD_H
#define GS_HOLD_H

#include "../include/gossamer.h"

#define GS_HOLD_MS_MAX 86400000u

typedef struct {
    uint8_t state;      /* that is reported */
    uint8_t label;      /* of the newest window */
    uint32_t lasted_ms; /* since the first of the windows in a row that have that label */
    uint32_t absent_ms; /* since the last window that had the label of the state */
} gs_hold_t;

static inline gs_hold_t gs_hold_start(uint8_t state)
{
    return (gs_hold_t){.state = state, .label = state};
}

/* Take the label of a window that ends `passed_ms` after the previous one, and return the state. `hold_ms` is 1 to
   GS_HOLD_MS_MAX. Where other labels take turns and none of them lasts, the state ends as GOSSAMER_UNKNOWN. */
static inline uint8_t gs_hold_window(gs_hold_t *hold, uint32_t hold_ms, uint8_t label, uint32_t passed_ms)
{
    if (label == hold->state) {
        *hold = gs_hold_start(label);
        return label;
    }
    passed_ms = passed_ms < hold_ms ? passed_ms : hold_ms; /* so no sum exceeds 4 * hold_ms */
    hold->lasted_ms = label == hold->label ? hold->lasted_ms + passed_ms : 0;
    hold->absent_ms += passed_ms;
    hold->label = label;
    if (hold->lasted_ms >= hold_ms) {
        *hold = gs_hold_start(label);
    } else if (hold->absent_ms >= 3 * hold_ms) {
        hold->state = GOSSAMER_UNKNOWN;
        hold->absent_ms = 0;
    }
    return hold->state;
}

/* Likewise where the labels are normal (0) and anomaly (1). A window with the label of the state takes its time off the count
   instead of ending it, because a small fault does not show in every window. */
static inline uint8_t gs_hold_alarm(gs_hold_t *hold, uint32_t hold_ms, uint8_t label, uint32_t passed_ms)
{
    passed_ms = passed_ms < hold_ms ? passed_ms : hold_ms;
    if (label == hold->state) {
        hold->lasted_ms -= passed_ms < hold->lasted_ms ? passed_ms : hold->lasted_ms;
    } else if (hold->lasted_ms >= hold_ms) {
        *hold = gs_hold_start(label);
    } else {
        hold->lasted_ms += passed_ms;
    }
    return hold->state;
}

#endif
