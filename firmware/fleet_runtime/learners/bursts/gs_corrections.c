#include "gs_bursts.h"

void gs_corrections_open(gs_fleet_t *fleet)
{
    (void)fleet;
}

void gs_corrections_watch(gs_fleet_t *fleet)
{
    (void)fleet;
}

void gs_corrections_plan(gs_fleet_t *fleet, gs_plan_t *plan)
{
    (void)fleet;
    (void)plan;
}

bool gs_corrections_are_pending(const gs_fleet_t *fleet)
{
    return gs_bursts_of(fleet)->corrections.count > 0;
}

void gs_corrections_see_result(gs_fleet_t *fleet, bool has_finished)
{
    (void)fleet;
    (void)has_finished;
}
