/* The application's heap on the PC. Its sources are compiled with malloc and its relatives renamed to gs_app_malloc and so
   on, which count what it holds and report the first request that a board could not serve. */
#ifndef GS_APP_HEAP_H
#define GS_APP_HEAP_H

#include <stdbool.h>
#include <stddef.h>

typedef struct {
    size_t internal_bytes; /* What a board leaves to its application. */
    size_t external_bytes; /* The same of its PSRAM; 0 without one. */
    bool mallocs_external; /* malloc may use the PSRAM, and not only heap_caps_malloc. */
    bool refuses;          /* A request beyond these fails as on a board. Otherwise it is only reported. */
} gs_heap_room_t;

/* Call this before the application starts. Without it, the heap has no limit. */
void gs_app_heap_limit(gs_heap_room_t room);

#endif
