/* What applications call of ESP-IDF, in virtual time and with the pins of a trace. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "driver/gpio.h"
#include "driver/i2c_master.h"
#include "driver/i2s_pdm.h"
#include "driver/i2s_std.h"
#include "driver/usb_serial_jtag.h"
#include "driver/usb_serial_jtag_vfs.h"
#include "esp_camera.h"
#include "esp_log.h"
#include "esp_timer.h"
#include "freertos/task.h"
#include "gs_line.h"
#include "gs_tasks.h"
#include "gs_trace.h"

#define TEXT_BYTES 256
#define FRAME_MS 40u /* of the camera */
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
        const uint8_t fields[] = {(uint8_t)pin, is_output, is_high};
        gs_line_tell(GS_LINE_GPIO, fields, sizeof fields);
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

/* --- buses: nothing answers ------------------------------------------------------------------------------------- */

esp_err_t i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus)
{
    (void)config;
    *bus = NULL;
    return ESP_OK;
}

esp_err_t i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
                                    i2c_master_dev_handle_t *device)
{
    (void)bus;
    (void)config;
    *device = NULL;
    return ESP_OK;
}

esp_err_t i2c_master_transmit(i2c_master_dev_handle_t device, const uint8_t *data, size_t len, int timeout_ms)
{
    (void)device;
    (void)data;
    (void)len;
    (void)timeout_ms;
    return ESP_ERR_TIMEOUT;
}

esp_err_t i2c_master_receive(i2c_master_dev_handle_t device, uint8_t *data, size_t len, int timeout_ms)
{
    (void)data;
    return i2c_master_transmit(device, NULL, len, timeout_ms);
}

esp_err_t i2c_master_transmit_receive(i2c_master_dev_handle_t device, const uint8_t *out, size_t out_len, uint8_t *in,
                                      size_t in_len, int timeout_ms)
{
    (void)out;
    (void)out_len;
    return i2c_master_receive(device, in, in_len, timeout_ms);
}

/* --- console: nobody types -------------------------------------------------------------------------------------- */

esp_err_t usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    (void)config;
    return ESP_OK;
}

void usb_serial_jtag_vfs_use_driver(void)
{
}

int usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks)
{
    (void)into;
    (void)length;
    if (ticks > 0) {
        vTaskDelay(ticks);
    }
    return 0;
}

/* --- microphone: silence ---------------------------------------------------------------------------------------- */

static struct i2s_channel_obj_t {
    uint64_t bytes_per_s;
    bool is_enabled;
} microphone;

esp_err_t i2s_new_channel(const i2s_chan_config_t *config, i2s_chan_handle_t *sending, i2s_chan_handle_t *receiving)
{
    (void)config;
    if (sending || !receiving) {
        return ESP_ERR_NOT_SUPPORTED;
    }
    *receiving = &microphone;
    return ESP_OK;
}

esp_err_t i2s_del_channel(i2s_chan_handle_t channel)
{
    *channel = (struct i2s_channel_obj_t){0};
    return ESP_OK;
}

static esp_err_t set_pace(i2s_chan_handle_t channel, uint32_t rate_hz, i2s_data_bit_width_t bits, i2s_slot_mode_t slots)
{
    channel->bytes_per_s = (uint64_t)rate_hz * bits / 8 * slots;
    return channel->bytes_per_s ? ESP_OK : ESP_ERR_INVALID_ARG;
}

esp_err_t i2s_channel_init_pdm_rx_mode(i2s_chan_handle_t channel, const i2s_pdm_rx_config_t *config)
{
    return set_pace(channel, config->clk_cfg.sample_rate_hz, config->slot_cfg.data_bit_width,
                    config->slot_cfg.slot_mode);
}

esp_err_t i2s_channel_init_std_mode(i2s_chan_handle_t channel, const i2s_std_config_t *config)
{
    return set_pace(channel, config->clk_cfg.sample_rate_hz, config->slot_cfg.data_bit_width,
                    config->slot_cfg.slot_mode);
}

esp_err_t i2s_channel_register_event_callback(i2s_chan_handle_t channel, const i2s_event_callbacks_t *callbacks,
                                              void *ctx)
{
    (void)channel;
    (void)callbacks;
    (void)ctx;
    return ESP_OK;
}

esp_err_t i2s_channel_enable(i2s_chan_handle_t channel)
{
    channel->is_enabled = channel->bytes_per_s > 0;
    return channel->is_enabled ? ESP_OK : ESP_ERR_INVALID_STATE;
}

esp_err_t i2s_channel_disable(i2s_chan_handle_t channel)
{
    channel->is_enabled = false;
    return ESP_OK;
}

esp_err_t i2s_channel_read(i2s_chan_handle_t channel, void *into, size_t bytes, size_t *read, uint32_t timeout_ms)
{
    const size_t given = channel->is_enabled ? bytes : 0;
    const uint64_t us = given ? given * 1000000u / channel->bytes_per_s : 1000 * (uint64_t)timeout_ms;
    gs_tasks_sleep_until_us(gs_tasks_now_us() + us);
    memset(into, 0, given);
    if (read) {
        *read = given;
    }
    return channel->is_enabled ? ESP_OK : ESP_ERR_INVALID_STATE;
}

/* --- camera: darkness ------------------------------------------------------------------------------------------- */

static camera_fb_t frame;

esp_err_t esp_camera_init(const camera_config_t *config)
{
    static const size_t sizes[][2] = {{96, 96}, {160, 120}, {128, 128}, {176, 144}, {240, 176}, {240, 240}, {320, 240}};
    const size_t *size = sizes[config->frame_size];
    const size_t len = size[0] * size[1] * (config->pixel_format == PIXFORMAT_GRAYSCALE ? 1 : 2);
    free(frame.buf);
    frame = (camera_fb_t){calloc(len, 1), len, size[0], size[1], config->pixel_format};
    return frame.buf ? ESP_OK : ESP_ERR_NO_MEM;
}

camera_fb_t *esp_camera_fb_get(void)
{
    vTaskDelay(pdMS_TO_TICKS(FRAME_MS));
    return frame.buf ? &frame : NULL;
}

void esp_camera_fb_return(camera_fb_t *used)
{
    (void)used;
}

static int set_nothing(sensor_t *sensor, int enable)
{
    (void)sensor;
    (void)enable;
    return 0;
}

sensor_t *esp_camera_sensor_get(void)
{
    static sensor_t sensor = {{OV2640_PID}, set_nothing, set_nothing};
    return frame.buf ? &sensor : NULL;
}
