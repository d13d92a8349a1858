#include "gs_sketch_flash.h"

#include <string.h>

#include "esp_partition.h"
#include "gs_sketch.h"

/* The regions hold what those of partitions.fleet-4mb.csv hold, which `gossamer fleet build` checks a fleet against. With
   this library's partitions.csv, they end just before the files of the scheme No OTA begin. */
#define MARKS 2u
#define SAMPLES_AT (MARKS * GS_FLASH_SECTOR_BYTES)
#define SAMPLES_BYTES 0x40000u
#define CHECKPOINTS_AT (SAMPLES_AT + SAMPLES_BYTES)
#define CHECKPOINTS_BYTES 0x7E000u
#define USED_BYTES (CHECKPOINTS_AT + CHECKPOINTS_BYTES)
#define PIECE_BYTES 256u

#define OWN_PARTITION "give the lessons a partition of their own, as the library's README.md describes"

static const char mark[] = "Gossamer lessons, layout 1";
static const esp_partition_t *partition;

static bool has_mark(uint32_t sector)
{
    char found[sizeof mark];
    return esp_partition_read(partition, sector * GS_FLASH_SECTOR_BYTES, found, sizeof found) == ESP_OK &&
           memcmp(found, mark, sizeof mark) == 0;
}

static bool is_claimed(void)
{
    return has_mark(0) && has_mark(1);
}

/* Tell whether the flash that the lessons would take is erased, apart from marks that a power cut left unfinished. */
static bool is_unused(void)
{
    uint8_t piece[PIECE_BYTES];
    for (uint32_t at = 0; at < USED_BYTES; at += PIECE_BYTES) {
        const size_t marked = at < SAMPLES_AT && at % GS_FLASH_SECTOR_BYTES == 0 ? sizeof mark : 0;
        if (esp_partition_read(partition, at, piece, sizeof piece) != ESP_OK) {
            return false;
        }
        for (size_t i = 0; i < sizeof piece; ++i) {
            const uint8_t ones = i < marked ? (uint8_t)mark[i] : 0xFF;
            if ((piece[i] & ones) != ones) {
                return false;
            }
        }
    }
    return true;
}

static bool claim(void)
{
    for (uint32_t sector = 0; sector < MARKS; ++sector) {
        (void)esp_partition_write(partition, sector * GS_FLASH_SECTOR_BYTES, mark, sizeof mark);
    }
    return is_claimed();
}

static const esp_partition_t *find_file_partition(void)
{
    static const uint8_t subtypes[] = {0x82, 0x83, 0x81}; /* SPIFFS, LittleFS and FAT */
    for (size_t i = 0; i < sizeof subtypes; ++i) {
        const esp_partition_t *found =
            esp_partition_find_first(ESP_PARTITION_TYPE_DATA, (esp_partition_subtype_t)subtypes[i], NULL);
        if (found && found->size >= USED_BYTES) {
            return found;
        }
    }
    return NULL;
}

const char *gs_sketch_open_flash(void)
{
    const esp_partition_t *own =
        esp_partition_find_first(ESP_PARTITION_TYPE_ANY, ESP_PARTITION_SUBTYPE_ANY, "gossamer");
    if (own && own->size < USED_BYTES) {
        return "the partition `gossamer` is too small; give it at least 0xC0000 bytes in partitions.csv";
    }
    partition = own ? own : find_file_partition();
    if (!partition) {
        return "the partition scheme has no room for the lessons; under Tools > Partition Scheme, choose one with at "
               "least 1 MB of SPIFFS or FATFS, such as Default or Huge APP";
    }
    if (is_claimed()) {
        return NULL;
    }
    const bool is_erased = is_unused();
    if (!is_erased && !own) {
        return "the partition for files holds other data, which is left alone; if you do not need it, upload once with "
               "Tools > Erase All Flash enabled, and otherwise " OWN_PARTITION;
    }
    if ((!is_erased && esp_partition_erase_range(partition, 0, USED_BYTES) != ESP_OK) || !claim()) {
        return "the flash cannot be written; check that Tools > Flash Size matches the board";
    }
    return NULL;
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

gs_flash_driver_t gs_sketch_samples(void)
{
    return (gs_flash_driver_t){(void *)(uintptr_t)SAMPLES_AT, on_read, on_erase, on_program, SAMPLES_BYTES};
}

gs_flash_driver_t gs_sketch_checkpoints(void)
{
    return (gs_flash_driver_t){(void *)(uintptr_t)CHECKPOINTS_AT, on_read, on_erase, on_program, CHECKPOINTS_BYTES};
}
