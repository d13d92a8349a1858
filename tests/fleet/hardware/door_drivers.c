/* The drivers of the door example, on a board of the stubs for ESP-IDF: an accelerometer that feels noise, a button that
   nobody presses, and a USB console on the file descriptor STUB_LINE. Link it with --wrap=gs_pc_log. */
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../../../firmware/port/devices/gs_devices.h"
#include "../../hil/idf/stubs/stub.h"
#include "driver/usb_serial_jtag.h"
#include "esp_timer.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

static int64_t begun_us; /* The stubs' clock is that of the PC, but the trace begins at 0. */

/* The folder that the variable DOOR_SCENE names has the simulated sensor's setup and trace. */
__attribute__((constructor)) static void attach_sensor(void)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/%s", stub_environment("DOOR_SCENE"), GS_DEVICE_FILE);
    FILE *setup = fopen(path, "rb");
    if (!setup || fread(&gs_device, sizeof gs_device, 1, setup) != 1) {
        abort();
    }
    fclose(setup);
    snprintf(path, sizeof path, "%s/trace.bin", stub_environment("DOOR_SCENE"));
    gs_trace_open(path);
    begun_us = esp_timer_get_time();
    gs_trace_hold(0, true, true); /* So only the sensor's thread reads the trace. */
}

uint64_t gs_tasks_now_us(void)
{
    return (uint64_t)(esp_timer_get_time() - begun_us);
}

void gs_tasks_sleep_until_us(uint64_t us)
{
}

void gs_port_run_ahead_to_us(uint64_t us)
{
}

void gs_port_let_others_catch_up(void)
{
}

void gs_tasks_poll(void)
{
}

void gs_line_tell(char kind, const void *data, size_t len)
{
}

esp_err_t usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    return ESP_OK;
}

/* Log to the console, as ESP-IDF does. */
void __wrap_gs_pc_log(char level, const char *tag, const char *format, ...)
{
    char text[512];
    va_list more;
    va_start(more, format);
    (void)vsnprintf(text, sizeof text, format, more);
    va_end(more);
    dprintf(atoi(stub_environment("STUB_LINE")), "%c (0) %s: %s\r\n", level, tag, text);
}

int usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks)
{
    struct pollfd keys = {.fd = atoi(stub_environment("STUB_LINE")), .events = POLLIN};
    return poll(&keys, 1, (int)ticks) > 0 ? (int)read(keys.fd, into, length) : 0;
}
