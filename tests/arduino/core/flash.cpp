// Adds time and power cuts to the flash of the stand-ins for ESP-IDF. As on a chip, an operation stops every task.
#include "parts.h"

extern "C" {
#include "esp_partition.h"
}

// These follow the limits in ESP-IDF 4.4's performance tests for the classic chip. The twin does not time reads.
constexpr int64_t READ_US = 80, READ_BYTES_PER_US = 10;
constexpr size_t SECTOR_BYTES = 4096, PAGE_BYTES = 256;

static bool is_cut_now()
{
    return chip->cut_in > 0 && --chip->cut_in == 0;
}

static void spend(int64_t us)
{
    chip->flash_us += us;
    tasks::stall(us);
    tasks::yield();
}

extern "C" {
decltype(esp_partition_read) __real_esp_partition_read;
decltype(esp_partition_write) __real_esp_partition_write;
decltype(esp_partition_erase_range) __real_esp_partition_erase_range;

esp_err_t __wrap_esp_partition_read(const esp_partition_t *partition, size_t at, void *data, size_t len)
{
    const esp_err_t err = __real_esp_partition_read(partition, at, data, len);
    ++chip->reads;
    spend(READ_US + len / READ_BYTES_PER_US);
    return err;
}

esp_err_t __wrap_esp_partition_write(const esp_partition_t *partition, size_t at, const void *data, size_t len)
{
    if (is_cut_now()) {
        __real_esp_partition_write(partition, at, data, len * chip->cut_percent / 100);
        room::power_down(ESP_RST_BROWNOUT, NEVER);
    }
    require(__real_esp_partition_write(partition, at, data, len) == ESP_OK, "a write leaves its partition");
    ++chip->writes;
    spend(len * chip->page_us / PAGE_BYTES);
    return ESP_OK;
}

esp_err_t __wrap_esp_partition_erase_range(const esp_partition_t *partition, size_t first, size_t len)
{
    require(len % SECTOR_BYTES == 0, "an erase takes whole sectors");
    for (size_t at = first; at < first + len; at += SECTOR_BYTES) {
        uint8_t before[SECTOR_BYTES];
        __real_esp_partition_read(partition, at, before, sizeof before);
        require(__real_esp_partition_erase_range(partition, at, SECTOR_BYTES) == ESP_OK, "an erase misses its sector");
        if (is_cut_now()) {
            const size_t erased = SECTOR_BYTES * chip->cut_percent / 100;
            __real_esp_partition_write(partition, at + erased, before + erased, SECTOR_BYTES - erased);
            room::power_down(ESP_RST_BROWNOUT, NEVER);
        }
        ++chip->erases;
        spend(chip->erase_us);
    }
    return ESP_OK;
}
}
