/* Warnings about what the application around a board does to it: it uses up the heap, or holds up the sensor's task. */
#ifndef GS_WARNINGS_H
#define GS_WARNINGS_H

#include "gs_heap.h"
#include "gs_os.h"

#define GS_WARN_HEAP_BYTES (20u * 1024) /* Wi-Fi takes a buffer from the heap for every packet. */
#define GS_WARN_LOST_PERCENT 25u
#define GS_WARN_PERIOD_S 20u
#define GS_WARN_PERIOD_WINDOWS 10u /* A period has at least so many windows, so that one gap never counts as many. */

#if defined(CONFIG_IDF_TARGET_ESP32C2) || defined(CONFIG_IDF_TARGET_ESP32C3) || defined(CONFIG_IDF_TARGET_ESP32C6)
#define GS_WARN_RAM_FIX "lower fleet.keep, choose a smaller model (`gossamer new --network narrow`), or use an ESP32-S3"
#elif defined(GS_IN_SKETCH)
#define GS_WARN_RAM_FIX "enable Tools > PSRAM if the board has it, or choose a smaller model or fleet.keep"
#else
#define GS_WARN_RAM_FIX "choose a smaller backbone, model or fleet.keep, or enable PSRAM"
#endif

/* Warn once if little internal RAM is free, or will be when Wi-Fi starts. */
static inline void gs_warn_of_heap(bool awaits_wifi)
{
    static bool has_warned;
    const size_t free_bytes = heap_caps_get_free_size(GS_HEAP_INTERNAL);
    if (!has_warned && free_bytes < GS_WARN_HEAP_BYTES + (awaits_wifi ? GS_PARTS_WIFI_BYTES : 0)) {
        has_warned = true;
        ESP_LOGW("gossamer", "only %u bytes of heap are left%s, so Wi-Fi, BLE and TLS may fail; " GS_WARN_RAM_FIX,
                 (unsigned)free_bytes, awaits_wifi ? " before the radio starts" : "");
    }
}

/* The readings of one period. */
typedef struct {
    uint32_t all;
    uint32_t late;
    uint32_t missing;
    uint32_t spoiled; /* These ended a window that has a gap. */
} gs_reading_counts_t;

/* Count a reading, and warn when gaps begin to spoil many windows. A sensor that gives nothing has its own message. */
static inline void gs_warn_of_gaps(const gs_fleet_config_t *form, bool is_read, bool is_late)
{
    static gs_reading_counts_t counts;
    static uint32_t until_whole;
    static bool has_warned;
    until_whole = is_read && !is_late ? until_whole - (until_whole > 0) : form->window;
    ++counts.all;
    counts.late += is_late;
    counts.missing += !is_read;
    counts.spoiled += until_whole > 0;
    if (counts.all < GS_WARN_PERIOD_S * form->rate_hz || counts.all < GS_WARN_PERIOD_WINDOWS * form->window) {
        return;
    }
    const unsigned percent = (unsigned)(100 * counts.spoiled / counts.all);
    const bool is_read_late = percent >= GS_WARN_LOST_PERCENT && counts.late > counts.missing;
    gs_blame_late_reading(is_read_late);
    if (percent >= GS_WARN_LOST_PERCENT && counts.missing < counts.all && !has_warned) {
        has_warned = true;
        ESP_LOGW("gossamer", "%u %% of the signal's windows are lost, because %s", percent,
                 is_read_late
                     ? "the sensor is read too late; write to the flash less often or in smaller pieces, make the "
                       "reading function quicker, or use a faster chip"
                     : "the reading function often returns false; set the sensor to at least the fleet's rate, and "
                       "check its wiring");
    }
    has_warned = has_warned && percent > 0;
    counts = (gs_reading_counts_t){0};
}

#endif
