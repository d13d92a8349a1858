/* FreeRTOS for one task in virtual time, and a log that a test can search. The test defines on_tick, which stands for the other
   tasks: it runs after every tick that this task waits. */
#include <stdarg.h>
#include <string.h>

#include "../../check.h"
#include "esp_heap_caps.h"
#include "esp_log.h"
#include "esp_timer.h"
#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"
#include "freertos/task.h"

static void on_tick(void);

static int64_t clock_us;
static char logged[1024];

struct QueueDefinition {
    size_t item_bytes, places, count;
    uint8_t items[];
};

int64_t esp_timer_get_time(void)
{
    return clock_us;
}

TickType_t xTaskGetTickCount(void)
{
    return pdMS_TO_TICKS(clock_us / 1000);
}

void vTaskDelay(const TickType_t ticks)
{
    for (TickType_t i = 0; i < ticks; ++i) {
        clock_us += 1000 * portTICK_PERIOD_MS;
        on_tick();
    }
}

QueueHandle_t xQueueGenericCreate(UBaseType_t places, UBaseType_t item_bytes, uint8_t type)
{
    CHECK(type == queueQUEUE_TYPE_BASE);
    QueueHandle_t queue = malloc(sizeof *queue + places * item_bytes);
    *queue = (struct QueueDefinition){.item_bytes = item_bytes, .places = places};
    return queue;
}

BaseType_t xQueueGenericSend(QueueHandle_t queue, const void *const item, TickType_t ticks, BaseType_t position)
{
    CHECK(ticks == 0 && position == queueSEND_TO_BACK);
    if (queue->count == queue->places) {
        return pdFALSE;
    }
    memcpy(queue->items + queue->count++ * queue->item_bytes, item, queue->item_bytes);
    return pdTRUE;
}

BaseType_t xQueueReceive(QueueHandle_t queue, void *const item, TickType_t ticks)
{
    for (; queue->count == 0 && ticks > 0; --ticks) {
        vTaskDelay(1);
    }
    if (queue->count == 0) {
        return pdFALSE;
    }
    memcpy(item, queue->items, queue->item_bytes);
    memmove(queue->items, queue->items + queue->item_bytes, --queue->count * queue->item_bytes);
    return pdTRUE;
}

void *heap_caps_malloc(size_t bytes, uint32_t caps)
{
    (void)caps;
    return malloc(bytes);
}

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    const size_t at = strlen(logged);
    va_list values;
    (void)level;
    (void)tag;
    va_start(values, format);
    (void)vsnprintf(logged + at, sizeof logged - at, format, values);
    va_end(values);
}
