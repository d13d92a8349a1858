/* A board's own samples in the ledger: its source, who may know it, and its drafts (SPEC.md 15.12). */
#include "gs_ledger_internal.h"

#include <string.h>

#define PUBLISHED UINT32_MAX /* the number of a draft from before the start, once it is an entry */

#define SOURCES_TO_MERGE 24u /* From so many sources with entries on, a new one takes over its board's earlier ones. */

static uint64_t roster_boards(const gs_ledger_t *ledger)
{
    return (uint64_t)ledger->roster.boards[1] << 32 | ledger->roster.boards[0];
}

static void store_roster(gs_ledger_t *ledger, uint64_t boards)
{
    const gs_ledger_roster_t roster = {ledger->sources[ledger->own].life, {(uint32_t)boards, (uint32_t)(boards >> 32)}};
    gs_ledger_store_record(ledger, RECORD_ROSTER, &roster, sizeof roster);
    ledger->roster = roster; /* after the write, like the stamp */
    ledger->has_roster = true;
}

void gs_ledger_meet(gs_ledger_t *ledger, uint64_t present)
{
    ledger->present = present;
    if (ledger->own != GS_NO_SOURCE && present & ~roster_boards(ledger)) {
        store_roster(ledger, roster_boards(ledger) | present);
    }
}

bool gs_ledger_knows_only(const gs_ledger_t *ledger, uint64_t boards)
{
    return ledger->own == GS_NO_SOURCE || !(roster_boards(ledger) & ~boards);
}

void gs_ledger_vouch(gs_ledger_t *ledger, uint64_t vouchers)
{
    if (!gs_ledger_knows_only(ledger, vouchers) && gs_ledger_sources_in_use(ledger) < SOURCES_CROWDED) {
        ledger->own = GS_NO_SOURCE;
    }
    ledger->is_vouched = true;
}

/* Whether the slots would suffice if every board began a new source at the same moment. */
static bool has_spare_slots(const gs_ledger_t *ledger)
{
    uint32_t sources = 0;
    uint64_t boards = 0;
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (gs_ledger_next(ledger, slot, 0)) {
            const uint64_t bit = gs_ledger_bit(ledger->sources[slot].board);
            sources += boards & bit ? 1 : 2;
            boards |= bit;
        }
    }
    return sources <= GS_SOURCES_MAX;
}

/* End a source from before the start: the flash may be an old copy, and other boards may hold the versions that would follow. */
static void end_old_source(gs_ledger_t *ledger)
{
    if (!ledger->is_own_new && ledger->own != GS_NO_SOURCE && has_spare_slots(ledger)) {
        ledger->own = GS_NO_SOURCE;
    }
}

/* Whether the next entry would begin a source that has to take over this board's earlier entries first. */
static bool must_merge(const gs_ledger_t *ledger)
{
    return ledger->own == GS_NO_SOURCE && gs_ledger_oldest(ledger, ledger->owner.board, 0, GS_SOURCES_MAX) &&
           gs_ledger_sources_in_use(ledger) >= SOURCES_TO_MERGE && gs_ledger_sources_in_use(ledger) < GS_SOURCES_MAX;
}

/* Make sure that this board has a source with versions left; returns whether there is room for one. */
static bool has_own_source(gs_ledger_t *ledger, uint32_t random)
{
    while (ledger->own == GS_NO_SOURCE || ledger->sources[ledger->own].have >= VERSION_END) {
        ledger->own = GS_NO_SOURCE;
        const uint32_t life = gs_ledger_draw_life(ledger, ledger->owner.board, random);
        ledger->own = gs_ledger_admit(ledger, ledger->owner.board, life, true);
        if (ledger->own == GS_NO_SOURCE) {
            return false;
        }
        ledger->sources[ledger->own].marks |= GS_SOURCE_BEGUN;
        ledger->is_vouched = true;
        ledger->is_own_new = true;
        store_roster(ledger, ledger->present);
    }
    return true;
}

/* Store and insert the next version of the drafts, or else of this board's source, without making room. */
static gs_entry_t *append(gs_ledger_t *ledger, gs_offer_t offer, bool is_draft, const gs_entry_t *old, uint32_t random)
{
    uint8_t slot;
    do { /* a second time only if the flash fails, which is then left alone */
        slot = is_draft ? GS_DRAFTS : ledger->own;
        if (old && (old->source != slot || ledger->sources[slot].have >= VERSION_END)) {
            gs_ledger_remove_entry(ledger, old); /* an entry can only replace one of its own source */
            old = NULL;
        }
        if (!is_draft && !has_own_source(ledger, random)) {
            return NULL;
        }
        slot = is_draft ? GS_DRAFTS : ledger->own;
        offer.after = ledger->sources[slot].have;
        offer.version = offer.after + 1;
        offer.replaces = old && old->source == slot ? old->version : 0;
        if (!is_draft && !offer.quiet) {
            gs_ledger_see_lesson(ledger, slot, offer.version);
        }
        gs_ledger_store_entry(ledger, slot, &offer);
    } while (!is_draft && ledger->own == GS_NO_SOURCE);
    return gs_ledger_insert(ledger, slot, &offer);
}

void gs_ledger_redraft(gs_ledger_t *ledger, const gs_entry_t *entry)
{
    const uint32_t number = entry->number;
    const bool is_draft = entry->source == GS_DRAFTS;
    append(ledger, gs_ledger_offer(ledger, entry), true, is_draft ? entry : NULL, 0)->number = number;
    if (!is_draft) {
        gs_ledger_remove_entry(ledger, entry);
    }
}

gs_entry_t *gs_ledger_add(gs_ledger_t *ledger, uint8_t label, bool quiet, const uint8_t *features,
                          const gs_entry_t *old, uint32_t random)
{
    const gs_offer_t offer = {.label = label, .quiet = quiet, .features = features};
    if (ledger->is_vouched) {
        end_old_source(ledger);
    }
    const bool is_draft = (!ledger->is_vouched && ledger->own != GS_NO_SOURCE) || ledger->is_merging ||
                          must_merge(ledger) || gs_ledger_next(ledger, GS_DRAFTS, 0);
    gs_entry_t *entry = append(ledger, offer, is_draft, old, random);
    if (entry && !quiet) {
        gs_ledger_extend_lesson(ledger, entry);
    }
    gs_ledger_make_room(ledger);
    return entry && entry->version ? entry : NULL;
}

/* Whether a draft from before this start has become an entry already: the power went between the two records of that, or the
   flash is an old copy. */
static bool was_published(const gs_ledger_t *ledger, const gs_entry_t *draft, const uint8_t *features)
{
    for (uint32_t rank = 0; rank < ledger->held && (draft->label == GS_ASIDE || !draft->number); ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        if (entry->source != GS_DRAFTS && ledger->sources[entry->source].board == ledger->owner.board &&
            entry->label == draft->label && entry->number == draft->number &&
            memcmp(gs_ledger_features(ledger, ledger->order[rank]), features, ledger->owner.config->row_bytes) == 0) {
            return true;
        }
    }
    return false;
}

void gs_ledger_drop_published(gs_ledger_t *ledger)
{
    const gs_entry_t *draft = gs_ledger_next(ledger, GS_DRAFTS, 0);
    if (draft && was_published(ledger, draft, gs_ledger_offer(ledger, draft).features)) {
        gs_ledger_remove_range(ledger, GS_DRAFTS, 0, draft->version);
    }
}

/* Replace this board's oldest entry by a copy in its present source; returns whether there was one in an earlier source. */
static bool merge_oldest(gs_ledger_t *ledger)
{
    const gs_entry_t *oldest = gs_ledger_oldest(ledger, ledger->owner.board, 0, GS_SOURCES_MAX);
    if (!oldest || ledger->own == GS_NO_SOURCE || ledger->sources[ledger->own].have >= VERSION_END ||
        gs_ledger_key(ledger, oldest->source) >= gs_ledger_key(ledger, ledger->own)) {
        return false;
    }
    (void)gs_ledger_copy(ledger, oldest, ledger->own);
    gs_ledger_remove_original(ledger, oldest);
    return true;
}

bool gs_ledger_publish(gs_ledger_t *ledger, uint32_t random)
{
    const gs_entry_t *draft = ledger->is_vouched ? gs_ledger_next(ledger, GS_DRAFTS, 0) : NULL;
    if (!draft) {
        ledger->is_merging = false;
        return false;
    }
    const gs_offer_t offer = gs_ledger_offer(ledger, draft);
    if (!was_published(ledger, draft, offer.features)) {
        end_old_source(ledger);
        if (must_merge(ledger)) {
            ledger->is_merging = has_own_source(ledger, random);
        }
        if (ledger->is_merging && merge_oldest(ledger)) {
            return true;
        }
        ledger->is_merging = false;
        gs_entry_t *entry = append(ledger, offer, false, NULL, random);
        if (entry && entry->label != GS_ASIDE) {
            entry->number = draft->number ? draft->number : PUBLISHED;
        }
    }
    /* The range includes the earlier drafts, so that none returns if the record of its removal is lost. */
    gs_ledger_remove_range(ledger, GS_DRAFTS, 0, draft->version);
    return true;
}
