/* Memory for a node or for a board of a fleet, as its profile has it (gs_profile.h). Both components use it. */
#ifndef GS_HEAP_H
#define GS_HEAP_H

#include <stdio.h>

#include "esp_heap_caps.h"
#include "esp_log.h"
#include "gs_options.h"
#include "gs_profile.h"
#include "gs_refuse.h"

#ifdef CONFIG_SPIRAM
#include "esp_psram.h"
#endif

#define GS_HEAP_INTERNAL (MALLOC_CAP_INTERNAL | MALLOC_CAP_8BIT)

/* Internal RAM that stays free for what starts later: stacks and the inbox, and Wi-Fi, MQTT and TLS. */
#define GS_HEAP_LEAST_RESERVE_BYTES (32u * 1024)
#if defined(CONFIG_GOSSAMER_WAY_MQTT) || defined(CONFIG_GOSSAMER_RADIO)
#define GS_HEAP_RESERVE_BYTES (96u * 1024)
#else
#define GS_HEAP_RESERVE_BYTES GS_HEAP_LEAST_RESERVE_BYTES
#endif

/* Without this capability, a small block may come from RTC RAM, which is unfit for 128-bit accesses. */
#if defined(MALLOC_CAP_SIMD) && defined(CONFIG_IDF_TARGET_ESP32S3) /* Chips without a vector unit have no such heap. */
#define GS_HEAP_VECTORS MALLOC_CAP_SIMD
#else
#define GS_HEAP_VECTORS 0
#endif

/* Allocate for good, aligned to 16. NULL: there is not so much, or `bytes` is 0. */
static inline void *gs_heap_take(size_t bytes, bool is_external)
{
    const uint32_t caps = (is_external ? MALLOC_CAP_SPIRAM : MALLOC_CAP_INTERNAL) | MALLOC_CAP_8BIT;
    return bytes ? heap_caps_aligned_alloc(16, bytes, is_external ? caps : caps | GS_HEAP_VECTORS) : NULL;
}

/* Allocate the memory of a node or board; NULL: there is not so much. Internal RAM is several times as fast as PSRAM, but
   it is several blocks, so the largest decides. Any PSRAM, declared or not, is also preferred to using up the reserve.
   A failure is logged unless the caller can divide its memory. */
static inline void *gs_heap_take_arena(size_t bytes, bool is_external, size_t reserve_bytes, bool can_divide)
{
    if (is_external) {
        return gs_heap_take(bytes, true);
    }
    const size_t free_bytes = heap_caps_get_free_size(GS_HEAP_INTERNAL);
    const size_t block_bytes = heap_caps_get_largest_free_block(GS_HEAP_INTERNAL);
    void *memory = bytes + reserve_bytes <= free_bytes ? gs_heap_take(bytes, false) : NULL;
    if (memory) {
        return memory;
    }
    void *external = gs_heap_take(bytes, true);
    memory = external ? external : gs_heap_take(bytes, false);
    if (external || (!memory && !can_divide)) {
        ESP_LOGW("gossamer",
                 "%u bytes are needed in one piece; the internal RAM has %u free, at most %u in one block%s",
                 (unsigned)bytes, (unsigned)free_bytes, (unsigned)block_bytes,
                 external ? ", so the board uses PSRAM, which is slower" : "");
    }
    return memory;
}

/* Refuse to start unless the board has the PSRAM that the image declares. */
static inline void gs_heap_require_psram(size_t declared_bytes)
{
    char what[112];
#ifdef CONFIG_SPIRAM
    /* With CONFIG_SPIRAM_ECC_ENABLE, this leaves out up to an eighth of the chip, whose size is a power of two. */
    const size_t usable_bytes = esp_psram_get_size();
    size_t found_bytes = usable_bytes ? 1u << 20 : 0;
    while (found_bytes < usable_bytes) {
        found_bytes *= 2;
    }
    const char *const holder = "the board";
    const char *const mend = "correct its module or psram_mode in [[boards]], and build again";
#else
    const size_t found_bytes = 0;
    const char *const holder = "a firmware without CONFIG_SPIRAM";
    const char *const mend =
        "build it with the sdkconfig file that gossamer wrote for this module: docs/hardware/profiles.md";
#endif
    if (found_bytes < declared_bytes) {
        (void)snprintf(what, sizeof what, "[[boards]] declares %u MB of PSRAM, but %s has %u MB",
                       (unsigned)(declared_bytes >> 20), holder, (unsigned)(found_bytes >> 20));
        gs_refuse(what, mend);
    }
}

/* Lower a profile's RAM to what is free. */
static inline void gs_heap_limit(gs_profile_t *profile)
{
    const size_t free_bytes = heap_caps_get_free_size(GS_HEAP_INTERNAL);
    const size_t spare_bytes = free_bytes > GS_HEAP_RESERVE_BYTES ? free_bytes - GS_HEAP_RESERVE_BYTES : 0;
    /* The allocator rounds requests up. */
    const size_t block_bytes = heap_caps_get_largest_free_block(GS_HEAP_INTERNAL) / 16 * 15;
    const size_t room_bytes = spare_bytes < block_bytes ? spare_bytes : block_bytes;
    profile->ram_bytes = room_bytes < profile->ram_bytes ? room_bytes : profile->ram_bytes;
}

/* Read a board's profile, check its PSRAM, and lower its RAM to what is free. False: the image declares none. */
static inline bool gs_heap_profile(const gs_config_t *config, uint16_t id, gs_profile_t *profile)
{
    if (!gs_profile_read(config, id, profile)) {
        return false;
    }
    gs_heap_require_psram(profile->psram_bytes);
    gs_heap_limit(profile);
    return true;
}

#endif
