/* How lessons change the samples that a board trains on.

   Lessons, and requests to remove them, wait in the queue of wishes. The learning task takes them from there while its node
   does not read the samples. Each change goes into the flash, and into the journal so that a replay has the same samples. */
#include "../bursts/gs_bursts.h"
#include "gs_learner_network.h"

static void store_samples(gs_fleet_t *fleet, const gs_wish_t *wish, gs_sample_t sample)
{
    const bool corrects = fleet->config->bursts.rounds && gs_corrections_see_wish(fleet, wish, sample.features);
    uint32_t (*const put)(gs_keep_t *, const gs_sample_t *, gs_err_t *) = wish->is_answer ? gs_keep_put_answer
                                                                          : corrects      ? gs_keep_put_correction
                                                                                          : gs_keep_put;
    for (uint32_t copy = 0; copy <= wish->copies; ++copy) {
        gs_err_t err;
        const uint32_t place = put(&fleet->keep, &sample, &err);
        if (place < fleet->keep.count) {
            gs_notes_add_sample(fleet, place);
        }
        ++sample.number;
        sample.features += fleet->config->row_bytes;
    }
}

void gs_network_relabel_sample(gs_fleet_t *fleet, uint32_t place, uint8_t label)
{
    gs_err_t err;
    (void)gs_keep_put(&fleet->keep, &(gs_sample_t){.number = fleet->keep.numbers[place], .label = label}, &err);
    gs_notes_add_sample(fleet, place);
}

void gs_network_remove_sample(gs_fleet_t *fleet, uint32_t place)
{
    gs_keep_t *keep = &fleet->keep;
    (void)gs_keep_remove(keep, place);
    gs_notes_add_sample(fleet, keep->count);
    if (place < keep->count) {
        gs_notes_add_sample(fleet, place);
    }
    fleet->samples = keep->count;
}

bool gs_network_take_wish(gs_fleet_t *fleet)
{
    gs_sample_t sample;
    if (!gs_fleet_first_wish(fleet, &sample)) {
        gs_undo_save(fleet);
        return false;
    }
    const gs_wish_t *wish = &fleet->wishes[fleet->wishes_first];
    const bool is_wanted = gs_pacer_of(fleet->config)->see_wish(fleet, wish);
    if (wish->label == GS_WISH_REMOVAL && wish->number == GS_WISH_UNDO) {
        gs_undo_last_lesson(fleet);
    } else if (wish->label == GS_WISH_REMOVAL) { /* Only a network in bursts takes such a wish. */
        gs_heirs_forget(fleet, (uint16_t)wish->number);
    } else if (is_wanted) {
        gs_undo_see(fleet, wish);
        store_samples(fleet, wish, sample);
    }
    fleet->samples = fleet->keep.count;
    if (gs_fleet_is_last_wish(fleet)) {
        gs_undo_save(fleet);
    }
    gs_fleet_end_wish(fleet);
    return true;
}
