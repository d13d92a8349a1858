/* The stored samples, whichever of the two stores the learner uses. */
#include "gs_services.h"

/* Return NULL if the learner uses fleet->keep instead. */
static gs_ledger_t *ledger_of(const gs_fleet_t *fleet)
{
    return fleet->learner->ledger ? fleet->learner->ledger(fleet) : NULL;
}

const gs_log_t *gs_fleet_samples_log(const gs_fleet_t *fleet)
{
    return ledger_of(fleet) ? &ledger_of(fleet)->log : &fleet->keep.log;
}

uint32_t gs_fleet_count_stored(const gs_fleet_t *fleet)
{
    return ledger_of(fleet) ? ledger_of(fleet)->count : fleet->keep.count;
}

bool gs_fleet_next_sample(const gs_fleet_t *fleet, uint32_t *cursor, gs_sample_t *sample)
{
    const gs_ledger_t *ledger = ledger_of(fleet);
    const gs_keep_t *keep = &fleet->keep;
    while (ledger && *cursor < ledger->count) {
        const uint32_t place = ledger->order[(*cursor)++];
        if (ledger->sources[ledger->entries[place].source].board == fleet->id) {
            *sample =
                (gs_sample_t){.label = ledger->entries[place].label, .features = gs_ledger_features(ledger, place)};
            return true;
        }
    }
    if (ledger || *cursor >= keep->count) {
        return false;
    }
    const size_t place = (*cursor)++;
    *sample =
        (gs_sample_t){.label = keep->labels[place], .features = keep->features + place * fleet->config->row_bytes};
    return true;
}

uint32_t gs_fleet_count_copies(const gs_fleet_t *fleet, const gs_sample_t *sample)
{
    uint32_t copies = 0;
    gs_sample_t stored;
    for (uint32_t cursor = 0; gs_fleet_next_sample(fleet, &cursor, &stored);) {
        copies +=
            stored.label == sample->label && memcmp(stored.features, sample->features, fleet->config->row_bytes) == 0;
    }
    return copies;
}

bool gs_fleet_store_record(gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_ledger_t *ledger = ledger_of(fleet);
    if (!ledger) {
        return gs_keep_write_record(&fleet->keep, kind, data, len) == GS_OK;
    }
    gs_ledger_store_record(ledger, kind, data, len);
    return gs_ledger_is_stored(ledger);
}

bool gs_fleet_is_stored(const gs_fleet_t *fleet)
{
    return ledger_of(fleet) ? gs_ledger_is_stored(ledger_of(fleet)) : gs_keep_is_stored(&fleet->keep);
}

void gs_fleet_repair_keep(gs_fleet_t *fleet)
{
    gs_keep_repair(&fleet->keep);
}

uint32_t gs_fleet_reserved_counters(const gs_fleet_t *fleet)
{
    return ledger_of(fleet) ? ledger_of(fleet)->stamp.reserved : fleet->keep.reserved;
}

void gs_fleet_reserve_counters(gs_fleet_t *fleet, uint32_t until)
{
    if (ledger_of(fleet)) {
        gs_ledger_reserve(ledger_of(fleet), until);
    } else {
        gs_keep_reserve(&fleet->keep, until);
    }
}
