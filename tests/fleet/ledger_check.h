/* The invariants of a ledger, which hold between any two calls of gs_ledger.h. A violation ends the program, and names the
   condition. life.py checks them after every event. On one board, an entry passes through these states:

    taught here                taught here, or received
         | (1)                            |
         v                                v
     +-------+         (2)           +--------+ ----(3)---> +---------+
     | draft | --------------------> | shared |             | rescued |
     +-------+                  +--> +--------+ <---(4)---- +---------+
         |                      +-(5)--+  |                      |
         | (6)                            | (6)                  | (6), (7)
         |                                v                      |
         +---------------------------> removed <-----------------+

   1. No neighbour has vouched for the board's flash since its start, or its sources have to be merged first.
   2. That is over. The draft gets a version in the board's own source.
   3. A start finds that the flash may have lost other entries of the source.
   4. No neighbour knows the entry, so it is shared as a copy in a new source.
   5. Sources are merged, and a copy takes the entry's place.
   6. It is undone, corrected, forgotten or evicted, or a neighbour has removed it.
   7. The neighbours have supplied its source again, with or without it.

   Neighbours hear only of shared entries. The board learns from all three kinds, unless an entry is set aside because
   the image lacks its class. */
#ifndef LEDGER_CHECK_H
#define LEDGER_CHECK_H

#include <stdlib.h>
#include <string.h>

#include "check.h"
#include "gs_bytes.h"
#include "gs_crc.h"
#include "store/gs_ledger.h"

static const gs_entry_t *ranked(const gs_ledger_t *ledger, uint32_t rank)
{
    return &ledger->entries[ledger->order[rank]];
}

static const uint8_t *ranked_features(const gs_ledger_t *ledger, uint32_t rank)
{
    return gs_ledger_features(ledger, ledger->order[rank]);
}

/* `order` lists the places in use, sorted by label and features, and one place is always free. */
static void check_order(const gs_ledger_t *ledger)
{
    const gs_config_t *config = ledger->owner.config;
    uint32_t used = 0;
    for (uint32_t place = 0; place <= config->shard_max; ++place) {
        used += ledger->entries[place].version != 0;
    }
    CHECK(used == ledger->held && ledger->count <= ledger->held && ledger->held <= config->shard_max);
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        CHECK(ledger->order[rank] <= config->shard_max);
        const uint8_t label = ranked(ledger, rank)->label;
        CHECK(rank < ledger->count ? label < config->model.classes : label == GS_ASIDE);
        if (rank > 0 && ranked(ledger, rank - 1)->label >= label) {
            CHECK(ranked(ledger, rank - 1)->label == label);
            CHECK(memcmp(ranked_features(ledger, rank - 1), ranked_features(ledger, rank), config->row_bytes) <= 0);
        }
    }
}

/* An entry is unchanged, its source has seen it, and it is held neither twice nor beside the entry that it replaces. */
static void check_entry(const gs_ledger_t *ledger, uint32_t rank)
{
    const gs_entry_t *entry = ranked(ledger, rank);
    uint8_t head[6] = {[4] = entry->label, [5] = entry->quiet};
    gs_store_u32(head, entry->version);
    const uint32_t head_crc = gs_crc32(0, head, sizeof head);
    CHECK(entry->crc == gs_crc32(head_crc, ranked_features(ledger, rank), ledger->owner.config->row_bytes));
    CHECK(entry->source < GS_SLOTS && entry->version > 0 && entry->version <= ledger->sources[entry->source].have);
    for (uint32_t other_rank = 0; other_rank < ledger->held; ++other_rank) {
        const gs_entry_t *other = ranked(ledger, other_rank);
        if (other_rank != rank && other->source == entry->source) {
            CHECK(other->version != entry->version);
            CHECK(other->version != entry->replaces);
        }
    }
}

/* A source has at most one shared and one rescued slot. The rescued one holds only what the shared one has not reached. */
static void check_source(const gs_ledger_t *ledger, uint8_t slot)
{
    const gs_source_t *source = &ledger->sources[slot];
    const uint8_t shared = gs_ledger_find(ledger, source->board, source->life);
    if (slot < GS_SOURCES_MAX) {
        CHECK(shared == slot);
    } else if (slot == GS_DRAFTS) {
        CHECK(source->board == ledger->owner.board);
    } else {
        const gs_entry_t *first = gs_ledger_next(ledger, slot, 0);
        CHECK(gs_ledger_find_among(ledger, source->board, source->life, GS_RESCUED, GS_SLOTS) == slot);
        CHECK(first && (shared == GS_NO_SOURCE || ledger->sources[shared].have < first->version));
    }
}

static void check_roles(const gs_ledger_t *ledger)
{
    CHECK(!ledger->is_loading && ledger->incomplete == 0 && ledger->has_checksums);
    CHECK(!ledger->is_merging || ledger->is_vouched);
    if (ledger->own != GS_NO_SOURCE) {
        CHECK(ledger->own < GS_SOURCES_MAX && ledger->sources[ledger->own].board == ledger->owner.board);
        CHECK(!ledger->has_roster || ledger->roster.life == ledger->sources[ledger->own].life);
    }
    if (ledger->heir != GS_NO_SOURCE) {
        CHECK(ledger->heir < GS_SOURCES_MAX && ledger->heir != ledger->own);
        CHECK(ledger->sources[ledger->heir].have > GS_COPIES_ABOVE);
    }
}

static void check_lessons(const gs_ledger_t *ledger)
{
    CHECK(ledger->lesson_count <= GS_LESSONS_LISTED);
    CHECK(!ledger->is_lesson_unsaved || ledger->is_lesson_open);
    CHECK(!ledger->is_lesson_open || (ledger->lesson_count > 0 && ledger->lessons[0].number == ledger->lesson_number));
    for (uint32_t at = 0; at < ledger->lesson_count; ++at) {
        CHECK(ledger->lessons[at].samples > 0 && ledger->lessons[at].number <= ledger->lesson_number);
        CHECK(at == 0 || ledger->lessons[at].number < ledger->lessons[at - 1].number);
    }
}

/* The slot in which one ledger has a source of another, or GS_NO_SOURCE. */
static uint8_t same_source(const gs_ledger_t *ledger, const gs_ledger_t *other, uint8_t slot)
{
    const gs_source_t *source = &other->sources[slot];
    if (slot >= GS_RESCUED) {
        return gs_ledger_find_among(ledger, source->board, source->life, GS_RESCUED, GS_SLOTS);
    }
    return slot == GS_DRAFTS ? slot : gs_ledger_find(ledger, source->board, source->life);
}

/* A restart would find the same entries, and no damage. */
static void check_flash(const gs_ledger_t *ledger, const gs_flash_driver_t *copy)
{
    gs_ledger_t reopened;
    void *memory = calloc(1, gs_ledger_bytes(ledger->owner.config));
    gs_ledger_open(&reopened, &ledger->owner, copy, memory);
    CHECK(!reopened.was_damaged);
    CHECK(reopened.held == ledger->held);
    CHECK(reopened.first_unexposed == ledger->first_unexposed);
    for (uint8_t slot = 0; slot < GS_SLOTS; ++slot) {
        if (ledger->sources[slot].have) {
            const uint8_t found = same_source(&reopened, ledger, slot);
            CHECK(found != GS_NO_SOURCE);
            CHECK(slot >= GS_SOURCES_MAX || reopened.sources[found].have == ledger->sources[slot].have);
            CHECK(gs_ledger_digest(&reopened, found, UINT32_MAX) == gs_ledger_digest(ledger, slot, UINT32_MAX));
        }
    }
    free(memory);
}

/* `copy` is a copy of the ledger's flash, which may be written to. */
static void gs_ledger_check(const gs_ledger_t *ledger, const gs_flash_driver_t *copy)
{
    check_order(ledger);
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        check_entry(ledger, rank);
    }
    for (uint8_t slot = 0; slot < GS_SLOTS; ++slot) {
        if (ledger->sources[slot].have) {
            check_source(ledger, slot);
        }
    }
    check_roles(ledger);
    check_lessons(ledger);
    if (gs_ledger_is_stored(ledger)) {
        check_flash(ledger, copy);
    }
}

#endif
