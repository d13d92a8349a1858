#include "gs_alarms.h"

/* The emulated chip demands this margin of every stack. A callback may use all that ESP-IDF's own task has. */
#define STACK_MARGIN_BYTES 512u

static portMUX_TYPE alarms_lock = portMUX_INITIALIZER_UNLOCKED;

void gs_alarms_cancel(gs_alarms_t *service, gs_alarm_t *alarm)
{
    portENTER_CRITICAL_SAFE(&alarms_lock);
    for (gs_alarm_t **link = &service->first; alarm->is_set; link = &(*link)->next) {
        if (*link == alarm) {
            *link = alarm->next;
            alarm->is_set = false;
            break;
        }
    }
    portEXIT_CRITICAL_SAFE(&alarms_lock);
}

void gs_alarms_set(gs_alarms_t *service, gs_alarm_t *alarm, uint64_t due_us, uint64_t period_us)
{
    portENTER_CRITICAL_SAFE(&alarms_lock);
    gs_alarms_cancel(service, alarm);
    gs_alarm_t **link = &service->first;
    while (*link && (*link)->due_us <= due_us) {
        link = &(*link)->next;
    }
    alarm->due_us = due_us;
    alarm->period_us = period_us;
    alarm->is_set = true;
    alarm->next = *link;
    *link = alarm;
    service->has_changed = true;
    portEXIT_CRITICAL_SAFE(&alarms_lock);
}

/* Return a copy of the first alarm. If it is due, take it off the list, or set it for its next period. */
static gs_alarm_t take_first(gs_alarms_t *service, uint64_t now_us)
{
    portENTER_CRITICAL_SAFE(&alarms_lock);
    const gs_alarm_t first = service->first ? *service->first : (gs_alarm_t){.due_us = GS_NEVER};
    if (first.due_us <= now_us && first.period_us > 0) {
        const bool skips = first.skips_missed && (now_us - first.due_us) / first.period_us > 1;
        gs_alarms_set(service, service->first, (skips ? now_us : first.due_us) + first.period_us, first.period_us);
    } else if (first.due_us <= now_us) {
        gs_alarms_cancel(service, service->first);
    }
    service->has_changed = false;
    portEXIT_CRITICAL_SAFE(&alarms_lock);
    return first;
}

static bool has_changed(void *service)
{
    return ((const gs_alarms_t *)service)->has_changed;
}

static void serve_alarms(void *service)
{
    for (;;) {
        const uint64_t now_us = gs_turn_now_us();
        const gs_alarm_t first = take_first(service, now_us);
        if (first.due_us <= now_us) {
            first.ring(first.arg);
        } else {
            gs_turn_wait((gs_wait_t){.due_us = first.due_us, .is_done = has_changed, .ctx = service});
        }
    }
}

void gs_alarms_open(gs_alarms_t *service)
{
    if (!service->is_open) {
        service->is_open = true;
        gs_rtos_start_service(serve_alarms, service->name, service->stack_bytes + STACK_MARGIN_BYTES, service,
                              service->priority, service->core);
    }
}
