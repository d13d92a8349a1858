#include "gs_margins.h"

#include <stdio.h>
#include <string.h>

#include "esp_cpu.h"
#include "esp_heap_caps.h"
#include "gs_clock.h"
#include "gs_host.h"

#define LEAST_STACK_BYTES 512u /* An interrupt saves about half as much on the stack of the task that it meets. */
#define LEAST_HEAP_BYTES 16384u
#define INTERNAL (MALLOC_CAP_INTERNAL | MALLOC_CAP_8BIT)
#define TEXT_BYTES 128

typedef struct {
    TaskHandle_t handle; /* NULL: the place is free. */
    uint32_t stack_bytes;
    uint32_t told_bytes;
    uint32_t feeding_bytes; /* The least that was free when it called gossamer_feed; UINT32_MAX if it never did. */
} watched_t;

static watched_t watched[GS_CLOCK_TASKS];
static const watched_t *player;
static char heap_taker[configMAX_TASK_NAME_LEN]; /* The task in whose turn the heap ran low. */

/* The smallest margin of a stack. It outlasts its task. */
static struct {
    char name[configMAX_TASK_NAME_LEN];
    uint32_t free_bytes;
    uint32_t stack_bytes;
} least = {.free_bytes = UINT32_MAX};

static watched_t *find(TaskHandle_t handle)
{
    for (watched_t *task = watched; task < watched + GS_CLOCK_TASKS; ++task) {
        if (task->handle == handle) {
            return task;
        }
    }
    return NULL;
}

static void tell(const char *name, uint32_t free_bytes)
{
    uint8_t data[sizeof free_bytes + configMAX_TASK_NAME_LEN];
    gs_store_u32(data, free_bytes);
    memcpy(data + sizeof free_bytes, name, strlen(name));
    gs_line_put(GS_LINE_MARGIN, data, sizeof free_bytes + strlen(name));
}

static void measure(watched_t *task)
{
    uint32_t free_bytes = uxTaskGetStackHighWaterMark(task->handle);
    if (player && task->feeding_bytes != UINT32_MAX) {
        const uint32_t used_bytes = player->stack_bytes - uxTaskGetStackHighWaterMark(player->handle);
        const uint32_t left_bytes = task->feeding_bytes > used_bytes ? task->feeding_bytes - used_bytes : 0;
        free_bytes = left_bytes < free_bytes ? left_bytes : free_bytes;
    }
    if (task == player || free_bytes >= task->told_bytes) {
        return;
    }
    task->told_bytes = free_bytes;
    tell(pcTaskGetName(task->handle), free_bytes);
    if (free_bytes < least.free_bytes) {
        strlcpy(least.name, pcTaskGetName(task->handle), sizeof least.name);
        least.free_bytes = free_bytes;
        least.stack_bytes = task->stack_bytes;
    }
}

void gs_margins_add(TaskHandle_t task, uint32_t stack_bytes)
{
    *find(NULL) = (watched_t){task, stack_bytes, UINT32_MAX, UINT32_MAX};
}

void gs_margins_remove(TaskHandle_t handle)
{
    watched_t *const task = find(handle);
    gs_margins_end_turn(handle);
    measure(task);
    task->handle = NULL;
}

void gs_margins_end_turn(TaskHandle_t task)
{
    if (!heap_taker[0] && heap_caps_get_minimum_free_size(INTERNAL) < LEAST_HEAP_BYTES) {
        strlcpy(heap_taker, pcTaskGetName(task), sizeof heap_taker);
    }
}

void gs_margins_note_feeder(void)
{
    watched_t *const task = find(xTaskGetCurrentTaskHandle());
    const uint32_t free_bytes = (uint32_t)((uint8_t *)esp_cpu_get_sp() - pxTaskGetStackStart(NULL));
    if (task && free_bytes < task->feeding_bytes) {
        task->feeding_bytes = free_bytes;
    }
}

void gs_margins_note_player(void)
{
    player = find(xTaskGetCurrentTaskHandle());
}

void gs_margins_check(void)
{
    static uint32_t told_bytes = UINT32_MAX;
    static char text[TEXT_BYTES];
    const uint32_t heap_bytes = heap_caps_get_minimum_free_size(INTERNAL);
    for (watched_t *task = watched; task < watched + GS_CLOCK_TASKS; ++task) {
        if (task->handle) {
            measure(task);
        }
    }
    if (heap_bytes < told_bytes) {
        told_bytes = heap_bytes;
        tell("", heap_bytes);
    }
    if (least.free_bytes < LEAST_STACK_BYTES) {
        snprintf(text, sizeof text,
                 "has nearly used up its stack of %u bytes: %u were left, and %u must be; enlarge it",
                 (unsigned)least.stack_bytes, (unsigned)least.free_bytes, LEAST_STACK_BYTES);
        gs_host_fail(least.name, text);
    }
    if (heap_bytes < LEAST_HEAP_BYTES) {
        snprintf(
            text, sizeof text,
            "has nearly used up the internal heap: %u bytes were left, and %u must be; look for a leak, or use PSRAM",
            (unsigned)heap_bytes, LEAST_HEAP_BYTES);
        gs_host_fail(heap_taker[0] ? heap_taker : "main", text);
    }
}
