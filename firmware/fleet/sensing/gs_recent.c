#include "gs_recent.h"

#include <string.h>

void gs_recent_init(gs_recent_t *recent, void *memory, uint32_t places, size_t row_bytes)
{
    *recent = (gs_recent_t){.windows = memory, .row_bytes = row_bytes, .places = places};
    recent->features = (uint8_t *)(recent->windows + places);
}

const uint8_t *gs_recent_features(const gs_recent_t *recent, const gs_recent_window_t *window)
{
    return recent->features + (size_t)(window - recent->windows) * recent->row_bytes;
}

const gs_recent_window_t *gs_recent_leaving(const gs_recent_t *recent)
{
    return recent->count < recent->places ? NULL : &recent->windows[recent->count % recent->places];
}

gs_recent_window_t *gs_recent_newest(const gs_recent_t *recent)
{
    return &recent->windows[(recent->count - 1) % recent->places];
}

void gs_recent_push(gs_recent_t *recent, const uint8_t *features, uint32_t ended_ms, float lively)
{
    const uint32_t place = recent->count++ % recent->places;
    recent->windows[place] = (gs_recent_window_t){.ended_ms = ended_ms, .lively = lively};
    memcpy(recent->features + place * recent->row_bytes, features, recent->row_bytes);
}

gs_recent_window_t *gs_recent_name(gs_recent_t *recent, uint32_t now_ms, uint32_t last_ms)
{
    gs_recent_window_t *liveliest = NULL;
    for (uint32_t i = 0; i < gs_recent_held(recent); ++i) {
        gs_recent_window_t *window = &recent->windows[i];
        if (gs_recent_is_within(window, now_ms, last_ms)) {
            window->is_named = true;
            liveliest = !liveliest || window->lively > liveliest->lively ? window : liveliest;
        }
    }
    return liveliest;
}
