/* What applications call of ESP-IDF, in virtual time and with the pins of a trace. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "driver/gpio.h"
#include "esp_log.h"
#include "esp_timer.h"
#include "freertos/task.h"
#include "gs_line.h"
#include "gs_tasks.h"
#include "gs_trace.h"

#define TEXT_BYTES 256
#define TICK_US (1000000u / configTICK_RATE_HZ)

/* --- words ------------------------------------------------------------------------------------------------------ */

void gs_pc_log(char level, const char *tag, const char *format, ...)
{
    char text[TEXT_BYTES];
    va_list values;
    const int head = snprintf(text, sizeof text, "%c %s: ", level, tag);
    const size_t from = head < 0 ? 0 : head < TEXT_BYTES ? (size_t)head : TEXT_BYTES - 1;
    va_start(values, format);
    const int tail = vsnprintf(text + from, sizeof text - from, format, values);
    va_end(values);
    const size_t len = from + (tail < 0 ? 0 : (size_t)tail);
    gs_line_tell(GS_LINE_TEXT, text, len < sizeof text ? len : sizeof text - 1);
}

const char *esp_err_to_name(esp_err_t code)
{
    static char text[24];
    if (code == ESP_OK) {
        return "ESP_OK";
    }
    snprintf(text, sizeof text, "error 0x%x", (unsigned)code);
    return text;
}

/* --- tasks ------------------------------------------------------------------------------------------------------ */

int64_t esp_timer_get_time(void)
{
    gs_tasks_poll();
    return (int64_t)gs_tasks_now_us();
}

TickType_t xTaskGetTickCount(void)
{
    gs_tasks_poll();
    return (TickType_t)(gs_tasks_now_us() / TICK_US);
}

void vTaskDelay(TickType_t ticks)
{
    gs_tasks_sleep_until_us(gs_tasks_now_us() + (uint64_t)ticks * TICK_US);
}

#ifndef _WIN32
/* ESP-IDF has these two as well. The C library's would wait by the PC's clock, and stop the virtual time. */
__attribute__((weak)) int usleep(useconds_t us)
{
    gs_tasks_sleep_until_us(gs_tasks_now_us() + us);
    return 0;
}

__attribute__((weak)) unsigned sleep(unsigned seconds)
{
    gs_tasks_sleep_until_us(gs_tasks_now_us() + 1000000u * (uint64_t)seconds);
    return 0;
}
#endif

BaseType_t xTaskDelayUntil(TickType_t *last, TickType_t ticks)
{
    const TickType_t rest = *last + ticks - xTaskGetTickCount();
    const bool waits = rest - 1 < ticks;
    *last += ticks;
    vTaskDelay(waits ? rest : 0);
    return waits;
}

BaseType_t xTaskCreate(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg, UBaseType_t priority,
                       TaskHandle_t *task)
{
    (void)stack_bytes;
    (void)priority;
    if (task) {
        *task = NULL;
    }
    gs_tasks_start(run, arg, name);
    return pdPASS;
}

BaseType_t xTaskCreatePinnedToCore(TaskFunction_t run, const char *name, uint32_t stack_bytes, void *arg,
                                   UBaseType_t priority, TaskHandle_t *task, BaseType_t core)
{
    (void)core;
    return xTaskCreate(run, name, stack_bytes, arg, priority, task);
}

void vTaskDelete(TaskHandle_t task)
{
    (void)task;
    gs_tasks_end();
}

/* --- pins ------------------------------------------------------------------------------------------------------- */

static struct {
    bool is_output;
    bool is_high;
    bool is_told;
} gpios[GS_TRACE_PINS];

static void set_gpio(unsigned pin, bool is_output, bool is_high)
{
    if (!gpios[pin].is_told || gpios[pin].is_output != is_output || gpios[pin].is_high != is_high) {
        gs_line_send_gpio((uint8_t)pin, is_output, is_high);
    }
    gpios[pin].is_output = is_output;
    gpios[pin].is_high = is_high;
    gpios[pin].is_told = true;
}

esp_err_t gpio_config(const gpio_config_t *config)
{
    for (unsigned pin = 0; pin < GS_TRACE_PINS; ++pin) {
        if (config->pin_bit_mask >> pin & 1u) {
            (void)gpio_set_direction((gpio_num_t)pin, config->mode);
        }
    }
    return ESP_OK;
}

esp_err_t gpio_reset_pin(gpio_num_t pin)
{
    return gpio_set_direction(pin, GPIO_MODE_DISABLE);
}

esp_err_t gpio_set_direction(gpio_num_t pin, gpio_mode_t mode)
{
    const unsigned number = (unsigned)pin % GS_TRACE_PINS;
    const bool is_output = (mode & GPIO_MODE_OUTPUT) != 0;
    if (is_output != gpios[number].is_output) {
        set_gpio(number, is_output, gpios[number].is_high);
    }
    return ESP_OK;
}

esp_err_t gpio_set_pull_mode(gpio_num_t pin, gpio_pull_mode_t pull)
{
    (void)pin;
    (void)pull;
    return ESP_OK;
}

esp_err_t gpio_set_level(gpio_num_t pin, uint32_t level)
{
    const unsigned number = (unsigned)pin % GS_TRACE_PINS;
    if (gpios[number].is_high != (level != 0)) {
        gs_pc_log('I', "gpio", "pin %d is %u", (int)pin, level != 0);
    }
    set_gpio(number, gpios[number].is_output, level != 0);
    return ESP_OK;
}

int gpio_get_level(gpio_num_t pin)
{
    gs_tasks_poll();
    return gs_trace_level((uint32_t)(gs_tasks_now_us() / 1000), (unsigned)pin % GS_TRACE_PINS);
}
