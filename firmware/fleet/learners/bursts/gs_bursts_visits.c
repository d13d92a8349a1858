/* A visitor's part in bursts (SPEC.md 16.17). Its radio costs most of its battery, so it trains only for news of its own, and
   only in a burst that ends before its visit does. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define VISITS_ENDING_MS 2500u             /* for the last merges, and until a host has confirmed the result */
#define VISITS_SLACK_MS 500u               /* Members hear of a call a little apart. */
#define VISITS_HANDOVER_US_PER_WEIGHT 250u /* Its four bytes cross the radio, and some of them twice. */
#define VISITS_UNDELIVERED 1u              /* is added to `trained` while no host is known to have the result */

/* --- when it trains --------------------------------------------------------------------------------------------- */

uint32_t gs_visits_digest(const gs_census_t *census)
{
    uint32_t doublings = 0;
    for (uint32_t samples = census->samples; samples > 0; samples /= 2) {
        ++doublings;
    }
    return census->basis + (census->withdrawals << 16) + (doublings << 8);
}

static uint32_t visits_checksum(const gs_fleet_t *fleet)
{
    return gs_calls_checksum(fleet, gs_calls_inputs(fleet));
}

bool gs_visits_has_news(const gs_fleet_t *fleet)
{
    const gs_bursts_record_t *stored = &gs_bursts_of(fleet)->stored;
    const bool is_overruled = gs_corrections_are_pending(fleet) && !(stored->result.roster & gs_roster_of(fleet->id));
    return stored->trained - visits_checksum(fleet) > VISITS_UNDELIVERED || is_overruled;
}

/* A result that no host has taken is lost if the fleet has gone on without it. The next visit shows whether it has. */
void gs_visits_end(gs_fleet_t *fleet, bool has_agreed)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_bursts_record_t record = bursts->stored;
    const uint32_t trained = visits_checksum(fleet);
    if (has_agreed && record.trained == trained + VISITS_UNDELIVERED) {
        record.trained = trained;
        gs_bursts_store(fleet, &record);
    }
}

uint32_t gs_visits_trained_after(const gs_fleet_t *fleet, const gs_bursts_record_t *record, bool has_finished)
{
    if (has_finished) {
        return record->trained + VISITS_UNDELIVERED;
    }
    const uint32_t trained = visits_checksum(fleet);
    const bool is_lost =
        record->trained == trained + VISITS_UNDELIVERED && !(record->result.roster & gs_roster_of(fleet->id));
    return is_lost ? ~trained : record->trained;
}

/* --- how long it has -------------------------------------------------------------------------------------------- */

static uint32_t visits_ending_ms(const gs_fleet_t *fleet)
{
    return VISITS_ENDING_MS +
           (uint32_t)((uint64_t)fleet->config->model.parameters * VISITS_HANDOVER_US_PER_WEIGHT / 1000);
}

uint32_t gs_visits_time_ms(const gs_fleet_t *fleet)
{
    const uint32_t left_ms = gs_visit_left_ms(fleet);
    return fleet->visit.is_on ? left_ms - gs_min_u32(left_ms, visits_ending_ms(fleet)) : UINT32_MAX;
}

bool gs_visits_can_stay(const gs_fleet_t *fleet)
{
    return !fleet->visit.is_on ||
           gs_timing_remaining_ms(fleet) + visits_ending_ms(fleet) <= gs_visit_left_ms(fleet) + VISITS_SLACK_MS;
}

uint32_t gs_visits_need_ms(gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    /* Outlines let a host learn something of the lessons without this board. */
    const bool is_serving = gs_outlines_may_be_asked(fleet, 0) && gs_visit_left_ms(fleet) > VISITS_SLACK_MS;
    if (bursts->phase != GS_BURST_RESTING || is_serving) {
        return 0;
    }
    const uint32_t running_ms = gs_calls_awaits_result(fleet) ? gs_timing_remaining_ms(fleet) : 0;
    const uint32_t own_ms = gs_calls_is_pending(fleet) ? gs_timing_shortest_ms(fleet) : 0;
    return running_ms + own_ms > 0 ? running_ms + own_ms + visits_ending_ms(fleet) : 0;
}
