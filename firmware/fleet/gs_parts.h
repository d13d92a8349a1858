/* Dividing a board's memory into parts, and allocating them. A chip's heap is several regions, and none may have room for all of it. */
#ifndef GS_PARTS_H
#define GS_PARTS_H

#include "gs_fleet.h"

/* The parts leave at least so much of the heap, for the stacks of the board's later tasks and for Wi-Fi's packets. */
#define GS_PARTS_SPARE_BYTES (8u * 1024)
#define GS_PARTS_WIFI_BYTES (60u * 1024) /* Its driver takes about this much when it starts. */

/* Round the bytes of each part of a memory up to a multiple of 16; returns their sum. */
static inline size_t gs_parts_align(size_t *parts, uint32_t count)
{
    size_t sum = 0;
    for (uint32_t i = 0; i < count; ++i) {
        parts[i] = (parts[i] + 15) / 16 * 16;
        sum += parts[i];
    }
    return sum;
}

/* Write where each of those parts begins. */
static inline void gs_parts_place(const size_t *parts, uint32_t count, void *memory, void **at)
{
    uint8_t *next = memory;
    for (uint32_t i = 0; i < count; next += parts[i++]) {
        at[i] = next;
    }
}

typedef struct {
    void *(*take)(size_t bytes); /* aligned to 16; NULL: there is not so much */
    void (*release)(void *memory);
    size_t free_bytes; /* in all regions together */
} gs_parts_heap_t;

static inline size_t gs_parts_sum(const gs_fleet_parts_t *parts)
{
    size_t sum = 0;
    for (uint32_t i = 0; i < GS_FLEET_PARTS; ++i) {
        sum += parts->bytes[i];
    }
    return sum;
}

/* Return the largest part that has no memory yet, or GS_FLEET_PARTS. */
static inline uint32_t gs_parts_find_largest(const gs_fleet_parts_t *parts)
{
    uint32_t largest = GS_FLEET_PARTS;
    size_t most_bytes = 0;
    for (uint32_t i = 0; i < GS_FLEET_PARTS; ++i) {
        if (!parts->at[i] && parts->bytes[i] > most_bytes) {
            largest = i;
            most_bytes = parts->bytes[i];
        }
    }
    return largest;
}

/* Fill parts->at, which starts as NULLs, and leave `later_bytes` beside the spare ones. Large parts go first, because
   small ones fit the gaps. Returns false if the heap has no room, and then holds none of it. */
static inline bool gs_parts_allocate(gs_fleet_parts_t *parts, const gs_parts_heap_t *heap, size_t later_bytes)
{
    bool fits = gs_parts_sum(parts) + later_bytes + GS_PARTS_SPARE_BYTES <= heap->free_bytes;
    for (uint32_t i; fits && (i = gs_parts_find_largest(parts)) < GS_FLEET_PARTS;) {
        parts->at[i] = heap->take(parts->bytes[i]);
        fits = parts->at[i] != NULL;
    }
    for (uint32_t i = 0; !fits && i < GS_FLEET_PARTS; ++i) {
        if (parts->at[i]) {
            heap->release(parts->at[i]);
            parts->at[i] = NULL;
        }
    }
    return fits;
}

#endif
