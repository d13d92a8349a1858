/* The UART: the file descriptor STUB_LINE. The board ends when the other side hangs up.

   As the real driver, it gives no pins to a UART by itself, and loses bytes while flash is written unless its interrupt is
   in IRAM; here it does not even start then. */
#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

#include "driver/uart.h"
#include "driver/usb_serial_jtag.h"
#include "sdkconfig.h"
#include "stub.h"

static int line = -1;
static bool has_pins;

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
    return uart_config->baud_rate > 0 && uart_config->data_bits == UART_DATA_8_BITS ? ESP_OK : ESP_FAIL;
}

esp_err_t uart_set_pin(uart_port_t uart_num, int tx_io_num, int rx_io_num, int rts_io_num, int cts_io_num)
{
    has_pins = (tx_io_num >= 0 && rx_io_num >= 0 && tx_io_num != rx_io_num) || uart_num == UART_NUM_0;
    return rts_io_num == UART_PIN_NO_CHANGE && cts_io_num == UART_PIN_NO_CHANGE ? ESP_OK : ESP_FAIL;
}

int uart_read_bytes(uart_port_t uart_num, void *buf, uint32_t length, TickType_t ticks_to_wait)
{
    struct pollfd waiting = {.fd = has_pins ? line : -1, .events = POLLIN};
    (void)uart_num;
    if (poll(&waiting, 1, ticks_to_wait == portMAX_DELAY ? -1 : (int)ticks_to_wait) <= 0) {
        return 0;
    }
    const ssize_t got = read(line, buf, length);
    if (got == 0 || (got < 0 && errno != EINTR)) {
        _exit(EXIT_SUCCESS);
    }
    return (int)got;
}

int uart_write_bytes(uart_port_t uart_num, const void *src, size_t size)
{
    const char *bytes = src;
    (void)uart_num;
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

static size_t usb_send_bytes;

esp_err_t usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    line = atoi(stub_environment("STUB_LINE"));
    has_pins = true;
    usb_send_bytes = config->tx_buffer_size;
    return config->rx_buffer_size > 64 ? ESP_OK : ESP_FAIL;
}

int usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks)
{
    return uart_read_bytes(UART_NUM_0, into, length, ticks);
}

/* Like the real driver's ring buffer, this takes all of a piece or nothing. */
int usb_serial_jtag_write_bytes(const void *src, size_t size, TickType_t ticks)
{
    (void)ticks;
    return size <= usb_send_bytes ? uart_write_bytes(UART_NUM_0, src, size) : 0;
}

#endif
