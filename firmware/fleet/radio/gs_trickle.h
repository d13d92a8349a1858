/* A timer whose intervals double until it is restarted, as in Trickle (RFC 6206). */
#ifndef GS_TRICKLE_H
#define GS_TRICKLE_H

#include <stdbool.h>
#include <stdint.h>

typedef struct {
    uint32_t first_ms;
    uint32_t longest_ms;
    uint8_t repeats; /* of each interval, before it doubles; at least 1 */
} gs_trickle_pace_t;

typedef struct {
    uint32_t due_ms;
    uint8_t ticks; /* since the restart; they stop at UINT8_MAX */
} gs_trickle_t;

static inline bool gs_trickle_is_due(const gs_trickle_t *timer, uint32_t now_ms)
{
    return now_ms - timer->due_ms <= INT32_MAX;
}

static inline uint32_t gs_trickle_interval_ms(const gs_trickle_t *timer, gs_trickle_pace_t pace)
{
    uint32_t interval_ms = pace.first_ms;
    for (uint32_t doublings = timer->ticks / pace.repeats; doublings > 0 && interval_ms < pace.longest_ms;
         --doublings) {
        interval_ms *= 2;
    }
    return interval_ms < pace.longest_ms ? interval_ms : pace.longest_ms;
}

/* Make the timer due at `at_ms` at the latest. */
static inline void gs_trickle_hasten(gs_trickle_t *timer, uint32_t at_ms)
{
    if (!gs_trickle_is_due(timer, at_ms)) {
        timer->due_ms = at_ms;
    }
}

/* Go back to the first interval. The next tick is never put off, so a stream of restarts cannot keep it from coming. */
static inline void gs_trickle_restart(gs_trickle_t *timer, uint32_t at_ms)
{
    timer->ticks = 0;
    gs_trickle_hasten(timer, at_ms);
}

static inline void gs_trickle_tick(gs_trickle_t *timer, uint32_t next_ms)
{
    timer->due_ms = next_ms;
    if (timer->ticks < UINT8_MAX) {
        ++timer->ticks;
    }
}

#endif
