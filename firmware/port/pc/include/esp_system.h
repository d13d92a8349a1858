/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once
#include "esp_err.h"
#include "esp_idf_version.h"

void esp_restart(void) __attribute__((noreturn));
uint32_t esp_get_free_heap_size(void);
#define esp_get_minimum_free_heap_size esp_get_free_heap_size
