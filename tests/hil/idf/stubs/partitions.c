/* The flash. STUB_FLASH: a file, the whole flash. STUB_PARTITIONS: the project's partitions.csv. */
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "esp_partition.h"
#include "stub.h"

#define SECTOR 4096u
#define PARTITIONS 16

static esp_partition_t partitions[PARTITIONS];
static size_t n_partitions;
static uint8_t *flash;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void open_flash(void)
{
    char line[256];
    const int file = open(stub_environment("STUB_FLASH"), O_RDWR | O_CLOEXEC);
    struct stat about;
    if (file < 0 || fstat(file, &about)) {
        stub_fail("STUB_FLASH cannot be opened");
    }
    flash = mmap(NULL, (size_t)about.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    FILE *table = fopen(stub_environment("STUB_PARTITIONS"), "r");
    if (flash == MAP_FAILED || !table) {
        stub_fail("no flash, or no partitions");
    }
    while (fgets(line, sizeof line, table)) {
        esp_partition_t *partition = &partitions[n_partitions];
        char type[16], subtype[16];
        unsigned offset, bytes;
        if (line[0] == '#' || sscanf(line, " %16[^, ] , %15[^, ] , %15[^, ] , %x , %x ", partition->label, type,
                                     subtype, &offset, &bytes) != 5) {
            continue;
        }
        if (offset + bytes > (unsigned long)about.st_size || n_partitions == PARTITIONS - 1) {
            stub_fail("partitions beyond the flash");
        }
        partition->type = strcmp(type, "app") == 0    ? ESP_PARTITION_TYPE_APP
                          : strcmp(type, "data") == 0 ? ESP_PARTITION_TYPE_DATA
                                                      : (esp_partition_type_t)strtol(type, NULL, 0);
        partition->subtype = (esp_partition_subtype_t)(strcmp(subtype, "fat") == 0      ? 0x81
                                                       : strcmp(subtype, "spiffs") == 0 ? 0x82
                                                                                        : strtol(subtype, NULL, 0));
        partition->address = offset;
        partition->size = bytes;
        partition->erase_size = SECTOR;
        ++n_partitions;
    }
    fclose(table);
}

const esp_partition_t *esp_partition_find_first(esp_partition_type_t type, esp_partition_subtype_t subtype,
                                                const char *label)
{
    pthread_once(&once, open_flash);
    for (size_t i = 0; i < n_partitions; ++i) {
        if ((type == ESP_PARTITION_TYPE_ANY || partitions[i].type == type) &&
            (subtype == ESP_PARTITION_SUBTYPE_ANY || partitions[i].subtype == subtype) &&
            (!label || strcmp(partitions[i].label, label) == 0)) {
            return &partitions[i];
        }
    }
    return NULL;
}

static bool is_within(const esp_partition_t *partition, size_t offset, size_t size)
{
    return offset <= partition->size && size <= partition->size - offset;
}

esp_err_t esp_partition_read(const esp_partition_t *partition, size_t src_offset, void *dst, size_t size)
{
    if (!is_within(partition, src_offset, size)) {
        return ESP_ERR_INVALID_SIZE;
    }
    memcpy(dst, flash + partition->address + src_offset, size);
    return ESP_OK;
}

esp_err_t esp_partition_write(const esp_partition_t *partition, size_t dst_offset, const void *src, size_t size)
{
    const uint8_t *bytes = src;
    if (!is_within(partition, dst_offset, size)) {
        return ESP_ERR_INVALID_SIZE;
    }
    for (size_t i = 0; i < size; ++i) {
        flash[partition->address + dst_offset + i] &= bytes[i]; /* programming only clears bits */
    }
    return ESP_OK;
}

esp_err_t esp_partition_erase_range(const esp_partition_t *partition, size_t offset, size_t size)
{
    if (!is_within(partition, offset, size) || offset % SECTOR || size % SECTOR) {
        return ESP_ERR_INVALID_SIZE;
    }
    memset(flash + partition->address + offset, 0xFF, size);
    if (getenv("STUB_LOG_ERASES")) {
        fprintf(stderr, "erased %zu sectors\n", size / SECTOR);
    }
    static int erases;
    const char *fatal = getenv("STUB_POWER_CUT_AT_ERASE");
    if (fatal && ++erases == atoi(fatal)) {
        _exit(1);
    }
    return ESP_OK;
}

esp_err_t esp_partition_mmap(const esp_partition_t *partition, size_t offset, size_t size,
                             esp_partition_mmap_memory_t memory, const void **out_ptr,
                             esp_partition_mmap_handle_t *out_handle)
{
    (void)memory;
    if (!is_within(partition, offset, size)) {
        return ESP_ERR_INVALID_SIZE;
    }
    *out_ptr = flash + partition->address + offset;
    *out_handle = 1;
    return ESP_OK;
}
