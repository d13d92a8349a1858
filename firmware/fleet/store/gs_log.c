#include "gs_log.h"

#include <string.h>

#include "gs_buffered.h"
#include "gs_bytes.h"
#include "gs_crc.h"

#define LOG_REFUSALS \
    64u /* A lap erases every sector, which takes seconds, so a full log does not try one for each record. */
#define MAGIC 0x474F4C47u /* "GLOG" */
#define FORMAT 1u
#define SECTOR_HEAD_BYTES 12u
#define PIECE_BYTES 64u /* read at once; the stack is small */
#define LOG_ATTEMPTS 3u /* of one program or erase */
#define LOG_PLACES 2u   /* that one record tries, so that a bad cell does not stop the log */
#define LOG_ITEMS 512u  /* that one reading of the log looks for */

/* A record: u16 length, u8 kind, u8 FORMAT, u32 CRC of these and the data; then the data, up to a multiple of 4. Whatever is
   not a record is passed over in steps of 4. Mounting overwrites a record that a power cut tore with zeros, so any other bytes
   between records are damage. */

static uint32_t bytes_of(size_t len)
{
    return GS_LOG_HEAD_BYTES + ((uint32_t)len + 3) / 4 * 4;
}

static uint32_t crc_of(const uint8_t head[GS_LOG_HEAD_BYTES], const uint8_t *data, size_t len)
{
    return gs_crc32(gs_crc32(0, head, 4), data, len);
}

static gs_err_t read_at(const gs_log_t *log, uint32_t sector, uint32_t at, uint8_t *data, size_t len)
{
    return log->driver.read(log->driver.ctx, sector * GS_FLASH_SECTOR_BYTES + at, data, len);
}

/* Programming only clears bits, so the same bytes can be programmed again wherever an attempt has ended. */
static gs_err_t write_at(const gs_log_t *log, uint32_t sector, uint32_t at, const uint8_t *data, size_t len)
{
    gs_err_t err = GS_ERR_CHECKPOINT;
    for (uint32_t attempt = 0; err && attempt < LOG_ATTEMPTS; ++attempt) {
        err = gs_flash_program(&log->driver, sector * GS_FLASH_SECTOR_BYTES + at, data, len);
    }
    return err;
}

static gs_err_t erase_sector(const gs_log_t *log, uint32_t sector)
{
    gs_err_t err = GS_ERR_CHECKPOINT;
    for (uint32_t attempt = 0; err && attempt < LOG_ATTEMPTS; ++attempt) {
        err = log->driver.erase(log->driver.ctx, sector * GS_FLASH_SECTOR_BYTES);
    }
    return err;
}

static uint32_t after(const gs_log_t *log, uint32_t sector)
{
    return sector + 1 < log->sectors ? sector + 1 : 0;
}

/* The number in a sector's head; 0: it has none. */
static uint32_t sequence_of(const gs_log_t *log, uint32_t sector)
{
    uint8_t head[SECTOR_HEAD_BYTES];
    if (read_at(log, sector, 0, head, sizeof head) || gs_load_u32(head) != MAGIC ||
        gs_load_u32(head + 8) != gs_crc32(0, head, 8)) {
        return 0;
    }
    return gs_load_u32(head + 4);
}

/* From where on a sector is erased. */
static uint32_t end_of(const gs_log_t *log, uint32_t sector)
{
    uint8_t piece[PIECE_BYTES];
    for (uint32_t at = GS_FLASH_SECTOR_BYTES; at > 0; at -= PIECE_BYTES) {
        if (read_at(log, sector, at - PIECE_BYTES, piece, sizeof piece)) {
            return GS_FLASH_SECTOR_BYTES;
        }
        for (uint32_t i = PIECE_BYTES; i > 0; --i) {
            if (piece[i - 1] != 0xFF) {
                return (at - PIECE_BYTES + i + 3) / 4 * 4;
            }
        }
    }
    return 0;
}

/* Read the record at a place into the owner's room; returns whether there is one. */
static bool read_record(const gs_log_t *log, uint32_t sector, uint32_t at, uint8_t *kind, size_t *len)
{
    uint8_t head[GS_LOG_HEAD_BYTES];
    if (at + GS_LOG_HEAD_BYTES > GS_FLASH_SECTOR_BYTES || read_at(log, sector, at, head, sizeof head)) {
        return false;
    }
    *len = gs_load_u16(head);
    *kind = head[2];
    return head[3] == FORMAT && *len <= log->owner.room_bytes && at + bytes_of(*len) <= GS_FLASH_SECTOR_BYTES &&
           read_at(log, sector, at + GS_LOG_HEAD_BYTES, log->owner.room, *len) == GS_OK &&
           crc_of(head, log->owner.room, *len) == gs_load_u32(head + 4);
}

/* Find the next record from *at on, ahead of `end`. */
static bool next_record(const gs_log_t *log, uint32_t sector, uint32_t end, uint32_t *at, uint8_t *kind, size_t *len)
{
    for (; *at < end; *at += 4) {
        if (read_record(log, sector, *at, kind, len)) {
            return true;
        }
    }
    return false;
}

/* Whether a sector has a record, whatever its head says. */
static bool has_record(const gs_log_t *log, uint32_t sector)
{
    uint32_t at = SECTOR_HEAD_BYTES;
    uint8_t kind;
    size_t len;
    return next_record(log, sector, end_of(log, sector), &at, &kind, &len);
}

/* The size of what stands at a place, if it is a word of zeros or an intact record of any length; otherwise 0. A record that is
   too long for the owner's room was written for another image. */
static uint32_t intact_bytes(const gs_log_t *log, uint32_t sector, uint32_t at)
{
    uint8_t head[GS_LOG_HEAD_BYTES];
    uint8_t piece[PIECE_BYTES];
    if (read_at(log, sector, at, head, 4) == GS_OK && gs_load_u32(head) == 0) {
        return 4;
    }
    if (at + sizeof head > GS_FLASH_SECTOR_BYTES || read_at(log, sector, at, head, sizeof head)) {
        return 0;
    }
    const uint32_t len = gs_load_u16(head);
    if (head[3] != FORMAT || at + bytes_of(len) > GS_FLASH_SECTOR_BYTES) {
        return 0;
    }
    uint32_t crc = gs_crc32(0, head, 4);
    for (uint32_t done = 0; done < len; done += PIECE_BYTES) {
        const uint32_t some = len - done < PIECE_BYTES ? len - done : PIECE_BYTES;
        if (read_at(log, sector, at + GS_LOG_HEAD_BYTES + done, piece, some)) {
            return 0;
        }
        crc = gs_crc32(crc, piece, some);
    }
    return crc == gs_load_u32(head + 4) ? bytes_of(len) : 0;
}

/* Return the first place from `at` on that is not intact, or a place from `end` on if there is none. */
static uint32_t skip_intact(const gs_log_t *log, uint32_t sector, uint32_t at, uint32_t end)
{
    for (uint32_t bytes; at < end && (bytes = intact_bytes(log, sector, at)) > 0;) {
        at += bytes;
    }
    return at;
}

/* Overwrite bytes of the newest sector with zeros. A failure leaves bytes that a later start takes for damage. */
static void write_zeros(const gs_log_t *log, uint32_t at, uint32_t end)
{
    static const uint8_t zeros[PIECE_BYTES];
    for (; at < end; at += PIECE_BYTES) {
        (void)write_at(log, log->sector, at, zeros, end - at < PIECE_BYTES ? end - at : PIECE_BYTES);
    }
}

/* Strike out a torn record, its head last. */
static void strike_out(const gs_log_t *log, uint32_t at, uint32_t end)
{
    const uint32_t data_at = at + GS_LOG_HEAD_BYTES < end ? at + GS_LOG_HEAD_BYTES : end;
    write_zeros(log, data_at, end);
    write_zeros(log, at, data_at);
}

static gs_err_t write_record(gs_log_t *log, uint8_t kind, const uint8_t *data, size_t len)
{
    uint8_t head[GS_LOG_HEAD_BYTES] = {0};
    gs_store_u16(head, (uint16_t)len);
    head[2] = kind;
    head[3] = FORMAT;
    gs_store_u32(head + 4, crc_of(head, data, len));
    const uint32_t first = log->at;
    gs_err_t err = GS_ERR_CHECKPOINT;
    for (uint32_t place = 0; err && place < LOG_PLACES && log->at + bytes_of(len) <= GS_FLASH_SECTOR_BYTES; ++place) {
        const uint32_t at = log->at;
        log->at += bytes_of(len);
        err = write_at(log, log->sector, at, head, sizeof head);
        err = err ? err : write_at(log, log->sector, at + GS_LOG_HEAD_BYTES, data, len);
    }
    strike_out(log, first, err ? log->at : log->at - bytes_of(len)); /* last, since the flash may work again by now */
    return err;
}

/* Whether a record also stands in another sector, before `end`. A copy that a power cut tore has the same head, and does not
   count. Otherwise the owner's room has the record again. */
static bool has_duplicate(const gs_log_t *log, uint32_t sector, uint32_t record_at, uint32_t other, uint32_t end)
{
    uint8_t wanted[GS_LOG_HEAD_BYTES];
    uint8_t head[GS_LOG_HEAD_BYTES];
    uint8_t kind;
    size_t len;
    if (read_at(log, sector, record_at, wanted, sizeof wanted)) {
        return false;
    }
    for (uint32_t at = SECTOR_HEAD_BYTES; at + sizeof head <= end; at += 4) {
        if (read_at(log, other, at, head, sizeof head) == GS_OK && memcmp(head, wanted, sizeof head) == 0 &&
            read_record(log, other, at, &kind, &len)) {
            return true;
        }
    }
    (void)read_record(log, sector, record_at, &kind, &len);
    return false;
}

/* Move what is needed from the sector ahead, and erase it. With `again`, some records may have moved before a power cut. */
static gs_err_t clear_ahead(gs_log_t *log, bool again)
{
    const uint32_t ahead = after(log, log->sector);
    const uint32_t end = log->owner.is_needed ? end_of(log, ahead) : 0;
    uint8_t kind;
    size_t len;
    for (uint32_t at = SECTOR_HEAD_BYTES; next_record(log, ahead, end, &at, &kind, &len); at += bytes_of(len)) {
        if (!log->owner.is_needed(log->owner.ctx, kind, log->owner.room, len) ||
            (again && has_duplicate(log, ahead, at, log->sector, log->at))) {
            continue;
        }
        const gs_err_t err = write_record(log, kind, log->owner.room, len);
        if (err) {
            return err;
        }
    }
    return erase_sector(log, ahead);
}

/* Go on in the sector ahead, which is erased. If its head cannot be written, the next record tries again: the log must not
   move on to sectors that were never cleared. */
static gs_err_t turn(gs_log_t *log)
{
    uint8_t head[SECTOR_HEAD_BYTES];
    gs_store_u32(head, MAGIC);
    gs_store_u32(head + 4, log->sequence + 1);
    gs_store_u32(head + 8, gs_crc32(0, head, 8));
    const uint32_t ahead = after(log, log->sector);
    gs_err_t err = log->doubts_ahead ? erase_sector(log, ahead) : GS_OK;
    log->doubts_ahead = err != GS_OK;
    err = err ? err : write_at(log, ahead, 0, head, sizeof head);
    if (err) {
        log->at = GS_FLASH_SECTOR_BYTES;
        return err;
    }
    log->sector = ahead;
    log->at = SECTOR_HEAD_BYTES;
    ++log->sequence;
    err = clear_ahead(log, false);
    log->is_turning = err != GS_OK;
    return err;
}

/* Find the newest sector; returns whether there is one. */
static bool find_newest(gs_log_t *log)
{
    log->sector = log->sectors - 1;
    for (uint32_t sector = 0; sector < log->sectors; ++sector) {
        const uint32_t sequence = sequence_of(log, sector);
        if (sequence > log->sequence) {
            log->sequence = sequence;
            log->sector = sector;
        }
    }
    /* Newer sectors may have lost their heads, and some of them all records. The oldest sector looks the same after an interrupted
       erasure, but the one after that has a head. */
    uint32_t sector = log->sector;
    uint32_t sequence = log->sequence;
    for (uint32_t steps = 1; steps < log->sectors && log->owner.is_needed; ++steps) {
        sector = after(log, sector);
        ++sequence;
        if (sequence_of(log, sector) || sequence_of(log, after(log, sector)) || end_of(log, sector) == 0) {
            break;
        }
        if (has_record(log, sector)) {
            log->sector = sector;
            log->sequence = sequence;
        }
    }
    return log->sequence > 0;
}

/* Visit the records of a sector up to `end`, and set *stop to the place at which the intact bytes after the last one end.
   Returns whether everything between the records is intact. */
static bool visit_sector(const gs_log_t *log, uint32_t sector, uint32_t end, gs_log_visit_t visit, uint32_t *stop)
{
    bool is_intact = true;
    uint32_t checked = SECTOR_HEAD_BYTES;
    uint8_t kind;
    size_t len;
    for (uint32_t at = checked; next_record(log, sector, end, &at, &kind, &len); at = checked) {
        is_intact = is_intact && skip_intact(log, sector, checked, at) == at;
        checked = at + bytes_of(len);
        if (visit) {
            visit(log->owner.ctx, kind, log->owner.room, len);
        }
    }
    *stop = skip_intact(log, sector, checked, end);
    return is_intact;
}

/* Visit the records of all sectors but the newest; returns whether these sectors are intact. The first of them is the sector
   ahead, which counts only if the power went before it was erased. */
static bool visit_older_sectors(const gs_log_t *log, gs_log_visit_t visit)
{
    bool is_intact = true;
    uint32_t sector = log->sector;
    for (uint32_t age = log->sectors - 1; age > 0; --age) {
        sector = after(log, sector);
        const uint32_t sequence = sequence_of(log, sector);
        const bool is_in_use = age < log->sequence && age < log->sectors - 1;
        const uint32_t end = sequence > 0 || age < log->sequence ? end_of(log, sector) : 0;
        uint32_t stop;
        const bool has_no_gap = visit_sector(log, sector, end, visit, &stop) && stop >= end;
        is_intact = is_intact && (!is_in_use || (has_no_gap && sequence == log->sequence - age));
    }
    return is_intact;
}

/* Whether the bytes from `at` to `end` of the newest sector are what a power cut leaves of one record. Its head is written first,
   and struck out last. */
static bool is_torn(const gs_log_t *log, uint32_t at, uint32_t end)
{
    uint8_t head[GS_LOG_HEAD_BYTES];
    if (skip_intact(log, log->sector, at + GS_LOG_HEAD_BYTES, end) >= end) {
        return true;
    }
    return read_at(log, log->sector, at, head, sizeof head) == GS_OK && head[3] == FORMAT &&
           end - at <= bytes_of(gs_load_u16(head));
}

/* Visit the records of the newest sector, and find the place for the next one. Returns whether the sector is intact. */
static bool resume_newest(gs_log_t *log, gs_log_visit_t visit)
{
    const uint32_t end = end_of(log, log->sector);
    uint32_t stop;
    const bool has_no_gap = visit_sector(log, log->sector, end, visit, &stop);
    log->at = stop > end ? stop : end;
    if (!is_torn(log, stop, end)) {
        return false;
    }
    if (log->owner.is_needed) {
        strike_out(log, stop, end);
    }
    return has_no_gap && sequence_of(log, log->sector) == log->sequence;
}

/* Whether every record of a sector also stands in the sector after it. */
static bool holds_only_duplicates(const gs_log_t *log, uint32_t sector)
{
    const uint32_t end = end_of(log, sector);
    uint8_t kind;
    size_t len;
    for (uint32_t at = SECTOR_HEAD_BYTES; next_record(log, sector, end, &at, &kind, &len); at += bytes_of(len)) {
        if (!has_duplicate(log, sector, at, after(log, sector), GS_FLASH_SECTOR_BYTES)) {
            return false;
        }
    }
    return true;
}

/* Finish clearing the sector ahead. If repeated power cuts have left no room for its records, begin the newest sector again. */
static gs_err_t finish_turn(gs_log_t *log)
{
    const uint32_t ahead = after(log, log->sector);
    log->doubts_ahead = end_of(log, ahead) == 0;
    if (log->doubts_ahead) {
        return GS_OK;
    }
    if (log->owner.is_needed && !sequence_of(log, ahead) && holds_only_duplicates(log, ahead)) {
        return erase_sector(log, ahead); /* The erasure below may have been cut short. */
    }
    gs_err_t err = clear_ahead(log, true);
    if (!err || !log->owner.is_needed || !holds_only_duplicates(log, log->sector)) {
        return err;
    }
    log->sector = (log->sector + log->sectors - 1) % log->sectors;
    --log->sequence;
    log->is_turning = false;
    log->doubts_ahead = true;
    return turn(log);
}

/* Finish a turn that the flash has interrupted, if there is one. Nothing else may be written before. */
static gs_err_t resume_turn(gs_log_t *log)
{
    const gs_err_t err = log->is_turning ? finish_turn(log) : GS_OK;
    log->is_turning = log->is_turning && err != GS_OK;
    return err;
}

static gs_err_t mount_log(gs_log_t *log, const gs_flash_driver_t *driver, const gs_log_owner_t *owner,
                          gs_log_visit_t visit)
{
    *log = (gs_log_t){.driver = *driver, .owner = *owner, .sectors = driver->bytes / GS_FLASH_SECTOR_BYTES};
    if (log->sectors < 4) {
        return GS_ERR_CHECKPOINT;
    }
    if (!find_newest(log)) {
        log->had_other_data = end_of(log, 0) > SECTOR_HEAD_BYTES;
        const gs_err_t err = erase_sector(log, 0);
        return err ? err : turn(log);
    }
    const bool are_older_intact = visit_older_sectors(log, visit);
    const bool is_newest_intact = resume_newest(log, visit);
    /* In the first lap, a record in the newest sector proves that the one ahead was erased. Whatever it has beyond a torn head was
       then written over it, and it may have been the newest. In later laps, this shows as a missing sector. */
    const bool was_ahead_erased = owner->is_needed && log->sequence < log->sectors && has_record(log, log->sector);
    const uint32_t ahead_end = was_ahead_erased ? end_of(log, after(log, log->sector)) : 0;
    log->is_damaged = owner->is_needed && (!are_older_intact || !is_newest_intact || ahead_end > SECTOR_HEAD_BYTES);
    return was_ahead_erased && ahead_end == 0 ? GS_OK : finish_turn(log);
}

gs_err_t gs_log_mount(gs_log_t *log, const gs_flash_driver_t *driver, const gs_log_owner_t *owner, gs_log_visit_t visit)
{
    gs_buffered_t buffer;
    const gs_flash_driver_t buffered = gs_buffered_open(&buffer, driver);
    const gs_err_t err = mount_log(log, &buffered, owner, visit);
    log->driver = buffer.flash;
    return err;
}

void gs_log_read(const gs_log_t *log, gs_log_visit_t visit)
{
    gs_log_read_with(log, visit, log->owner.ctx);
}

static void peek_sector(const gs_log_t *log, uint32_t sector, gs_log_visit_t visit)
{
    const uint32_t end = sequence_of(log, sector) ? end_of(log, sector) : 0;
    uint8_t kind;
    size_t len;
    for (uint32_t at = SECTOR_HEAD_BYTES; at < end;) {
        if (read_record(log, sector, at, &kind, &len)) {
            visit(log->owner.ctx, kind, log->owner.room, len);
            at += bytes_of(len);
        } else {
            const uint32_t bytes = intact_bytes(log, sector, at); /* A long record is passed in one step. */
            at += bytes ? bytes : 4;
        }
    }
}

void gs_log_read_with(const gs_log_t *log, gs_log_visit_t visit, void *ctx)
{
    gs_buffered_t buffer;
    gs_log_t borrowed = *log;
    uint32_t stop;
    borrowed.driver = gs_buffered_open(&buffer, &log->driver);
    borrowed.owner.ctx = ctx;
    (void)visit_older_sectors(&borrowed, visit);
    (void)visit_sector(&borrowed, log->sector, log->at, visit, &stop);
}

void gs_log_peek(const gs_flash_driver_t *driver, const gs_log_owner_t *owner, gs_log_visit_t visit)
{
    gs_buffered_t buffer;
    gs_log_t log = {
        .driver = gs_buffered_open(&buffer, driver), .owner = *owner, .sectors = driver->bytes / GS_FLASH_SECTOR_BYTES};
    if (!find_newest(&log)) {
        return;
    }
    for (uint32_t step = 1; step <= log.sectors; ++step) {
        peek_sector(&log, (log.sector + step) % log.sectors, visit);
    }
}

gs_err_t gs_log_compact(gs_log_t *log)
{
    gs_err_t err = resume_turn(log);
    for (uint32_t turns = 1; turns < log->sectors && !err; ++turns) {
        err = turn(log);
    }
    log->is_damaged = log->is_damaged && err != GS_OK;
    return err;
}

static gs_err_t add_record(gs_log_t *log, uint8_t kind, const uint8_t *data, size_t len)
{
    /* Room for one record more stays free: for what a power cut tears while others move. */
    const uint32_t most = GS_FLASH_SECTOR_BYTES - bytes_of(log->owner.room_bytes);
    if (len > log->owner.room_bytes || SECTOR_HEAD_BYTES + bytes_of(len) > most || resume_turn(log) != GS_OK) {
        return GS_ERR_CHECKPOINT;
    }
    if (log->refusals > 0 && log->at + bytes_of(len) > most) {
        --log->refusals;
        return GS_ERR_CHECKPOINT;
    }
    for (uint32_t turns = 0; log->at + bytes_of(len) > most; ++turns) {
        log->refusals = turns < log->sectors ? 0 : LOG_REFUSALS;
        const gs_err_t err = turns < log->sectors ? turn(log) : GS_ERR_CHECKPOINT;
        if (err) {
            return err;
        }
    }
    return write_record(log, kind, data, len);
}

gs_err_t gs_log_add(gs_log_t *log, uint8_t kind, const uint8_t *data, size_t len)
{
    const gs_err_t err = add_record(log, kind, data, len);
    log->lags = log->lags || err != GS_OK;
    return err;
}

typedef struct {
    const gs_log_owner_t *owner;
    const gs_log_items_t *items;
    uint32_t first;
    uint8_t found[LOG_ITEMS / 8]; /* a bit for each item from `first` on */
} log_search_t;

static void find_item(void *ctx, uint8_t kind, const uint8_t *data, size_t len)
{
    log_search_t *search = ctx;
    if (search->owner->is_needed(search->owner->ctx, kind, data, len)) {
        const uint32_t bit = search->items->item_of(search->items->ctx, kind, data, len) - search->first;
        if (bit < LOG_ITEMS) {
            search->found[bit / 8] |= (uint8_t)(1u << bit % 8);
        }
    }
}

void gs_log_add_missing(gs_log_t *log, const gs_log_items_t *items)
{
    log_search_t search;
    for (uint32_t item = 0; item < items->count && !log->lags; ++item) {
        const uint32_t bit = item % LOG_ITEMS;
        if (bit == 0) {
            search = (log_search_t){.owner = &log->owner, .items = items, .first = item};
            gs_log_read_with(log, find_item, &search);
        }
        if (!(search.found[bit / 8] >> bit % 8 & 1)) {
            items->store(items->ctx, item);
        }
    }
}

/* The missing records go first, because compacting drops the records that they replace. */
void gs_log_repair(gs_log_t *log, void (*add_missing)(void *ctx))
{
    log->lags = resume_turn(log) != GS_OK;
    add_missing(log->owner.ctx);
    log->lags = log->lags || gs_log_compact(log) != GS_OK;
}
