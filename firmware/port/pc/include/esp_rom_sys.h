/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include "esp_err.h"

#ifdef GS_STATIC_CHECK /* The ROM's function takes far less stack than printf. */
int esp_rom_printf(const char *format, ...);
#else
#define esp_rom_printf printf
#endif

void esp_rom_delay_us(uint32_t us);
