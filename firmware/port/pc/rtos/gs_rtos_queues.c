/* Waiting for queues, and for semaphores and mutexes, which FreeRTOS builds from queues. */
#include "gs_rtos.h"

static bool has_item(void *queue)
{
    return uxQueueMessagesWaiting(queue) > 0;
}

static bool has_room(void *queue)
{
    return uxQueueSpacesAvailable(queue) > 0;
}

static TickType_t await_item(QueueHandle_t queue, TickType_t ticks)
{
    return gs_rtos_await((gs_wait_t){.is_done = has_item, .ctx = queue}, ticks);
}

static TickType_t await_semaphore(QueueHandle_t semaphore, TickType_t ticks)
{
    return gs_rtos_await((gs_wait_t){.is_done = has_item, .ctx = semaphore, .mutex = semaphore}, ticks);
}

static BaseType_t after_preemption(BaseType_t result)
{
    gs_rtos_preempt();
    return result;
}

BaseType_t GS_VIRTUAL(xQueueGenericSend)(QueueHandle_t queue, const void *item, TickType_t ticks, BaseType_t position)
{
    if (position != queueOVERWRITE) {
        ticks = gs_rtos_await((gs_wait_t){.is_done = has_room, .ctx = queue}, ticks);
    }
    return after_preemption(GS_REAL(xQueueGenericSend)(queue, item, ticks, position));
}

BaseType_t GS_VIRTUAL(xQueueReceive)(QueueHandle_t queue, void *item, TickType_t ticks)
{
    return after_preemption(GS_REAL(xQueueReceive)(queue, item, await_item(queue, ticks)));
}

BaseType_t GS_VIRTUAL(xQueuePeek)(QueueHandle_t queue, void *item, TickType_t ticks)
{
    return GS_REAL(xQueuePeek)(queue, item, await_item(queue, ticks));
}

BaseType_t GS_VIRTUAL(xQueueGenericReset)(QueueHandle_t queue, BaseType_t is_new)
{
    return after_preemption(GS_REAL(xQueueGenericReset)(queue, is_new));
}

/* A set is a queue of the members that have received something. */
QueueSetMemberHandle_t GS_VIRTUAL(xQueueSelectFromSet)(QueueSetHandle_t set, TickType_t ticks)
{
    QueueSetMemberHandle_t member = NULL;
    (void)GS_VIRTUAL(xQueueReceive)(set, &member, ticks);
    return member;
}

BaseType_t GS_VIRTUAL(xQueueSemaphoreTake)(QueueHandle_t semaphore, TickType_t ticks)
{
    return GS_REAL(xQueueSemaphoreTake)(semaphore, await_semaphore(semaphore, ticks));
}

BaseType_t GS_VIRTUAL(xQueueTakeMutexRecursive)(QueueHandle_t mutex, TickType_t ticks)
{
    const bool holds = xQueueGetMutexHolder(mutex) == xTaskGetCurrentTaskHandle();
    return GS_REAL(xQueueTakeMutexRecursive)(mutex, holds ? 0 : await_semaphore(mutex, ticks));
}

BaseType_t GS_VIRTUAL(xQueueGiveMutexRecursive)(QueueHandle_t mutex)
{
    return after_preemption(GS_REAL(xQueueGiveMutexRecursive)(mutex));
}
