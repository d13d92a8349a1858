/* What a test build needs beyond the stubs for ESP-IDF: a USB port on the file descriptor STUB_LINE, a panic handler, and
   a board whose microphone hears silence and whose camera sees black. Link it with --wrap=gs_pc_log and -no-pie. */
#include <execinfo.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "../../hil/idf/stubs/stub.h"
#include "driver/gpio.h"
#include "driver/usb_serial_jtag.h"

#define FRAMES 16

static pthread_mutex_t critical = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t transmitter = PTHREAD_MUTEX_INITIALIZER;
static int line;

/* --- the chip ----------------------------------------------------------------------------------------------------- */

/* The form is that of chip_consoles.txt. */
static void panic(int number)
{
    void *frames[FRAMES];
    const int count = backtrace(frames, FRAMES);
    pthread_mutex_lock(&transmitter);
    dprintf(line,
            "Guru Meditation Error: Core  0 panic'ed (StoreProhibited). Exception was unhandled.\r\n\r\nBacktrace:");
    for (int i = 1; i < count; ++i) {
        dprintf(line, " 0x%08x:0x3fced7c0", (unsigned)(uintptr_t)frames[i]);
    }
    dprintf(line, "\r\n\r\nCPU halted.\r\n");
    raise(SIGSTOP);
}

__attribute__((constructor)) static void boot(void)
{
    line = atoi(stub_environment("STUB_LINE"));
    signal(SIGSEGV, panic);
}

void vPortEnterCritical(portMUX_TYPE *lock)
{
    pthread_mutex_lock(&critical);
}

void vPortExitCritical(portMUX_TYPE *lock)
{
    pthread_mutex_unlock(&critical);
}

BaseType_t xTaskDelayUntil(TickType_t *last, TickType_t ticks)
{
    const TickType_t passed = xTaskGetTickCount() - *last;
    vTaskDelay(passed < ticks ? ticks - passed : 0);
    *last += ticks;
    return passed < ticks;
}

/* --- USB ---------------------------------------------------------------------------------------------------------- */

static uint8_t *received;
static size_t received_bytes;
static size_t room_bytes;

esp_err_t usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    if (received) {
        return ESP_ERR_INVALID_STATE;
    }
    room_bytes = config->rx_buffer_size;
    received = malloc(room_bytes);
    return ESP_OK;
}

void usb_serial_jtag_vfs_use_driver(void)
{
}

/* Like the real driver, this takes all that the PC sends, and drops what does not fit into its buffer. */
int usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks)
{
    struct pollfd port = {.fd = line, .events = POLLIN};
    uint8_t packet[64];
    ssize_t got;
    while (poll(&port, 1, received_bytes ? 0 : (int)ticks) > 0 && (got = read(line, packet, sizeof packet)) > 0) {
        if (received_bytes + (size_t)got <= room_bytes) {
            memcpy(received + received_bytes, packet, (size_t)got);
            received_bytes += (size_t)got;
        }
    }
    const size_t count = length < received_bytes ? length : received_bytes;
    memcpy(into, received, count);
    received_bytes -= count;
    memmove(received, received + count, received_bytes);
    return (int)count;
}

int usb_serial_jtag_write_bytes(const void *from, size_t size, TickType_t ticks)
{
    pthread_mutex_lock(&transmitter);
    const ssize_t count = write(line, from, size);
    pthread_mutex_unlock(&transmitter);
    return (int)count;
}

void __wrap_gs_pc_log(char level, const char *tag, const char *format, ...)
{
    char text[512];
    va_list more;
    va_start(more, format);
    (void)vsnprintf(text, sizeof text, format, more);
    va_end(more);
    pthread_mutex_lock(&transmitter);
    dprintf(line, "\033[0;32m%c (0) %s: %s\033[0m\r\n", level, tag, text);
    pthread_mutex_unlock(&transmitter);
}

/* --- pins and devices --------------------------------------------------------------------------------------------- */

esp_err_t gpio_set_direction(gpio_num_t pin, gpio_mode_t mode)
{
    return gpio_config(&(gpio_config_t){.pin_bit_mask = 1ull << pin, .mode = mode});
}

esp_err_t gpio_reset_pin(gpio_num_t pin)
{
    return ESP_OK;
}

int gpio_get_level(gpio_num_t pin)
{
    return 0;
}

esp_err_t gpio_install_isr_service(int flags)
{
    return ESP_OK;
}

esp_err_t gpio_isr_handler_remove(gpio_num_t pin)
{
    return ESP_OK;
}

esp_err_t board_open(void)
{
    return ESP_OK;
}

void board_light(uint8_t red, uint8_t green, uint8_t blue)
{
}

esp_err_t microphone_open(void)
{
    return ESP_OK;
}

esp_err_t microphone_read(int16_t *samples)
{
    vTaskDelay(pdMS_TO_TICKS(20));
    return ESP_OK;
}

esp_err_t camera_open(void)
{
    return ESP_OK;
}

bool camera_take(uint8_t *pixels, size_t side)
{
    memset(pixels, 0, 3 * side * side);
    return true;
}
