/* Reporting and repairing a store whose flash has failed (SPEC.md 15.4).

   Whoever writes a record may ignore the result. The store remembers a failure, and only this file sets or clears the trouble
   SAMPLES, from which gossamer_flush answers. */
#include "../gs_uses.h"
#include "../regions/gs_regions.h"
#include "gs_fleet_board.h"

#define STORING_PAUSE_MS 1000u /* after the first repair that fails */
#define STORING_DOUBLINGS 12u  /* of that pause, after which a dead flash is tried about once an hour */

static void storing_repair(gs_fleet_t *fleet)
{
    fleet->learner->repair(fleet);
    if (GS_USES_REGIONS && fleet->regions) { /* A repair drops their records, like any lap of the log. */
        gs_regions_save(fleet);
    }
    fleet->repaired_ms = gs_fleet_now(fleet);
}

void gs_fleet_tend_store(gs_fleet_t *fleet, bool has_lesson)
{
    const uint32_t failures = fleet->failed_repairs;
    const uint32_t pause_ms = failures == 0 ? 0 : STORING_PAUSE_MS << (has_lesson ? 0 : failures - 1);
    if (!fleet->learner->repair || gs_fleet_is_stored(fleet) || gs_fleet_now(fleet) - fleet->repaired_ms < pause_ms) {
        return;
    }
    gs_fleet_set_trouble(fleet, GS_TROUBLE_SAMPLES, true);
    storing_repair(fleet);
    const bool is_stored = gs_fleet_is_stored(fleet);
    fleet->failed_repairs = is_stored ? 0 : failures + (failures <= STORING_DOUBLINGS);
    gs_fleet_set_trouble(fleet, GS_TROUBLE_SAMPLES, !is_stored);
}
