/* Lets the data cache fetch the next layers' constants from flash while the current layer computes. It is on only under
   ESP-IDF on the ESP32-S3. Compile with -DGS_PRELOAD=0 if something else needs the cache's single preload engine, as
   the driver of RGB displays does. */
#if !defined(GS_PRELOAD) && defined(ESP_PLATFORM) && defined(__XTENSA__)
#include "sdkconfig.h"
#if defined(CONFIG_IDF_TARGET_ESP32S3) && !defined(CONFIG_APP_BUILD_TYPE_RAM)
#define GS_PRELOAD 1
#endif
#endif

#if defined(GS_PRELOAD) && GS_PRELOAD
#include "sdkconfig.h"

#include "esp32s3/rom/cache.h"
#include "freertos/FreeRTOS.h"

/* Weak, so that all models of an application share it. */
__attribute__((weak)) portMUX_TYPE gs_preload_lock = portMUX_INITIALIZER_UNLOCKED;

/* Ask for what follows `from`, up to `end`, a multiple of the line size; an eighth of the cache is left to others. The
   ROM would overwrite the registers of a preload that is still running, so this either `waits` for that one or asks
   for nothing. Returns nonzero if the ROM suspended the cache's automatic loading. */
__attribute__((noinline)) static uint32_t gs_preload(const void *from, const void *end, int waits)
{
    const uint32_t address = (uint32_t)(uintptr_t)from & ~63u;
    const uint32_t left = (uint32_t)(uintptr_t)end - address;
    const uint32_t most = CONFIG_ESP32S3_DATA_CACHE_SIZE / 8 * 7;
    uint32_t suspended = 0;
    while (waits && !Cache_DCache_Preload_Done()) {
    }
    portENTER_CRITICAL_SAFE(&gs_preload_lock);
    if (Cache_DCache_Preload_Done()) {
        suspended = Cache_Start_DCache_Preload(address, left < most ? left : most, 0);
    }
    portEXIT_CRITICAL_SAFE(&gs_preload_lock);
    return suspended;
}

static void gs_preload_end(uint32_t suspended)
{
    if (suspended != 0) {
        while (!Cache_DCache_Preload_Done()) {
        }
        Cache_End_DCache_Preload(suspended);
    }
}
#else
#define gs_preload(from, end, waits) 0u
#define gs_preload_end(suspended) (void)(suspended)
#endif
