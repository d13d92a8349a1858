#include "gs_ledger.h"

#include "gs_bytes.h"
#include "gs_crc.h"
#include "gs_keep.h"
#include "gs_ledger_internal.h"

size_t gs_ledger_bytes(const gs_config_t *config)
{
    const size_t place_bytes = sizeof(gs_entry_t) + sizeof(uint16_t) + config->row_bytes;
    return (config->shard_max + 1) * place_bytes + gs_ledger_entry_bytes(config) + gs_ledger_record_bytes(config);
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

gs_entry_t *gs_ledger_entry_at(const gs_ledger_t *ledger, uint32_t rank)
{
    return &ledger->entries[ledger->order[rank]];
}

uint8_t gs_ledger_find_among(const gs_ledger_t *ledger, uint16_t board, uint32_t life, uint8_t first, uint8_t end)
{
    for (uint8_t slot = first; slot < end; ++slot) {
        if (ledger->sources[slot].have && gs_ledger_key(ledger, slot) == gs_source_key(board, life)) {
            return slot;
        }
    }
    return GS_NO_SOURCE;
}

uint32_t gs_ledger_sources_in_use(const gs_ledger_t *ledger)
{
    uint32_t used = 0;
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        used += gs_ledger_next(ledger, slot, 0) != NULL;
    }
    return used;
}

static bool has_withdrawals(const gs_source_t *source)
{
    return source->marks & GS_SOURCE_UNDONE || source->have % GS_COPIES_ABOVE >= FORGET_SKIPS;
}

/* The source without entries whose slot is reused first, or GS_NO_SOURCE. Reusing a slot forgets what was removed from it, so
   withdrawals stay longest. Then the source with the most later ones of its board goes, as its removals have spread farthest. */
static uint8_t stalest_empty_slot(const gs_ledger_t *ledger)
{
    const gs_source_t *sources = ledger->sources;
    uint8_t stalest = GS_NO_SOURCE;
    uint32_t most = 0;
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        uint32_t staleness = has_withdrawals(&sources[slot]) ? 1 : 1 + GS_SOURCES_MAX;
        for (uint8_t other = 0; other < GS_SOURCES_MAX; ++other) {
            staleness += sources[other].board == sources[slot].board && sources[other].life > sources[slot].life;
        }
        if (staleness > most && !gs_ledger_next(ledger, slot, 0)) {
            stalest = slot;
            most = staleness;
        }
    }
    return stalest;
}

uint8_t gs_ledger_room(const gs_ledger_t *ledger, uint16_t board, uint32_t life, bool has_entries)
{
    uint8_t greatest = 0;
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (!ledger->sources[slot].have) {
            return slot;
        }
        greatest = gs_ledger_key(ledger, slot) > gs_ledger_key(ledger, greatest) ? slot : greatest;
    }
    if (!has_entries) {
        return GS_NO_SOURCE;
    }
    const uint8_t empty = stalest_empty_slot(ledger);
    if (empty != GS_NO_SOURCE) {
        return empty;
    }
    return gs_source_key(board, life) < gs_ledger_key(ledger, greatest) ? greatest : GS_NO_SOURCE;
}

const gs_entry_t *gs_ledger_next(const gs_ledger_t *ledger, uint8_t source, uint32_t after)
{
    const gs_entry_t *next = NULL;
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        if (entry->source == source && entry->version > after && (!next || entry->version < next->version)) {
            next = entry;
        }
    }
    return next;
}

bool gs_ledger_holds(const gs_ledger_t *ledger, uint8_t source, uint32_t version)
{
    const gs_entry_t *entry = gs_ledger_next(ledger, source, version - 1);
    return entry && entry->version == version;
}

uint32_t gs_ledger_digest(const gs_ledger_t *ledger, uint8_t source, uint32_t upto)
{
    uint32_t sum = 0;
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        sum += entry->source == source && entry->version <= upto ? entry->crc : 0;
    }
    return sum;
}

gs_offer_t gs_ledger_offer(const gs_ledger_t *ledger, const gs_entry_t *entry)
{
    const gs_source_t *source = &ledger->sources[entry->source];
    uint32_t after = 0;
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        const gs_entry_t *other = gs_ledger_entry_at(ledger, rank);
        if (other->source == entry->source && other->version < entry->version && other->version > after) {
            after = other->version;
        }
    }
    const uint8_t *features = gs_ledger_features(ledger, (uint32_t)(entry - ledger->entries));
    return (gs_offer_t){source->board, source->life, after,    entry->version, entry->replaces,
                        entry->label,  entry->quiet, features, entry->name};
}

/* --- writing ---------------------------------------------------------------------------------------------------- */

void gs_ledger_give_up_flash(gs_ledger_t *ledger)
{
    ledger->is_mounted = ledger->is_mounted && !ledger->is_loading;
    ledger->own = GS_NO_SOURCE;
}

void gs_ledger_store_record(gs_ledger_t *ledger, uint8_t kind, const void *data, size_t len)
{
    if (gs_ledger_is_stored(ledger) && gs_log_add(&ledger->log, kind, data, len) != GS_OK) {
        gs_ledger_give_up_flash(ledger);
    }
}

static uint8_t *begin_record(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto)
{
    uint8_t *record = ledger->record;
    gs_store_u32(record + AT_FRONT, ledger->owner.front_crc);
    gs_store_u16(record + AT_BOARD, ledger->sources[slot].board);
    record[AT_OWN] = slot == GS_DRAFTS ? OF_DRAFTS : slot == ledger->own ? OF_OWN : OF_OTHER;
    record[AT_QUIET] = 0;
    gs_store_u32(record + AT_LIFE, ledger->sources[slot].life);
    gs_store_u32(record + AT_AFTER, after);
    gs_store_u32(record + AT_UPTO, upto);
    return record;
}

void gs_ledger_write_entry(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer)
{
    uint8_t *record = begin_record(ledger, slot, offer->after, offer->version);
    record[AT_QUIET] = offer->quiet;
    gs_store_u32(record + AT_REPLACES, offer->replaces);
    gs_store_u32(record + AT_CLASS,
                 offer->label == GS_ASIDE ? offer->name : gs_load_u32(ledger->owner.names + 4 * offer->label));
    memcpy(record + ENTRY_HEAD_BYTES, offer->features, ledger->owner.config->row_bytes);
    gs_ledger_store_record(ledger, slot < GS_RESCUED ? RECORD_ENTRY : RECORD_RESCUED_ENTRY, record,
                           gs_ledger_entry_bytes(ledger->owner.config));
}

void gs_ledger_store_entry(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer)
{
    const uint32_t before = offer->version - 1;
    gs_ledger_store_gaps(
        ledger, slot,
        (gs_ledger_change_t){.after = offer->after, .upto = before, .replaced = offer->replaces, .have = before});
    gs_ledger_write_entry(ledger, slot, offer);
}

static void tell_change(gs_ledger_t *ledger, uint32_t place)
{
    if (!ledger->is_loading && ledger->entries[place].label != GS_ASIDE) {
        ledger->owner.on_change(ledger->owner.ctx, place);
    }
}

/* Free the places of a source's versions above `after` and up to `upto`. */
static void free_places(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto)
{
    uint32_t kept = 0;
    for (uint32_t rank = 0; rank < ledger->held; ++rank) {
        gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
        if (entry->source == slot && entry->version > after && entry->version <= upto) {
            entry->version = 0;
            ledger->count -= entry->label != GS_ASIDE;
            tell_change(ledger, ledger->order[rank]);
        } else {
            ledger->order[kept++] = ledger->order[rank];
        }
    }
    ledger->held = kept;
}

void gs_ledger_remove(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto, uint32_t have)
{
    gs_ledger_store_gaps(ledger, slot, (gs_ledger_change_t){.after = after, .upto = upto, .have = have});
    uint8_t *record = begin_record(ledger, slot, after, upto);
    gs_store_u32(record + AT_HAVE, have);
    gs_ledger_store_record(ledger, slot < GS_RESCUED ? RECORD_REMOVAL : RECORD_RESCUED_REMOVAL, record, REMOVAL_BYTES);
    free_places(ledger, slot, after, upto);
    const bool is_freed = slot >= GS_RESCUED ? !gs_ledger_next(ledger, slot, 0) : have == 0;
    ledger->sources[slot].have = is_freed ? 0 : have;
    ledger->sources[slot].dropped = upto;
    ledger->own = is_freed && slot == ledger->own ? GS_NO_SOURCE : ledger->own;
    ledger->heir = is_freed && slot == ledger->heir ? GS_NO_SOURCE : ledger->heir;
    ++ledger->changes;
}

void gs_ledger_remove_range(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto)
{
    gs_ledger_remove(ledger, slot, after, upto, ledger->sources[slot].have);
}

void gs_ledger_remove_entry(gs_ledger_t *ledger, const gs_entry_t *entry)
{
    gs_ledger_remove_range(ledger, entry->source, entry->version - 1, entry->version);
}

void gs_ledger_free_source(gs_ledger_t *ledger, uint8_t slot)
{
    gs_ledger_remove(ledger, slot, 0, UINT32_MAX, 0);
}

void gs_ledger_store_have(gs_ledger_t *ledger, uint8_t slot, uint32_t have)
{
    gs_ledger_remove(ledger, slot, have, have, have);
}

/* Skip more than 65,536 versions, to a round number: boards that forget at the same time then agree on it. */
static void forget_source(gs_ledger_t *ledger, uint8_t slot, uint32_t have)
{
    const uint32_t upto = have < VERSION_END ? ((have >> 16) + 2) << 16 : UINT32_MAX;
    gs_ledger_remove(ledger, slot, 0, upto, upto);
}

void gs_ledger_drop_drafts(gs_ledger_t *ledger)
{
    const uint32_t have = ledger->sources[GS_DRAFTS].have; /* it stays, so that old records never match a new draft */
    if (gs_ledger_next(ledger, GS_DRAFTS, 0)) {
        gs_ledger_remove(ledger, GS_DRAFTS, 0, have, have);
    }
}

uint8_t gs_ledger_admit(gs_ledger_t *ledger, uint16_t board, uint32_t life, bool has_entries)
{
    uint8_t slot = gs_ledger_find(ledger, board, life);
    if (slot != GS_NO_SOURCE) {
        return slot;
    }
    slot = gs_ledger_room(ledger, board, life, has_entries);
    ledger->is_crowded |= has_entries && (slot == GS_NO_SOURCE || gs_ledger_next(ledger, slot, 0));
    if (slot != GS_NO_SOURCE) {
        if (ledger->sources[slot].have) {
            gs_ledger_free_source(ledger, slot);
        }
        ledger->sources[slot] = (gs_source_t){.life = life, .board = board};
    }
    return slot;
}

bool gs_ledger_is_older(const gs_ledger_t *ledger, const gs_entry_t *entry, const gs_entry_t *other)
{
    if (entry->source == other->source) {
        return entry->version < other->version;
    }
    return other->source == GS_DRAFTS ||
           (entry->source != GS_DRAFTS && gs_ledger_key(ledger, entry->source) < gs_ledger_key(ledger, other->source));
}

/* Whether an entry gives way before the present victim, whose group is as large and whose label is not greater. */
static bool wins_tie(const gs_ledger_t *ledger, const gs_entry_t *entry, const gs_entry_t *victim)
{
    const uint16_t board = ledger->sources[entry->source].board;
    const uint16_t victim_board = ledger->sources[victim->source].board;
    if (board != victim_board) {
        return board > victim_board;
    }
    return entry->label != victim->label || gs_ledger_is_older(ledger, entry, victim);
}

/* The oldest entry of the largest group with one board and one label. Ties go by the groups' names, so ledgers drop the same
   entries in whatever order these arrive. Only the slots from `first` on count. Sets *size to that of the group, which is 0 if
   they have no entry. */
static const gs_entry_t *choose_victim(const gs_ledger_t *ledger, uint8_t first, uint32_t *size)
{
    const gs_source_t *sources = ledger->sources;
    uint8_t groups[GS_SLOTS] = {0}; /* the first slot with the same board */
    for (uint8_t slot = 0; slot < GS_SLOTS; ++slot) {
        while (sources[groups[slot]].board != sources[slot].board) {
            ++groups[slot];
        }
    }
    const gs_entry_t *victim = NULL;
    uint32_t most = 0;
    for (uint32_t begin = 0, end = 0; begin < ledger->held; begin = end) {
        uint16_t counts[GS_SLOTS] = {0};
        for (; end < ledger->held && gs_ledger_entry_at(ledger, end)->label == gs_ledger_entry_at(ledger, begin)->label;
             ++end) {
            const uint8_t slot = gs_ledger_entry_at(ledger, end)->source;
            if (slot >= first) {
                ++counts[groups[slot]];
            }
        }
        for (uint32_t rank = begin; rank < end; ++rank) {
            const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
            const uint8_t group = groups[entry->source];
            if (entry->source >= first &&
                (counts[group] > most || (counts[group] == most && wins_tie(ledger, entry, victim)))) {
                most = counts[group];
                victim = entry;
            }
        }
    }
    *size = most;
    return victim;
}

static void evict(gs_ledger_t *ledger, const gs_entry_t *victim)
{
    if (ledger->is_loading) {
        ledger->lost |= GS_KEEP_FEWER_PLACES;
    } else {
        ledger->owner.on_evict(ledger->owner.ctx, ledger->sources[victim->source].board, victim->label);
    }
    gs_ledger_remove_entry(ledger, victim);
}

void gs_ledger_make_room(gs_ledger_t *ledger)
{
    uint32_t size;
    if (ledger->held > ledger->owner.config->shard_max) {
        evict(ledger, choose_victim(ledger, 0, &size));
    }
}

/* Rescued entries may have been withdrawn elsewhere, so they give way first, unless they are of a rare class. */
static void make_room_for_offer(gs_ledger_t *ledger)
{
    uint32_t size;
    uint32_t rescued_size;
    if (ledger->held > ledger->owner.config->shard_max) {
        const gs_entry_t *victim = choose_victim(ledger, 0, &size);
        const gs_entry_t *rescued = choose_victim(ledger, GS_RESCUED, &rescued_size);
        evict(ledger, 2 * rescued_size > size ? rescued : victim);
    }
}

static bool sorts_after(const gs_ledger_t *ledger, uint32_t place, const gs_offer_t *offer)
{
    const uint8_t label = ledger->entries[place].label;
    return label != offer->label
               ? label > offer->label
               : memcmp(gs_ledger_features(ledger, place), offer->features, ledger->owner.config->row_bytes) > 0;
}

gs_entry_t *gs_ledger_insert(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer)
{
    const size_t row_bytes = ledger->owner.config->row_bytes;
    uint8_t head[6] = {0, 0, 0, 0, offer->label, offer->quiet};
    uint16_t place = 0;
    free_places(ledger, slot, offer->after, offer->version - 1);
    if (offer->replaces) {
        free_places(ledger, slot, offer->replaces - 1, offer->replaces);
    }
    while (ledger->entries[place].version) {
        ++place;
    }
    ledger->count += offer->label != GS_ASIDE;
    uint32_t rank = ledger->held++;
    for (; rank > 0 && sorts_after(ledger, ledger->order[rank - 1], offer); --rank) {
        ledger->order[rank] = ledger->order[rank - 1];
    }
    ledger->order[rank] = place;
    gs_store_u32(head, offer->version);
    const uint32_t crc = gs_crc32(gs_crc32(0, head, sizeof head), offer->features, row_bytes);
    const uint32_t name = offer->label == GS_ASIDE ? offer->name : 0;
    ledger->entries[place] =
        (gs_entry_t){offer->version, offer->replaces, crc, {name}, slot, offer->label, offer->quiet};
    memmove(gs_ledger_features(ledger, place), offer->features, row_bytes); /* A draft may replace itself. */
    gs_source_t *source = &ledger->sources[slot];
    source->have = offer->version > source->have ? offer->version : source->have;
    ++ledger->changes;
    tell_change(ledger, place);
    return &ledger->entries[place];
}

void gs_ledger_take(gs_ledger_t *ledger, const gs_offer_t *offer)
{
    uint8_t slot = gs_ledger_find(ledger, offer->board, offer->life);
    const uint32_t have = slot == GS_NO_SOURCE ? 0 : ledger->sources[slot].have;
    if (offer->after > have || offer->version <= have) {
        return;
    }
    slot = gs_ledger_admit(ledger, offer->board, offer->life, true);
    if (slot != GS_NO_SOURCE) {
        ledger->own = slot == ledger->own ? GS_NO_SOURCE : ledger->own; /* the flash is an old copy */
        gs_ledger_store_entry(ledger, slot, offer);
        gs_ledger_drop_twin(ledger, gs_ledger_insert(ledger, slot, offer));
        gs_ledger_drop_rescued(ledger, slot);
        make_room_for_offer(ledger);
    }
}

static bool is_listed(uint32_t crc, const uint8_t *crcs, uint32_t count)
{
    while (count > 0 && gs_load_u32(crcs + 4 * (count - 1)) != crc) {
        --count;
    }
    return count > 0;
}

/* This board was forgotten, with all its exposed lessons. The source `known` is left to the caller. Sources
   that this board got from neighbours stay, because they may be from after the request. */
static void forget_own_lessons(gs_ledger_t *ledger, uint8_t known)
{
    ledger->spared = (uint16_t)gs_ledger_spare_unexposed(ledger);
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        const gs_source_t *source = &ledger->sources[slot];
        if (slot != known && source->have && source->marks & GS_SOURCE_BEGUN) {
            forget_source(ledger, slot, source->have);
        }
    }
}

bool gs_ledger_restrict(gs_ledger_t *ledger, uint16_t board, uint32_t life, uint32_t after, uint32_t upto,
                        const uint8_t *crcs, uint32_t count)
{
    const uint8_t slot =
        after || count ? gs_ledger_find(ledger, board, life) : gs_ledger_admit(ledger, board, life, false);
    if (slot == GS_NO_SOURCE) {
        return count == 0;
    }
    const gs_source_t *source = &ledger->sources[slot];
    const uint32_t have = after <= source->have && upto > source->have ? upto : source->have;
    uint32_t held = 0;
    if (source->marks & GS_SOURCE_BEGUN && source->have && count == 0 && have - source->have >= FORGET_SKIPS) {
        forget_own_lessons(ledger, slot);
    }
    for (const gs_entry_t *entry; (entry = gs_ledger_next(ledger, slot, after)) && entry->version <= upto;) {
        if (count == 0) {
            gs_ledger_remove(ledger, slot, after, upto, have);
        } else if (is_listed(entry->crc, crcs, count)) {
            ++held;
            after = entry->version;
        } else {
            gs_ledger_remove_entry(ledger, entry);
        }
    }
    if (held == count && have > source->have) {
        gs_ledger_store_have(ledger, slot, have);
    }
    gs_ledger_drop_rescued(ledger, slot);
    return held == count;
}

uint32_t gs_ledger_forget(gs_ledger_t *ledger, uint16_t board)
{
    const uint32_t before = ledger->count;
    if (board == ledger->owner.board) {
        gs_ledger_drop_drafts(ledger);
    }
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (ledger->sources[slot].have && ledger->sources[slot].board == board) {
            forget_source(ledger, slot, ledger->sources[slot].have);
        }
    }
    for (uint8_t rescued = GS_RESCUED; rescued < GS_SLOTS; ++rescued) {
        const gs_source_t source = ledger->sources[rescued];
        if (source.have && source.board == board) {
            const uint8_t slot = gs_ledger_admit(ledger, board, source.life, false);
            if (slot != GS_NO_SOURCE && ledger->sources[slot].have < source.have) {
                forget_source(ledger, slot, source.have);
            }
            gs_ledger_remove_range(ledger, rescued, 0, UINT32_MAX);
        }
    }
    return before - ledger->count;
}
