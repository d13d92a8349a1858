/* The names of ESP-IDF 5.x's header of this name that applications use, for this PC. */
#pragma once

#define IRAM_ATTR
#ifndef DRAM_ATTR /* The check of static data keeps these two in the text. */
#define DRAM_ATTR
#define EXT_RAM_BSS_ATTR
#endif
#define DRAM_STR(text) (text)
