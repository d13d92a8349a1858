/* The UART: the file descriptor STUB_LINE. The board ends when the other side hangs up.

   As the real driver, it gives no pins to a UART by itself, and loses bytes while flash is written unless its interrupt is
   in IRAM; here it does not even start then. Bytes take their time at the baud rate. The chip's own USB port is faster
   than the node, and its driver drops what does not fit its buffer. */
#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "driver/uart.h"
#include "driver/usb_serial_jtag.h"
#include "sdkconfig.h"
#include "stub.h"

static int line = -1;
static bool has_pins;
static uint64_t byte_ns; /* 0 for USB */

/* Wait until so many more bytes have passed in one direction, which is free from `*free_ns` on. */
static void pace(uint64_t *free_ns, size_t bytes)
{
    const uint64_t second_ns = 1000000000u;
    const uint64_t slack_ns = 2000000u; /* Sleeping too long must not slow the line. */
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    const uint64_t earliest_ns = (uint64_t)now.tv_sec * second_ns + (uint64_t)now.tv_nsec - slack_ns;
    *free_ns = (*free_ns > earliest_ns ? *free_ns : earliest_ns) + bytes * byte_ns;
    const struct timespec end = {(time_t)(*free_ns / second_ns), (long)(*free_ns % second_ns)};
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL);
}

esp_err_t uart_driver_install(uart_port_t uart_num, int rx_buffer_size, int tx_buffer_size, int queue_size,
                              QueueHandle_t *uart_queue, int intr_alloc_flags)
{
    (void)queue_size;
    (void)uart_queue;
    (void)intr_alloc_flags;
#ifndef CONFIG_UART_ISR_IN_IRAM
    return ESP_FAIL;
#endif
    line = atoi(stub_environment("STUB_LINE"));
    return uart_num < UART_NUM_MAX && rx_buffer_size > 128 && tx_buffer_size == 0 ? ESP_OK : ESP_FAIL;
}

esp_err_t uart_param_config(uart_port_t uart_num, const uart_config_t *uart_config)
{
    (void)uart_num;
    if (uart_config->baud_rate <= 0 || uart_config->data_bits != UART_DATA_8_BITS) {
        return ESP_FAIL;
    }
    byte_ns = 10000000000u / (uint64_t)uart_config->baud_rate; /* with a start bit and a stop bit */
    return ESP_OK;
}

esp_err_t uart_set_pin(uart_port_t uart_num, int tx_io_num, int rx_io_num, int rts_io_num, int cts_io_num)
{
    has_pins = (tx_io_num >= 0 && rx_io_num >= 0 && tx_io_num != rx_io_num) || uart_num == UART_NUM_0;
    return rts_io_num == UART_PIN_NO_CHANGE && cts_io_num == UART_PIN_NO_CHANGE ? ESP_OK : ESP_FAIL;
}

int uart_read_bytes(uart_port_t uart_num, void *buf, uint32_t length, TickType_t ticks_to_wait)
{
    static uint64_t free_ns;
    struct pollfd waiting = {.fd = has_pins ? line : -1, .events = POLLIN};
    (void)uart_num;
    if (poll(&waiting, 1, ticks_to_wait == portMAX_DELAY ? -1 : (int)ticks_to_wait) <= 0) {
        return 0;
    }
    const ssize_t got = read(line, buf, length);
    if (got == 0 || (got < 0 && errno != EINTR)) {
        _exit(EXIT_SUCCESS);
    }
    pace(&free_ns, got > 0 ? (size_t)got : 0);
    return (int)got;
}

int uart_write_bytes(uart_port_t uart_num, const void *src, size_t size)
{
    static uint64_t free_ns;
    const char *bytes = src;
    (void)uart_num;
    pace(&free_ns, size);
    for (size_t done = has_pins ? 0 : size; done < size;) {
        const ssize_t count = write(line, bytes + done, size - done);
        if (count < 0 && errno != EINTR) {
            _exit(EXIT_SUCCESS);
        }
        done += count > 0 ? (size_t)count : 0;
    }
    return (int)size;
}

esp_err_t uart_wait_tx_done(uart_port_t uart_num, TickType_t ticks_to_wait)
{
    (void)uart_num;
    (void)ticks_to_wait;
    return ESP_OK;
}

#ifdef CONFIG_GOSSAMER_LINE_USB

#define USB_LEAD 4u /* An assumption: so many bytes arrive while the node takes one. */

static size_t usb_send_bytes;
static uint8_t *usb_buffer;
static size_t usb_buffer_bytes;
static size_t usb_held_bytes;

esp_err_t usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    line = atoi(stub_environment("STUB_LINE"));
    has_pins = true;
    usb_send_bytes = config->tx_buffer_size;
    usb_buffer_bytes = config->rx_buffer_size;
    usb_buffer = malloc(usb_buffer_bytes);
    return config->rx_buffer_size > 64 ? ESP_OK : ESP_FAIL;
}

int usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks)
{
    uint8_t packet[64];
    for (size_t arrived = 0; arrived < USB_LEAD * length; arrived += sizeof packet) {
        const int got = uart_read_bytes(UART_NUM_0, packet, sizeof packet, usb_held_bytes ? 0 : ticks);
        if (got <= 0) {
            break;
        }
        if (usb_held_bytes + (size_t)got <= usb_buffer_bytes) {
            memcpy(usb_buffer + usb_held_bytes, packet, (size_t)got);
            usb_held_bytes += (size_t)got;
        }
    }
    const size_t taken = length < usb_held_bytes ? length : usb_held_bytes;
    memcpy(into, usb_buffer, taken);
    usb_held_bytes -= taken;
    memmove(usb_buffer, usb_buffer + taken, usb_held_bytes);
    return (int)taken;
}

/* Like the real driver's ring buffer, this takes all of a piece or nothing. */
int usb_serial_jtag_write_bytes(const void *src, size_t size, TickType_t ticks)
{
    (void)ticks;
    return size <= usb_send_bytes ? uart_write_bytes(UART_NUM_0, src, size) : 0;
}

#endif
