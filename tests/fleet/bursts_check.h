/* The invariants of a burst's phases, which gs_bursts.h draws. They hold between any two calls of gs_fleet.h. A violation ends
   the program, and names the condition. sharing.c checks them while a board is busy, and life.py after every event. */
#ifndef BURSTS_CHECK_H
#define BURSTS_CHECK_H

#include "check.h"
#include "learners/bursts/gs_bursts.h"

static void check_member(const gs_fleet_t *fleet, const gs_burst_state_t *bursts)
{
    CHECK(bursts->joined > 0 && (uint16_t)bursts->rank == fleet->id);
    CHECK(bursts->round <= gs_timing_rounds(fleet));
    if (bursts->joined == bursts->call.number) {
        CHECK(bursts->is_substitute || bursts->call.roster & gs_roster_of(fleet->id));
        CHECK(bursts->call.leader >= bursts->rank);
    }
}

static void gs_bursts_check(const gs_fleet_t *fleet)
{
    if (fleet->config->bursts.rounds == 0) {
        return;
    }
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_result_t *result = &bursts->stored.result;
    CHECK(bursts->phase != GS_BURST_SAVING);
    CHECK(bursts->joined <= bursts->call.number);
    CHECK(fleet->sealed <= fleet->sealed_until);
    if (gs_bursts_is_member(bursts)) {
        check_member(fleet, bursts);
    }
    if (gs_bursts_holds_result(bursts)) {
        CHECK(!gs_network_is_in_round(fleet));
        CHECK(result->maturity == 0 || result->crc == gs_answers_crc(fleet));
    }
    if (bursts->phase == GS_BURST_WAITING) {
        CHECK(bursts->round == 0);
    } else if (bursts->phase == GS_BURST_TRAINING) {
        CHECK(bursts->making.maturity >= result->maturity && bursts->making.rank >> 16 <= fleet->config->shard_max);
    } else if (bursts->phase == GS_BURST_FETCHING) {
        CHECK(bursts->handover.result.maturity >= result->maturity && bursts->handover.result.maturity > 0);
        CHECK(bursts->handover.result.crc != bursts->handover.refused_crc);
    } else if (bursts->phase == GS_BURST_ADOPTING) {
        CHECK(bursts->making.crc == gs_answers_crc(fleet));
    }
}

#endif
