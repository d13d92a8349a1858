/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include <stddef.h>
#include <stdint.h>

uint32_t esp_random(void);
void esp_fill_random(void *bytes, size_t len);
