/* ESP-IDF's high-resolution timers. */
#include <stdio.h>
#include <stdlib.h>

#include "esp_timer.h"
#include "gs_alarms.h"

#define SHORTEST_PERIOD_US 50u

struct esp_timer {
    gs_alarm_t alarm;
};

static gs_alarms_t esp_timer_service = {.name = "esp_timer",
                                        .stack_bytes = CONFIG_ESP_TIMER_TASK_STACK_SIZE,
                                        .priority = configMAX_PRIORITIES - 3,
                                        .core = 0};

static esp_err_t check_timer(esp_timer_handle_t timer, bool must_run)
{
    if (!timer) {
        return ESP_ERR_INVALID_ARG;
    }
    return timer->alarm.is_set == must_run ? ESP_OK : ESP_ERR_INVALID_STATE;
}

static esp_err_t arm_timer(esp_timer_handle_t timer, bool must_run, uint64_t us, bool repeats)
{
    const esp_err_t err = check_timer(timer, must_run);
    if (err == ESP_OK) {
        us = repeats && us < SHORTEST_PERIOD_US ? SHORTEST_PERIOD_US : us;
        gs_alarms_set(&esp_timer_service, &timer->alarm, gs_turn_now_us() + us, repeats ? us : 0);
    }
    return err;
}

esp_err_t GS_VIRTUAL(esp_timer_create)(const esp_timer_create_args_t *args, esp_timer_handle_t *created)
{
    if (!args || !args->callback || !created) {
        return ESP_ERR_INVALID_ARG;
    }
    const esp_timer_handle_t timer = malloc(sizeof *timer);
    if (!timer) {
        return ESP_ERR_NO_MEM;
    }
    timer->alarm = (gs_alarm_t){.ring = args->callback, .arg = args->arg, .skips_missed = args->skip_unhandled_events};
    gs_alarms_open(&esp_timer_service);
    *created = timer;
    return ESP_OK;
}

esp_err_t GS_VIRTUAL(esp_timer_start_once)(esp_timer_handle_t timer, uint64_t timeout_us)
{
    return arm_timer(timer, false, timeout_us, false);
}

esp_err_t GS_VIRTUAL(esp_timer_start_periodic)(esp_timer_handle_t timer, uint64_t period_us)
{
    return arm_timer(timer, false, period_us, true);
}

esp_err_t GS_VIRTUAL(esp_timer_restart)(esp_timer_handle_t timer, uint64_t timeout_us)
{
    return arm_timer(timer, true, timeout_us, timer && timer->alarm.period_us > 0);
}

esp_err_t GS_VIRTUAL(esp_timer_stop)(esp_timer_handle_t timer)
{
    const esp_err_t err = check_timer(timer, true);
    if (err == ESP_OK) {
        gs_alarms_cancel(&esp_timer_service, &timer->alarm);
        timer->alarm.period_us = 0;
    }
    return err;
}

esp_err_t GS_VIRTUAL(esp_timer_delete)(esp_timer_handle_t timer)
{
    const esp_err_t err = check_timer(timer, false);
    if (err == ESP_OK) {
        free(timer);
    }
    return err;
}

bool GS_VIRTUAL(esp_timer_is_active)(esp_timer_handle_t timer)
{
    gs_turn_poll();
    return timer && timer->alarm.is_set;
}

esp_err_t GS_VIRTUAL(esp_timer_get_period)(esp_timer_handle_t timer, uint64_t *period_us)
{
    if (!timer || !period_us) {
        return ESP_ERR_INVALID_ARG;
    }
    *period_us = timer->alarm.period_us;
    return ESP_OK;
}

esp_err_t GS_VIRTUAL(esp_timer_get_expiry_time)(esp_timer_handle_t timer, uint64_t *expiry_us)
{
    if (!timer || !expiry_us) {
        return ESP_ERR_INVALID_ARG;
    }
    if (timer->alarm.period_us > 0) {
        return ESP_ERR_NOT_SUPPORTED;
    }
    *expiry_us = timer->alarm.is_set ? gs_rtos_uptime_us(timer->alarm.due_us) : 0;
    return ESP_OK;
}

esp_err_t GS_VIRTUAL(esp_timer_dump)(FILE *stream)
{
    for (const gs_alarm_t *alarm = esp_timer_service.first; alarm; alarm = alarm->next) {
        fprintf(stream, "timer: period %llu us, alarm at %llu us\n", (unsigned long long)alarm->period_us,
                (unsigned long long)gs_rtos_uptime_us(alarm->due_us));
    }
    return ESP_OK;
}
