/* The preload functions of the ESP32-S3's ROM, reduced to what they do with the cache's registers. */
#ifndef GS_ROM_CACHE_H
#define GS_ROM_CACHE_H

#include "sdkconfig.h"

#define GS_PRELOAD_REGISTERS ((volatile uint32_t *)0x600C4040u) /* control, address, lines */

static inline uint32_t Cache_Start_DCache_Preload(uint32_t address, uint32_t bytes, uint32_t order)
{
    (void)order;
    GS_PRELOAD_REGISTERS[1] = address;
    GS_PRELOAD_REGISTERS[2] = bytes / CONFIG_ESP32S3_DATA_CACHE_LINE_SIZE;
    GS_PRELOAD_REGISTERS[0] = 1;
    return 0;
}

static inline uint32_t Cache_DCache_Preload_Done(void)
{
    return GS_PRELOAD_REGISTERS[0] & 2;
}

static inline void Cache_End_DCache_Preload(uint32_t autoload)
{
    (void)autoload;
}

#endif
