/* What a board's flash holds, read before the board starts and may drop it. */
#ifndef GS_TAUGHT_H
#define GS_TAUGHT_H

#include <stdbool.h>

#include "gs_flash.h"

typedef struct {
    bool has_examples;
    bool has_meaning;
    uint32_t meaning; /* The front end's CRC (SPEC.md 15.10), xor 1 for anomalies, as in _builds.py. */
} gs_taught_t;

/* Read the log of samples without writing to it. `room` has GS_FLASH_SECTOR_BYTES. */
gs_taught_t gs_taught_read(const gs_flash_driver_t *samples, uint8_t *room);

#endif
