/* The queue between the application and the learning task: taking its entries, and queueing removals. */
#include "../gs_uses.h"
#include "../regions/gs_regions.h"
#include "gs_fleet_board.h"
#include "gs_row.h"

static bool peek_wish(gs_fleet_t *fleet, gs_sample_t *sample)
{
    gs_fleet_enter(fleet);
    const bool any = fleet->wishes_count > 0;
    const gs_wish_t wish = fleet->wishes[fleet->wishes_first];
    gs_fleet_leave(fleet); /* nobody else takes wishes away, and a new one has another place */
    *sample = (gs_sample_t){wish.number, wish.label, wish.quiet,
                            fleet->wished + fleet->wishes_first * gs_fleet_window_bytes(&fleet->fleet)};
    return any;
}

static bool is_row(const gs_fleet_t *fleet, const gs_sample_t *sample)
{
    return fleet->rows && sample->label != GS_WISH_REMOVAL;
}

bool gs_fleet_first_wish(gs_fleet_t *fleet, gs_sample_t *sample)
{
    /* The application may refill the queue meanwhile, so a piece of work passes over one queue of repeats at most. */
    for (uint32_t passed = 0; passed < GS_FLEET_WISHES && peek_wish(fleet, sample); ++passed) {
        if (!is_row(fleet, sample) || gs_row_admit(fleet, sample)) {
            return true;
        }
        gs_fleet_end_wish(fleet);
    }
    return false;
}

bool gs_fleet_is_last_wish(const gs_fleet_t *fleet)
{
    gs_fleet_enter(fleet);
    const bool is_last = fleet->wishes_count == 1;
    gs_fleet_leave(fleet);
    return is_last;
}

static void watch_wear(gs_fleet_t *fleet)
{
    const uint32_t bytes = 2 * GS_LOG_HEAD_BYTES + fleet->config->row_bytes;
    if (gs_wear_add(&fleet->wear, gs_fleet_now(fleet), bytes, fleet->port.samples.bytes)) {
        gs_owner_log(fleet,
                     "lessons come so fast that they will wear out the flash; teach only now and then, on average at "
                     "most # an hour",
                     fleet->port.samples.bytes / bytes * 3600u / (GS_WEAR_FILL_MS / 1000u), 0);
    }
}

void gs_fleet_end_wish(gs_fleet_t *fleet)
{
    gs_sample_t sample;
    const bool is_lesson = peek_wish(fleet, &sample) && sample.label != GS_WISH_REMOVAL;
    if (is_lesson && fleet->rows) {
        gs_row_note(fleet, &sample);
    }
    if (GS_USES_REGIONS && fleet->regions) {
        gs_regions_end_wish(fleet, &sample);
    }
    if (is_lesson && !sample.quiet && sample.number > fleet->worn_number) { /* A repeated label writes nothing. */
        fleet->worn_number = sample.number;
        watch_wear(fleet);
    }
    gs_fleet_tend_store(fleet, true);
    gs_fleet_enter(fleet);
    fleet->wishes_first = (fleet->wishes_first + 1) % GS_FLEET_WISHES;
    --fleet->wishes_count;
    gs_fleet_queue_corrections(fleet);
    gs_fleet_leave(fleet);
}

gossamer_err_t gs_fleet_wish_removal(gs_fleet_t *fleet, uint32_t number)
{
    if (fleet->wishes_count == GS_FLEET_WISHES) {
        return GOSSAMER_BUSY;
    }
    const uint32_t place = (fleet->wishes_first + fleet->wishes_count++) % GS_FLEET_WISHES;
    fleet->wishes[place] = (gs_wish_t){.number = number, .label = GS_WISH_REMOVAL};
    return GOSSAMER_OK;
}

gossamer_err_t gs_fleet_wish_undo(gs_fleet_t *fleet)
{
    if (!fleet->waits) {
        return gs_fleet_wish_removal(fleet, GS_WISH_UNDO);
    }
    fleet->waits = 0; /* the last lesson has not found its window yet */
    gs_lesson_note(fleet, GS_LESSON_UNDONE, fleet->waiting_label, 0);
    return GOSSAMER_OK;
}
