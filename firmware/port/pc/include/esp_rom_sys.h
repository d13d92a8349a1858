/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include "esp_err.h"

#define esp_rom_printf printf

void esp_rom_delay_us(uint32_t us);
