/* One event per spoken word or knock, although many overlapping windows contain it (SPEC.md 15.15).

   The best window that names a class is a candidate. It is reported once a quarter of a window's span has passed without a
   better one, and the windows that overlap it are then ignored. A state is reported when it begins. */
#ifndef GS_SPOT_H
#define GS_SPOT_H

#include "gossamer.h"

#define GS_SPOT_STALE_MS 5000u /* a candidate that a gap in the readings has delayed for longer is dropped */

/* The first three fields are settings; the others start as zeros. */
typedef struct {
    uint32_t span_ms; /* of the readings that one guess depends on, or `fleet.spacing_s` */
    uint32_t step_ms; /* between guesses */
    bool is_state;
    uint8_t label; /* this and the next two: of the candidate, or of the last window of a state */
    float likeness;
    uint32_t ms;
    enum { GS_SPOT_IDLE, GS_SPOT_WAITING, GS_SPOT_REPORTED } phase;
} gs_spot_t;

static inline uint8_t gs_spot_state(gs_spot_t *spot, uint32_t now_ms, uint8_t label)
{
    if (now_ms - spot->ms > spot->span_ms + 2 * spot->step_ms) {
        spot->phase = GS_SPOT_IDLE;
    }
    if (label == GOSSAMER_UNKNOWN) {
        return GOSSAMER_UNKNOWN;
    }
    const bool goes_on = spot->phase == GS_SPOT_REPORTED && spot->label == label;
    spot->phase = GS_SPOT_REPORTED;
    spot->label = label;
    spot->ms = now_ms;
    return goes_on ? GOSSAMER_UNKNOWN : label;
}

/* Take the window that ends now: the class that it names, or GOSSAMER_UNKNOWN, and how well it fits (greater is better).
   Returns the class of the event to report, or GOSSAMER_UNKNOWN. */
static inline uint8_t gs_spot_window(gs_spot_t *spot, uint32_t now_ms, uint8_t label, float likeness)
{
    if (spot->is_state) {
        return gs_spot_state(spot, now_ms, label);
    }
    if (spot->step_ms >= spot->span_ms) {
        return label; /* no two windows overlap */
    }
    uint8_t event = GOSSAMER_UNKNOWN;
    if (now_ms - spot->ms >= spot->span_ms) {
        if (spot->phase == GS_SPOT_WAITING && now_ms - spot->ms < spot->span_ms + GS_SPOT_STALE_MS) {
            event = spot->label;
        }
        spot->phase = GS_SPOT_IDLE;
    }
    if (label != GOSSAMER_UNKNOWN &&
        (spot->phase == GS_SPOT_IDLE || (spot->phase == GS_SPOT_WAITING && likeness > spot->likeness))) {
        spot->phase = GS_SPOT_WAITING;
        spot->label = label;
        spot->likeness = likeness;
        spot->ms = now_ms;
    } else if (spot->phase == GS_SPOT_WAITING && 4 * (now_ms - spot->ms) >= spot->span_ms) {
        spot->phase = GS_SPOT_REPORTED;
        event = spot->label;
    }
    return event;
}

#endif
