/* What test builds use of this header, beyond the names that applications have on the PC. */
#pragma once
#include "../../../../../firmware/port/pc/include/esp_system.h"

typedef enum { ESP_RST_UNKNOWN } esp_reset_reason_t;

esp_reset_reason_t esp_reset_reason(void);
