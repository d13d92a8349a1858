/* FreeRTOS's tasks, queues, event groups and notifications, by threads. */
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "esp_timer.h"
#include "freertos/FreeRTOS.h"
#include "freertos/event_groups.h"
#include "freertos/queue.h"
#include "freertos/semphr.h"
#include "freertos/task.h"
#include "stub.h"

#define NS_A_TICK (1000000000ull / CONFIG_FREERTOS_HZ)

struct timespec stub_after(uint32_t ticks)
{
    struct timespec when;
    clock_gettime(CLOCK_REALTIME, &when);
    const uint64_t ns = (uint64_t)when.tv_nsec + ticks * NS_A_TICK;
    when.tv_sec += (time_t)(ns / 1000000000ull);
    when.tv_nsec = (long)(ns % 1000000000ull);
    return when;
}

/* Wait for a signal; false: the time is over. */
static bool await(pthread_cond_t *change, pthread_mutex_t *lock, TickType_t ticks, const struct timespec *end)
{
    if (ticks == portMAX_DELAY) {
        pthread_cond_wait(change, lock);
        return true;
    }
    return pthread_cond_timedwait(change, lock, end) == 0;
}

/* --- tasks ------------------------------------------------------------------------------------------------------ */

struct tskTaskControlBlock {
    TaskFunction_t code;
    void *parameters;
    pthread_mutex_t lock;
    pthread_cond_t change;
    uint32_t notified;
};

static _Thread_local TaskHandle_t current;

static void *begin(void *task)
{
    current = task;
    current->code(current->parameters);
    abort(); /* FreeRTOS's tasks do not return */
}

BaseType_t xTaskCreatePinnedToCore(TaskFunction_t pxTaskCode, const char *const pcName, const uint32_t usStackDepth,
                                   void *const pvParameters, UBaseType_t uxPriority, TaskHandle_t *const pxCreatedTask,
                                   const BaseType_t xCoreID)
{
    pthread_t thread;
    TaskHandle_t task = calloc(1, sizeof *task);
    (void)pcName;
    (void)usStackDepth;
    (void)uxPriority;
    (void)xCoreID;
    if (!task) {
        return pdFALSE;
    }
    task->code = pxTaskCode;
    task->parameters = pvParameters;
    pthread_mutex_init(&task->lock, NULL);
    pthread_cond_init(&task->change, NULL);
    if (pxCreatedTask) {
        *pxCreatedTask = task;
    }
    return pthread_create(&thread, NULL, begin, task) == 0 && pthread_detach(thread) == 0 ? pdPASS : pdFALSE;
}

void vTaskDelete(TaskHandle_t xTaskToDelete)
{
    if (!xTaskToDelete) {
        pthread_exit(NULL);
    }
}

void vTaskDelay(const TickType_t xTicksToDelay)
{
    const struct timespec end = stub_after(xTicksToDelay);
    clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &end, NULL);
}

TickType_t xTaskGetTickCount(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (TickType_t)((uint64_t)now.tv_sec * CONFIG_FREERTOS_HZ + (uint64_t)now.tv_nsec / NS_A_TICK);
}

TaskHandle_t xTaskGetCurrentTaskHandle(void)
{
    return current;
}

BaseType_t xTaskGenericNotify(TaskHandle_t xTaskToNotify, UBaseType_t index, uint32_t value, eNotifyAction action,
                              uint32_t *previous)
{
    assert(index == 0 && value == 0 && action == eIncrement && !previous);
    pthread_mutex_lock(&xTaskToNotify->lock);
    ++xTaskToNotify->notified;
    pthread_cond_signal(&xTaskToNotify->change);
    pthread_mutex_unlock(&xTaskToNotify->lock);
    return pdPASS;
}

uint32_t ulTaskGenericNotifyTake(UBaseType_t index, BaseType_t xClearCountOnExit, TickType_t xTicksToWait)
{
    assert(index == 0);
    const struct timespec end = stub_after(xTicksToWait == portMAX_DELAY ? 0 : xTicksToWait);
    pthread_mutex_lock(&current->lock);
    while (!current->notified && await(&current->change, &current->lock, xTicksToWait, &end)) {
    }
    const uint32_t notified = current->notified;
    current->notified = xClearCountOnExit || !notified ? 0 : notified - 1;
    pthread_mutex_unlock(&current->lock);
    return notified;
}

/* --- queues ----------------------------------------------------------------------------------------------------- */

struct QueueDefinition {
    pthread_mutex_t lock;
    pthread_cond_t change;
    size_t item_bytes;
    size_t places;
    size_t first;
    size_t count;
    uint8_t *items;
};

QueueHandle_t xQueueGenericCreate(UBaseType_t uxQueueLength, UBaseType_t uxItemSize, uint8_t type)
{
    QueueHandle_t queue = calloc(1, sizeof *queue);
    if (!queue) {
        return NULL;
    }
    pthread_mutex_init(&queue->lock, NULL);
    pthread_cond_init(&queue->change, NULL);
    queue->item_bytes = uxItemSize;
    queue->places = uxQueueLength;
    queue->count = type == queueQUEUE_TYPE_MUTEX ? 1 : 0;
    queue->items = calloc(uxQueueLength, uxItemSize);
    return queue;
}

BaseType_t xQueueGenericSend(QueueHandle_t xQueue, const void *const pvItemToQueue, TickType_t xTicksToWait,
                             BaseType_t position)
{
    assert(position == queueSEND_TO_BACK || (position == queueOVERWRITE && xQueue->places == 1));
    const struct timespec end = stub_after(xTicksToWait == portMAX_DELAY ? 0 : xTicksToWait);
    pthread_mutex_lock(&xQueue->lock);
    if (position == queueOVERWRITE) {
        xQueue->count = 0;
    }
    while (xQueue->count == xQueue->places && await(&xQueue->change, &xQueue->lock, xTicksToWait, &end)) {
    }
    const bool has_room = xQueue->count < xQueue->places;
    if (has_room) {
        const size_t place = (xQueue->first + xQueue->count++) % xQueue->places;
        if (xQueue->item_bytes > 0) {
            memcpy(xQueue->items + place * xQueue->item_bytes, pvItemToQueue, xQueue->item_bytes);
        }
        pthread_cond_broadcast(&xQueue->change);
    }
    pthread_mutex_unlock(&xQueue->lock);
    return has_room ? pdTRUE : pdFALSE;
}

BaseType_t xQueueReceive(QueueHandle_t xQueue, void *const pvBuffer, TickType_t xTicksToWait)
{
    const struct timespec end = stub_after(xTicksToWait == portMAX_DELAY ? 0 : xTicksToWait);
    pthread_mutex_lock(&xQueue->lock);
    while (!xQueue->count && await(&xQueue->change, &xQueue->lock, xTicksToWait, &end)) {
    }
    const bool has_one = xQueue->count > 0;
    if (has_one) {
        if (xQueue->item_bytes > 0) {
            memcpy(pvBuffer, xQueue->items + xQueue->first * xQueue->item_bytes, xQueue->item_bytes);
        }
        xQueue->first = (xQueue->first + 1) % xQueue->places;
        --xQueue->count;
        pthread_cond_broadcast(&xQueue->change);
    }
    pthread_mutex_unlock(&xQueue->lock);
    return has_one ? pdTRUE : pdFALSE;
}

BaseType_t xQueueSemaphoreTake(SemaphoreHandle_t semaphore, TickType_t ticks)
{
    uint8_t nothing;
    return xQueueReceive(semaphore, &nothing, ticks);
}

/* --- event groups ----------------------------------------------------------------------------------------------- */

struct EventGroupDef_t {
    pthread_mutex_t lock;
    pthread_cond_t change;
    EventBits_t bits;
};

EventGroupHandle_t xEventGroupCreate(void)
{
    EventGroupHandle_t group = calloc(1, sizeof *group);
    pthread_mutex_init(&group->lock, NULL);
    pthread_cond_init(&group->change, NULL);
    return group;
}

EventBits_t xEventGroupSetBits(EventGroupHandle_t xEventGroup, const EventBits_t uxBitsToSet)
{
    pthread_mutex_lock(&xEventGroup->lock);
    const EventBits_t bits = xEventGroup->bits |= uxBitsToSet;
    pthread_cond_broadcast(&xEventGroup->change);
    pthread_mutex_unlock(&xEventGroup->lock);
    return bits;
}

EventBits_t xEventGroupWaitBits(EventGroupHandle_t xEventGroup, const EventBits_t uxBitsToWaitFor,
                                const BaseType_t xClearOnExit, const BaseType_t xWaitForAllBits,
                                TickType_t xTicksToWait)
{
    const struct timespec end = stub_after(xTicksToWait == portMAX_DELAY ? 0 : xTicksToWait);
    (void)xWaitForAllBits; /* of one bit */
    pthread_mutex_lock(&xEventGroup->lock);
    while (!(xEventGroup->bits & uxBitsToWaitFor) &&
           await(&xEventGroup->change, &xEventGroup->lock, xTicksToWait, &end)) {
    }
    const EventBits_t bits = xEventGroup->bits;
    if (xClearOnExit) {
        xEventGroup->bits &= ~uxBitsToWaitFor;
    }
    pthread_mutex_unlock(&xEventGroup->lock);
    return bits;
}

static _Atomic int64_t spent_ns;

void stub_spend_ns(int64_t time_ns)
{
    spent_ns += time_ns;
}

int64_t esp_timer_get_time(void)
{
    if (getenv("STUB_OWN_CLOCK")) {
        return spent_ns / 1000;
    }
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}
