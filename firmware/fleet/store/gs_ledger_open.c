/* Reading the ledger from flash, and carrying it over to the image (SPEC.md 15.12). */
#include "gs_bytes.h"
#include "gs_keep.h"
#include "gs_ledger_internal.h"

static bool is_entry(uint8_t kind)
{
    return kind == RECORD_ENTRY || kind == RECORD_RESCUED_ENTRY;
}

static bool is_rescued(uint8_t kind)
{
    return kind == RECORD_RESCUED_ENTRY || kind == RECORD_RESCUED_REMOVAL;
}

/* Whether a record is an entry or a removal of the present front end. */
static bool is_of_ledger(const gs_ledger_t *ledger, uint8_t kind, const uint8_t *data, size_t len)
{
    const bool is_removal = kind == RECORD_REMOVAL || kind == RECORD_RESCUED_REMOVAL;
    const bool has_its_length =
        is_entry(kind) ? len == gs_ledger_entry_bytes(ledger->owner.config) : is_removal && len == REMOVAL_BYTES;
    return has_its_length && gs_load_u32(data + AT_FRONT) == ledger->owner.front_crc;
}

uint8_t gs_ledger_slot_of_record(const gs_ledger_t *ledger, uint8_t kind, const uint8_t *data)
{
    const uint16_t board = gs_load_u16(data + AT_BOARD);
    const uint32_t life = gs_load_u32(data + AT_LIFE);
    if (is_rescued(kind)) {
        return gs_ledger_find_among(ledger, board, life, GS_RESCUED, GS_SLOTS);
    }
    return data[AT_OWN] == OF_DRAFTS ? GS_DRAFTS : gs_ledger_find(ledger, board, life);
}

/* As gs_ledger_slot_of_record, but give an unknown source a slot. */
static uint8_t admit_record(gs_ledger_t *ledger, uint8_t kind, const uint8_t *data)
{
    const uint16_t board = gs_load_u16(data + AT_BOARD);
    const uint32_t life = gs_load_u32(data + AT_LIFE);
    if (is_rescued(kind)) {
        return gs_ledger_admit_rescued(ledger, board, life);
    }
    return data[AT_OWN] == OF_DRAFTS ? GS_DRAFTS : gs_ledger_admit(ledger, board, life, true);
}

/* A removal follows the last copy of its entries, so it is only needed for the `have` in it, which a rescued source does not use. */
static bool ledger_needs(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    const gs_ledger_t *ledger = ctx;
    if (kind == RECORD_GAPS) {
        return gs_ledger_needs_gaps(ledger, data, len);
    }
    if (!is_of_ledger(ledger, kind, data, len)) {
        return (kind == RECORD_START && len == sizeof ledger->stamp && memcmp(data, &ledger->stamp, len) == 0) ||
               (kind == RECORD_ROSTER && len == sizeof ledger->roster && memcmp(data, &ledger->roster, len) == 0) ||
               (kind == RECORD_EXPOSURE && len == sizeof ledger->first_unexposed &&
                memcmp(data, &ledger->first_unexposed, len) == 0) ||
               (kind == RECORD_LESSON && gs_ledger_find_lesson(ledger, data, len) < ledger->lesson_count);
    }
    const uint8_t slot = gs_ledger_slot_of_record(ledger, kind, data);
    const uint32_t upto = gs_load_u32(data + AT_UPTO);
    if (slot == GS_NO_SOURCE) {
        return false;
    }
    const gs_source_t *source = &ledger->sources[slot];
    return is_entry(kind) ? gs_ledger_holds(ledger, slot, upto)
                          : slot < GS_RESCUED && gs_load_u32(data + AT_HAVE) == source->have && upto == source->dropped;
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
    if (offer.version && !gs_ledger_holds(ledger, slot, offer.version)) { /* a record that moved comes again */
        gs_ledger_make_room(ledger); /* only now: the removal that made room may have followed the previous entry */
        (void)gs_ledger_insert(ledger, slot, &offer);
    }
}

static void load_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_ledger_t *ledger = ctx;
    ledger->is_foreign |= kind < RECORD_ENTRY;
    ledger->has_checksums |= kind == RECORD_GAPS;
    if (kind == RECORD_START && len == sizeof ledger->stamp) {
        memcpy(&ledger->stamp, data, len);
        ledger->is_foreign = false;
    }
    if (kind == RECORD_ROSTER && len == sizeof ledger->roster) {
        memcpy(&ledger->roster, data, len);
        ledger->has_roster = true;
    }
    if (kind == RECORD_EXPOSURE && len == sizeof ledger->first_unexposed) {
        memcpy(&ledger->first_unexposed, data, len);
    }
    if (kind == RECORD_LESSON && len == sizeof(gs_ledger_lesson_t)) {
        gs_ledger_lesson_t lesson;
        memcpy(&lesson, data, len);
        gs_ledger_list_lesson(ledger, lesson);
    }
    if (!is_of_ledger(ledger, kind, data, len)) {
        return;
    }
    const uint8_t slot = admit_record(ledger, kind, data);
    if (slot == GS_NO_SOURCE) {
        return;
    }
    if (data[AT_OWN] == OF_OWN && ledger->sources[slot].board == ledger->owner.board) {
        ledger->own = slot;
        ledger->sources[slot].marks |= GS_SOURCE_BEGUN;
    }
    if (is_entry(kind)) {
        load_entry(ledger, slot, data);
        return;
    }
    const uint32_t had = ledger->sources[slot].have;
    const uint32_t have = gs_load_u32(data + AT_HAVE);
    gs_ledger_remove(ledger, slot, gs_load_u32(data + AT_AFTER), gs_load_u32(data + AT_UPTO),
                     have && have < had ? had : have);
}

static bool is_of_other_front_or_learner(const gs_ledger_t *ledger)
{
    return ledger->is_foreign || ledger->stamp.front_crc != ledger->owner.front_crc;
}

/* Drop what the image has no use for. The stamp follows, so a power cut only makes this happen again. */
static void carry_over(gs_ledger_t *ledger)
{
    if (is_of_other_front_or_learner(ledger)) {
        ledger->lost = ledger->is_foreign ? GS_KEEP_OTHER_LEARNER : GS_KEEP_OTHER_FRONT;
        for (uint8_t slot = 0; slot < GS_SLOTS; ++slot) {
            if (slot != GS_DRAFTS && ledger->sources[slot].have) {
                gs_ledger_free_source(ledger, slot); /* What is left of an earlier time is incomplete. */
            }
        }
        gs_ledger_drop_drafts(ledger);
    }
    for (uint8_t slot = 0; ledger->lost && slot < GS_SOURCES_MAX; ++slot) {
        const uint32_t have = ledger->sources[slot].have;
        if (have) {
            gs_ledger_store_have(ledger, slot, have); /* The entry that implied `have` may be gone. */
        }
    }
    ledger->lost |= ledger->held > ledger->count ? GS_KEEP_SET_ASIDE : 0;
}

/* Make the removals that follow a new entry, in case the power went before they were stored. */
static void finish_changes(gs_ledger_t *ledger)
{
    for (uint32_t place = 0; place <= ledger->owner.config->shard_max; ++place) {
        if (gs_ledger_is_copy(&ledger->entries[place]) && ledger->entries[place].source < GS_DRAFTS) {
            gs_ledger_drop_twin(ledger, &ledger->entries[place]);
        }
    }
    for (uint8_t slot = 0; slot < GS_SOURCES_MAX; ++slot) {
        gs_ledger_drop_rescued(ledger, slot);
    }
    if (ledger->held > ledger->owner.config->shard_max) {
        gs_ledger_drop_published(ledger);
    }
    gs_ledger_drop_redrafted(ledger);
    gs_ledger_make_room(ledger);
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

static void compact(gs_ledger_t *ledger)
{
    if (ledger->is_mounted && gs_log_compact(&ledger->log) != GS_OK) {
        gs_ledger_give_up_flash(ledger);
    }
}

/* No checksum can match if older firmware wrote the flash, or if a lower `keep` has dropped entries while they were read. */
static void judge_damage(gs_ledger_t *ledger, bool has_shrunk)
{
    if (!ledger->log.is_damaged && (!ledger->has_checksums || has_shrunk)) {
        gs_ledger_trust_incomplete(ledger);
    }
    ledger->was_damaged = ledger->log.is_damaged || ledger->incomplete;
    if (ledger->was_damaged) {
        gs_ledger_doubt_copied(ledger);
    }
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
    ledger->heir = GS_NO_SOURCE;
    ledger->stamp = (gs_ledger_stamp_t){config->image_crc, owner->front_crc, 0};
    ledger->sources[GS_DRAFTS].board = owner->board;
    ledger->is_loading = true;
    const gs_log_owner_t log_owner = {ledger, ledger_needs, ledger->record + gs_ledger_entry_bytes(config),
                                      gs_ledger_record_bytes(config)};
    ledger->is_mounted = gs_log_mount(&ledger->log, driver, &log_owner, load_record) == GS_OK;
    if (ledger->has_roster) {
        /* The marks of entries are less sure, as those of an earlier source may have moved ahead. */
        ledger->own = gs_ledger_find(ledger, owner->board, ledger->roster.life);
    }
    ledger->own = ledger->is_mounted ? ledger->own : GS_NO_SOURCE;
    ledger->is_updated = ledger->is_foreign || ledger->stamp.image_crc != config->image_crc;
    const bool has_overflowed = ledger->lost & GS_KEEP_FEWER_PLACES;
    const bool starts_anew = is_of_other_front_or_learner(ledger);
    if (!starts_anew) {
        gs_ledger_find_incomplete(ledger);
    }
    judge_damage(ledger, has_overflowed && ledger->is_updated);
    /* An incomplete source gets no checksum until it is freed, so a start after a power cut finds it again. The mark that the flash
       has checksums is stored first, because compacting removes all other signs of damage. */
    carry_over(ledger);
    gs_ledger_mark_checksums(ledger);
    finish_changes(ledger);
    gs_ledger_rescue(ledger);
    /* What was dropped while reading has no record of its removal, and must not be read again. The old records of rescued entries
       must go as well, or they would be needed again when the neighbours supply these entries. */
    if (!starts_anew && (has_overflowed || ledger->was_damaged)) {
        compact(ledger);
    }
    gs_ledger_free_incomplete(ledger);
    if (ledger->is_updated || ledger->was_damaged || ledger->stamp.reserved == 0) {
        store_stamp(ledger, ledger->stamp.reserved ? ledger->stamp.reserved : 1);
    }
    if (starts_anew) {
        compact(ledger); /* If the new stamp were lost, the old records would have all later entries dropped. */
    }
    ledger->is_loading = false;
}
