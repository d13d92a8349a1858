#include "gs_log.h"

#include <string.h>

#include "gs_bytes.h"
#include "gs_crc.h"

#define MAGIC 0x474F4C47u /* "GLOG" */
#define FORMAT 1u
#define SECTOR_HEAD_BYTES 12u
#define PIECE_BYTES 64u /* read at once; the stack is small */

/* A record: u16 length, u8 kind, u8 FORMAT, u32 CRC of these and the data; then the data, up to a multiple of 4. What a power cut
   tore is passed over in steps of 4, until a record is whole again. */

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

static gs_err_t write_at(const gs_log_t *log, uint32_t sector, uint32_t at, const uint8_t *data, size_t len)
{
    return gs_flash_program(&log->driver, sector * GS_FLASH_SECTOR_BYTES + at, data, len);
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

static gs_err_t write_record(gs_log_t *log, uint8_t kind, const uint8_t *data, size_t len)
{
    uint8_t head[GS_LOG_HEAD_BYTES] = {0};
    const uint32_t at = log->at;
    gs_store_u16(head, (uint16_t)len);
    head[2] = kind;
    head[3] = FORMAT;
    gs_store_u32(head + 4, crc_of(head, data, len));
    log->at += bytes_of(len);
    const gs_err_t err = write_at(log, log->sector, at, head, sizeof head);
    return err ? err : write_at(log, log->sector, at + GS_LOG_HEAD_BYTES, data, len);
}

/* Whether a record of the sector ahead stands in the one that is written to already: the power went while it was cleared.
   A copy that the cut tore has the same head, and does not count. Otherwise the owner's room has the record again. */
static bool has_moved(const gs_log_t *log, uint32_t ahead, uint32_t ahead_at)
{
    uint8_t wanted[GS_LOG_HEAD_BYTES];
    uint8_t head[GS_LOG_HEAD_BYTES];
    uint8_t kind;
    size_t len;
    if (read_at(log, ahead, ahead_at, wanted, sizeof wanted)) {
        return false;
    }
    for (uint32_t at = SECTOR_HEAD_BYTES; at + sizeof head <= log->at; at += 4) {
        if (read_at(log, log->sector, at, head, sizeof head) == GS_OK && memcmp(head, wanted, sizeof head) == 0 &&
            read_record(log, log->sector, at, &kind, &len)) {
            return true;
        }
    }
    (void)read_record(log, ahead, ahead_at, &kind, &len);
    return false;
}

/* Move what is needed from the sector ahead, and erase it. */
static gs_err_t clear_ahead(gs_log_t *log, bool again)
{
    const uint32_t ahead = after(log, log->sector);
    const uint32_t end = log->owner.is_needed && sequence_of(log, ahead) ? end_of(log, ahead) : 0;
    uint8_t kind;
    size_t len;
    for (uint32_t at = SECTOR_HEAD_BYTES; next_record(log, ahead, end, &at, &kind, &len); at += bytes_of(len)) {
        if (!log->owner.is_needed(log->owner.ctx, kind, log->owner.room, len) || (again && has_moved(log, ahead, at))) {
            continue;
        }
        if (log->at + bytes_of(len) > GS_FLASH_SECTOR_BYTES) {
            return GS_ERR_CHECKPOINT;
        }
        const gs_err_t err = write_record(log, kind, log->owner.room, len);
        if (err) {
            return err;
        }
    }
    return log->driver.erase(log->driver.ctx, ahead * GS_FLASH_SECTOR_BYTES);
}

/* Go on in the sector ahead, which is erased. */
static gs_err_t turn(gs_log_t *log)
{
    uint8_t head[SECTOR_HEAD_BYTES];
    log->sector = after(log, log->sector);
    log->at = SECTOR_HEAD_BYTES;
    gs_store_u32(head, MAGIC);
    gs_store_u32(head + 4, ++log->sequence);
    gs_store_u32(head + 8, gs_crc32(0, head, 8));
    const gs_err_t err = write_at(log, log->sector, 0, head, sizeof head);
    return err ? err : clear_ahead(log, false);
}

/* Find the newest sector; returns whether there is one. */
static bool find_newest(gs_log_t *log)
{
    for (uint32_t sector = 0; sector < log->sectors; ++sector) {
        const uint32_t sequence = sequence_of(log, sector);
        if (sequence > log->sequence) {
            log->sequence = sequence;
            log->sector = sector;
        }
    }
    return log->sequence > 0;
}

gs_err_t gs_log_mount(gs_log_t *log, const gs_flash_driver_t *driver, const gs_log_owner_t *owner,
                      void (*visit)(void *ctx, uint8_t kind, const uint8_t *data, size_t len))
{
    *log = (gs_log_t){.driver = *driver, .owner = *owner, .sectors = driver->bytes / GS_FLASH_SECTOR_BYTES};
    if (log->sectors < 4) {
        return GS_ERR_CHECKPOINT;
    }
    if (!find_newest(log)) {
        const gs_err_t err = driver->erase(driver->ctx, 0);
        log->sector = log->sectors - 1;
        return err ? err : turn(log);
    }
    for (uint32_t i = 0, sector = log->sector; i < log->sectors; ++i) {
        uint8_t kind;
        size_t len;
        sector = after(log, sector); /* the newest is the last */
        const uint32_t end = sequence_of(log, sector) ? end_of(log, sector) : 0;
        log->at = SECTOR_HEAD_BYTES;
        for (uint32_t at = log->at; next_record(log, sector, end, &at, &kind, &len); at += bytes_of(len)) {
            if (visit) {
                visit(owner->ctx, kind, owner->room, len);
            }
            log->at = at + bytes_of(len);
        }
        log->at = end > log->at ? end : log->at;
    }
    return clear_ahead(log, true);
}

gs_err_t gs_log_compact(gs_log_t *log)
{
    gs_err_t err = GS_OK;
    for (uint32_t turns = 1; turns < log->sectors && !err; ++turns) {
        err = turn(log);
    }
    return err;
}

gs_err_t gs_log_add(gs_log_t *log, uint8_t kind, const uint8_t *data, size_t len)
{
    /* Room for one record more stays free: for what a power cut tears while others move. */
    const uint32_t most = GS_FLASH_SECTOR_BYTES - bytes_of(log->owner.room_bytes);
    if (len > log->owner.room_bytes || SECTOR_HEAD_BYTES + bytes_of(len) > most) {
        return GS_ERR_CHECKPOINT;
    }
    for (uint32_t turns = 0; log->at + bytes_of(len) > most; ++turns) {
        const gs_err_t err = turns < log->sectors ? turn(log) : GS_ERR_CHECKPOINT;
        if (err) {
            return err;
        }
    }
    return write_record(log, kind, data, len);
}
