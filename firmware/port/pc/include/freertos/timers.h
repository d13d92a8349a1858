/* The names of FreeRTOS, as ESP-IDF 5.x has it, that applications use, for this PC. */
#pragma once
#include "freertos/FreeRTOS.h"

typedef struct tmrTimerControl *TimerHandle_t;
typedef void (*TimerCallbackFunction_t)(TimerHandle_t timer);
typedef void (*PendedFunction_t)(void *arg, uint32_t value);

enum {
    tmrCOMMAND_START,
    tmrCOMMAND_STOP,
    tmrCOMMAND_CHANGE_PERIOD,
    tmrCOMMAND_DELETE,
    tmrCOMMAND_START_FROM_ISR,
    tmrCOMMAND_STOP_FROM_ISR,
    tmrCOMMAND_CHANGE_PERIOD_FROM_ISR,
};

TimerHandle_t xTimerCreate(const char *name, TickType_t period, BaseType_t reloads, void *id,
                           TimerCallbackFunction_t callback);
TimerHandle_t xTimerCreateStatic(const char *name, TickType_t period, BaseType_t reloads, void *id,
                                 TimerCallbackFunction_t callback, StaticTimer_t *memory);
BaseType_t xTimerGenericCommand(TimerHandle_t timer, BaseType_t command, TickType_t value, BaseType_t *has_woken,
                                TickType_t ticks);
BaseType_t xTimerIsTimerActive(TimerHandle_t timer);
void *pvTimerGetTimerID(TimerHandle_t timer);
void vTimerSetTimerID(TimerHandle_t timer, void *id);
const char *pcTimerGetName(TimerHandle_t timer);
TickType_t xTimerGetPeriod(TimerHandle_t timer);
TickType_t xTimerGetExpiryTime(TimerHandle_t timer);
void vTimerSetReloadMode(TimerHandle_t timer, BaseType_t reloads);
BaseType_t xTimerGetReloadMode(TimerHandle_t timer);
UBaseType_t uxTimerGetReloadMode(TimerHandle_t timer);
BaseType_t xTimerPendFunctionCall(PendedFunction_t function, void *arg, uint32_t value, TickType_t ticks);
BaseType_t xTimerPendFunctionCallFromISR(PendedFunction_t function, void *arg, uint32_t value, BaseType_t *has_woken);

#define xTimerStart(timer, ticks) xTimerGenericCommand(timer, tmrCOMMAND_START, 0, NULL, ticks)
#define xTimerReset xTimerStart
#define xTimerStop(timer, ticks) xTimerGenericCommand(timer, tmrCOMMAND_STOP, 0, NULL, ticks)
#define xTimerChangePeriod(timer, period, ticks) \
    xTimerGenericCommand(timer, tmrCOMMAND_CHANGE_PERIOD, period, NULL, ticks)
#define xTimerDelete(timer, ticks) xTimerGenericCommand(timer, tmrCOMMAND_DELETE, 0, NULL, ticks)
#define xTimerStartFromISR(timer, woken) xTimerGenericCommand(timer, tmrCOMMAND_START_FROM_ISR, 0, woken, 0)
#define xTimerResetFromISR xTimerStartFromISR
#define xTimerStopFromISR(timer, woken) xTimerGenericCommand(timer, tmrCOMMAND_STOP_FROM_ISR, 0, woken, 0)
#define xTimerChangePeriodFromISR(timer, period, woken) \
    xTimerGenericCommand(timer, tmrCOMMAND_CHANGE_PERIOD_FROM_ISR, period, woken, 0)
