/* The drivers of the door example, on a board of the stubs for ESP-IDF: an accelerometer that feels noise, a button that
   nobody presses, and a USB console on the file descriptor STUB_LINE. Link it with --wrap=stub_log. */
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../hil/idf/stubs/stub.h"
#include "driver/gpio.h"
#include "driver/i2c_master.h"
#include "driver/usb_serial_jtag.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

esp_err_t i2c_new_master_bus(const i2c_master_bus_config_t *config, i2c_master_bus_handle_t *bus)
{
    *bus = NULL;
    return ESP_OK;
}

esp_err_t i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *config,
                                    i2c_master_dev_handle_t *device)
{
    return ESP_OK;
}

esp_err_t i2c_master_transmit(i2c_master_dev_handle_t device, const uint8_t *data, size_t len, int timeout_ms)
{
    return ESP_OK;
}

esp_err_t i2c_master_transmit_receive(i2c_master_dev_handle_t device, const uint8_t *out, size_t out_len, uint8_t *in,
                                      size_t in_len, int timeout_ms)
{
    for (size_t i = 0; i < in_len; ++i) {
        in[i] = i % 2 ? (uint8_t)rand() : 0;
    }
    return ESP_OK;
}

esp_err_t gpio_set_direction(gpio_num_t pin, gpio_mode_t mode)
{
    return ESP_OK;
}

int gpio_get_level(gpio_num_t pin)
{
    return 1;
}

esp_err_t usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    return ESP_OK;
}

/* Log to the console, as ESP-IDF does. */
void __wrap_stub_log(char level, const char *tag, const char *format, ...)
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
