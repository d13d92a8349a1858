/* ESP-IDF's functions for time and tasks, in virtual time. A caller that takes no turns gets the real function. */
#include <unistd.h>

#include "esp_attr.h"
#include "freertos/FreeRTOS.h"
#include "freertos/event_groups.h"
#include "freertos/semphr.h"
#include "gs_clock.h"
#include "gs_waits.h"

#define TICK_US (1000000u / configTICK_RATE_HZ)

int __real_usleep(useconds_t us);

static bool skips_wait;

static uint64_t deadline_us(TickType_t ticks)
{
    return ticks == portMAX_DELAY ? GS_CLOCK_NEVER : gs_clock_now_us() + (uint64_t)ticks * TICK_US;
}

/* --- time --------------------------------------------------------------------------------------------------------- */

IRAM_ATTR int64_t gs_virtual_esp_timer_get_time(void)
{
    gs_clock_poll();
    return (int64_t)gs_clock_now_us();
}

TickType_t gs_virtual_xTaskGetTickCount(void)
{
    return (TickType_t)((uint64_t)gs_virtual_esp_timer_get_time() / TICK_US);
}

IRAM_ATTR uint32_t __wrap_esp_log_timestamp(void)
{
    return (uint32_t)(gs_clock_now_us() / 1000);
}

void gs_virtual_vTaskDelay(TickType_t ticks)
{
    if (gs_clock_has_caller()) {
        gs_clock_sleep_until_us(deadline_us(ticks));
    } else {
        vTaskDelay(ticks);
    }
}

BaseType_t gs_virtual_xTaskDelayUntil(TickType_t *last, TickType_t ticks)
{
    const TickType_t rest = *last + ticks - gs_virtual_xTaskGetTickCount();
    const bool waits = rest - 1 < ticks;
    *last += ticks;
    gs_virtual_vTaskDelay(waits ? rest : 0);
    return waits;
}

int __wrap_usleep(useconds_t us)
{
    if (!gs_clock_has_caller()) {
        return __real_usleep(us);
    }
    gs_clock_sleep_until_us(gs_clock_now_us() + us);
    return 0;
}

unsigned __wrap_sleep(unsigned seconds)
{
    gs_virtual_vTaskDelay(seconds * configTICK_RATE_HZ);
    return 0;
}

/* --- tasks -------------------------------------------------------------------------------------------------------- */

BaseType_t gs_virtual_xTaskCreatePinnedToCore(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg,
                                              UBaseType_t priority, TaskHandle_t *task, BaseType_t core)
{
    const TaskHandle_t started = gs_clock_start(run, name, stack_bytes, arg, priority, core, NULL, NULL);
    if (task && started) {
        *task = started;
    }
    return started ? pdPASS : errCOULD_NOT_ALLOCATE_REQUIRED_MEMORY;
}

TaskHandle_t gs_virtual_xTaskCreateStaticPinnedToCore(TaskFunction_t run, const char *name, uint32_t stack_bytes,
                                                      void *arg, UBaseType_t priority, StackType_t *stack,
                                                      StaticTask_t *control, BaseType_t core)
{
    return gs_clock_start(run, name, stack_bytes, arg, priority, core, stack, control);
}

void gs_virtual_vTaskDelete(TaskHandle_t task)
{
    gs_clock_end(task ? task : xTaskGetCurrentTaskHandle());
    vTaskDelete(task);
}

/* --- queues, semaphores, notifications and event groups ----------------------------------------------------------- */

static bool has_item(void *queue)
{
    return uxQueueMessagesWaiting(queue) > 0;
}

/* Return for how many of the emulator's ticks the real function is still to wait. */
static TickType_t await(bool (*is_done)(void *ctx), void *ctx, TickType_t ticks)
{
    if (ticks == 0 || !gs_clock_has_caller()) {
        return ticks;
    }
    (void)gs_clock_await(is_done, ctx, deadline_us(ticks));
    return 0;
}

BaseType_t gs_virtual_xQueueReceive(QueueHandle_t queue, void *item, TickType_t ticks)
{
    return xQueueReceive(queue, item, await(has_item, queue, ticks));
}

void gs_waits_skip_semaphores(bool skips)
{
    skips_wait = skips;
}

BaseType_t gs_virtual_xQueueSemaphoreTake(QueueHandle_t semaphore, TickType_t ticks)
{
    return xQueueSemaphoreTake(semaphore, skips_wait ? 0 : await(has_item, semaphore, ticks));
}

static bool is_notified(void *index)
{
    return ulTaskGenericNotifyValueClear(NULL, *(const UBaseType_t *)index, 0) != 0;
}

uint32_t gs_virtual_ulTaskGenericNotifyTake(UBaseType_t index, BaseType_t clears, TickType_t ticks)
{
    return ulTaskGenericNotifyTake(index, clears, await(is_notified, &index, ticks));
}

typedef struct {
    EventGroupHandle_t group;
    EventBits_t bits;
    bool needs_all;
} wanted_t;

static bool has_bits(void *ctx)
{
    const wanted_t *const wanted = ctx;
    const EventBits_t bits = xEventGroupGetBits(wanted->group) & wanted->bits;
    return wanted->needs_all ? bits == wanted->bits : bits != 0;
}

EventBits_t gs_virtual_xEventGroupWaitBits(EventGroupHandle_t group, EventBits_t bits, BaseType_t clears,
                                           BaseType_t needs_all, TickType_t ticks)
{
    wanted_t wanted = {group, bits, needs_all};
    return xEventGroupWaitBits(group, bits, clears, needs_all, await(has_bits, &wanted, ticks));
}
