/* Writing what the flash of a board's own samples lacks after a failure (SPEC.md 15.4). */
#include "gs_bytes.h"
#include "gs_keep_internal.h"

enum { ITEM_STAMP, ITEM_COUNTERS, ITEM_NOTE, ITEM_PLACES };

static uint32_t keep_item_of(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_keep_t *keep = ctx;
    if (kind == RECORD_STAMP || kind == RECORD_COUNTERS || kind == RECORD_NOTE) {
        return kind == RECORD_STAMP ? ITEM_STAMP : kind == RECORD_COUNTERS ? ITEM_COUNTERS : ITEM_NOTE;
    }
    if (kind != RECORD_SAMPLE || len != gs_keep_sample_bytes(keep->config)) {
        return GS_LOG_NO_ITEM;
    }
    const uint32_t place = gs_load_u16(data + 4);
    gs_keep_pack_sample(keep, place);
    const bool has_other_marks = (keep->record[7] ^ data[7]) & (HELD_OUT | QUIET | ANSWERED);
    return has_other_marks ? GS_LOG_NO_ITEM : ITEM_PLACES + place;
}

static void keep_store_item(void *ctx, uint32_t item)
{
    gs_keep_t *keep = ctx;
    if (item == ITEM_STAMP) {
        (void)gs_keep_write_record(keep, RECORD_STAMP, &keep->stored, sizeof keep->stored);
    } else if (item == ITEM_COUNTERS && keep->reserved > 0) {
        gs_keep_reserve(keep, keep->reserved);
    } else if (item == ITEM_NOTE && keep->note_bytes > 0) {
        (void)gs_keep_write_record(keep, RECORD_NOTE, keep->note, keep->note_bytes);
    } else if (item >= ITEM_PLACES && gs_keep_id_at(keep, item - ITEM_PLACES) != NO_ID) {
        (void)gs_keep_write_sample(keep, item - ITEM_PLACES);
    }
}

static void keep_add_missing(void *ctx)
{
    gs_keep_t *keep = ctx;
    const gs_keep_guest_t *guest = &keep->image.guest;
    const gs_log_items_t items = {keep, ITEM_PLACES + keep->config->shard_max, keep_item_of, keep_store_item};
    gs_log_add_missing(&keep->log, &items);
    if (guest->add_missing) {
        guest->add_missing(guest->owner.ctx);
    }
}

void gs_keep_repair(gs_keep_t *keep)
{
    if (keep->is_mounted) {
        gs_log_repair(&keep->log, keep_add_missing);
    }
}
