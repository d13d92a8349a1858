/* The stored regions (SPEC.md 15.25).

   Like the outputs' commands, they are records in the samples' log that the learners drop with their sector. They are
   therefore written again when the log has gone half way round. */
#include "gs_regions.h"

#define RECORD_REGION 25u
#define RECORD_LOCAL_REGION 26u

typedef struct {
    uint32_t front_crc; /* A region means nothing with another scaling. */
    uint32_t sequence;  /* of the log, when this was written */
    uint32_t unused;
    gs_region_t region;
    uint32_t founders[GS_REGION_BOXES]; /* These are zeros in another board's region. */
} regions_record_t;

_Static_assert(sizeof(regions_record_t) == GS_REGION_RECORD_BYTES, "the stores have room for a record");

typedef struct {
    gs_fleet_t *fleet;
    uint32_t front_crc;
    uint32_t sequences[GS_REGIONS_MAX + 1]; /* of each slot's newest record; the last is for regions without a slot */
} regions_reader_t;

static void regions_read_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    regions_reader_t *reader = ctx;
    gs_regions_t *regions = reader->fleet->regions;
    regions_record_t record;
    if ((kind != RECORD_REGION && kind != RECORD_LOCAL_REGION) || len != sizeof record) {
        return;
    }
    memcpy(&record, data, len);
    if (record.front_crc != reader->front_crc || record.region.count > GS_REGION_BOXES) {
        return;
    }
    if (kind == RECORD_LOCAL_REGION && record.region.board == reader->fleet->id) {
        regions->local = record.region;
        memcpy(regions->founders, record.founders, sizeof record.founders);
    }
    reader->sequences[gs_regions_merge(reader->fleet, &record.region)] = record.sequence;
}

void gs_regions_restore(gs_fleet_t *fleet)
{
    gs_regions_t *regions = fleet->regions;
    uint8_t buffer[sizeof(regions_record_t)];
    regions_reader_t reader = {.fleet = fleet, .front_crc = gs_update_front_crc(fleet)};
    const gs_log_owner_t owner = {.ctx = &reader, .room = buffer, .room_bytes = sizeof buffer};
    gs_log_peek(&fleet->port.samples, &owner, regions_read_record);
    regions->unsaved = 0;
    regions->saved_sequence = reader.sequences[0];
    for (uint32_t slot = 1; slot < GS_REGIONS_MAX; ++slot) {
        if (regions->table[slot].version > 0 && reader.sequences[slot] < regions->saved_sequence) {
            regions->saved_sequence = reader.sequences[slot];
        }
    }
}

static void regions_write_record(gs_fleet_t *fleet, uint8_t kind, const gs_region_t *region)
{
    regions_record_t record = {
        .front_crc = gs_update_front_crc(fleet), .sequence = gs_fleet_samples_log(fleet)->sequence, .region = *region};
    if (kind == RECORD_LOCAL_REGION) {
        memcpy(record.founders, fleet->regions->founders, sizeof record.founders);
    }
    if (region->version > 0) {
        (void)gs_fleet_store_record(fleet, kind, (const uint8_t *)&record, sizeof record);
    }
}

void gs_regions_save_local(gs_fleet_t *fleet)
{
    regions_write_record(fleet, RECORD_LOCAL_REGION, &fleet->regions->local);
}

void gs_regions_save(gs_fleet_t *fleet)
{
    gs_regions_t *regions = fleet->regions;
    const gs_log_t *log = gs_fleet_samples_log(fleet);
    const bool renews =
        log->sequence != regions->saved_sequence && log->sequence - regions->saved_sequence >= log->sectors / 2;
    for (uint32_t slot = 0; slot < GS_REGIONS_MAX; ++slot) {
        const gs_region_t *region = &regions->table[slot];
        if ((renews || regions->unsaved >> slot & 1) && memcmp(region, &regions->local, sizeof *region) != 0) {
            regions_write_record(fleet, RECORD_REGION, region);
        }
    }
    regions->unsaved = 0;
    if (renews) {
        gs_regions_save_local(fleet);
        regions->saved_sequence = log->sequence; /* It is read last, so that a renewal cannot cause the next one. */
    }
}
