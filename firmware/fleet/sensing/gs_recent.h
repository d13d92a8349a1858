/* The last windows of the sensor: they wait for a label, which comes late (SPEC.md 15.3). */
#ifndef GS_RECENT_H
#define GS_RECENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GS_RECENT_WINDOWS 32u
#define GS_RECENT_STREAM_WINDOWS 128u /* where a front end streams: 10 s at steps of 80 ms */

typedef struct {
    uint32_t ended_ms;
    uint32_t number; /* of the sample that it became; 0: none */
    float lively;
    bool is_named;      /* somebody said something of its time */
    uint8_t correction; /* a new label for its sample, plus 1, that waits for room in the queue; 0: none */
    bool is_clipped;
} gs_recent_window_t;

typedef struct {
    gs_recent_window_t *windows;
    uint8_t *features;
    size_t row_bytes;
    uint32_t places; /* a power of two */
    uint32_t count;  /* of all windows so far */
} gs_recent_t;

static inline size_t gs_recent_bytes(uint32_t places, size_t row_bytes)
{
    return places * (sizeof(gs_recent_window_t) + row_bytes);
}

/* `memory` has gs_recent_bytes, aligned to 4. */
void gs_recent_init(gs_recent_t *recent, void *memory, uint32_t places, size_t row_bytes);

/* The window whose place the next one takes; NULL: that place is free. */
const gs_recent_window_t *gs_recent_leaving(const gs_recent_t *recent);

/* The window that came last; there must be one. */
gs_recent_window_t *gs_recent_newest(const gs_recent_t *recent);

void gs_recent_push(gs_recent_t *recent, const uint8_t *features, uint32_t ended_ms, float lively);

/* Name the windows that ended in the last `last_ms`. Returns the liveliest, the first in memory if equal; NULL: there is none. */
gs_recent_window_t *gs_recent_name(gs_recent_t *recent, uint32_t now_ms, uint32_t last_ms);

static inline bool gs_recent_is_within(const gs_recent_window_t *window, uint32_t now_ms, uint32_t last_ms)
{
    return now_ms - window->ended_ms <= last_ms;
}

/* How many places are in use. */
static inline uint32_t gs_recent_held(const gs_recent_t *recent)
{
    return recent->count < recent->places ? recent->count : recent->places;
}

const uint8_t *gs_recent_features(const gs_recent_t *recent, const gs_recent_window_t *window);

#endif
