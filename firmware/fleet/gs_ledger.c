#include "gs_ledger.h"

#include "gs_bytes.h"
#include "gs_crc.h"
#include "gs_keep.h"
#include "gs_ledger_internal.h"

#ifdef GS_PARTS /* a part of gs_keep.c, with whose records it shares the partition */

#define FORGET_SKIPS 0x10000u /* versions at least */

/* The bytes of both records. ENTRY goes on with the features. A REMOVAL whose HAVE is 0 frees the source's slot. */
enum { AT_FRONT = 0, AT_BOARD = 4, AT_OWN = 6, AT_QUIET = 7, AT_LIFE = 8, AT_AFTER = 12, AT_UPTO = 16 };
enum { AT_REPLACES = 20, AT_CLASS = 24, ENTRY_HEAD_BYTES = 28 };
enum { AT_HAVE = 20, REMOVAL_BYTES = 24 };
enum { OF_OTHER, OF_OWN, OF_DRAFTS }; /* at AT_OWN */

static size_t entry_bytes(const gs_config_t *config)
{
    return ENTRY_HEAD_BYTES + config->row_bytes;
}

size_t gs_ledger_bytes(const gs_config_t *config)
{
    const size_t place_bytes = sizeof(gs_entry_t) + sizeof(uint16_t) + config->row_bytes;
    return (config->shard_max + 1) * place_bytes + 2 * entry_bytes(config);
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

gs_entry_t *gs_ledger_entry_at(const gs_ledger_t *ledger, uint32_t rank)
{
    return &ledger->entries[ledger->order[rank]];
}

static uint64_t key_at(const gs_ledger_t *ledger, uint8_t slot)
{
    return gs_source_key(ledger->sources[slot].board, ledger->sources[slot].life);
}

uint8_t gs_ledger_find(const gs_ledger_t *ledger, uint16_t board, uint32_t life)
{
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (ledger->sources[slot].have && key_at(ledger, slot) == gs_source_key(board, life)) {
            return slot;
        }
    }
    return GS_NO_SOURCE;
}

uint8_t gs_ledger_room(const gs_ledger_t *ledger, uint16_t board, uint32_t life, bool has_entries)
{
    uint8_t greatest = 0;
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (!ledger->sources[slot].have) {
            return slot;
        }
        greatest = key_at(ledger, slot) > key_at(ledger, greatest) ? slot : greatest;
    }
    for (uint8_t slot = 0; has_entries && slot < GS_SOURCES_MAX; ++slot) {
        if (!gs_ledger_next(ledger, slot, 0)) {
            return slot;
        }
    }
    return has_entries && gs_source_key(board, life) < key_at(ledger, greatest) ? greatest : GS_NO_SOURCE;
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

static bool holds_version(const gs_ledger_t *ledger, uint8_t source, uint32_t version)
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

/* After a failure the flash lags behind, so the next start would use this source's versions again: it ends here. */
static void give_up_flash(gs_ledger_t *ledger)
{
    ledger->is_mounted = false;
    ledger->own = GS_NO_SOURCE;
}

void gs_ledger_store_record(gs_ledger_t *ledger, uint8_t kind, const void *data, size_t len)
{
    if (ledger->is_mounted && gs_log_add(&ledger->log, kind, data, len) != GS_OK) {
        give_up_flash(ledger);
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

void gs_ledger_store_entry(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer)
{
    uint8_t *record = begin_record(ledger, slot, offer->after, offer->version);
    record[AT_QUIET] = offer->quiet;
    gs_store_u32(record + AT_REPLACES, offer->replaces);
    gs_store_u32(record + AT_CLASS,
                 offer->label == GS_ASIDE ? offer->name : gs_load_u32(ledger->owner.names + 4 * offer->label));
    memcpy(record + ENTRY_HEAD_BYTES, offer->features, ledger->owner.config->row_bytes);
    gs_ledger_store_record(ledger, RECORD_ENTRY, record, entry_bytes(ledger->owner.config));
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

/* Remove those entries for good, and set the source's `have`. */
static void remove_entries(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto, uint32_t have)
{
    uint8_t *record = begin_record(ledger, slot, after, upto);
    gs_store_u32(record + AT_HAVE, have);
    gs_ledger_store_record(ledger, RECORD_REMOVAL, record, REMOVAL_BYTES);
    free_places(ledger, slot, after, upto);
    ledger->sources[slot].have = have;
    ledger->sources[slot].dropped = upto;
    ledger->own = !have && slot == ledger->own ? GS_NO_SOURCE : ledger->own;
    ++ledger->changes;
}

void gs_ledger_remove_range(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto)
{
    remove_entries(ledger, slot, after, upto, ledger->sources[slot].have);
}

void gs_ledger_remove_entry(gs_ledger_t *ledger, const gs_entry_t *entry)
{
    gs_ledger_remove_range(ledger, entry->source, entry->version - 1, entry->version);
}

/* Skip more than 65,536 versions, to a round number: boards that forget at the same time then agree on it. */
static void forget_source(gs_ledger_t *ledger, uint8_t slot)
{
    const uint32_t have = ledger->sources[slot].have;
    const uint32_t upto = have < VERSION_END ? ((have >> 16) + 2) << 16 : UINT32_MAX;
    remove_entries(ledger, slot, 0, upto, upto);
}

static void drop_drafts(gs_ledger_t *ledger)
{
    const uint32_t have = ledger->sources[GS_DRAFTS].have; /* it stays, so that old records never match a new draft */
    if (gs_ledger_next(ledger, GS_DRAFTS, 0)) {
        remove_entries(ledger, GS_DRAFTS, 0, have, have);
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
            remove_entries(ledger, slot, 0, UINT32_MAX, 0);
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
           (entry->source != GS_DRAFTS && key_at(ledger, entry->source) < key_at(ledger, other->source));
}

/* The oldest entry of the largest group with one board and one label. Ties go by the groups' names, so ledgers drop the same
   entries in whatever order these arrive. */
static const gs_entry_t *choose_victim(const gs_ledger_t *ledger)
{
    const gs_source_t *sources = ledger->sources;
    uint8_t groups[GS_DRAFTS + 1] = {0}; /* the first slot with the same board */
    for (uint8_t slot = 0; slot <= GS_DRAFTS; ++slot) {
        while (sources[groups[slot]].board != sources[slot].board) {
            ++groups[slot];
        }
    }
    const gs_entry_t *victim = gs_ledger_entry_at(ledger, 0);
    uint32_t most = 0;
    for (uint32_t begin = 0, end = 0; begin < ledger->held; begin = end) {
        uint16_t counts[GS_DRAFTS + 1] = {0};
        for (; end < ledger->held && gs_ledger_entry_at(ledger, end)->label == gs_ledger_entry_at(ledger, begin)->label;
             ++end) {
            ++counts[groups[gs_ledger_entry_at(ledger, end)->source]];
        }
        for (uint32_t rank = begin; rank < end; ++rank) {
            const gs_entry_t *entry = gs_ledger_entry_at(ledger, rank);
            const uint8_t group = groups[entry->source];
            const bool wins_tie = group != groups[victim->source]
                                      ? sources[group].board > sources[victim->source].board
                                      : entry->label != victim->label || gs_ledger_is_older(ledger, entry, victim);
            if (counts[group] > most || (counts[group] == most && wins_tie)) {
                most = counts[group];
                victim = entry;
            }
        }
    }
    return victim;
}

void gs_ledger_make_room(gs_ledger_t *ledger)
{
    if (ledger->held > ledger->owner.config->shard_max) {
        const gs_entry_t *victim = choose_victim(ledger);
        if (ledger->is_loading) {
            ledger->lost |= GS_KEEP_FEWER_PLACES;
        } else {
            ledger->owner.on_evict(ledger->owner.ctx, ledger->sources[victim->source].board, victim->label);
        }
        gs_ledger_remove_entry(ledger, victim);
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
    memcpy(gs_ledger_features(ledger, place), offer->features, row_bytes);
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
        (void)gs_ledger_insert(ledger, slot, offer);
        gs_ledger_make_room(ledger);
    }
}

static bool is_listed(uint32_t crc, const uint8_t *crcs, uint32_t count)
{
    while (count > 0 && gs_load_u32(crcs + 4 * (count - 1)) != crc) {
        --count;
    }
    return count > 0;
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
    if (board == ledger->owner.board && source->have && count == 0 && have - source->have >= FORGET_SKIPS) {
        /* This board was forgotten, with all that it was taught before it heard of that. */
        const uint32_t before = ledger->held;
        drop_drafts(ledger);
        if (ledger->own != GS_NO_SOURCE && ledger->own != slot && gs_ledger_next(ledger, ledger->own, 0)) {
            forget_source(ledger, ledger->own);
        }
        ledger->was_forgotten |= ledger->held < before;
    }
    for (const gs_entry_t *entry; (entry = gs_ledger_next(ledger, slot, after)) && entry->version <= upto;) {
        if (count == 0) {
            remove_entries(ledger, slot, after, upto, have);
        } else if (is_listed(entry->crc, crcs, count)) {
            ++held;
            after = entry->version;
        } else {
            gs_ledger_remove_entry(ledger, entry);
        }
    }
    if (held == count && have > source->have) {
        remove_entries(ledger, slot, have, have, have);
    }
    return held == count;
}

uint32_t gs_ledger_forget(gs_ledger_t *ledger, uint16_t board)
{
    const uint32_t before = ledger->count;
    if (board == ledger->owner.board) {
        drop_drafts(ledger);
    }
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        if (ledger->sources[slot].have && ledger->sources[slot].board == board) {
            forget_source(ledger, slot);
        }
    }
    return before - ledger->count;
}

void gs_ledger_drop_aside(gs_ledger_t *ledger)
{
    while (ledger->held > ledger->count) {
        gs_ledger_remove_entry(ledger, gs_ledger_entry_at(ledger, ledger->held - 1));
    }
}

/* --- opening ---------------------------------------------------------------------------------------------------- */

static bool is_of_ledger(const gs_ledger_t *ledger, uint8_t kind, const uint8_t *data, size_t len)
{
    const bool has_its_length = kind == RECORD_ENTRY ? len == entry_bytes(ledger->owner.config)
                                                     : kind == RECORD_REMOVAL && len == REMOVAL_BYTES;
    return has_its_length && gs_load_u32(data + AT_FRONT) == ledger->owner.front_crc;
}

/* A removal follows the last copy of its entries, so it is only needed for the `have` in it. */
static bool ledger_needs(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    const gs_ledger_t *ledger = ctx;
    if (!is_of_ledger(ledger, kind, data, len)) {
        return (kind == RECORD_START && len == sizeof ledger->stamp && memcmp(data, &ledger->stamp, len) == 0) ||
               (kind == RECORD_ROSTER && len == sizeof ledger->roster && memcmp(data, &ledger->roster, len) == 0) ||
               (kind == RECORD_LESSON && len == sizeof ledger->lesson && memcmp(data, &ledger->lesson, len) == 0);
    }
    const uint8_t slot = data[AT_OWN] == OF_DRAFTS
                             ? GS_DRAFTS
                             : gs_ledger_find(ledger, gs_load_u16(data + AT_BOARD), gs_load_u32(data + AT_LIFE));
    const uint32_t upto = gs_load_u32(data + AT_UPTO);
    if (slot == GS_NO_SOURCE) {
        return false;
    }
    const gs_source_t *source = &ledger->sources[slot];
    return kind == RECORD_ENTRY ? holds_version(ledger, slot, upto)
                                : gs_load_u32(data + AT_HAVE) == source->have && upto == source->dropped;
}

static void load_entry(gs_ledger_t *ledger, uint8_t slot, const uint8_t *data)
{
    gs_offer_t offer = {.after = gs_load_u32(data + AT_AFTER),
                        .version = gs_load_u32(data + AT_UPTO),
                        .replaces = gs_load_u32(data + AT_REPLACES),
                        .label = GS_ASIDE,
                        .quiet = data[AT_QUIET] != 0,
                        .features = data + ENTRY_HEAD_BYTES,
                        .name = gs_load_u32(data + AT_CLASS)};
    for (uint8_t label = 0; label < ledger->owner.config->model.classes; ++label) {
        offer.label = memcmp(ledger->owner.names + 4 * label, data + AT_CLASS, 4) ? offer.label : label;
    }
    if (offer.version && !holds_version(ledger, slot, offer.version)) { /* a record that moved comes again */
        gs_ledger_make_room(ledger); /* only now: the removal that made room may have followed the previous entry */
        (void)gs_ledger_insert(ledger, slot, &offer);
    }
}

static void load_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_ledger_t *ledger = ctx;
    ledger->is_foreign |= kind < RECORD_ENTRY;
    if (kind == RECORD_START && len == sizeof ledger->stamp) {
        memcpy(&ledger->stamp, data, len);
        ledger->is_foreign = false;
    }
    if (kind == RECORD_ROSTER && len == sizeof ledger->roster) {
        memcpy(&ledger->roster, data, len);
        ledger->has_roster = true;
    }
    if (kind == RECORD_LESSON && len == sizeof ledger->lesson) {
        memcpy(&ledger->lesson, data, len);
    }
    if (!is_of_ledger(ledger, kind, data, len)) {
        return;
    }
    const uint8_t slot = data[AT_OWN] == OF_DRAFTS
                             ? GS_DRAFTS
                             : gs_ledger_admit(ledger, gs_load_u16(data + AT_BOARD), gs_load_u32(data + AT_LIFE), true);
    if (slot == GS_NO_SOURCE) {
        return;
    }
    if (data[AT_OWN] == OF_OWN && ledger->sources[slot].board == ledger->owner.board) {
        ledger->own = slot;
    }
    if (kind == RECORD_ENTRY) {
        load_entry(ledger, slot, data);
        return;
    }
    const uint32_t had = ledger->sources[slot].have;
    const uint32_t have = gs_load_u32(data + AT_HAVE);
    remove_entries(ledger, slot, gs_load_u32(data + AT_AFTER), gs_load_u32(data + AT_UPTO),
                   have && have < had ? had : have);
}

/* Drop what the image has no use for. The stamp follows, so a power cut only makes this happen again. */
static void carry_over(gs_ledger_t *ledger)
{
    const bool is_other_front = ledger->stamp.front_crc != ledger->owner.front_crc;
    if (ledger->is_foreign || is_other_front) {
        ledger->lost = ledger->is_foreign ? GS_KEEP_OTHER_LEARNER : GS_KEEP_OTHER_FRONT;
    }
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        const uint32_t have = ledger->sources[slot].have;
        if (have && (ledger->is_foreign || is_other_front)) {
            remove_entries(ledger, slot, 0, UINT32_MAX, 0); /* what is left of an earlier time is incomplete */
        } else if (have && ledger->lost) {
            remove_entries(ledger, slot, have, have, have); /* the entry that implied it may be gone */
        }
    }
    if (ledger->is_foreign || is_other_front) {
        drop_drafts(ledger);
    }
    ledger->lost |= ledger->held > ledger->count ? GS_KEEP_SET_ASIDE : 0;
}

static void store_stamp(gs_ledger_t *ledger, uint32_t reserved)
{
    const gs_ledger_stamp_t stamp = {ledger->owner.config->image_crc, ledger->owner.front_crc, reserved};
    gs_ledger_store_record(ledger, RECORD_START, &stamp, sizeof stamp);
    ledger->stamp = stamp; /* after the write: until then the log has to move the old one along */
}

void gs_ledger_reserve(gs_ledger_t *ledger, uint32_t until)
{
    store_stamp(ledger, until);
}

void gs_ledger_open(gs_ledger_t *ledger, const gs_ledger_owner_t *owner, const gs_flash_driver_t *driver, void *memory)
{
    const gs_config_t *config = owner->config;
    const size_t places = config->shard_max + 1;
    memset(ledger, 0, sizeof *ledger);
    ledger->owner = *owner;
    ledger->entries = memory;
    ledger->order = (uint16_t *)(ledger->entries + places);
    ledger->features = (uint8_t *)(ledger->order + places);
    ledger->record = ledger->features + places * config->row_bytes;
    ledger->own = GS_NO_SOURCE;
    ledger->stamp = (gs_ledger_stamp_t){config->image_crc, owner->front_crc, 0};
    ledger->sources[GS_DRAFTS].board = owner->board;
    ledger->is_loading = true;
    const gs_log_owner_t log_owner = {ledger, ledger_needs, ledger->record + entry_bytes(config), entry_bytes(config)};
    ledger->is_mounted = gs_log_mount(&ledger->log, driver, &log_owner, load_record) == GS_OK;
    if (ledger
            ->has_roster) { /* the marks of entries are less sure, as those of an earlier source may have moved ahead */
        ledger->own = gs_ledger_find(ledger, owner->board, ledger->roster.life);
    }
    ledger->own = ledger->is_mounted ? ledger->own : GS_NO_SOURCE;
    ledger->is_updated = ledger->is_foreign || ledger->stamp.image_crc != config->image_crc;
    const bool has_overflowed = ledger->lost & GS_KEEP_FEWER_PLACES;
    carry_over(ledger);
    gs_ledger_make_room(ledger);
    /* What was dropped while reading has no record of its removal, and must not be read again. */
    if (has_overflowed && ledger->is_mounted && gs_log_compact(&ledger->log) != GS_OK) {
        give_up_flash(ledger);
    }
    if (ledger->is_updated || ledger->stamp.reserved == 0) {
        store_stamp(ledger, ledger->stamp.reserved ? ledger->stamp.reserved : 1);
    }
    ledger->is_loading = false;
}

#endif
