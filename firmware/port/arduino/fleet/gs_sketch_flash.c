#include "gs_sketch_flash.h"

#include <string.h>

#include "esp_partition.h"
#include "gs_sketch.h"
#include "gs_sketch_layout.h"

#define SAMPLES_AT (GS_SKETCH_MARK_SECTORS * GS_FLASH_SECTOR_BYTES)
#define PIECE_BYTES 256u

#define FULL_MARK "Gossamer lessons, layout 1"
#define SMALL_MARK "Gossamer lessons, layout 2"
#define OWN_PARTITION "give the lessons a partition of their own, as the library's README.md describes"

/* As it lies in the flash. After FULL_MARK, the layout stays erased. */
typedef struct {
    char text[sizeof FULL_MARK];
    gs_sketch_layout_t layout;
} mark_t;

static const esp_partition_t *partition;
static gs_sketch_layout_t layout;
static uint32_t capacity;

static uint32_t used_bytes(void)
{
    return gs_sketch_layout_sectors(layout) * GS_FLASH_SECTOR_BYTES;
}

static mark_t expected_mark(void)
{
    return gs_sketch_layout_is_full(layout) ? (mark_t){FULL_MARK, {0xFF, 0xFF}} : (mark_t){SMALL_MARK, layout};
}

static mark_t read_mark(uint32_t sector)
{
    mark_t mark;
    const esp_err_t err = esp_partition_read(partition, sector * GS_FLASH_SECTOR_BYTES, &mark, sizeof mark);
    return err == ESP_OK ? mark : (mark_t){0};
}

static bool is_claimed(void)
{
    const mark_t expected = expected_mark();
    for (uint32_t sector = 0; sector < GS_SKETCH_MARK_SECTORS; ++sector) {
        const mark_t found = read_mark(sector);
        if (memcmp(&found, &expected, sizeof found) != 0) {
            return false;
        }
    }
    return true;
}

/* Take the layout of the store in the partition, and return whether there is one. */
static bool find_store(void)
{
    const mark_t mark = read_mark(0);
    layout = memcmp(mark.text, SMALL_MARK, sizeof mark.text) == 0 ? mark.layout : GS_SKETCH_FULL_LAYOUT;
    return is_claimed();
}

/* Tell whether the flash that the lessons would take is erased, apart from marks that a power cut left unfinished. */
static bool is_unused(void)
{
    const mark_t mark = expected_mark();
    uint8_t piece[PIECE_BYTES];
    for (uint32_t at = 0; at < used_bytes(); at += PIECE_BYTES) {
        const size_t marked = at < SAMPLES_AT && at % GS_FLASH_SECTOR_BYTES == 0 ? sizeof mark : 0;
        if (esp_partition_read(partition, at, piece, sizeof piece) != ESP_OK) {
            return false;
        }
        for (size_t i = 0; i < sizeof piece; ++i) {
            const uint8_t ones = i < marked ? ((const uint8_t *)&mark)[i] : 0xFF;
            if ((piece[i] & ones) != ones) {
                return false;
            }
        }
    }
    return true;
}

static const char *claim(bool is_own)
{
    const mark_t mark = expected_mark();
    const bool is_erased = is_unused();
    if (!is_erased && !is_own) {
        return "the partition for files holds other data, which is left alone; if you do not need it, upload once with "
               "Tools > Erase All Flash enabled, and otherwise " OWN_PARTITION;
    }
    if (is_erased || esp_partition_erase_range(partition, 0, used_bytes()) == ESP_OK) {
        for (uint32_t sector = 0; sector < GS_SKETCH_MARK_SECTORS; ++sector) {
            (void)esp_partition_write(partition, sector * GS_FLASH_SECTOR_BYTES, &mark, sizeof mark);
        }
    }
    return is_claimed() ? NULL : "the flash cannot be written; check that Tools > Flash Size matches the board";
}

/* Return the first one that holds a full store, or else the largest. */
static const esp_partition_t *find_file_partition(void)
{
    static const uint8_t subtypes[] = {0x82, 0x83, 0x81}; /* SPIFFS, LittleFS and FAT */
    const uint32_t full_bytes = gs_sketch_layout_sectors(GS_SKETCH_FULL_LAYOUT) * GS_FLASH_SECTOR_BYTES;
    const esp_partition_t *best = NULL;
    for (size_t i = 0; i < sizeof subtypes; ++i) {
        const esp_partition_t *found =
            esp_partition_find_first(ESP_PARTITION_TYPE_DATA, (esp_partition_subtype_t)subtypes[i], NULL);
        if (found && (!best || (best->size < full_bytes && found->size > best->size))) {
            best = found;
        }
    }
    return best;
}

static const char *open_store(const gs_sketch_needs_t *needs)
{
    const esp_partition_t *own =
        esp_partition_find_first(ESP_PARTITION_TYPE_ANY, ESP_PARTITION_SUBTYPE_ANY, "gossamer");
    partition = own ? own : find_file_partition();
    if (partition && find_store()) {
        const bool fits = used_bytes() <= partition->size && gs_sketch_layout_capacity(needs, layout) > 0;
        return fits ? NULL
                    : "the stored lessons are left alone, because their partition has shrunk or the fleet has outgrown "
                      "it; undo that change, or upload once with Tools > Erase All Flash enabled";
    }
    layout = gs_sketch_layout_for(needs, partition ? partition->size / GS_FLASH_SECTOR_BYTES : 0);
    if (gs_sketch_layout_capacity(needs, layout) > 0) {
        return claim(own != NULL);
    }
    return own ? "the partition `gossamer` is too small for this fleet; give it up to 0xC0000 bytes in partitions.csv"
               : "the partition scheme has no room for the lessons; under Tools > Partition Scheme, choose one with "
                 "more SPIFFS or FATFS, such as Default or Huge APP, or choose a smaller model and fleet.keep";
}

const char *gs_sketch_open_flash(bool *can_answer)
{
    const gs_sketch_needs_t needs = gs_sketch_needs();
    const char *problem = open_store(&needs);
    if (problem) {
        layout = (gs_sketch_layout_t){0};
    }
    capacity = gs_sketch_layout_capacity(&needs, layout);
    if (!problem && capacity < needs.keep) {
        gs_sketch_say("the store has only %u KiB, so this board keeps %u samples instead of %u; after that, new ones "
                      "replace the oldest",
                      (unsigned)(used_bytes() / 1024), (unsigned)capacity, (unsigned)needs.keep);
    }
    *can_answer = needs.has_weights;
    return problem;
}

static bool may_write(void)
{
    static bool is_lost;
    if (!is_lost && !is_claimed()) {
        is_lost = true;
        gs_sketch_say("the sketch has formatted the partition that held the lessons, so they are no longer saved; %s",
                      OWN_PARTITION);
    }
    return !is_lost;
}

/* The context of a region is its offset in the partition. */
static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    return esp_partition_read(partition, (uintptr_t)ctx + offset, data, len) == ESP_OK ? GS_OK : GS_ERR_CHECKPOINT;
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    gs_sketch_await_pause();
    const bool is_erased =
        may_write() && esp_partition_erase_range(partition, (uintptr_t)ctx + offset, GS_FLASH_SECTOR_BYTES) == ESP_OK;
    return is_erased ? GS_OK : GS_ERR_CHECKPOINT;
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    const bool is_written = may_write() && esp_partition_write(partition, (uintptr_t)ctx + offset, data, len) == ESP_OK;
    return is_written ? GS_OK : GS_ERR_CHECKPOINT;
}

static gs_flash_driver_t region(uint32_t at, uint32_t sectors)
{
    return (gs_flash_driver_t){(void *)(uintptr_t)at, on_read, on_erase, on_program, sectors * GS_FLASH_SECTOR_BYTES};
}

gs_flash_driver_t gs_sketch_samples(void)
{
    return region(SAMPLES_AT, layout.samples);
}

gs_flash_driver_t gs_sketch_checkpoints(void)
{
    return region(SAMPLES_AT + layout.samples * GS_FLASH_SECTOR_BYTES, layout.checkpoints);
}

uint32_t gs_sketch_capacity(void)
{
    return capacity;
}
