/* Which of a board's own lessons survive when it hears that it was forgotten (SPEC.md 15.12).

   Boards have no common clock, so a request to forget cannot say when it was made. But a neighbour with an equal ledger has
   this board's entries, and knows of no request that this board has yet to obey. Those entries are *exposed*, and any later
   request removes them. The others may be younger than the request, so they stay, as drafts. */
#include "gs_ledger_internal.h"

#include <string.h>

/* The order in which a board has made its entries. */
static uint64_t exposure_position(const gs_ledger_t *ledger, uint8_t slot, uint32_t version)
{
    return (uint64_t)ledger->sources[slot].life << 32 | version;
}

void gs_ledger_store_exposure(gs_ledger_t *ledger, uint64_t first_unexposed)
{
    gs_ledger_store_record(ledger, RECORD_EXPOSURE, &first_unexposed, sizeof first_unexposed);
    ledger->first_unexposed = first_unexposed; /* after the write, like the stamp */
}

/* A copy is as exposed as its original was when a neighbour vouched for the ledger. */
static bool exposure_spares(const gs_ledger_t *ledger, const gs_entry_t *entry)
{
    return entry->source < GS_SOURCES_MAX && ledger->sources[entry->source].marks & GS_SOURCE_BEGUN && !entry->quiet &&
           !gs_ledger_is_copy(entry) && ledger->first_unexposed > 0 &&
           exposure_position(ledger, entry->source, entry->version) >= ledger->first_unexposed;
}

/* Return the oldest or the newest lesson that is not exposed, or NULL. */
static const gs_entry_t *exposure_find_spared(const gs_ledger_t *ledger, bool is_oldest)
{
    const gs_entry_t *found = NULL;
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        if (exposure_spares(ledger, entry) && (!found || gs_ledger_is_older(ledger, entry, found) == is_oldest)) {
            found = entry;
        }
    }
    return found;
}

void gs_ledger_see_lesson(gs_ledger_t *ledger, uint8_t slot, uint32_t version)
{
    const uint64_t position = exposure_position(ledger, slot, version);
    if (ledger->first_unexposed == 0 || position < ledger->first_unexposed) {
        gs_ledger_store_exposure(ledger, position);
    }
}

void gs_ledger_expose(gs_ledger_t *ledger)
{
    const gs_entry_t *newest = exposure_find_spared(ledger, false);
    if (newest) {
        gs_ledger_store_exposure(ledger, exposure_position(ledger, newest->source, newest->version) + 1);
    }
}

uint32_t gs_ledger_spare_unexposed(gs_ledger_t *ledger)
{
    const uint32_t last_draft = ledger->sources[GS_DRAFTS].have;
    uint32_t spared = 0;
    for (const gs_entry_t *entry; (entry = exposure_find_spared(ledger, true)); ++spared) {
        gs_ledger_redraft(ledger, entry);
    }
    const bool has_older = spared > 0;
    uint32_t after = 0;
    for (const gs_entry_t *draft; (draft = gs_ledger_next(ledger, GS_DRAFTS, after)) && draft->version <= last_draft;) {
        after = draft->version;
        spared += !draft->quiet;
        if (draft->quiet) {
            gs_ledger_remove_entry(ledger, draft);
        } else if (has_older) { /* Undo and a full store go by the order. */
            gs_ledger_redraft(ledger, draft);
        }
    }
    return spared;
}

void gs_ledger_drop_redrafted(gs_ledger_t *ledger)
{
    const gs_entry_t *entry = exposure_find_spared(ledger, true);
    const gs_entry_t *draft = gs_ledger_next(ledger, GS_DRAFTS, ledger->sources[GS_DRAFTS].have - 1);
    if (entry && draft && entry->label == draft->label &&
        memcmp(gs_ledger_offer(ledger, entry).features, gs_ledger_offer(ledger, draft).features,
               ledger->owner.config->row_bytes) == 0) {
        gs_ledger_remove_entry(ledger, draft);
    }
}
