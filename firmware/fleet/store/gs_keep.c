#include "gs_keep_internal.h"

#include "gs_bytes.h"
#include "gs_rng.h"

#define RECORD_HEAD_BYTES 8u /* of a sample: u32 number (0: the place is empty), u16 place, u8 class id, u8 marks */
#define CLASS_BYTES 5u       /* u32 CRC of the name, u8 id */
#define NAMED 1u             /* marks of a stamp: classes have records */
#define MOVED 2u             /* and some id is not its class's label */
#define CHECK_SHIFT 3u       /* The other marks of a sample are a check of its class's name, from 1 to 31, or 0. */
#define QUIET_MIN 10u        /* places for what nobody named, however little is named */

#define ASIDE 0x80u /* a bit of keep->quiet */

size_t gs_keep_sample_bytes(const gs_config_t *config)
{
    return RECORD_HEAD_BYTES + config->row_bytes;
}

/* Of the longest record. */
static size_t record_bytes(const gs_config_t *config)
{
    return gs_keep_sample_bytes(config) > GS_KEEP_NOTE_BYTES ? gs_keep_sample_bytes(config) : GS_KEEP_NOTE_BYTES;
}

size_t gs_keep_bytes(const gs_config_t *config)
{
    return gs_keep_sample_bytes(config) + record_bytes(config) + (sizeof(uint32_t) + 3) * config->shard_max +
           config->model.classes;
}

static uint8_t *features_at(const gs_keep_t *keep, uint32_t place)
{
    return keep->features + (size_t)place * keep->config->row_bytes;
}

/* --- flash ------------------------------------------------------------------------------------------------------ */

/* The label that the image gives the class with a name or an id; the number of classes if it has no such class. */
static uint32_t label_of_name(const gs_keep_t *keep, const uint8_t *name)
{
    uint32_t label = keep->image.names ? 0 : keep->config->model.classes;
    while (label < keep->config->model.classes && memcmp(keep->image.names + 4 * label, name, 4) != 0) {
        ++label;
    }
    return label;
}

uint32_t gs_keep_label_of(const gs_keep_t *keep, uint8_t id)
{
    uint32_t label = 0;
    while (label < keep->config->model.classes && keep->ids[label] != id) {
        ++label;
    }
    return label;
}

bool gs_keep_has_moved_ids(const gs_stamp_t *stamp)
{
    return stamp->marks & MOVED;
}

static void see_id(gs_keep_t *keep, uint8_t id)
{
    keep->seen[id / 8] |= (uint8_t)(1u << id % 8);
}

static bool has_record_of_id(const gs_keep_t *keep, uint8_t id)
{
    return keep->recorded[id / 8] >> id % 8 & 1;
}

static uint8_t check_of(const gs_keep_t *keep, uint32_t label)
{
    return keep->image.names ? (uint8_t)(gs_load_u32(keep->image.names + 4 * label) % 31 + 1) : 0;
}

gs_err_t gs_keep_write_record(gs_keep_t *keep, uint8_t kind, const void *data, size_t len)
{
    return gs_keep_is_stored(keep) ? gs_log_add(&keep->log, kind, data, len) : GS_ERR_CHECKPOINT;
}

static bool is_aside(const gs_keep_t *keep, uint32_t place)
{
    return keep->quiet[place] & ASIDE;
}

uint8_t gs_keep_id_at(const gs_keep_t *keep, uint32_t place)
{
    if (place >= keep->config->shard_max || !keep->numbers[place] || (place >= keep->count && !is_aside(keep, place))) {
        return NO_ID;
    }
    return keep->has_labels && !is_aside(keep, place) ? keep->ids[keep->labels[place]] : keep->labels[place];
}

/* Whether a sample has an id that no class of the image has. */
static bool has_aside(const gs_keep_t *keep, uint8_t id)
{
    uint32_t place = gs_keep_label_of(keep, id) == keep->config->model.classes ? 0 : keep->config->shard_max;
    while (place < keep->config->shard_max && gs_keep_id_at(keep, place) != id) {
        ++place;
    }
    return place < keep->config->shard_max;
}

static bool is_needed(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    const gs_keep_t *keep = ctx;
    const gs_log_owner_t *guest = &keep->image.guest.owner;
    if (kind >= GS_KEEP_GUEST_KINDS) {
        return guest->is_needed && guest->is_needed(guest->ctx, kind, data, len);
    }
    if (kind == RECORD_NOTE) {
        return len == keep->note_bytes && memcmp(data, keep->note, len) == 0;
    }
    if (kind == RECORD_STAMP) {
        return len == sizeof keep->stored && memcmp(data, &keep->stored, len) == 0;
    }
    if (kind == RECORD_COUNTERS) {
        return len == sizeof keep->reserved && gs_load_u32(data) == keep->reserved;
    }
    if (kind == RECORD_CLASS) {
        const uint32_t label = label_of_name(keep, data);
        return label < keep->config->model.classes ? keep->ids[label] == data[4] : has_aside(keep, data[4]);
    }
    const uint32_t place = gs_load_u16(data + 4);
    return kind == RECORD_SAMPLE && gs_keep_id_at(keep, place) == data[6] && keep->numbers[place] == gs_load_u32(data);
}

/* A later record of a name or an id replaces the earlier ones. */
static void on_class(gs_keep_t *keep, const uint8_t *data)
{
    const uint32_t holder = gs_keep_label_of(keep, data[4]);
    const uint32_t label = label_of_name(keep, data);
    see_id(keep, data[4]);
    keep->recorded[data[4] / 8] |= (uint8_t)(1u << data[4] % 8);
    if (holder < keep->config->model.classes) {
        keep->ids[holder] = NO_ID;
    }
    if (label < keep->config->model.classes) {
        keep->ids[label] = data[4];
    }
}

static void on_record(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    gs_keep_t *keep = ctx;
    if (kind >= GS_KEEP_GUEST_KINDS && keep->image.guest.visit) {
        keep->image.guest.visit(keep->image.guest.owner.ctx, kind, data, len);
    }
    if (kind == RECORD_NOTE && len <= sizeof keep->note) {
        memcpy(keep->note, data, len);
        keep->note_bytes = len;
    }
    if (kind == RECORD_STAMP && len == sizeof keep->stored) {
        memcpy(&keep->stored, data, len);
        keep->has_stamp = true;
    }
    if (kind == RECORD_COUNTERS && len == sizeof keep->reserved) {
        keep->reserved = gs_load_u32(data);
    }
    if (kind == RECORD_CLASS && len == CLASS_BYTES) {
        on_class(keep, data);
    }
    if (kind != RECORD_SAMPLE || len < RECORD_HEAD_BYTES) {
        return;
    }
    const uint32_t place = gs_load_u16(data + 4);
    keep->newest = gs_load_u32(data) > keep->newest ? gs_load_u32(data) : keep->newest;
    see_id(keep, data[6]);
    if (len != gs_keep_sample_bytes(keep->config)) {
        return;
    }
    if (place >= keep->config->shard_max) {
        keep->changes |= GS_KEEP_FEWER_PLACES;
        return;
    }
    for (uint32_t i = 0; i < keep->count; ++i) {
        if (keep->numbers[i] == gs_load_u32(data)) {
            keep->numbers[i] = 0; /* it has another place now */
        }
    }
    keep->numbers[place] = gs_load_u32(data);
    keep->labels[place] = data[6];
    keep->held_out[place] = data[7];
    keep->quiet[place] = data[7] & QUIET ? GS_BY_NOBODY : data[7] & ANSWERED ? GS_BY_MODEL : GS_BY_PERSON;
    memcpy(features_at(keep, place), data + RECORD_HEAD_BYTES, keep->config->row_bytes);
    keep->count = place >= keep->count ? place + 1 : keep->count;
}

void gs_keep_pack_sample(gs_keep_t *keep, uint32_t place)
{
    static const uint8_t marks[] = {[GS_BY_NOBODY] = QUIET, [GS_BY_MODEL] = ANSWERED};
    uint8_t *record = keep->record;
    gs_store_u32(record, keep->numbers[place]);
    gs_store_u16(record + 4, (uint16_t)place);
    const uint32_t check =
        is_aside(keep, place) ? (uint32_t)keep->held_out[place] >> CHECK_SHIFT : check_of(keep, keep->labels[place]);
    record[6] = is_aside(keep, place) ? keep->labels[place] : keep->ids[keep->labels[place]];
    record[7] =
        (uint8_t)((keep->held_out[place] & HELD_OUT) | marks[keep->quiet[place] & ~ASIDE] | check << CHECK_SHIFT);
    memcpy(record + RECORD_HEAD_BYTES, features_at(keep, place), keep->config->row_bytes);
}

gs_err_t gs_keep_write_sample(gs_keep_t *keep, uint32_t place)
{
    gs_keep_pack_sample(keep, place);
    return gs_keep_write_record(keep, RECORD_SAMPLE, keep->record, gs_keep_sample_bytes(keep->config));
}

static void clear_place(gs_keep_t *keep, uint32_t place)
{
    keep->numbers[place] = 0;
    keep->labels[place] = keep->quiet[place] = 0;
}

/* The old place is cleared after the write: until then, the log has to move its record along. */
static gs_err_t move_sample(gs_keep_t *keep, uint32_t from, uint32_t to)
{
    keep->numbers[to] = keep->numbers[from];
    keep->labels[to] = keep->labels[from];
    keep->held_out[to] = keep->held_out[from];
    keep->quiet[to] = keep->quiet[from];
    memcpy(features_at(keep, to), features_at(keep, from), keep->config->row_bytes);
    const gs_err_t err = gs_keep_write_sample(keep, to);
    clear_place(keep, from);
    return err;
}

/* Before a place is filled: a sample that is set aside there moves to a free one, if the store has any. A failure shows when
   the place is written. */
static void vacate(gs_keep_t *keep, uint32_t place)
{
    for (uint32_t to = keep->count; is_aside(keep, place) && to < keep->config->shard_max; ++to) {
        if (!is_aside(keep, to)) {
            (void)move_sample(keep, place, to);
        }
    }
}

static bool is_gap(const gs_keep_t *keep, uint32_t place)
{
    return !keep->numbers[place] || is_aside(keep, place);
}

/* Fill the gaps that damaged records and unusable samples leave with the last samples, even if the flash fails. */
static gs_err_t close_gaps(gs_keep_t *keep)
{
    gs_err_t err = GS_OK;
    for (uint32_t place = 0; place < keep->count; ++place) {
        while (keep->count > 0 && is_gap(keep, keep->count - 1)) {
            --keep->count;
        }
        if (place < keep->count && is_gap(keep, place)) {
            vacate(keep, place);
            const gs_err_t moved = move_sample(keep, keep->count - 1, place);
            err = err ? err : moved;
        }
    }
    return err;
}

/* --- another image ---------------------------------------------------------------------------------------------- */

/* `stored` changes after the write: until then the old stamp is needed, and the log moves it along. */
static gs_err_t put_stamp(gs_keep_t *keep, const gs_stamp_t *stamp)
{
    const gs_err_t err = gs_keep_write_record(keep, RECORD_STAMP, stamp, sizeof *stamp);
    keep->stored = *stamp;
    keep->has_stamp = true;
    return err;
}

static uint8_t free_id(const gs_keep_t *keep, uint8_t from)
{
    uint8_t id = from;
    while (id < NO_ID && keep->seen[id / 8] >> id % 8 & 1) {
        ++id;
    }
    return id;
}

/* Whether every class that is new can get an id that nothing in the flash has. */
static bool has_free_ids(const gs_keep_t *keep)
{
    uint8_t id = 0;
    for (uint32_t label = 0; label < keep->config->model.classes; ++label) {
        if (keep->ids[label] == NO_ID) {
            id = free_id(keep, id);
            if (id++ == NO_ID) {
                return false;
            }
        }
    }
    return true;
}

/* Drop all samples if none of them can be used, and with them the ids of their classes. */
static void drop_unusable(gs_keep_t *keep)
{
    gs_stamp_t stamp = keep->stored;
    const bool is_unmatched = keep->image.names ? stamp.marks & NAMED && !has_free_ids(keep) : stamp.marks & MOVED;
    if (stamp.front_crc != keep->image.stamp.front_crc || is_unmatched) {
        keep->changes = is_unmatched ? GS_KEEP_UNMATCHED : GS_KEEP_OTHER_FRONT;
        keep->count = 0;
        stamp.dropped_until = keep->newest;
        stamp.marks = 0;
        keep->is_mounted = put_stamp(keep, &stamp) == GS_OK;
    }
}

static void record_class(gs_keep_t *keep, uint32_t label, uint8_t id)
{
    uint8_t record[CLASS_BYTES];
    keep->ids[label] = id;
    see_id(keep, id);
    if (keep->image.names) {
        memcpy(record, keep->image.names + 4 * label, 4);
        record[4] = id;
        keep->is_mounted = gs_keep_write_record(keep, RECORD_CLASS, record, sizeof record) == GS_OK;
    }
}

/* The label of a sample whose class has lost its record, or the number of classes if that is uncertain. It is the only class
   without an id that has the sample's check, or else the class at the position of its id, unless ids are known to have moved. */
static uint32_t guess_label(const gs_keep_t *keep, uint8_t id, uint8_t check)
{
    const uint32_t classes = keep->config->model.classes;
    uint32_t matches = 0;
    uint32_t match = classes;
    bool has_moved_ids = keep->stored.marks & MOVED;
    for (uint32_t label = 0; label < classes; ++label) {
        has_moved_ids |= keep->ids[label] != NO_ID && keep->ids[label] != label;
        if (keep->ids[label] == NO_ID && check_of(keep, label) == check) {
            ++matches;
            match = label;
        }
    }
    if (matches == 1) {
        return match;
    }
    const bool fits_position = id < classes && keep->ids[id] == NO_ID && (check == 0 || check == check_of(keep, id));
    return fits_position && !has_moved_ids ? id : classes;
}

/* After damage, give the classes whose records are gone the ids that their samples have. Samples with a check go first. */
static void restore_classes(gs_keep_t *keep)
{
    for (uint32_t pass = 0; pass < 2; ++pass) {
        for (uint32_t place = 0; place < keep->count; ++place) {
            const uint8_t id = keep->labels[place];
            const uint8_t check = keep->held_out[place] >> CHECK_SHIFT;
            const bool is_orphan = keep->numbers[place] > keep->stored.dropped_until && !has_record_of_id(keep, id) &&
                                   gs_keep_label_of(keep, id) == keep->config->model.classes;
            const uint32_t label = is_orphan && (check > 0 || pass == 1) ? guess_label(keep, id, check) : UINT32_MAX;
            if (label < keep->config->model.classes) {
                record_class(keep, label, id);
            }
        }
    }
}

/* Give every class an id, and record those that the flash does not have yet. */
static void give_ids(gs_keep_t *keep)
{
    const bool by_name = keep->image.names && keep->stored.marks & NAMED;
    keep->changes |= by_name ? 0 : GS_KEEP_BY_POSITION;
    keep->image.stamp.marks = keep->image.names ? NAMED : 0;
    for (uint32_t label = 0; label < keep->config->model.classes; ++label) {
        if (!by_name || keep->ids[label] == NO_ID) {
            record_class(keep, label, by_name ? free_id(keep, 0) : (uint8_t)label);
        }
        keep->image.stamp.marks |= keep->ids[label] == label ? 0 : MOVED;
    }
}

/* Turn the class ids of samples into labels; samples that are dropped or set aside leave gaps. Without names,
   nothing would tell later which class an id once meant. */
static void give_labels(gs_keep_t *keep)
{
    for (uint32_t place = 0; place < keep->count; ++place) {
        const uint32_t label = gs_keep_label_of(keep, keep->labels[place]);
        const bool is_gone = label == keep->config->model.classes;
        if (!is_gone) { /* A sample that is set aside keeps its check there. */
            keep->held_out[place] &= HELD_OUT;
        }
        const bool was_dropped = keep->numbers[place] <= keep->stored.dropped_until;
        if (was_dropped || (is_gone && keep->changes & GS_KEEP_BY_POSITION)) {
            keep->changes |= was_dropped ? 0 : GS_KEEP_CLASS_GONE;
            clear_place(keep, place);
        } else if (is_gone) {
            keep->changes |= GS_KEEP_SET_ASIDE;
            keep->quiet[place] |= ASIDE;
        } else {
            keep->labels[place] = (uint8_t)label;
        }
    }
    keep->has_labels = true;
}

/* Make what the flash has the samples of the present image. */
static gs_err_t adopt(gs_keep_t *keep)
{
    keep->newest = keep->stored.dropped_until > keep->newest ? keep->stored.dropped_until : keep->newest;
    if (keep->stored.places <= keep->config->shard_max) {
        keep->changes = 0; /* records beyond the places were dropped earlier */
    }
    /* A power cut during the recovery can leave a log that looks intact, and has classes but no stamp. */
    bool is_damaged = keep->log.is_damaged;
    for (size_t i = 0; i < sizeof keep->recorded; ++i) {
        is_damaged |= keep->recorded[i] && !keep->has_stamp;
    }
    if (is_damaged && !keep->has_stamp && keep->image.names) {
        keep->stored.marks = NAMED; /* The stamp is gone, but the records of classes may not be. */
    }
    drop_unusable(keep);
    /* A whole record that has become zeros looks struck out, not damaged. But the stamp's image has recorded all its classes. */
    const bool is_same_image = keep->stored.image_crc == keep->image.stamp.image_crc;
    if ((is_damaged || is_same_image) && keep->image.names && keep->stored.marks & NAMED) {
        restore_classes(keep);
    }
    give_ids(keep);
    give_labels(keep);
    const uint32_t before = keep->count;
    gs_err_t err = close_gaps(keep);
    for (uint32_t place = keep->count; keep->changes & GS_KEEP_CLASS_GONE && place < before && !err; ++place) {
        err = gs_keep_write_sample(keep, place); /* mark it empty, so that its sample is dropped only once */
    }
    return keep->is_mounted ? err : GS_ERR_CHECKPOINT;
}

gs_err_t gs_keep_write_stamp(gs_keep_t *keep)
{
    gs_stamp_t *stamp = &keep->image.stamp;
    stamp->dropped_until = keep->stored.dropped_until;
    const bool is_stored = keep->has_stamp && memcmp(stamp, &keep->stored, sizeof *stamp) == 0;
    gs_err_t err = is_stored ? GS_OK : put_stamp(keep, stamp);
    /* Dropped samples and their stamp are erased too. If the new stamp were lost, they would have all later samples dropped. */
    const bool has_dropped_all = !is_stored && keep->changes & (GS_KEEP_OTHER_FRONT | GS_KEEP_UNMATCHED);
    if (!err && keep->is_mounted && (keep->log.is_damaged || has_dropped_all)) {
        err = gs_log_compact(&keep->log);
    }
    keep->is_mounted = keep->is_mounted && !err;
    return err;
}

/* --- opening ---------------------------------------------------------------------------------------------------- */

gs_err_t gs_keep_open(gs_keep_t *keep, const gs_config_t *config, uint16_t node, uint8_t *features, void *memory,
                      const gs_flash_driver_t *driver)
{
    const gs_keep_image_t nameless = {.names = NULL};
    return gs_keep_open_for(keep, config, node, features, memory, driver, &nameless);
}

gs_err_t gs_keep_open_for(gs_keep_t *keep, const gs_config_t *config, uint16_t node, uint8_t *features, void *memory,
                          const gs_flash_driver_t *driver, const gs_keep_image_t *image)
{
    const size_t places = config->shard_max;
    memset(keep, 0, sizeof *keep);
    memset(memory, 0, gs_keep_bytes(config));
    keep->config = config;
    keep->capacity = config->shard_max;
    keep->node = node;
    keep->features = features;
    keep->numbers = memory;
    keep->record = (uint8_t *)(keep->numbers + places);
    uint8_t *room = keep->record + gs_keep_sample_bytes(config);
    keep->labels = room + record_bytes(config);
    keep->held_out = keep->labels + places;
    keep->quiet = keep->held_out + places;
    keep->ids = memset(keep->quiet + places, NO_ID, config->model.classes);
    keep->image = *image;
    keep->stored = image->stamp;
    gs_log_owner_t owner = {keep, is_needed, room, record_bytes(config)};
    if (image->guest.owner.room_bytes > owner.room_bytes) {
        owner.room = image->guest.owner.room;
        owner.room_bytes = image->guest.owner.room_bytes;
    }
    keep->is_mounted = gs_log_mount(&keep->log, driver, &owner, on_record) == GS_OK;
    return adopt(keep);
}

gs_err_t gs_keep_write_note(gs_keep_t *keep, const uint8_t *data, size_t len)
{
    if (!keep->is_mounted || len > sizeof keep->note) {
        return GS_ERR_CHECKPOINT;
    }
    memcpy(keep->note, data, len);
    keep->note_bytes = len;
    return gs_keep_write_record(keep, RECORD_NOTE, data, len);
}

/* `reserved` changes after the write: until then the old record is needed, and the log moves it along. */
void gs_keep_reserve(gs_keep_t *keep, uint32_t until)
{
    uint8_t record[sizeof until];
    gs_store_u32(record, until);
    (void)gs_keep_write_record(keep, RECORD_COUNTERS, record, sizeof record);
    keep->reserved = until;
}

/* --- places ----------------------------------------------------------------------------------------------------- */

/* How many samples are of a class, or, of `classes`, quiet. */
static uint32_t count_of(const gs_keep_t *keep, uint32_t class)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < keep->count; ++i) {
        count += class < keep->config->model.classes ? keep->labels[i] == class : keep->quiet[i] == GS_BY_NOBODY;
    }
    return count;
}

/* The place of number `at` of those that count_of counts. */
static uint32_t place_of(const gs_keep_t *keep, uint32_t class, uint32_t at)
{
    uint32_t place = 0;
    for (;; ++place) {
        const bool counts =
            class < keep->config->model.classes ? keep->labels[place] == class : keep->quiet[place] == GS_BY_NOBODY;
        if (counts && at-- == 0) {
            return place;
        }
    }
}

/* The class has samples. */
static uint32_t oldest_place_of(const gs_keep_t *keep, uint32_t label)
{
    uint32_t oldest = place_of(keep, label, 0);
    for (uint32_t place = oldest; place < keep->count; ++place) {
        if (keep->labels[place] == label && keep->numbers[place] < keep->numbers[oldest]) {
            oldest = place;
        }
    }
    return oldest;
}

static uint32_t largest_class(const gs_keep_t *keep)
{
    uint32_t largest = 0;
    uint32_t most = 0;
    for (uint32_t class = 0; class < keep->config->model.classes; ++class) {
        const uint32_t count = count_of(keep, class);
        if (count > most) {
            most = count;
            largest = class;
        }
    }
    return largest;
}

/* Which sample gives way in a full store, after `drawn` was: the next one that a model has labelled, in the same class or,
   for a new one of a model, in any. `count`: none does. */
static uint32_t spare_persons(const gs_keep_t *keep, uint32_t drawn, bool is_answer)
{
    uint32_t other = keep->count;
    for (uint32_t i = 0; i < keep->count; ++i) {
        const uint32_t place = (drawn + i) % keep->count;
        if (keep->quiet[place] == GS_BY_MODEL && keep->labels[place] == keep->labels[drawn]) {
            return place;
        }
        other = keep->quiet[place] == GS_BY_MODEL && other == keep->count ? place : other;
    }
    return is_answer && keep->quiet[drawn] == GS_BY_PERSON ? other : drawn;
}

/* Whether the next place may be filled. In a full store, the samples that are set aside give way like one class. */
static bool has_room(const gs_keep_t *keep)
{
    uint32_t aside = 0;
    for (uint32_t place = keep->count; place < keep->config->shard_max; ++place) {
        aside += is_aside(keep, place);
    }
    return keep->count + aside < keep->capacity || aside > count_of(keep, largest_class(keep));
}

static uint32_t choose_place(const gs_keep_t *keep, const gs_sample_t *sample, bool is_answer, gs_rng_t *rng)
{
    const uint32_t any = keep->config->model.classes;
    const uint32_t quiet = count_of(keep, any);
    const uint32_t named = keep->count - quiet;
    uint32_t from = any;
    if (!sample->quiet || quiet < QUIET_MIN || quiet < 2 * named) {
        if (has_room(keep)) {
            return keep->count;
        }
        from = largest_class(keep);
        if (keep->config->bursts.rounds) {
            return spare_persons(keep, oldest_place_of(keep, from), is_answer);
        }
    }
    const uint32_t drawn = place_of(keep, from, gs_rng_below(gs_rng_at(rng, 1), count_of(keep, from)));
    return from == any ? drawn : spare_persons(keep, drawn, is_answer);
}

/* Whether a class has a sample to train on. */
static bool is_trained(const gs_keep_t *keep, uint8_t label)
{
    for (uint32_t i = 0; i < keep->count; ++i) {
        if (gs_keep_trains(keep, i, label)) {
            return true;
        }
    }
    return false;
}

typedef enum { PUT_LESSON, PUT_CORRECTION, PUT_ANSWER } put_kind_t;

static uint32_t put_sample(gs_keep_t *keep, const gs_sample_t *sample, put_kind_t kind, gs_err_t *err)
{
    const bool is_answer = kind == PUT_ANSWER;
    uint32_t place = 0;
    while (place < keep->count && keep->numbers[place] != sample->number) {
        ++place;
    }
    const bool is_new = place == keep->count;
    const uint8_t source = is_answer ? GS_BY_MODEL : sample->quiet;
    /* The log could not tell a second record of the same sample from the first, and would keep both until it is full. */
    if (!is_new && keep->labels[place] == sample->label && keep->quiet[place] == source) {
        *err = gs_keep_is_stored(keep) ? GS_OK : GS_ERR_CHECKPOINT;
        return place;
    }
    if (is_new) {
        const uint32_t p24 = (uint32_t)(((uint64_t)keep->config->val_permille << 24) / 1000);
        gs_rng_t rng;
        gs_rng_init(&rng, keep->config->seed, GS_STREAM_SPLIT, sample->number, keep->node);
        place = choose_place(keep, sample, is_answer, &rng);
        if (place == keep->count && place >= keep->capacity) {
            *err = GS_OK;
            return place;
        }
        vacate(keep, place);
        if (place < keep->count) {
            keep->held_out[place] = 1; /* it is as good as gone, and trains nobody */
        }
        keep->held_out[place] = !is_answer && gs_rng_chance(gs_rng_at(&rng, 0), p24) && is_trained(keep, sample->label);
        keep->numbers[place] = sample->number;
        memcpy(features_at(keep, place), sample->features, keep->config->row_bytes);
        keep->count = place == keep->count ? place + 1 : keep->count;
        keep->newest = sample->number > keep->newest ? sample->number : keep->newest;
    }
    const uint8_t stored = is_new ? sample->label : keep->labels[place];
    keep->labels[place] = sample->label;
    keep->quiet[place] = source;
    if (kind == PUT_CORRECTION) {
        keep->held_out[place] = 0;
    }
    gs_keep_pack_sample(keep, place);
    keep->labels[place] = stored; /* until a correction is written, the log has to move the old record along */
    *err = gs_keep_write_record(keep, RECORD_SAMPLE, keep->record, gs_keep_sample_bytes(keep->config));
    keep->labels[place] = sample->label;
    return place;
}

uint32_t gs_keep_put(gs_keep_t *keep, const gs_sample_t *sample, gs_err_t *err)
{
    return put_sample(keep, sample, PUT_LESSON, err);
}

uint32_t gs_keep_put_correction(gs_keep_t *keep, const gs_sample_t *sample, gs_err_t *err)
{
    return put_sample(keep, sample, PUT_CORRECTION, err);
}

uint32_t gs_keep_put_answer(gs_keep_t *keep, const gs_sample_t *sample, gs_err_t *err)
{
    return put_sample(keep, sample, PUT_ANSWER, err);
}

gs_err_t gs_keep_put_at(gs_keep_t *keep, uint32_t place, const gs_sample_t *sample)
{
    keep->numbers[place] = sample->number;
    keep->labels[place] = sample->label;
    keep->held_out[place] = 0;
    keep->quiet[place] = sample->quiet;
    memcpy(features_at(keep, place), sample->features, keep->config->row_bytes);
    keep->count = place == keep->count ? place + 1 : keep->count;
    keep->newest = sample->number > keep->newest ? sample->number : keep->newest;
    return gs_keep_write_sample(keep, place);
}

gs_err_t gs_keep_remove(gs_keep_t *keep, uint32_t place)
{
    const uint32_t last = keep->count - 1;
    clear_place(keep, place);
    memset(features_at(keep, place), 0, keep->config->row_bytes);
    const gs_err_t err = place == last ? gs_keep_write_sample(keep, place) : move_sample(keep, last, place);
    keep->count = last;
    return err;
}

gs_err_t gs_keep_remove_aside(gs_keep_t *keep, uint32_t newest)
{
    gs_err_t err = GS_OK;
    for (uint32_t place = keep->count; place < keep->config->shard_max; ++place) {
        if (is_aside(keep, place) && keep->numbers[place] <= newest) {
            clear_place(keep, place);
            memset(features_at(keep, place), 0, keep->config->row_bytes);
            err = gs_keep_write_sample(keep, place);
        }
    }
    return err;
}

gs_err_t gs_keep_drop_all(gs_keep_t *keep)
{
    gs_stamp_t stamp = keep->stored;
    stamp.dropped_until = keep->newest;
    keep->count = 0;
    memset(keep->quiet, 0, keep->config->shard_max);
    return put_stamp(keep, &stamp);
}
