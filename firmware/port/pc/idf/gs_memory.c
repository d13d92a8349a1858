#ifndef _DEFAULT_SOURCE
#define _DEFAULT_SOURCE /* posix_memalign */
#endif
#include "gs_app_heap.h"

#include <stdlib.h>
#include <string.h>

#include "../gs_line.h"
#include "../gs_watchdog.h"
#include "esp_heap_caps.h"
#include "esp_log.h"
#include "gs_bytes.h"
#include "gs_kernel.h"

#define NOMINAL_FREE_BYTES 200000u
#define BLOCK_HEAD_BYTES 4u   /* ESP-IDF's allocator (TLSF) keeps the size before each block, */
#define BLOCK_LEAST_BYTES 12u /* and has no smaller blocks than this. */
#define BLOCK_LISTS 4093u
#define SHORTAGE_FIGURES_BYTES 13u

typedef struct {
    size_t room_bytes;
    size_t held_bytes;
} pool_t;

/* The records lie apart from the memory, because the application may also free what the C library has allocated. */
typedef struct block {
    struct block *next;
    uintptr_t address;
    size_t bytes;
    pool_t *pool;
} block_t;

static block_t *block_lists[BLOCK_LISTS];
static pool_t internal;
static pool_t external;
static gs_heap_room_t limits;
static bool has_limits;
static bool has_shortage;
static size_t fallback_bytes; /* The last request was for so much PSRAM, and the board has none. */

void gs_app_heap_limit(gs_heap_room_t room)
{
    limits = room;
    has_limits = true;
    internal.room_bytes = room.internal_bytes;
    external.room_bytes = room.external_bytes;
}

/* --- counting ----------------------------------------------------------------------------------------------------- */

static size_t left_in(const pool_t *pool)
{
    return pool->held_bytes < pool->room_bytes ? pool->room_bytes - pool->held_bytes : 0;
}

/* Return what a request takes of a board's heap. No board has anything near the largest result. */
static size_t block_bytes(size_t size)
{
    if (size > UINT32_MAX / 2) {
        return UINT32_MAX / 2;
    }
    return BLOCK_HEAD_BYTES + (size < BLOCK_LEAST_BYTES ? BLOCK_LEAST_BYTES : (size + 3) / 4 * 4);
}

static bool may_be_external(uint32_t caps)
{
    return external.room_bytes > 0 && !(caps & (MALLOC_CAP_INTERNAL | MALLOC_CAP_DMA));
}

static pool_t *pool_for(size_t bytes, uint32_t caps)
{
    if (caps & MALLOC_CAP_SPIRAM) {
        /* An application that is never refused cannot fall back to the internal RAM by itself. */
        return external.room_bytes > 0 || limits.refuses ? &external : &internal;
    }
    const bool fits_only_inside = bytes > left_in(&external) && bytes <= left_in(&internal);
    return may_be_external(caps) && !fits_only_inside ? &external : &internal;
}

static void tell_shortage(size_t size, const pool_t *pool)
{
    uint8_t message[SHORTAGE_FIGURES_BYTES + GS_WATCHDOG_NAME_BYTES];
    char *const task = (char *)message + SHORTAGE_FIGURES_BYTES;
    gs_store_u32(message, size > UINT32_MAX ? UINT32_MAX : (uint32_t)size);
    gs_store_u32(message + 4, (uint32_t)pool->held_bytes);
    gs_store_u32(message + 8, (uint32_t)pool->room_bytes);
    message[12] = pool == &external;
    gs_watchdog_name_running(task);
    gs_line_put(GS_LINE_SHORTAGE, message, SHORTAGE_FIGURES_BYTES + strlen(task));
}

/* Return the pool that serves a request, or NULL if it is refused. */
static pool_t *admit(size_t size, uint32_t caps)
{
    const size_t bytes = block_bytes(size);
    pool_t *const pool = pool_for(bytes, caps);
    const bool is_fallback = bytes == fallback_bytes && pool == &internal;
    fallback_bytes = 0;
    if (is_fallback) { /* Trying the PSRAM first is no mistake. */
        gs_line_put(GS_LINE_SHORTAGE, "", 0);
        has_shortage = false;
    }
    if (!has_limits || bytes <= left_in(pool)) {
        return pool;
    }
    if (!has_shortage) {
        has_shortage = true;
        fallback_bytes = pool == &external && external.room_bytes == 0 ? bytes : 0;
        tell_shortage(size, pool);
    }
    return limits.refuses ? NULL : pool;
}

static void *remember(void *memory, size_t size, pool_t *pool)
{
    if (memory) {
        block_t **const list = &block_lists[(uintptr_t)memory % BLOCK_LISTS];
        block_t *const block = malloc(sizeof *block);
        if (!block) {
            gs_line_fail("has used up the memory of this PC");
        }
        *block = (block_t){*list, (uintptr_t)memory, block_bytes(size), pool};
        *list = block;
        pool->held_bytes += block->bytes;
    }
    return memory;
}

/* Return the link to the record of some memory, which is NULL if it has none. */
static block_t **link_to(const void *memory)
{
    block_t **link = &block_lists[(uintptr_t)memory % BLOCK_LISTS];
    while (*link && (*link)->address != (uintptr_t)memory) {
        link = &(*link)->next;
    }
    return link;
}

static void forget(block_t **link)
{
    block_t *const block = *link;
    if (block) {
        block->pool->held_bytes -= block->bytes;
        *link = block->next;
        free(block);
    }
}

/* --- ESP-IDF's functions ------------------------------------------------------------------------------------------ */

void heap_caps_free(void *memory)
{
    forget(link_to(memory));
    free(memory);
}

void *heap_caps_malloc(size_t size, uint32_t caps)
{
    pool_t *const pool = admit(size, caps);
    return pool ? remember(malloc(size), size, pool) : NULL;
}

void *heap_caps_calloc(size_t count, size_t size, uint32_t caps)
{
    const size_t total = size > 0 && count > SIZE_MAX / size ? SIZE_MAX : count * size;
    pool_t *const pool = admit(total, caps);
    return pool ? remember(calloc(count, size), total, pool) : NULL;
}

/* The old block does not count against the new one, as if it could always grow in place. */
void *heap_caps_realloc(void *memory, size_t size, uint32_t caps)
{
    if (size == 0) {
        heap_caps_free(memory);
        return NULL;
    }
    block_t **const link = link_to(memory);
    block_t *const old = *link;
    if (old) {
        old->pool->held_bytes -= old->bytes;
    }
    pool_t *const pool = admit(size, caps);
    if (old) {
        old->pool->held_bytes += old->bytes;
    }
    void *const moved = pool ? realloc(memory, size) : NULL;
    if (moved) {
        forget(link);
    }
    return remember(moved, size, pool);
}

#ifndef _WIN32 /* Its C library has no aligned blocks that `free` accepts. */
void *heap_caps_aligned_alloc(size_t alignment, size_t size, uint32_t caps)
{
    void *memory = NULL;
    pool_t *const pool = admit(size, caps);
    if (!pool || posix_memalign(&memory, alignment < sizeof memory ? sizeof memory : alignment, size) != 0) {
        return NULL;
    }
    return remember(memory, size, pool);
}
#endif

static uint32_t unmeasured(size_t bytes)
{
    static bool has_warned;
    if (!has_warned) {
        has_warned = true;
        ESP_LOGW("gossamer", "free heap and stack are not measured on the PC; use --on chip for the real figures");
    }
    return (uint32_t)bytes;
}

UBaseType_t uxTaskGetStackHighWaterMark(TaskHandle_t task)
{
    return unmeasured(gs_kernel_task(task)->stack_bytes);
}

static size_t free_inside(uint32_t caps)
{
    if (!has_limits) {
        return NOMINAL_FREE_BYTES;
    }
    return caps & MALLOC_CAP_SPIRAM ? 0 : left_in(&internal);
}

static size_t free_outside(uint32_t caps)
{
    return may_be_external(caps) ? left_in(&external) : 0;
}

size_t heap_caps_get_free_size(uint32_t caps)
{
    return unmeasured(free_inside(caps) + free_outside(caps));
}

size_t heap_caps_get_largest_free_block(uint32_t caps)
{
    const size_t bytes = free_inside(caps) > free_outside(caps) ? free_inside(caps) : free_outside(caps);
    return unmeasured(bytes < block_bytes(0) ? 0 : bytes / 4 * 4 - BLOCK_HEAD_BYTES);
}

/* --- the C library's functions ------------------------------------------------------------------------------------ */

static uint32_t default_caps(void)
{
    return limits.mallocs_external ? MALLOC_CAP_DEFAULT : MALLOC_CAP_DEFAULT | MALLOC_CAP_INTERNAL;
}

uint32_t esp_get_free_heap_size(void)
{
    return (uint32_t)heap_caps_get_free_size(default_caps());
}

/* The application has these declarations from <stdlib.h> and <string.h>. */
void *gs_app_malloc(size_t size);
void *gs_app_calloc(size_t count, size_t size);
void *gs_app_realloc(void *memory, size_t size);
void *gs_app_aligned_alloc(size_t alignment, size_t size);
char *gs_app_strdup(const char *text);
void gs_app_free(void *memory);

void *gs_app_malloc(size_t size)
{
    return heap_caps_malloc(size, default_caps());
}

void *gs_app_calloc(size_t count, size_t size)
{
    return heap_caps_calloc(count, size, default_caps());
}

void *gs_app_realloc(void *memory, size_t size)
{
    return heap_caps_realloc(memory, size, default_caps());
}

#ifndef _WIN32
void *gs_app_aligned_alloc(size_t alignment, size_t size)
{
    return heap_caps_aligned_alloc(alignment, size, default_caps());
}
#endif

char *gs_app_strdup(const char *text)
{
    char *const copy = gs_app_malloc(strlen(text) + 1);
    return copy ? strcpy(copy, text) : NULL;
}

void gs_app_free(void *memory)
{
    heap_caps_free(memory);
}
