/* A journal that stores nothing, but tells how long the flash under a real one would be busy. */
#ifndef GS_TIMED_JOURNAL_H
#define GS_TIMED_JOURNAL_H

#include <string.h>

#include "gs_fleet.h"
#include "gs_receiver.h"
#include "store/gs_log.h"

#define GS_TIMED_JOURNAL_SECTORS 4u /* A log needs this many, and a longer ring erases just as often. */

typedef struct {
    gs_log_t log;
    gs_flash_times_t times;
    uint32_t flash_us;
    uint8_t room[GS_PIECE_BYTES];
} gs_timed_journal_t;

static inline gs_err_t gs_timed_journal_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    (void)ctx;
    (void)offset;
    memset(data, 0xFF, len);
    return GS_OK;
}

static inline gs_err_t gs_timed_journal_erase(void *ctx, uint32_t offset)
{
    gs_timed_journal_t *journal = ctx;
    (void)offset;
    journal->flash_us += journal->times.erase_us;
    return GS_OK;
}

static inline gs_err_t gs_timed_journal_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    gs_timed_journal_t *journal = ctx;
    (void)offset;
    (void)data;
    journal->flash_us += gs_program_us(journal->times.page_us, (uint32_t)len);
    return GS_OK;
}

static inline void gs_timed_journal_open(gs_timed_journal_t *journal, gs_flash_times_t times)
{
    const gs_flash_driver_t flash = {journal, gs_timed_journal_read, gs_timed_journal_erase, gs_timed_journal_program,
                                     GS_TIMED_JOURNAL_SECTORS * GS_FLASH_SECTOR_BYTES};
    const gs_log_owner_t owner = {.room = journal->room, .room_bytes = sizeof journal->room};
    journal->times = times;
    (void)gs_log_mount(&journal->log, &flash, &owner, NULL);
}

/* Add a piece of up to GS_PIECE_BYTES, and return the microseconds that this takes. */
static inline uint32_t gs_timed_journal_add(gs_timed_journal_t *journal, const uint8_t *piece, size_t len)
{
    journal->flash_us = 0;
    (void)gs_log_add(&journal->log, 0, piece, len);
    return journal->flash_us;
}

#endif
