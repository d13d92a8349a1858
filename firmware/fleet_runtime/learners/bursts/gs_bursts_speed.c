/* How fast this board trains. Bursts are planned for an ESP32-S3, and a chip without floating point is far slower. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

void gs_speed_begin_round(gs_fleet_t *fleet, uint32_t skipped)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (bursts->round == 0) {
        bursts->speed.training_ms = UINT16_MAX;
        bursts->speed.skipped = 0;
    }
    bursts->speed.skipped = (uint16_t)(bursts->speed.skipped + skipped);
    bursts->speed.began_ms = gs_fleet_now(fleet);
}

/* The fastest round counts, because the flash and the radio hold some rounds up. */
void gs_speed_watch(gs_fleet_t *fleet)
{
    gs_speed_t *speed = &gs_bursts_of(fleet)->speed;
    const gs_node_t *node = &fleet->node;
    if (node->phase == GS_PHASE_VALIDATE && node->local_steps > 0) {
        const uint32_t ms = gs_min_u32(gs_fleet_since(fleet, speed->began_ms), UINT16_MAX);
        speed->training_ms =
            (uint16_t)gs_min_u32(speed->training_ms, ms * fleet->config->local_steps / node->local_steps);
    }
}

void gs_speed_end_burst(gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_speed_t *speed = &bursts->speed;
    const bool is_slow = bursts->samples > 0 && speed->training_ms > bursts->call.period_ms / bursts->split;
    if (is_slow && 2u * speed->skipped > gs_timing_rounds(fleet) && !bursts->has_warned_of_speed) {
        bursts->has_warned_of_speed = true;
        gs_owner_log(
            fleet,
            "this board trains so slowly that it skipped # of # rounds, which costs accuracy; teach a chip with "
            "floating point, or leave this one more idle time",
            speed->skipped, gs_timing_rounds(fleet));
    }
}
