/* ESP-IDF's log, and the names of its errors. */
#include <stdarg.h>
#include <string.h>

#include "../rtos/gs_rtos.h"
#include "esp_log.h"
#include "gs_line.h"
#include "nvs.h"

#define TEXT_BYTES 256

typedef struct tag_level {
    struct tag_level *next;
    esp_log_level_t level;
    char tag[];
} tag_level_t;

static tag_level_t *tag_levels; /* The newest is first, so a later "*" overrides every tag. */

void esp_log_level_set(const char *tag, esp_log_level_t level)
{
    tag_level_t *const added = malloc(sizeof *added + strlen(tag) + 1);
    if (added) {
        added->next = tag_levels;
        added->level = level;
        strcpy(added->tag, tag);
        tag_levels = added;
    }
}

esp_log_level_t esp_log_level_get(const char *tag)
{
    for (const tag_level_t *set = tag_levels; set; set = set->next) {
        if (strcmp(set->tag, tag) == 0 || strcmp(set->tag, "*") == 0) {
            return set->level;
        }
    }
    return ESP_LOG_INFO;
}

static bool is_logged(char level, const char *tag)
{
    return esp_log_level_get(tag) >= (level == 'E' ? ESP_LOG_ERROR : level == 'W' ? ESP_LOG_WARN : ESP_LOG_INFO);
}

uint32_t esp_log_timestamp(void)
{
    return pdTICKS_TO_MS(xTaskGetTickCount());
}

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    if (strcmp(tag, "gossamer") != 0) { /* The twin reads some of the firmware's lines. */
        if (!is_logged(level, tag)) {
            return;
        }
        if (gs_rtos_is_in_interrupt() || gs_kernel_task(NULL)->critical_depth > 0) {
            gs_turn_fail(
                "logs in an interrupt handler or a critical section, which crashes a board; use ESP_DRAM_LOGI");
        }
    }
    char text[TEXT_BYTES];
    va_list values;
    const int head = snprintf(text, sizeof text, "%c %s: ", level, tag);
    const size_t from = head < 0 ? 0 : head < TEXT_BYTES ? (size_t)head : TEXT_BYTES - 1;
    va_start(values, format);
    const int tail = vsnprintf(text + from, sizeof text - from, format, values);
    va_end(values);
    const size_t len = from + (tail < 0 ? 0 : (size_t)tail);
    gs_line_tell(GS_LINE_TEXT, text, len < sizeof text ? len : sizeof text - 1);
}

#define NAME(code) \
    case code: \
        return #code

const char *esp_err_to_name(esp_err_t code)
{
    static char text[24];
    switch (code) {
        NAME(ESP_OK);
        NAME(ESP_FAIL);
        NAME(ESP_ERR_NO_MEM);
        NAME(ESP_ERR_INVALID_ARG);
        NAME(ESP_ERR_INVALID_STATE);
        NAME(ESP_ERR_INVALID_SIZE);
        NAME(ESP_ERR_NOT_FOUND);
        NAME(ESP_ERR_NOT_SUPPORTED);
        NAME(ESP_ERR_TIMEOUT);
        NAME(ESP_ERR_INVALID_RESPONSE);
        NAME(ESP_ERR_INVALID_CRC);
        NAME(ESP_ERR_INVALID_VERSION);
        NAME(ESP_ERR_INVALID_MAC);
        NAME(ESP_ERR_NOT_FINISHED);
        NAME(ESP_ERR_NOT_ALLOWED);
        NAME(ESP_ERR_NVS_NOT_INITIALIZED);
        NAME(ESP_ERR_NVS_NOT_FOUND);
        NAME(ESP_ERR_NVS_TYPE_MISMATCH);
        NAME(ESP_ERR_NVS_READ_ONLY);
        NAME(ESP_ERR_NVS_NOT_ENOUGH_SPACE);
        NAME(ESP_ERR_NVS_INVALID_NAME);
        NAME(ESP_ERR_NVS_INVALID_HANDLE);
        NAME(ESP_ERR_NVS_KEY_TOO_LONG);
        NAME(ESP_ERR_NVS_INVALID_LENGTH);
        NAME(ESP_ERR_NVS_NO_FREE_PAGES);
        NAME(ESP_ERR_NVS_VALUE_TOO_LONG);
        NAME(ESP_ERR_NVS_NEW_VERSION_FOUND);
    default:
        snprintf(text, sizeof text, "error 0x%x", (unsigned)code);
        return text;
    }
}

esp_err_t gs_pc_report_error(esp_err_t code, const char *call)
{
    if (code != ESP_OK) {
        printf("%s failed: %s\n", call, esp_err_to_name(code));
    }
    return code;
}
