"""The sizes, times and endurance of a board's flash, for everything that lays it out or models it.

`gs_flash_times.h` is generated from the times, so that fleets and experiments model the same flash.

Source: the typical values in the ESP32-S3 Series Datasheet, table 5-11.
"""

from typing import Final

SECTOR_BYTES: Final = 4096
PAGE_BYTES: Final = 256
SECTOR_ERASE_US: Final = 70_000
PAGE_PROGRAM_US: Final = 800
SECTOR_ERASES_MAX: Final = 100_000

# Checkpoints take turns in a ring of places. Each place has whole sectors, and begins with a head (gs_flash.h).
CHECKPOINT_HEAD_BYTES: Final = 32
CHECKPOINT_PLACES_MIN: Final = 3
CHECKPOINT_PARTITION_BYTES: Final = 0x80000
