/* Records in NOR flash, the newest after the others, in a ring of sectors. A power cut at any moment leaves all records but
   the one that was being written.

   Ahead of the sector that is written to there is always an erased one. When that is due, the records of the sector behind it
   that its owner still needs move to the front, and it is erased: one erase at a time, and never of what counts.

   A program or an erase that fails is repeated at once. If a record still cannot be added, the log lags behind its owner's
   memory until gs_log_repair has succeeded. */
#ifndef GS_LOG_H
#define GS_LOG_H

#include <stdbool.h>

#include "gs_flash.h"

#define GS_LOG_HEAD_BYTES 8u

typedef struct {
    void *ctx;
    /* Whether a record is still needed; asked before its sector is erased. NULL: none is, once its time has come. */
    bool (*is_needed)(void *ctx, uint8_t kind, const uint8_t *data, size_t len);
    uint8_t *room; /* for the longest record */
    size_t room_bytes;
} gs_log_owner_t;

typedef struct {
    gs_flash_driver_t driver;
    gs_log_owner_t owner;
    uint32_t sectors;
    uint32_t sequence; /* of the newest sector; 0: there is none */
    uint32_t sector;
    uint32_t at;     /* in the sector */
    bool is_damaged; /* Mounting found damage that no power cut explains, and the log has not been compacted since. */
    bool had_other_data; /* Mounting found no log, but other bytes where one would begin. */
    uint8_t refusals;    /* that follow without an attempt, after a whole lap has found no room */
    /* The sector ahead reads as erased, but a power cut may have ended that erase early. It is repeated before the sector is used,
       so that a start writes nothing. */
    bool doubts_ahead;
    bool is_turning; /* A failure has kept the sector ahead from being cleared. */
    bool lags;       /* A record could not be added, and the log has not been repaired since. */
} gs_log_t;

typedef void (*gs_log_visit_t)(void *ctx, uint8_t kind, const uint8_t *data, size_t len);

/* Read all records, oldest first; a record that moved comes again. Then the log is ready. `visit` may be NULL.

   Intact records are read even in a sector whose head is damaged. If the owner has `is_needed`, then `is_damaged` tells
   whether records may be missing. It cannot show damage to the last record, nor damage that leaves exactly an earlier state of
   the log, nor whole records that became zeros or, at the end of a sector, ones.

   GS_ERR_CHECKPOINT: the region has less than four sectors, or cannot be written. */
gs_err_t gs_log_mount(gs_log_t *log, const gs_flash_driver_t *driver, const gs_log_owner_t *owner,
                      gs_log_visit_t visit);

/* Read all records of a mounted log again. `visit` must not add any. */
void gs_log_read(const gs_log_t *log, gs_log_visit_t visit);

/* The same, with another context than the owner's. */
void gs_log_read_with(const gs_log_t *log, gs_log_visit_t visit, void *ctx);

/* Read the records that fit the owner's room, oldest first, without mounting the log or writing to it. */
void gs_log_peek(const gs_flash_driver_t *driver, const gs_log_owner_t *owner, gs_log_visit_t visit);

/* Erase every sector once, so that only the records that are needed remain, and no damage. This takes seconds. */
gs_err_t gs_log_compact(gs_log_t *log);

/* Add a record. GS_ERR_CHECKPOINT: it is too long, what is needed leaves no room, or the flash is broken. */
gs_err_t gs_log_add(gs_log_t *log, uint8_t kind, const uint8_t *data, size_t len);

/* Some of the owner's state, as numbered items that have one record each. */
typedef struct {
    void *ctx;
    uint32_t count;
    /* Return the item that a needed record holds, or GS_LOG_NO_ITEM. */
    uint32_t (*item_of)(void *ctx, uint8_t kind, const uint8_t *data, size_t len);
    /* Add the item's record, unless the item is empty. */
    void (*store)(void *ctx, uint32_t item);
} gs_log_items_t;

#define GS_LOG_NO_ITEM UINT32_MAX

/* Store the items that have no needed record, in their order, until one fails. The others must not be stored again, because
   the log would keep both records. */
void gs_log_add_missing(gs_log_t *log, const gs_log_items_t *items);

/* Make a log that lags equal to its owner's memory: call `add_missing` with the owner's context, and then compact the log, which
   drops whatever was removed or replaced meanwhile. `lags` tells whether that has failed. */
void gs_log_repair(gs_log_t *log, void (*add_missing)(void *ctx));

#endif
