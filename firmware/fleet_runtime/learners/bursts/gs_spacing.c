#include "gs_bursts.h"
#include "gs_node_internal.h"

#define SPACING_FREE 20u        /* Below this strain, no burst waits. */
#define SPACING_STRAIN_MAX 44u  /* Here the wait has reached SPACING_PACE_MS_MAX. */
#define SPACING_FIRST_MS 60000u /* the first wait */
#define SPACING_PACE_MS_MIN 3600000u
#define SPACING_PACE_MS_MAX 86400000u
#define SPACING_MS_PER_AIR_MS 512u /* With this, the journal takes about 60 bytes of frames per second. */

/* The strain falls by 1 in this time, so in the long run there is one burst in it. Long bursts need a slower pace. */
static uint32_t spacing_pace_ms(const gs_fleet_t *fleet)
{
    const uint64_t air_ms = (uint64_t)gs_timing_rounds(fleet) * fleet->config->bursts.air_ms;
    const uint64_t ms = air_ms * SPACING_MS_PER_AIR_MS;
    return ms < SPACING_PACE_MS_MIN   ? SPACING_PACE_MS_MIN
           : ms < SPACING_PACE_MS_MAX ? (uint32_t)ms
                                      : SPACING_PACE_MS_MAX;
}

void gs_spacing_watch(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_spacing_t *spacing = &bursts->spacing;
    if (spacing->strain == 0) {
        spacing->relaxed_ms = gs_fleet_now(fleet);
        spacing->has_logged = false;
    } else if (gs_fleet_since(fleet, spacing->relaxed_ms) >= spacing_pace_ms(fleet)) {
        spacing->relaxed_ms = gs_fleet_now(fleet);
        --spacing->strain;
    }
    if (spacing->number != bursts->call.number) {
        spacing->number = bursts->call.number;
        spacing->withdrawals = bursts->tallies.census.withdrawals;
        spacing->heard_ms = gs_fleet_now(fleet);
        spacing->strain = gs_min_u32(spacing->strain + 1, SPACING_STRAIN_MAX);
    }
    if (spacing->joined != bursts->joined) {
        spacing->joined = bursts->joined;
        spacing->has_undone = false;
    }
    if (fleet->keep.count < spacing->samples) { /* A full store replaces samples, so only an undo makes them fewer. */
        spacing->has_undone = true;
    }
    spacing->samples = fleet->keep.count;
}

bool gs_spacing_allows(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_spacing_t *spacing = &bursts->spacing;
    const bool is_urgent = spacing->has_undone || spacing->withdrawals != bursts->tallies.census.withdrawals ||
                           bursts->tallies.census.basis != bursts->stored.result.basis;
    if (is_urgent || spacing->strain < SPACING_FREE) {
        return true;
    }
    const uint32_t pace_ms = spacing_pace_ms(fleet);
    const uint32_t wait_ms = gs_min_u32(SPACING_FIRST_MS << (spacing->strain - SPACING_FREE) / 2, pace_ms);
    if (gs_fleet_since(fleet, spacing->heard_ms) >= wait_ms) {
        return true;
    }
    if (!spacing->has_logged) {
        spacing->has_logged = true;
        gs_owner_log(fleet,
                     "lessons keep coming, so bursts are spaced out, up to # minutes apart, to spare the flash; a new "
                     "class or an undo still acts at once",
                     pace_ms / 60000, 0);
    }
    return false;
}
