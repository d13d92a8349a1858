/* A task that calls functions at given times. FreeRTOS's timers have one such service, and esp_timer has another. */
#ifndef GS_ALARMS_H
#define GS_ALARMS_H

#include "gs_rtos.h"

typedef struct gs_alarm {
    struct gs_alarm *next;
    void (*ring)(void *arg); /* It may set, cancel or free its alarm. */
    void *arg;
    uint64_t due_us;
    uint64_t period_us; /* 0: it rings once. */
    bool skips_missed;  /* After a delay of several periods, it rings only once. */
    bool is_set;
} gs_alarm_t;

typedef struct {
    const char *name;
    uint32_t stack_bytes;
    UBaseType_t priority;
    BaseType_t core;
    gs_alarm_t *first; /* The alarms are sorted by time, and then by the order in which they were set. */
    bool is_open;
    bool has_changed;
} gs_alarms_t;

/* Start the service's task, unless it runs already. */
void gs_alarms_open(gs_alarms_t *service);

/* Set an alarm, or move it, to a time of the fleet. */
void gs_alarms_set(gs_alarms_t *service, gs_alarm_t *alarm, uint64_t due_us, uint64_t period_us);

void gs_alarms_cancel(gs_alarms_t *service, gs_alarm_t *alarm);

#endif
