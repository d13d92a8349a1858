/* What the chip needs besides port/pc/rtos: the C library's sleeps, and the calls in which the firmware differs from an
   application. It keeps the fleet's time through a power cut, and its tasks are unranked, both as on the PC. */
#include "gs_waits.h"

#include <unistd.h>

#include "gs_clock.h"
#include "rtos/gs_rtos.h"

int __real_usleep(useconds_t us);
__typeof__(xQueueSemaphoreTake) gs_virtual_xQueueSemaphoreTake;

static bool skips_wait;

IRAM_ATTR uint32_t __wrap_esp_log_timestamp(void)
{
    return (uint32_t)(gs_rtos_uptime_us(gs_clock_now_us()) / 1000);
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

IRAM_ATTR int64_t gs_firmware_esp_timer_get_time(void)
{
    gs_clock_poll();
    return (int64_t)gs_clock_now_us();
}

BaseType_t gs_firmware_xTaskCreatePinnedToCore(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg,
                                               UBaseType_t priority, TaskHandle_t *task, BaseType_t core)
{
    const TaskHandle_t started = gs_clock_start(run, name, stack_bytes, arg, priority, core, NULL, NULL);
    if (task && started) {
        *task = started;
    }
    return started ? pdPASS : errCOULD_NOT_ALLOCATE_REQUIRED_MEMORY;
}

void gs_waits_skip_semaphores(bool skips)
{
    skips_wait = skips;
}

BaseType_t gs_firmware_xQueueSemaphoreTake(QueueHandle_t semaphore, TickType_t ticks)
{
    return gs_virtual_xQueueSemaphoreTake(semaphore, skips_wait ? 0 : ticks);
}
