/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include "nvs.h"

esp_err_t nvs_flash_init(void);
esp_err_t nvs_flash_deinit(void);
esp_err_t nvs_flash_erase(void);
