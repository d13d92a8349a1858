/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once

#define IRAM_ATTR
#define DRAM_ATTR
#define EXT_RAM_BSS_ATTR
#define DRAM_STR(text) (text)
