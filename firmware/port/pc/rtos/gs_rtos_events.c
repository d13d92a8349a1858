/* Waiting for event groups. Setting bits releases every task that they satisfy, even if the bits are cleared again before
   that task runs. So the waiting tasks are listed here, and released at once. */
#include "gs_rtos.h"

#include "freertos/event_groups.h"

#define RESERVED_BITS 0xFF000000u

typedef struct waiter {
    struct waiter *next;
    TaskHandle_t task;
    EventGroupHandle_t group;
    EventBits_t wanted;
    bool needs_all;
    bool clears;
    bool is_released;
    EventBits_t released_by;
} waiter_t;

static portMUX_TYPE waiters_lock = portMUX_INITIALIZER_UNLOCKED;
static waiter_t *waiters;

static bool satisfies(EventBits_t bits, const waiter_t *waiter)
{
    return waiter->needs_all ? (bits & waiter->wanted) == waiter->wanted : (bits & waiter->wanted) != 0;
}

/* On the chip, a library may have set the bits without coming through this file. */
static bool is_satisfied(void *ctx)
{
    const waiter_t *const waiter = ctx;
    return waiter->is_released || satisfies(xEventGroupGetBits(waiter->group), waiter);
}

/* Release the waiters that `bits` satisfy, or all those of a deleted group. Returns the bits that they clear. */
static EventBits_t release_waiters(EventGroupHandle_t group, EventBits_t bits, bool is_deleted)
{
    EventBits_t cleared = 0;
    portENTER_CRITICAL(&waiters_lock);
    for (waiter_t *waiter = waiters; waiter; waiter = waiter->next) {
        if (waiter->group == group && !waiter->is_released && (is_deleted || satisfies(bits, waiter))) {
            waiter->released_by = bits;
            waiter->is_released = true;
            cleared |= waiter->clears ? waiter->wanted : 0;
        }
    }
    portEXIT_CRITICAL(&waiters_lock);
    return cleared;
}

static EventBits_t set_bits(EventGroupHandle_t group, EventBits_t bits)
{
    const EventBits_t cleared = release_waiters(group, GS_REAL(xEventGroupSetBits)(group, bits), false);
    return xEventGroupClearBits(group, cleared) & ~cleared;
}

void gs_events_forget(TaskHandle_t task)
{
    portENTER_CRITICAL(&waiters_lock);
    for (waiter_t **link = &waiters; *link; link = &(*link)->next) {
        if ((*link)->task == task) {
            *link = (*link)->next;
            break;
        }
    }
    portEXIT_CRITICAL(&waiters_lock);
}

static EventBits_t set_and_wait(waiter_t waiter, EventBits_t bits, TickType_t ticks)
{
    if (waiter.wanted == 0 || waiter.wanted & RESERVED_BITS) {
        gs_turn_fail("waits for no event bit, or for a reserved one; use bits 0 to 23");
    }
    waiter.task = xTaskGetCurrentTaskHandle();
    portENTER_CRITICAL(&waiters_lock);
    waiter.next = waiters;
    waiters = &waiter;
    portEXIT_CRITICAL(&waiters_lock);
    (void)set_bits(waiter.group, bits);
    ticks = gs_rtos_await((gs_wait_t){.is_done = is_satisfied, .ctx = &waiter}, ticks);
    for (; ticks > 0 && !is_satisfied(&waiter); --ticks) { /* Only a task that takes no turns gets here. */
        vTaskDelay(1);
    }
    const EventBits_t present = waiter.is_released ? 0 : set_bits(waiter.group, 0);
    gs_events_forget(waiter.task);
    gs_rtos_preempt();
    return waiter.is_released ? waiter.released_by : present;
}

EventBits_t GS_VIRTUAL(xEventGroupWaitBits)(EventGroupHandle_t group, EventBits_t wanted, BaseType_t clears,
                                            BaseType_t needs_all, TickType_t ticks)
{
    return set_and_wait((waiter_t){.group = group, .wanted = wanted, .needs_all = needs_all, .clears = clears}, 0,
                        ticks);
}

EventBits_t GS_VIRTUAL(xEventGroupSync)(EventGroupHandle_t group, EventBits_t bits, EventBits_t wanted,
                                        TickType_t ticks)
{
    return set_and_wait((waiter_t){.group = group, .wanted = wanted, .needs_all = true, .clears = true}, bits, ticks);
}

EventBits_t GS_VIRTUAL(xEventGroupSetBits)(EventGroupHandle_t group, EventBits_t bits)
{
    const EventBits_t present = set_bits(group, bits);
    gs_rtos_preempt();
    return present;
}

void GS_VIRTUAL(vEventGroupSetBitsCallback)(void *group, uint32_t bits)
{
    (void)GS_VIRTUAL(xEventGroupSetBits)(group, bits);
}

void GS_VIRTUAL(vEventGroupDelete)(EventGroupHandle_t group)
{
    (void)release_waiters(group, 0, true);
    GS_REAL(vEventGroupDelete)(group);
    gs_rtos_preempt();
}
