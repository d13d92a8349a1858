/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include "esp_err.h"
#include "esp_rom_sys.h"

typedef enum {
    ESP_LOG_NONE,
    ESP_LOG_ERROR,
    ESP_LOG_WARN,
    ESP_LOG_INFO,
    ESP_LOG_DEBUG,
    ESP_LOG_VERBOSE
} esp_log_level_t;

esp_log_level_t esp_log_level_get(const char *tag);
void esp_log_level_set(const char *tag, esp_log_level_t level);
uint32_t esp_log_timestamp(void);

void gs_pc_log(char level, const char *tag, const char *format, ...) __attribute__((format(printf, 3, 4)));

#define ESP_LOGE(tag, ...) gs_pc_log('E', tag, __VA_ARGS__)
#define ESP_LOGW(tag, ...) gs_pc_log('W', tag, __VA_ARGS__)
#define ESP_LOGI(tag, ...) gs_pc_log('I', tag, __VA_ARGS__)
#define ESP_LOGD(tag, ...) ((void)0)
#define ESP_LOGV(tag, ...) ((void)0)

/* These are allowed in interrupt handlers. */
#define GS_PC_EARLY_LOG(level, tag, ...) \
    (esp_rom_printf(level " %s: ", tag), esp_rom_printf(__VA_ARGS__), (void)esp_rom_printf("\n"))
#define ESP_EARLY_LOGE(tag, ...) GS_PC_EARLY_LOG("E", tag, __VA_ARGS__)
#define ESP_EARLY_LOGW(tag, ...) GS_PC_EARLY_LOG("W", tag, __VA_ARGS__)
#define ESP_EARLY_LOGI(tag, ...) GS_PC_EARLY_LOG("I", tag, __VA_ARGS__)
#define ESP_DRAM_LOGE ESP_EARLY_LOGE
#define ESP_DRAM_LOGW ESP_EARLY_LOGW
#define ESP_DRAM_LOGI ESP_EARLY_LOGI
