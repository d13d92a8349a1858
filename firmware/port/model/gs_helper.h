/* Runs one half of a layer in a task on the other core. The task is created at the first invocation and takes the
   caller's priority. Where it cannot be created, or another invocation is using it, the caller computes both halves. */
#ifndef ESP_PLATFORM
#error "--cores 2 needs ESP-IDF's FreeRTOS to run the second core: without an operating system, export with --cores 1"
#endif
#include "sdkconfig.h"
#ifdef CONFIG_FREERTOS_UNICORE
#error "--cores 2 needs both cores: turn CONFIG_FREERTOS_UNICORE off, or export with --cores 1"
#endif

#include <stdbool.h>

#include "freertos/FreeRTOS.h"
#include "freertos/semphr.h"
#include "freertos/task.h"

#define GS_HELPER_STACK_BYTES 3072

typedef void gs_half_fn(const int8_t *in, int8_t *out, int8_t *scratch);

/* The semaphores order all accesses to the job and to the memory that it points to. */
typedef struct {
    bool is_taken;
    TaskHandle_t task;
    SemaphoreHandle_t started, finished;
    StaticSemaphore_t started_memory, finished_memory;
    gs_half_fn *half;
    const int8_t *in;
    int8_t *out, *scratch;
} gs_helper_t;

/* One for each core, as ESP-IDF binds a task that uses the vector unit to its core. */
static gs_helper_t gs_helpers[2];
static portMUX_TYPE gs_helper_lock = portMUX_INITIALIZER_UNLOCKED;

static void gs_helper_run(void *argument)
{
    gs_helper_t *helper = argument;
    for (;;) {
        if (xSemaphoreTake(helper->started, portMAX_DELAY) == pdTRUE) {
            helper->half(helper->in, helper->out, helper->scratch);
            (void)xSemaphoreGive(helper->finished);
        }
    }
}

/* Returns whether it was taken before. */
static bool gs_helper_mark(gs_helper_t *helper, bool is_taken)
{
    portENTER_CRITICAL(&gs_helper_lock);
    const bool was_taken = helper->is_taken;
    helper->is_taken = is_taken;
    portEXIT_CRITICAL(&gs_helper_lock);
    return was_taken;
}

__attribute__((noinline)) static void gs_helper_release(gs_helper_t *helper)
{
    if (helper != NULL) {
        (void)gs_helper_mark(helper, false);
    }
}

/* Returns NULL if the other core's helper cannot be had. */
__attribute__((noinline)) static gs_helper_t *gs_helper_take(void)
{
    const BaseType_t core = xPortGetCoreID() == 0 ? 1 : 0;
    const UBaseType_t priority = uxTaskPriorityGet(NULL);
    gs_helper_t *helper = &gs_helpers[core];
    if (gs_helper_mark(helper, true)) {
        return NULL;
    }
    if (helper->started == NULL) {
        helper->started = xSemaphoreCreateBinaryStatic(&helper->started_memory);
        helper->finished = xSemaphoreCreateBinaryStatic(&helper->finished_memory);
    }
    if (helper->task == NULL && xTaskCreatePinnedToCore(gs_helper_run, "gs_helper", GS_HELPER_STACK_BYTES, helper,
                                                        priority, &helper->task, core) != pdPASS) {
        helper->task = NULL;
        gs_helper_release(helper);
        return NULL;
    }
    vTaskPrioritySet(helper->task, priority);
    return helper;
}

__attribute__((noinline)) static void gs_helper_start(gs_helper_t *helper, gs_half_fn *half, const int8_t *in,
                                                      int8_t *out, int8_t *scratch)
{
    if (helper == NULL) {
        half(in, out, scratch);
        return;
    }
    helper->half = half;
    helper->in = in;
    helper->out = out;
    helper->scratch = scratch;
    (void)xSemaphoreGive(helper->started);
}

__attribute__((noinline)) static void gs_helper_wait(gs_helper_t *helper)
{
    while (helper != NULL && xSemaphoreTake(helper->finished, portMAX_DELAY) != pdTRUE) {
    }
}
