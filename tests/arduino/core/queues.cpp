// FreeRTOS's queues and semaphores in virtual time.
#include "parts.h"

struct QueueDefinition {
    size_t places;
    size_t item_bytes;
    size_t count;
    std::string items;
};

static bool has_item(void *queue)
{
    return static_cast<QueueHandle_t>(queue)->count > 0;
}

static bool has_place(void *queue)
{
    return static_cast<QueueHandle_t>(queue)->count < static_cast<QueueHandle_t>(queue)->places;
}

QueueHandle_t xQueueGenericCreate(UBaseType_t places, UBaseType_t item_bytes, uint8_t type)
{
    return new QueueDefinition{places, item_bytes, type == queueQUEUE_TYPE_MUTEX, {}};
}

BaseType_t xQueueGenericSend(QueueHandle_t queue, const void *item, TickType_t ticks, BaseType_t position)
{
    if (position == queueOVERWRITE) {
        queue->items.clear();
        queue->count = 0;
    }
    if (!has_place(queue) && !tasks::await(tasks::after(ticks), has_place, queue)) {
        return pdFALSE;
    }
    if (item) {
        queue->items.append(static_cast<const char *>(item), queue->item_bytes);
    }
    ++queue->count;
    return pdTRUE;
}

BaseType_t xQueueReceive(QueueHandle_t queue, void *item, TickType_t ticks)
{
    if (!has_item(queue) && !tasks::await(tasks::after(ticks), has_item, queue)) {
        return pdFALSE;
    }
    if (item) {
        queue->items.erase(0, queue->items.copy(static_cast<char *>(item), queue->item_bytes));
    }
    --queue->count;
    return pdTRUE;
}

BaseType_t xQueueSemaphoreTake(SemaphoreHandle_t semaphore, TickType_t ticks)
{
    return xQueueReceive(semaphore, nullptr, ticks);
}
