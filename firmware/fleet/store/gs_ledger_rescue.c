/* Noticing that the flash has lost entries, and saving the others (SPEC.md 15.12).

   A lost entry looks like a removed one, and the neighbours would remove it too. So before a change removes versions of a source,
   the flash gets a checksum of all versions that the source will then lack. A source that matches a stored checksum, or lacks
   nothing, is in a state that was once true, and is safe to share whatever has happened to the flash.

   Any other source is *incomplete*. Its entries move to a slot that no message mentions, and the ledger forgets the source, so that
   the neighbours supply it again. As it grows, the rescued entries up to its `have` are dropped. Those that remain exist nowhere
   within reach, and are shared as copies. Each step can be repeated after a power cut. */
#include "gs_crc.h"
#include "gs_ledger_internal.h"

#include <string.h>

/* --- checksums -------------------------------------------------------------------------------------------------- */

static bool is_incomplete(const gs_ledger_t *ledger, uint8_t slot)
{
    return ledger->incomplete >> slot & 1;
}

static gs_ledger_gaps_t gaps_after(const gs_ledger_t *ledger, uint8_t slot, gs_ledger_change_t change)
{
    const gs_source_t *source = &ledger->sources[slot];
    /* The cubes of 1 to n add up to the square of their sum. */
    const uint32_t sum = (uint32_t)(change.have * ((uint64_t)change.have + 1) / 2);
    gs_ledger_gaps_t gaps = {source->board, source->marks, source->life, change.have, sum * sum};
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        const uint32_t version = entry->version;
        if (entry->source == slot && version != change.replaced && (version <= change.after || version > change.upto)) {
            --gaps.count;
            gaps.cubes -= version * version * version;
        }
    }
    return gaps;
}

static gs_ledger_gaps_t gaps_of(const gs_ledger_t *ledger, uint8_t slot)
{
    return gaps_after(ledger, slot, (gs_ledger_change_t){.have = ledger->sources[slot].have});
}

static void store_checksum(gs_ledger_t *ledger, gs_ledger_gaps_t gaps)
{
    ledger->gaps = gaps;
    gs_ledger_store_record(ledger, RECORD_GAPS, &gaps, sizeof gaps);
}

void gs_ledger_store_gaps(gs_ledger_t *ledger, uint8_t slot, gs_ledger_change_t change)
{
    if (!ledger->is_mounted || slot >= GS_SOURCES_MAX || is_incomplete(ledger, slot)) {
        return;
    }
    const gs_ledger_gaps_t gaps = gaps_after(ledger, slot, change);
    if (gaps.count > gaps_of(ledger, slot).count) {
        store_checksum(ledger, gaps);
    }
}

void gs_ledger_store_present_gaps(gs_ledger_t *ledger, uint8_t slot)
{
    const gs_ledger_gaps_t gaps = gaps_of(ledger, slot);
    if (gaps.count > 0) {
        store_checksum(ledger, gaps);
    }
}

uint8_t gs_ledger_slot_of_gaps(const gs_ledger_t *ledger, const gs_ledger_gaps_t *stored)
{
    const uint8_t slot = gs_ledger_find(ledger, stored->board, stored->life);
    if (slot == GS_NO_SOURCE) {
        return slot;
    }
    const gs_ledger_gaps_t gaps = gaps_of(ledger, slot);
    return gaps.count == stored->count && gaps.cubes == stored->cubes ? slot : GS_NO_SOURCE;
}

/* The record that counts nothing is the mark of a flash with checksums. The change that follows the last checksum may still be
   on its way. */
bool gs_ledger_needs_gaps(const gs_ledger_t *ledger, const uint8_t *data, size_t len)
{
    gs_ledger_gaps_t stored;
    if (len != sizeof stored) {
        return false;
    }
    memcpy(&stored, data, len);
    const uint8_t slot = gs_ledger_slot_of_gaps(ledger, &stored);
    return stored.count == 0 || memcmp(&stored, &ledger->gaps, len) == 0 ||
           (slot != GS_NO_SOURCE && !is_incomplete(ledger, slot));
}

static void check_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_ledger_t *ledger = ctx;
    gs_ledger_gaps_t stored;
    if (kind == RECORD_GAPS && len == sizeof stored) {
        memcpy(&stored, data, len);
        const uint8_t slot = gs_ledger_slot_of_gaps(ledger, &stored);
        if (slot != GS_NO_SOURCE) {
            ledger->incomplete &= ~((uint64_t)1 << slot);
            ledger->sources[slot].marks |= stored.marks;
        }
    }
}

void gs_ledger_find_incomplete(gs_ledger_t *ledger)
{
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        ledger->incomplete |= (uint64_t)(gaps_of(ledger, slot).count > 0) << slot;
    }
    if (ledger->incomplete) {
        gs_log_read(&ledger->log, check_record);
    }
}

void gs_ledger_doubt_copied(gs_ledger_t *ledger)
{
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        const gs_source_t *source = &ledger->sources[slot];
        const bool is_forgotten_or_free = source->have % FORGET_SKIPS == 0;
        if (source->marks & GS_SOURCE_COPIED && !is_forgotten_or_free) {
            ledger->incomplete |= (uint64_t)1 << slot;
        }
    }
}

void gs_ledger_trust_incomplete(gs_ledger_t *ledger)
{
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (is_incomplete(ledger, slot)) {
            store_checksum(ledger, gaps_of(ledger, slot));
        }
    }
    ledger->incomplete = 0;
}

void gs_ledger_mark_checksums(gs_ledger_t *ledger)
{
    if (!ledger->has_checksums) {
        store_checksum(ledger, (gs_ledger_gaps_t){0});
        ledger->has_checksums = true;
    }
}

/* --- rescued entries -------------------------------------------------------------------------------------------- */

uint8_t gs_ledger_admit_rescued(gs_ledger_t *ledger, uint16_t board, uint32_t life)
{
    uint8_t found = gs_ledger_find_among(ledger, board, life, GS_RESCUED, GS_SLOTS);
    for (uint8_t slot = GS_RESCUED; slot < GS_SLOTS && found == GS_NO_SOURCE; ++slot) {
        if (!ledger->sources[slot].have) {
            ledger->sources[slot] = (gs_source_t){.life = life, .board = board};
            found = slot;
        }
    }
    return found;
}

static void rescue_source(gs_ledger_t *ledger, uint8_t slot)
{
    const uint8_t rescued = gs_ledger_admit_rescued(ledger, ledger->sources[slot].board, ledger->sources[slot].life);
    for (const gs_entry_t *entry; (entry = gs_ledger_next(ledger, slot, 0));) {
        if (rescued != GS_NO_SOURCE && !gs_ledger_holds(ledger, rescued, entry->version)) {
            gs_offer_t offer = gs_ledger_offer(ledger, entry);
            offer.after = offer.version - 1;
            gs_ledger_store_entry(ledger, rescued, &offer);
            (void)gs_ledger_insert(ledger, rescued, &offer);
        }
        gs_ledger_remove_entry(ledger, entry);
    }
}

void gs_ledger_rescue(gs_ledger_t *ledger)
{
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (is_incomplete(ledger, slot)) {
            rescue_source(ledger, slot);
        }
    }
}

void gs_ledger_free_incomplete(gs_ledger_t *ledger)
{
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (is_incomplete(ledger, slot)) {
            gs_ledger_free_source(ledger, slot);
        }
    }
    ledger->incomplete = 0;
}

void gs_ledger_drop_rescued(gs_ledger_t *ledger, uint8_t slot)
{
    const gs_source_t *source = &ledger->sources[slot];
    const uint8_t rescued = gs_ledger_find_among(ledger, source->board, source->life, GS_RESCUED, GS_SLOTS);
    const gs_entry_t *first = rescued == GS_NO_SOURCE ? NULL : gs_ledger_next(ledger, rescued, 0);
    if (first && first->version <= source->have && !is_incomplete(ledger, slot)) {
        gs_ledger_remove_range(ledger, rescued, 0, source->have);
    }
}

/* The next rescued entry to share. A board's entries go into one source, so they are taken board by board. */
static const gs_entry_t *next_rescued(const gs_ledger_t *ledger)
{
    const gs_entry_t *next = NULL;
    if (ledger->heir != GS_NO_SOURCE) {
        next = gs_ledger_oldest(ledger, ledger->sources[ledger->heir].board, GS_RESCUED, GS_SLOTS);
    }
    for (uint8_t slot = GS_RESCUED; slot < GS_SLOTS && !next; ++slot) {
        if (ledger->sources[slot].have) {
            next = gs_ledger_oldest(ledger, ledger->sources[slot].board, GS_RESCUED, GS_SLOTS);
        }
    }
    return next;
}

bool gs_ledger_share_rescued(gs_ledger_t *ledger, uint32_t random)
{
    const gs_entry_t *entry = next_rescued(ledger);
    if (!entry) {
        ledger->heir = GS_NO_SOURCE;
        return false;
    }
    const uint16_t board = ledger->sources[entry->source].board;
    if (ledger->heir == GS_NO_SOURCE || ledger->sources[ledger->heir].board != board ||
        ledger->sources[ledger->heir].have >= VERSION_END) {
        if (gs_ledger_sources_in_use(ledger) >= SOURCES_CROWDED) {
            return false;
        }
        /* Several boards may do this at once, and must not choose the same life even if their nonces are poor. */
        const uint32_t draw = gs_crc32(random, &ledger->owner.board, sizeof ledger->owner.board);
        ledger->heir = gs_ledger_admit(ledger, board, gs_ledger_draw_life(ledger, board, draw), true);
    }
    const gs_entry_t *copy = gs_ledger_copy(ledger, entry, ledger->heir);
    gs_ledger_remove_entry(ledger, entry);
    gs_ledger_drop_twin(ledger, copy);
    return true;
}
