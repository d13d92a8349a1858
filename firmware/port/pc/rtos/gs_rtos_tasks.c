/* Tasks: their creation, priorities, states and notifications. */
#include "gs_rtos.h"

static TaskHandle_t or_caller(TaskHandle_t task)
{
    return task ? task : xTaskGetCurrentTaskHandle();
}

/* On the chip, NULL means that the task is one of ESP-IDF's own. */
static gs_turn_t *turn_of(TaskHandle_t task)
{
    return GS_CHIP_OR(gs_turns_find(or_caller(task)), &gs_kernel_task(or_caller(task))->turn);
}

static void check_priority(UBaseType_t priority)
{
    if (priority >= configMAX_PRIORITIES) {
        gs_turn_fail("gives a task too high a priority; stay below configMAX_PRIORITIES, which is 25");
    }
}

static TaskHandle_t start_ranked(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg,
                                 UBaseType_t priority, BaseType_t core, StackType_t *stack, StaticTask_t *control)
{
    check_priority(priority);
    if (core != 0 && core != 1 && core != tskNO_AFFINITY) {
        gs_turn_fail("pins a task to a core that does not exist; give 0, 1 or tskNO_AFFINITY");
    }
    const TaskHandle_t task = gs_turn_start(run, name, stack_bytes, arg, priority, core, stack, control);
    if (task) {
        gs_turns_rank(turn_of(task), priority, core);
    }
    return task;
}

void gs_rtos_start_service(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg, UBaseType_t priority,
                           BaseType_t core)
{
    const TaskHandle_t task = start_ranked(run, name, stack_bytes, arg, 1, core, NULL, NULL);
    if (!task) {
        gs_turn_fail("finds the internal heap used up; look for a leak, or use PSRAM");
    }
    turn_of(task)->priority = priority; /* FreeRTOS itself would refuse that of the interrupts. */
}

BaseType_t GS_VIRTUAL(xTaskCreatePinnedToCore)(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg,
                                               UBaseType_t priority, TaskHandle_t *created, BaseType_t core)
{
    const TaskHandle_t task = start_ranked(run, name, stack_bytes, arg, priority, core, NULL, NULL);
    if (!task) {
        return errCOULD_NOT_ALLOCATE_REQUIRED_MEMORY;
    }
    if (created) {
        *created = task;
    }
    gs_rtos_preempt();
    return pdPASS;
}

TaskHandle_t GS_VIRTUAL(xTaskCreateStaticPinnedToCore)(TaskFunction_t run, const char *name, uint32_t stack_bytes,
                                                       void *arg, UBaseType_t priority, StackType_t *stack,
                                                       StaticTask_t *control, BaseType_t core)
{
    const TaskHandle_t task = start_ranked(run, name, stack_bytes, arg, priority, core, stack, control);
    gs_rtos_preempt();
    return task;
}

void GS_VIRTUAL(vTaskDelete)(TaskHandle_t task)
{
    gs_events_forget(or_caller(task));
    gs_turn_delete(or_caller(task));
}

UBaseType_t GS_VIRTUAL(uxTaskPriorityGet)(TaskHandle_t task)
{
    const gs_turn_t *const turn = turn_of(task);
    return turn ? gs_turns_priority(turn) : GS_CHIP_OR(uxTaskPriorityGet(task), 0);
}

void GS_VIRTUAL(vTaskPrioritySet)(TaskHandle_t task, UBaseType_t priority)
{
    gs_turn_t *const turn = turn_of(task);
    check_priority(priority);
    if (turn) {
        turn->priority = priority;
        gs_rtos_preempt();
    } else {
        GS_CHIP_OR(vTaskPrioritySet(task, priority), (void)0);
    }
}

void GS_VIRTUAL(vTaskSuspend)(TaskHandle_t task)
{
    gs_turn_t *const turn = turn_of(task);
    if (!turn) {
        GS_CHIP_OR(vTaskSuspend(task), (void)0);
        return;
    }
    turn->is_suspended = true;
    if (turn == gs_turn_own()) {
        gs_turn_wait((gs_wait_t){.due_us = GS_NEVER});
    }
}

static bool resume(gs_turn_t *turn)
{
    const bool was_suspended = turn->is_suspended;
    if (was_suspended && !turn->wait.is_done) { /* A suspension ends a delay, but not the wait for a queue. */
        turn->wait.due_us = gs_turn_now_us();
    }
    turn->is_suspended = false;
    gs_rtos_preempt();
    return was_suspended;
}

void GS_VIRTUAL(vTaskResume)(TaskHandle_t task)
{
    if (turn_of(task)) {
        (void)resume(turn_of(task));
    } else {
        GS_CHIP_OR(vTaskResume(task), (void)0);
    }
}

BaseType_t GS_VIRTUAL(xTaskResumeFromISR)(TaskHandle_t task)
{
    return turn_of(task) ? resume(turn_of(task)) : GS_CHIP_OR(xTaskResumeFromISR(task), pdFALSE);
}

BaseType_t GS_VIRTUAL(xTaskResumeAll)(void)
{
    const BaseType_t has_yielded = GS_REAL(xTaskResumeAll)();
    gs_rtos_preempt();
    return has_yielded;
}

eTaskState GS_VIRTUAL(eTaskGetState)(TaskHandle_t task)
{
    const gs_turn_t *const turn = gs_turns_find(task);
    if (!turn) {
        return GS_CHIP_OR(eTaskGetState(task), eDeleted);
    }
    if (turn == gs_turn_own()) {
        return eRunning;
    }
    if (turn->is_suspended) {
        return eSuspended;
    }
    return gs_turns_is_ready(turn, gs_turn_now_us()) ? eReady : eBlocked;
}

BaseType_t GS_VIRTUAL(xPortInIsrContext)(void)
{
    return GS_CHIP_OR(xPortInIsrContext(), false) || gs_rtos_is_in_interrupt();
}

/* --- notifications ------------------------------------------------------------------------------------------------ */

typedef struct {
    TaskHandle_t task;
    UBaseType_t index;
} notification_t;

/* FreeRTOS can only read this state by clearing it, so it is restored. */
static bool is_notified(void *ctx)
{
    const notification_t *const slot = ctx;
    return xTaskGenericNotifyStateClear(slot->task, slot->index) &&
           GS_REAL(xTaskGenericNotify)(slot->task, slot->index, 0, eNoAction, NULL);
}

BaseType_t GS_VIRTUAL(xTaskGenericNotify)(TaskHandle_t task, UBaseType_t index, uint32_t value, eNotifyAction action,
                                          uint32_t *previous)
{
    const BaseType_t result = GS_REAL(xTaskGenericNotify)(task, index, value, action, previous);
    gs_rtos_preempt();
    return result;
}

uint32_t GS_VIRTUAL(ulTaskGenericNotifyTake)(UBaseType_t index, BaseType_t clears, TickType_t ticks)
{
    notification_t slot = {xTaskGetCurrentTaskHandle(), index};
    (void)xTaskGenericNotifyStateClear(NULL, index);
    if (ulTaskGenericNotifyValueClear(NULL, index, 0) == 0) {
        ticks = gs_rtos_await((gs_wait_t){.is_done = is_notified, .ctx = &slot}, ticks);
    }
    return GS_REAL(ulTaskGenericNotifyTake)(index, clears, ticks);
}

BaseType_t GS_VIRTUAL(xTaskGenericNotifyWait)(UBaseType_t index, uint32_t clear_on_entry, uint32_t clear_on_exit,
                                              uint32_t *value, TickType_t ticks)
{
    notification_t slot = {xTaskGetCurrentTaskHandle(), index};
    if (GS_REAL(xTaskGenericNotifyWait)(index, clear_on_entry, clear_on_exit, value, 0)) {
        return pdTRUE;
    }
    ticks = gs_rtos_await((gs_wait_t){.is_done = is_notified, .ctx = &slot}, ticks);
    return GS_REAL(xTaskGenericNotifyWait)(index, 0, clear_on_exit, value, ticks);
}
