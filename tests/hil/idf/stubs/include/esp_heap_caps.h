/* What test builds use of this header, beyond the names that applications have on the PC. */
#pragma once
#include "../../../../../firmware/port/pc/include/esp_heap_caps.h"

size_t heap_caps_get_minimum_free_size(uint32_t caps);
