#include "gs_bursts.h"
#include "gs_node_internal.h"

static gs_exposure_t *exposure_of(const gs_fleet_t *fleet)
{
    return &gs_bursts_of(fleet)->exposure;
}

static void exposure_store(gs_fleet_t *fleet, uint32_t first_unexposed)
{
    const gs_exposure_record_t record = {first_unexposed};
    gs_network_store(fleet, GS_RECORD_EXPOSURE, &exposure_of(fleet)->stored, &record, sizeof record);
}

uint32_t gs_exposure_newest(const gs_fleet_t *fleet)
{
    const uint32_t first = exposure_of(fleet)->stored.first_unexposed;
    return first > 0 ? first - 1 : UINT32_MAX;
}

/* Whether a lesson has a number above `after`, and up to `last`. Unlabelled windows are no lessons. */
static bool exposure_has_lesson(const gs_keep_t *keep, uint32_t after, uint32_t last)
{
    for (uint32_t place = 0; after < last && place < keep->count; ++place) {
        if (keep->quiet[place] != GS_BY_NOBODY && keep->numbers[place] > after && keep->numbers[place] <= last) {
            return true;
        }
    }
    return false;
}

/* A new lesson can have a number below the limits, if it labels a stored window or reuses the number of a removed sample. */
void gs_exposure_see_wish(gs_fleet_t *fleet, const gs_wish_t *wish)
{
    if (wish->quiet || exposure_has_lesson(&fleet->keep, wish->number - 1, wish->number)) {
        return;
    }
    exposure_of(fleet)->cleared = gs_min_u32(exposure_of(fleet)->cleared, wish->number - 1);
    if (wish->number <= gs_exposure_newest(fleet)) {
        exposure_store(fleet, wish->number);
    }
}

void gs_exposure_hear_greeting(gs_fleet_t *fleet)
{
    if (!gs_heirs_is_forgotten(fleet)) {
        exposure_of(fleet)->cleared = fleet->keep.newest;
    }
}

void gs_exposure_hear_agreement(gs_fleet_t *fleet)
{
    const uint32_t cleared = exposure_of(fleet)->cleared;
    if (exposure_has_lesson(&fleet->keep, gs_exposure_newest(fleet), cleared) && !gs_heirs_is_forgotten(fleet)) {
        exposure_store(fleet, cleared + 1);
    }
}

void gs_exposure_expose_all(gs_fleet_t *fleet)
{
    exposure_store(fleet, 0);
}
