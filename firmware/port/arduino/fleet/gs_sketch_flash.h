/* The flash of a board that runs a sketch.

   The IDE's button writes only the program and the partition table, so lessons outlive an upload in any data partition.
   They go into the partition `gossamer` if the table has one. Otherwise they go into the partition for files, which most
   of Arduino's schemes have, but only if it is still erased. So no file system needs to be recognized, and none is lost.

   A claimed partition has a mark at the start of its first two sectors. Formatting it as SPIFFS, LittleFS or FAT
   overwrites at least one of them. Every write checks both first, so a sketch that formats it later keeps its files.
   In a partition below 768 KiB, the mark also holds the layout (gs_sketch_layout.h), so that it outlasts a new model. */
#ifndef GS_SKETCH_FLASH_H
#define GS_SKETCH_FLASH_H

#include "gs_flash.h"

/* Return the two regions, which are empty unless gs_sketch_open_flash has succeeded. */
gs_flash_driver_t gs_sketch_samples(void);
gs_flash_driver_t gs_sketch_checkpoints(void);

/* Return how many samples fit, or 0 without a store. */
uint32_t gs_sketch_capacity(void);

#endif
