/* Copies, which move an entry to a new source of the same board without ever doubling it (SPEC.md 15.12).

   Every entry has an identity, which a copy inherits. Of two entries with one identity, each ledger removes the one with the lower
   life. The one with the greatest life is thus removed by nobody, however many boards have made copies.

   A copy carries the identity in `replaces`. Its source has no versions that low, so a copy needs no format of its own
   in flash or in messages. */
#include "gs_crc.h"
#include "gs_ledger_internal.h"

#include <string.h>

#define LIFE_STEPS 0x100000u /* from one life to the next at most */

uint32_t gs_ledger_draw_life(const gs_ledger_t *ledger, uint16_t board, uint32_t random)
{
    const gs_source_t *last = NULL;
    for (const gs_source_t *source = ledger->sources; source < ledger->sources + GS_SLOTS; ++source) {
        const bool is_of_board = source->have && source->board == board && source != &ledger->sources[GS_DRAFTS];
        if (is_of_board && (!last || source->life > last->life)) {
            last = source;
        }
    }
    /* A first life leaves room for thousands of later ones. */
    uint32_t life = last ? last->life + 1 + random % LIFE_STEPS : random / 2;
    while (gs_ledger_find(ledger, board, life) != GS_NO_SOURCE) {
        ++life;
    }
    return life;
}

const gs_entry_t *gs_ledger_oldest(const gs_ledger_t *ledger, uint16_t board, uint8_t first, uint8_t end)
{
    const gs_entry_t *oldest = NULL;
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        if (entry->source >= first && entry->source < end && ledger->sources[entry->source].board == board &&
            (!oldest || gs_ledger_is_older(ledger, entry, oldest))) {
            oldest = entry;
        }
    }
    return oldest;
}

static uint32_t identity_of(uint32_t life, uint32_t version, uint32_t replaces)
{
    const uint32_t words[] = {life, version};
    const gs_entry_t entry = {.version = version, .replaces = replaces};
    return gs_ledger_is_copy(&entry) ? replaces : gs_crc32(0, words, sizeof words) % GS_COPIES_ABOVE | 1;
}

const gs_entry_t *gs_ledger_copy(gs_ledger_t *ledger, const gs_entry_t *entry, uint8_t slot)
{
    gs_offer_t offer = gs_ledger_offer(ledger, entry);
    offer.replaces = identity_of(offer.life, offer.version, offer.replaces);
    offer.after = ledger->sources[slot].have;
    offer.version = (offer.after ? offer.after : GS_COPIES_ABOVE) + 1;
    gs_ledger_store_entry(ledger, slot, &offer);
    return gs_ledger_insert(ledger, slot, &offer);
}

/* Find the original or a copy of an offered entry among the slots from `first` to before `end`, other than `except`. */
static const gs_entry_t *find_twin(const gs_ledger_t *ledger, const gs_offer_t *offer, uint8_t except, uint8_t first,
                                   uint8_t end)
{
    const uint32_t identity = identity_of(offer->life, offer->version, offer->replaces);
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        const gs_source_t *source = &ledger->sources[entry->source];
        const uint8_t *features = gs_ledger_features(ledger, ledger->order[rank]);
        if (entry->source != except && entry->source >= first && entry->source < end && source->board == offer->board &&
            memcmp(features, offer->features, ledger->owner.config->row_bytes) == 0 &&
            identity_of(source->life, entry->version, entry->replaces) == identity) {
            return entry;
        }
    }
    return NULL;
}

bool gs_ledger_has_twin(const gs_ledger_t *ledger, const gs_offer_t *offer)
{
    return find_twin(ledger, offer, GS_DRAFTS, 0, GS_SLOTS) != NULL;
}

void gs_ledger_remove_original(gs_ledger_t *ledger, const gs_entry_t *entry)
{
    ledger->sources[entry->source].marks |= GS_SOURCE_COPIED;
    gs_ledger_remove_entry(ledger, entry);
}

void gs_ledger_drop_twin(gs_ledger_t *ledger, const gs_entry_t *entry)
{
    const gs_offer_t offer = gs_ledger_offer(ledger, entry);
    /* No other board knows of a rescued entry, so it replaces none. */
    const gs_entry_t *rescued = find_twin(ledger, &offer, entry->source, GS_RESCUED, GS_SLOTS);
    if (rescued && gs_ledger_is_older(ledger, rescued, entry)) {
        gs_ledger_remove_entry(ledger, rescued);
    }
    const gs_entry_t *shared = find_twin(ledger, &offer, entry->source, 0, GS_SOURCES_MAX);
    if (shared) {
        gs_ledger_remove_original(ledger, gs_ledger_is_older(ledger, shared, entry) ? shared : entry);
    }
}
