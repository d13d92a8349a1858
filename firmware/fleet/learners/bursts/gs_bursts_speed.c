/* How fast this board trains. Bursts are planned for an ESP32-S3, and a chip without floating point is far slower. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define SPEED_SLOW_RATIO 2u

static uint32_t speed_round_ms(const gs_config_t *config, uint32_t products_per_ms)
{
    const uint64_t products = gs_network_products(&config->model);
    const uint64_t ms = products * gs_min_u32(config->batch * config->local_steps, 1u << 20) / products_per_ms;
    return ms < GS_BURST_ROUND_MS_MIN    ? GS_BURST_ROUND_MS_MIN
           : ms < GS_BURST_PERIOD_MS_MAX ? (uint32_t)ms
                                         : GS_BURST_PERIOD_MS_MAX;
}

uint32_t gs_speed_planned_ms(const gs_config_t *config)
{
    return speed_round_ms(config, GS_BURST_PRODUCTS_PER_MS);
}

/* The port knows the chip. A burst since the start has also shown how much time the application leaves. */
uint32_t gs_speed_own_ms(const gs_fleet_t *fleet)
{
    const uint32_t measured_ms = gs_bursts_of(fleet)->speed.training_ms;
    const uint32_t speed = fleet->port.products_per_ms;
    const uint32_t expected_ms = speed_round_ms(fleet->config, speed ? speed : GS_BURST_PRODUCTS_PER_MS);
    return measured_ms > expected_ms && measured_ms < UINT16_MAX ? measured_ms : expected_ms;
}

bool gs_speed_is_slow(const gs_fleet_t *fleet)
{
    return gs_speed_own_ms(fleet) > SPEED_SLOW_RATIO * gs_speed_planned_ms(fleet->config);
}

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
