/* Bringing the flash up to date after writes have failed (SPEC.md 15.12). Removals need no records here, because the repair
   ends by compacting the log. */
#include "gs_bytes.h"
#include "gs_ledger_internal.h"

#include <string.h>

/* Each shared source has a checksum, and it and the drafts have a record with their `have`. */
enum {
    LEDGER_ITEM_STAMP,
    LEDGER_ITEM_EXPOSURE,
    LEDGER_ITEM_GAPS,
    LEDGER_ITEM_HAVES = LEDGER_ITEM_GAPS + GS_SOURCES_MAX,
    LEDGER_ITEM_LESSONS = LEDGER_ITEM_HAVES + GS_RESCUED,
    LEDGER_ITEM_PLACES = LEDGER_ITEM_LESSONS + GS_LESSONS_LISTED,
};

/* The roster is the last item. */
static uint32_t repair_roster_item(const gs_ledger_t *ledger)
{
    return LEDGER_ITEM_PLACES + ledger->owner.config->shard_max + 1;
}

static uint32_t repair_item_of(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    const gs_ledger_t *ledger = ctx;
    if (kind == RECORD_START || kind == RECORD_ROSTER) {
        return kind == RECORD_START ? LEDGER_ITEM_STAMP : repair_roster_item(ledger);
    }
    if (kind == RECORD_EXPOSURE) {
        return LEDGER_ITEM_EXPOSURE;
    }
    if (kind == RECORD_GAPS) {
        gs_ledger_gaps_t gaps;
        memcpy(&gaps, data, sizeof gaps);
        const uint8_t slot = gs_ledger_slot_of_gaps(ledger, &gaps);
        return slot == GS_NO_SOURCE ? GS_LOG_NO_ITEM : (uint32_t)LEDGER_ITEM_GAPS + slot;
    }
    if (kind == RECORD_LESSON) {
        return LEDGER_ITEM_LESSONS + gs_ledger_find_lesson(ledger, data, len);
    }
    const uint8_t slot = gs_ledger_slot_of_record(ledger, kind, data);
    if (kind == RECORD_REMOVAL) {
        return (uint32_t)LEDGER_ITEM_HAVES + slot;
    }
    if (kind == RECORD_ENTRY || kind == RECORD_RESCUED_ENTRY) {
        const gs_entry_t *entry = gs_ledger_next(ledger, slot, gs_load_u32(data + AT_UPTO) - 1);
        return LEDGER_ITEM_PLACES + (uint32_t)(entry - ledger->entries);
    }
    return GS_LOG_NO_ITEM;
}

static void repair_store_have(gs_ledger_t *ledger, uint8_t slot)
{
    const uint32_t have = ledger->sources[slot].have;
    if (have && !gs_ledger_holds(ledger, slot, have)) {
        gs_ledger_store_have(ledger, slot, have);
    }
}

static void repair_store_entry(gs_ledger_t *ledger, const gs_entry_t *entry)
{
    if (entry->version) {
        const gs_offer_t offer = gs_ledger_offer(ledger, entry);
        gs_ledger_write_entry(ledger, entry->source, &offer);
    }
}

static void repair_store_item(void *ctx, uint32_t item)
{
    gs_ledger_t *ledger = ctx;
    const uint8_t own = ledger->own;
    if (item == repair_roster_item(ledger)) {
        if (ledger->has_roster) {
            gs_ledger_store_record(ledger, RECORD_ROSTER, &ledger->roster, sizeof ledger->roster);
        }
        return;
    }
    if (item == LEDGER_ITEM_STAMP) {
        gs_ledger_store_record(ledger, RECORD_START, &ledger->stamp, sizeof ledger->stamp);
    } else if (item == LEDGER_ITEM_EXPOSURE) {
        gs_ledger_store_exposure(ledger, ledger->first_unexposed);
    } else if (item < LEDGER_ITEM_HAVES) {
        gs_ledger_store_present_gaps(ledger, (uint8_t)(item - LEDGER_ITEM_GAPS));
    } else if (item < LEDGER_ITEM_LESSONS) {
        repair_store_have(ledger, (uint8_t)(item - LEDGER_ITEM_HAVES));
    } else if (item >= LEDGER_ITEM_PLACES) {
        repair_store_entry(ledger, &ledger->entries[item - LEDGER_ITEM_PLACES]);
    } else if (item - LEDGER_ITEM_LESSONS < ledger->lesson_count) {
        const gs_ledger_lesson_t *lesson = &ledger->lessons[item - LEDGER_ITEM_LESSONS];
        gs_ledger_store_record(ledger, RECORD_LESSON, lesson, sizeof *lesson);
    }
    /* Until the flash has the roster, no start would continue this source. So a failure need not end it, and use up a slot. */
    ledger->own = own;
}

static void repair_add_missing(void *ctx)
{
    gs_ledger_t *ledger = ctx;
    const gs_log_items_t items = {ledger, repair_roster_item(ledger) + 1, repair_item_of, repair_store_item};
    gs_log_add_missing(&ledger->log, &items);
    if (gs_ledger_is_stored(ledger)) { /* The roster is stored, and the compaction may still fail. */
        ledger->own = GS_NO_SOURCE;
    }
}

void gs_ledger_repair(gs_ledger_t *ledger)
{
    const uint8_t own = ledger->own;
    if (ledger->is_mounted) {
        ledger->is_lesson_unsaved = false;
        gs_log_repair(&ledger->log, repair_add_missing);
    }
    if (gs_ledger_is_stored(ledger)) {
        ledger->own = own;
    }
}
