/* The part of gossamer.c behind gossamer_sync. The application's task asks for a visit (gs_visit.h) and waits, and the
   learning task switches the radio on and off around it. */
#ifndef GS_SWITCHING_H
#define GS_SWITCHING_H

#include <stdatomic.h>

#include "board/gs_fleet_board.h"
#include "gs_os.h"

#define GS_SWITCHING_POLL_US 5000u
#define GS_SWITCHING_PATIENCE_US 30000000u /* beyond the limit, for a learning task that gets no time */

/* It starts as zeros. While `is_requested` is set, the other fields belong to the learning task. */
typedef struct {
    atomic_bool is_requested;
    uint64_t deadline_us;
    gossamer_sync_t end;
} gs_switching_t;

/* In the application's task. */
static inline gossamer_sync_t gs_switching_request(gs_switching_t *switching, gs_fleet_t *fleet, uint64_t deadline_us)
{
    gs_fleet_enter(fleet);
    const bool is_free = !switching->is_requested;
    if (is_free) {
        switching->deadline_us = deadline_us;
        switching->is_requested = true;
    }
    gs_fleet_leave(fleet);
    while (is_free && switching->is_requested && gs_os_now_us() < deadline_us + GS_SWITCHING_PATIENCE_US) {
        gs_os_sleep_until_us(gs_os_now_us() + GS_SWITCHING_POLL_US);
    }
    if (!is_free || switching->is_requested) {
        gs_fleet_log(fleet, "a sync cannot run; call it from one task, not in on_round, and let other tasks sleep");
        return GOSSAMER_SYNC_FAILED;
    }
    return switching->end;
}

/* As gs_visit_work, but a visit fails if the board may not share its lessons. */
static inline bool gs_switching_visit(gs_fleet_t *fleet, bool is_busy, gossamer_sync_t *end)
{
    /* This is asked first, because the reason may pass at any moment. */
    const char *reason = fleet->learner->why_unshared ? fleet->learner->why_unshared(fleet) : NULL;
    const bool is_over = gs_visit_work(fleet, is_busy, end);
    if (fleet->trouble & GS_TROUBLE_TWIN) {
        reason = "a sync cannot run while another board has the same number; give each board its own";
    } else if (!reason || !is_over || *end != GOSSAMER_SYNC_DONE) {
        return is_over;
    }
    gs_fleet_log(fleet, reason);
    *end = GOSSAMER_SYNC_FAILED;
    return true;
}

/* In the learning task, after each gs_fleet_work and with its result. Returns whether a visit has just begun. */
static inline bool gs_switching_work(gs_switching_t *switching, gs_fleet_t *fleet, const gs_os_board_t *board,
                                     bool is_busy)
{
    if (!switching->is_requested) {
        return false;
    }
    if (!gs_visit_is_possible(fleet)) {
        gs_fleet_log(fleet, "a sync needs a fleet that shares examples or learns in bursts; see [model] in its file");
        switching->end = GOSSAMER_SYNC_FAILED;
        switching->is_requested = false;
    } else if (!fleet->visit.is_on && gs_os_now_us() >= switching->deadline_us) {
        switching->end = GOSSAMER_SYNC_TIMEOUT;
        switching->is_requested = false;
    } else if (!fleet->visit.is_on) {
        if (!board->start_radio(fleet->port.nonce)) {
            switching->end = GOSSAMER_SYNC_FAILED;
            switching->is_requested = false;
            return false;
        }
        const uint64_t now_us = gs_os_now_us();
        gs_visit_begin(fleet,
                       now_us < switching->deadline_us ? (uint32_t)((switching->deadline_us - now_us) / 1000) : 0);
        return true;
    } else if (gs_switching_visit(fleet, is_busy, &switching->end) || gs_os_now_us() >= switching->deadline_us) {
        gs_visit_end(fleet);
        board->stop_radio();
        switching->is_requested = false;
    }
    return false;
}

#endif
