#include "gs_kernel.h"

#include <stdlib.h>
#include <string.h>

/* FreeRTOS asserts these conditions, so a board would crash. */
static void require(bool holds, const char *otherwise)
{
    if (!holds) {
        gs_turn_fail(otherwise);
    }
}

/* --- tasks -------------------------------------------------------------------------------------------------------- */

TaskHandle_t gs_kernel_task(TaskHandle_t task)
{
    require(!task || gs_turns_find(task), "uses a task that has been deleted; forget its handle when it ends");
    return task ? task : xTaskGetCurrentTaskHandle();
}

char *pcTaskGetName(TaskHandle_t task)
{
    return gs_kernel_task(task)->name;
}

BaseType_t xPortGetCoreID(void)
{
    return gs_turn_own()->core == 1;
}

void vPortEnterCritical(portMUX_TYPE *lock)
{
    (void)lock;
    ++gs_kernel_task(NULL)->critical_depth;
}

void vPortExitCritical(portMUX_TYPE *lock)
{
    (void)lock;
    require(gs_kernel_task(NULL)->critical_depth-- > 0, "leaves a critical section that it has not entered");
}

void vTaskSuspendAll(void)
{
    ++gs_kernel_task(NULL)->suspended_depth;
}

BaseType_t gs_kernel_xTaskResumeAll(void)
{
    require(gs_kernel_task(NULL)->suspended_depth-- > 0, "calls xTaskResumeAll without vTaskSuspendAll");
    return pdFALSE;
}

/* --- notifications ------------------------------------------------------------------------------------------------ */

static TaskHandle_t notified_task(TaskHandle_t task, UBaseType_t index)
{
    require(index == 0, "uses a notification index other than 0, which the PC lacks; run it with --on chip");
    return gs_kernel_task(task);
}

BaseType_t gs_kernel_xTaskGenericNotify(TaskHandle_t task, UBaseType_t index, uint32_t value, eNotifyAction action,
                                        uint32_t *previous)
{
    require(task, "notifies a task whose handle is NULL; create that task first");
    task = notified_task(task, index);
    if (previous) {
        *previous = task->notification;
    }
    if (action == eSetValueWithoutOverwrite && task->is_notified) {
        return pdFAIL;
    }
    if (action == eSetBits) {
        task->notification |= value;
    } else if (action == eIncrement) {
        ++task->notification;
    } else if (action != eNoAction) {
        task->notification = value;
    }
    task->is_notified = true;
    return pdPASS;
}

BaseType_t xTaskGenericNotifyStateClear(TaskHandle_t task, UBaseType_t index)
{
    task = notified_task(task, index);
    const bool was_notified = task->is_notified;
    task->is_notified = false;
    return was_notified;
}

uint32_t ulTaskGenericNotifyValueClear(TaskHandle_t task, UBaseType_t index, uint32_t bits)
{
    task = notified_task(task, index);
    const uint32_t before = task->notification;
    task->notification &= ~bits;
    return before;
}

BaseType_t gs_kernel_xTaskGenericNotifyWait(UBaseType_t index, uint32_t clear_on_entry, uint32_t clear_on_exit,
                                            uint32_t *value, TickType_t ticks)
{
    const BaseType_t was_notified = xTaskGenericNotifyStateClear(NULL, index);
    const uint32_t before = ulTaskGenericNotifyValueClear(NULL, index, was_notified ? clear_on_exit : clear_on_entry);
    (void)ticks;
    if (value) {
        *value = was_notified ? before : before & ~clear_on_entry;
    }
    return was_notified;
}

uint32_t gs_kernel_ulTaskGenericNotifyTake(UBaseType_t index, BaseType_t clears, TickType_t ticks)
{
    const TaskHandle_t task = notified_task(NULL, index);
    const uint32_t count = task->notification;
    (void)ticks;
    task->notification = clears || count == 0 ? 0 : count - 1;
    task->is_notified = false;
    return count;
}

/* --- queues; a semaphore is a queue of empty items ---------------------------------------------------------------- */

struct QueueDefinition {
    UBaseType_t length;
    UBaseType_t first;
    UBaseType_t count;
    size_t item_bytes;
    QueueSetHandle_t set;
    bool is_mutex;
    TaskHandle_t holder;
    UBaseType_t recursions;
    uint8_t items[];
};

static QueueHandle_t checked_queue(QueueHandle_t queue)
{
    require(queue, "uses a queue or semaphore that is NULL; create it before the tasks and handlers that use it");
    return queue;
}

QueueHandle_t xQueueGenericCreate(UBaseType_t length, UBaseType_t item_bytes, uint8_t type)
{
    require(length > 0, "creates a queue or semaphore of length 0; give at least 1");
    const QueueHandle_t queue = calloc(1, sizeof *queue + (size_t)length * item_bytes);
    if (queue) {
        queue->length = length;
        queue->item_bytes = item_bytes;
        queue->is_mutex = type == queueQUEUE_TYPE_MUTEX;
        queue->count = queue->is_mutex ? 1 : 0;
    }
    return queue;
}

QueueHandle_t xQueueCreateCountingSemaphore(UBaseType_t most, UBaseType_t count)
{
    require(count <= most, "creates a semaphore whose count exceeds its maximum; give the maximum first");
    const QueueHandle_t semaphore = xQueueCreate(most, 0);
    if (semaphore) {
        semaphore->count = count;
    }
    return semaphore;
}

void vQueueDelete(QueueHandle_t queue)
{
    free(checked_queue(queue));
}

UBaseType_t uxQueueMessagesWaiting(QueueHandle_t queue)
{
    return checked_queue(queue)->count;
}

UBaseType_t uxQueueSpacesAvailable(QueueHandle_t queue)
{
    const UBaseType_t count = uxQueueMessagesWaiting(queue);
    return queue->length - count;
}

TaskHandle_t xQueueGetMutexHolder(QueueHandle_t mutex)
{
    return checked_queue(mutex)->holder;
}

BaseType_t gs_kernel_xQueueGenericReset(QueueHandle_t queue, BaseType_t is_new)
{
    (void)is_new;
    checked_queue(queue)->count = 0;
    return pdPASS;
}

BaseType_t gs_kernel_xQueueGenericSend(QueueHandle_t queue, const void *item, TickType_t ticks, BaseType_t position)
{
    const bool is_full = uxQueueSpacesAvailable(queue) == 0;
    if (position == queueOVERWRITE) {
        require(queue->length == 1, "overwrites a queue of several items; give it the length 1");
        queue->count = 0;
    } else if (is_full) {
        return errQUEUE_FULL;
    }
    require(!queue->holder || queue->holder == xTaskGetCurrentTaskHandle(),
            "gives a mutex that another task holds; signal between tasks with a binary semaphore");
    queue->holder = NULL;
    UBaseType_t place = (queue->first + queue->count++) % queue->length;
    if (position == queueSEND_TO_FRONT) {
        queue->first = (queue->first + queue->length - 1) % queue->length;
        place = queue->first;
    }
    if (queue->item_bytes > 0) {
        memcpy(queue->items + place * queue->item_bytes, item, queue->item_bytes);
    }
    if (queue->set && !is_full) {
        require(gs_kernel_xQueueGenericSend(queue->set, &queue, ticks, queueSEND_TO_BACK),
                "overfills a queue set; make it as long as all its members together");
    }
    return pdPASS;
}

BaseType_t gs_kernel_xQueuePeek(QueueHandle_t queue, void *item, TickType_t ticks)
{
    (void)ticks;
    if (uxQueueMessagesWaiting(queue) == 0) {
        return errQUEUE_EMPTY;
    }
    if (queue->item_bytes > 0) {
        require(item, "reads a queue into NULL, or takes it as a semaphore; pass a buffer to xQueueReceive");
        memcpy(item, queue->items + queue->first * queue->item_bytes, queue->item_bytes);
    }
    return pdPASS;
}

BaseType_t gs_kernel_xQueueReceive(QueueHandle_t queue, void *item, TickType_t ticks)
{
    if (!gs_kernel_xQueuePeek(queue, item, ticks)) {
        return errQUEUE_EMPTY;
    }
    queue->first = (queue->first + 1) % queue->length;
    --queue->count;
    queue->holder = queue->is_mutex ? xTaskGetCurrentTaskHandle() : NULL;
    return pdPASS;
}

BaseType_t gs_kernel_xQueueSemaphoreTake(QueueHandle_t semaphore, TickType_t ticks)
{
    return gs_kernel_xQueueReceive(semaphore, NULL, ticks);
}

BaseType_t gs_kernel_xQueueTakeMutexRecursive(QueueHandle_t mutex, TickType_t ticks)
{
    if (xQueueGetMutexHolder(mutex) != xTaskGetCurrentTaskHandle() && !gs_kernel_xQueueSemaphoreTake(mutex, ticks)) {
        return pdFAIL;
    }
    ++mutex->recursions;
    return pdPASS;
}

BaseType_t gs_kernel_xQueueGiveMutexRecursive(QueueHandle_t mutex)
{
    if (xQueueGetMutexHolder(mutex) != xTaskGetCurrentTaskHandle()) {
        return pdFAIL;
    }
    return --mutex->recursions > 0 || gs_kernel_xQueueGenericSend(mutex, NULL, 0, queueSEND_TO_BACK);
}

static BaseType_t move_member(QueueSetMemberHandle_t member, QueueSetHandle_t from, QueueSetHandle_t to)
{
    if (uxQueueMessagesWaiting(member) > 0 || member->set != from) {
        return pdFAIL;
    }
    member->set = to;
    return pdPASS;
}

BaseType_t xQueueAddToSet(QueueSetMemberHandle_t member, QueueSetHandle_t set)
{
    return move_member(member, NULL, set);
}

BaseType_t xQueueRemoveFromSet(QueueSetMemberHandle_t member, QueueSetHandle_t set)
{
    return move_member(member, set, NULL);
}

/* --- calls from interrupts ---------------------------------------------------------------------------------------- */

/* The next task is chosen after every handler, so a handler never needs to ask for a switch: `has_woken` stays as it is. */

BaseType_t xQueueGenericSendFromISR(QueueHandle_t queue, const void *item, BaseType_t *has_woken, BaseType_t position)
{
    (void)has_woken;
    return gs_kernel_xQueueGenericSend(queue, item, 0, position);
}

BaseType_t xQueueReceiveFromISR(QueueHandle_t queue, void *item, BaseType_t *has_woken)
{
    (void)has_woken;
    return gs_kernel_xQueueReceive(queue, item, 0);
}

BaseType_t xTaskGenericNotifyFromISR(TaskHandle_t task, UBaseType_t index, uint32_t value, eNotifyAction action,
                                     uint32_t *previous, BaseType_t *has_woken)
{
    (void)has_woken;
    return gs_kernel_xTaskGenericNotify(task, index, value, action, previous);
}

/* --- event groups ------------------------------------------------------------------------------------------------- */

struct EventGroupDef_t {
    EventBits_t bits;
};

EventGroupHandle_t xEventGroupCreate(void)
{
    return calloc(1, sizeof(struct EventGroupDef_t));
}

void gs_kernel_vEventGroupDelete(EventGroupHandle_t group)
{
    free(group);
}

EventBits_t xEventGroupClearBits(EventGroupHandle_t group, EventBits_t bits)
{
    require(group, "uses an event group that is NULL; create it before the tasks and handlers that use it");
    require(bits >> 24 == 0, "changes a reserved event bit; use bits 0 to 23");
    const EventBits_t before = group->bits;
    group->bits &= ~bits;
    return before;
}

void vEventGroupClearBitsCallback(void *group, uint32_t bits)
{
    (void)xEventGroupClearBits(group, bits);
}

EventBits_t gs_kernel_xEventGroupSetBits(EventGroupHandle_t group, EventBits_t bits)
{
    group->bits = xEventGroupClearBits(group, bits) | bits;
    return group->bits;
}
