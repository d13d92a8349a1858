/* FreeRTOS's software timers. A command takes effect at once, as if the timers' task had a core to itself. */
#include <stdlib.h>

#include "gs_alarms.h"

#include "freertos/timers.h"

struct tmrTimerControl {
    gs_alarm_t alarm;
    const char *name;
    TickType_t period;
    bool reloads;
    void *id;
    TimerCallbackFunction_t callback;
};

typedef struct {
    gs_alarm_t alarm;
    PendedFunction_t function;
    void *arg;
    uint32_t value;
} pended_t;

static gs_alarms_t timer_service = {.name = "Tmr Svc",
                                    .stack_bytes = CONFIG_FREERTOS_TIMER_TASK_STACK_DEPTH,
                                    .priority = CONFIG_FREERTOS_TIMER_TASK_PRIORITY,
                                    .core = tskNO_AFFINITY};

static void ring_timer(void *timer)
{
    ((TimerHandle_t)timer)->callback(timer);
}

static TickType_t checked_period(TickType_t period)
{
    if (period == 0) {
        gs_turn_fail("gives a timer a period of 0 ticks, which crashes a board; give at least 1");
    }
    return period;
}

static uint64_t reload_us(TimerHandle_t timer)
{
    return timer->reloads ? (uint64_t)timer->period * GS_TICK_US : 0;
}

TimerHandle_t GS_VIRTUAL(xTimerCreate)(const char *name, TickType_t period, BaseType_t reloads, void *id,
                                       TimerCallbackFunction_t callback)
{
    const TimerHandle_t timer = malloc(sizeof *timer);
    if (timer) {
        const gs_alarm_t alarm = {.ring = ring_timer, .arg = timer};
        *timer = (struct tmrTimerControl){alarm, name, checked_period(period), reloads, id, callback};
        gs_alarms_open(&timer_service);
    }
    return timer;
}

TimerHandle_t GS_VIRTUAL(xTimerCreateStatic)(const char *name, TickType_t period, BaseType_t reloads, void *id,
                                             TimerCallbackFunction_t callback, StaticTimer_t *memory)
{
    (void)memory;
    return GS_VIRTUAL(xTimerCreate)(name, period, reloads, id, callback);
}

BaseType_t GS_VIRTUAL(xTimerGenericCommand)(TimerHandle_t timer, BaseType_t command, TickType_t value,
                                            BaseType_t *has_woken, TickType_t ticks)
{
    (void)has_woken;
    (void)ticks;
    if (command == tmrCOMMAND_CHANGE_PERIOD || command == tmrCOMMAND_CHANGE_PERIOD_FROM_ISR) {
        timer->period = checked_period(value);
    }
    if (command == tmrCOMMAND_STOP || command == tmrCOMMAND_STOP_FROM_ISR) {
        gs_alarms_cancel(&timer_service, &timer->alarm);
    } else if (command == tmrCOMMAND_DELETE) { /* A callback may go on using the timer that it has deleted. */
        timer->alarm.ring = free;
        gs_alarms_set(&timer_service, &timer->alarm, gs_turn_now_us(), 0);
    } else {
        gs_alarms_set(&timer_service, &timer->alarm, gs_rtos_deadline_us(timer->period), reload_us(timer));
    }
    return pdPASS;
}

BaseType_t GS_VIRTUAL(xTimerIsTimerActive)(TimerHandle_t timer)
{
    gs_turn_poll();
    return timer->alarm.is_set;
}

void *GS_VIRTUAL(pvTimerGetTimerID)(TimerHandle_t timer)
{
    return timer->id;
}

void GS_VIRTUAL(vTimerSetTimerID)(TimerHandle_t timer, void *id)
{
    timer->id = id;
}

const char *GS_VIRTUAL(pcTimerGetName)(TimerHandle_t timer)
{
    return timer->name;
}

TickType_t GS_VIRTUAL(xTimerGetPeriod)(TimerHandle_t timer)
{
    return timer->period;
}

TickType_t GS_VIRTUAL(xTimerGetExpiryTime)(TimerHandle_t timer)
{
    return (TickType_t)(gs_rtos_uptime_us(timer->alarm.due_us) / GS_TICK_US);
}

void GS_VIRTUAL(vTimerSetReloadMode)(TimerHandle_t timer, BaseType_t reloads)
{
    timer->reloads = reloads;
    timer->alarm.period_us = reload_us(timer);
}

BaseType_t GS_VIRTUAL(xTimerGetReloadMode)(TimerHandle_t timer)
{
    return timer->reloads;
}

UBaseType_t GS_VIRTUAL(uxTimerGetReloadMode)(TimerHandle_t timer)
{
    return timer->reloads;
}

static void call_pended(void *arg)
{
    const pended_t pended = *(pended_t *)arg;
    free(arg);
    pended.function(pended.arg, pended.value);
}

BaseType_t GS_VIRTUAL(xTimerPendFunctionCall)(PendedFunction_t function, void *arg, uint32_t value, TickType_t ticks)
{
    pended_t *const pended = malloc(sizeof *pended);
    (void)ticks;
    if (!pended) {
        return pdFAIL;
    }
    *pended = (pended_t){{.ring = call_pended, .arg = pended}, function, arg, value};
    gs_alarms_open(&timer_service);
    gs_alarms_set(&timer_service, &pended->alarm, gs_turn_now_us(), 0);
    gs_rtos_preempt();
    return pdPASS;
}

BaseType_t GS_VIRTUAL(xTimerPendFunctionCallFromISR)(PendedFunction_t function, void *arg, uint32_t value,
                                                     BaseType_t *has_woken)
{
    (void)has_woken;
    if (!gs_turn_own()) {
        return GS_CHIP_OR(xTimerPendFunctionCallFromISR(function, arg, value, has_woken), pdFAIL);
    }
    return GS_VIRTUAL(xTimerPendFunctionCall)(function, arg, value, 0);
}
