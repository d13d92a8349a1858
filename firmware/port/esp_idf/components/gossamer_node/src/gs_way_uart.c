/* Frames over a UART or USB, COBS-coded (SPEC.md 9.6); people's words have another line, the console. */
#include <stdatomic.h>
#include <string.h>

#include "driver/uart.h"
#include "esp_heap_caps.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gs_cobs.h"
#include "gs_options.h"
#include "gs_refuse.h"
#include "gs_way.h"
#include "soc/uart_pins.h"

#ifdef CONFIG_GOSSAMER_WAY_UART

#define RECEIVE_BYTES 4096
#define READ_BYTES 128u
#define STACK_BYTES 3072u
#define PRIORITY 10u
#define LAST_WORDS_MS 5000u
#define BUSY_MS 1000u

#ifdef CONFIG_GOSSAMER_LINE_USB

#include "driver/usb_serial_jtag.h"

#if defined(CONFIG_ESP_CONSOLE_USB_SERIAL_JTAG) || defined(CONFIG_ESP_CONSOLE_SECONDARY_USB_SERIAL_JTAG)
#warning "the console shares the node's USB port and corrupts its frames; build with sdkconfig.usb"
#endif

#define SEND_BYTES 1024u
#define PIECE_BYTES 256u /* The driver refuses a piece that is larger than its buffer. */
#define DRAIN_MS 100u

static void open_line(void)
{
    /* The driver drops what finds its buffer full, and USB is much faster than a UART. */
    usb_serial_jtag_driver_config_t config = {.tx_buffer_size = SEND_BYTES, .rx_buffer_size = 2 * RECEIVE_BYTES};
    gs_require(usb_serial_jtag_driver_install(&config), "USB: driver");
}

static int read_line(uint8_t bytes[READ_BYTES])
{
    return usb_serial_jtag_read_bytes(bytes, READ_BYTES, portMAX_DELAY);
}

/* If no PC reads, the rest of the frame is lost, as on a UART. */
static void write_line(const uint8_t *bytes, size_t len)
{
    for (size_t done = 0; done < len;) {
        const size_t piece = len - done < PIECE_BYTES ? len - done : PIECE_BYTES;
        const int written = usb_serial_jtag_write_bytes(bytes + done, piece, pdMS_TO_TICKS(LAST_WORDS_MS));
        if (written <= 0) {
            return;
        }
        done += (size_t)written;
    }
}

static void drain_line(void)
{
    vTaskDelay(pdMS_TO_TICKS(DRAIN_MS));
}

#else

#ifndef CONFIG_UART_ISR_IN_IRAM
#error "build with UART_ISR_IN_IRAM, or bytes are lost while flash is written; GOSSAMER_WAY_UART selects it in ESP-IDF"
#endif

#if defined(CONFIG_ESP_CONSOLE_UART) && CONFIG_ESP_CONSOLE_UART_NUM == CONFIG_GOSSAMER_UART_PORT
#warning "the console shares the node's UART and corrupts its frames; build with sdkconfig.serial"
#endif

#define PORT ((uart_port_t)CONFIG_GOSSAMER_UART_PORT)

/* The driver gives no pins to a UART by itself. */
#if CONFIG_GOSSAMER_UART_PORT == 0
#define OWN_TX U0TXD_GPIO_NUM
#define OWN_RX U0RXD_GPIO_NUM
#elif CONFIG_GOSSAMER_UART_PORT == 1
#define OWN_TX U1TXD_GPIO_NUM
#define OWN_RX U1RXD_GPIO_NUM
#elif CONFIG_GOSSAMER_UART_TX < 0 || CONFIG_GOSSAMER_UART_RX < 0
#error "UART 2 has no pins of its own: set GOSSAMER_UART_TX and GOSSAMER_UART_RX (idf.py menuconfig, Gossamer node)"
#else
#define OWN_TX UART_PIN_NO_CHANGE
#define OWN_RX UART_PIN_NO_CHANGE
#endif
#define TX (CONFIG_GOSSAMER_UART_TX < 0 ? OWN_TX : CONFIG_GOSSAMER_UART_TX)
#define RX (CONFIG_GOSSAMER_UART_RX < 0 ? OWN_RX : CONFIG_GOSSAMER_UART_RX)

static void open_line(void)
{
    const uart_config_t config = {
        .baud_rate = CONFIG_GOSSAMER_UART_BAUD,
        .data_bits = UART_DATA_8_BITS,
        .parity = UART_PARITY_DISABLE,
        .stop_bits = UART_STOP_BITS_1,
        .flow_ctrl = UART_HW_FLOWCTRL_DISABLE,
        .source_clk = UART_SCLK_DEFAULT,
    };
    gs_require(uart_driver_install(PORT, RECEIVE_BYTES, 0, 0, NULL, 0), "UART: driver");
    gs_require(uart_param_config(PORT, &config), "UART: parameters");
    gs_require(uart_set_pin(PORT, TX, RX, UART_PIN_NO_CHANGE, UART_PIN_NO_CHANGE), "UART: pins");
}

static int read_line(uint8_t bytes[READ_BYTES])
{
    const int first = uart_read_bytes(PORT, bytes, 1, portMAX_DELAY);
    const int more = first > 0 ? uart_read_bytes(PORT, bytes + 1, READ_BYTES - 1, 0) : 0;
    return more > 0 ? first + more : first;
}

static void write_line(const uint8_t *bytes, size_t len)
{
    (void)uart_write_bytes(PORT, bytes, len);
}

static void drain_line(void)
{
    (void)uart_wait_tx_done(PORT, pdMS_TO_TICKS(LAST_WORDS_MS));
}

#endif

static gs_cobs_t cobs;
static uint8_t *encoded;
static atomic_uint garbage;

/* Returns false if the line itself is the reason for a refusal, from which open_line does not return. */
static bool open_once(void)
{
    static bool was_tried;
    static bool is_open;
    if (!was_tried) {
        was_tried = true;
        open_line();
        is_open = true;
    }
    return is_open;
}

void gs_way_send_refusal(const char *what, const char *mend)
{
    const char *const texts[] = {"\nthe node does not start: ", what, "; ", mend, "\n"};
    const uint8_t delimiter = 0;
    if (!open_once()) {
        return;
    }
    write_line(&delimiter, 1);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; ++i) {
        write_line((const uint8_t *)texts[i], strlen(texts[i]));
    }
    write_line(&delimiter, 1);
}

size_t gs_way_message_bytes(uint32_t mtu)
{
    return mtu;
}

/* Decode straight into places of the inbox. Where the node leaves none for a second, the frame is lost and counted: a
   line cannot be asked to wait. */
static void receive(void *arg)
{
    (void)arg;
    uint8_t bytes[READ_BYTES];
    for (;;) {
        const int got = read_line(bytes);
        for (int i = 0; i < got; ++i) {
            const uint32_t before = cobs.garbage;
            if (gs_cobs_feed(&cobs, bytes[i])) {
                uint8_t *next = gs_inbox_claim(BUSY_MS);
                if (next) {
                    const gs_item_t item = {.kind = GS_ITEM_MESSAGE, .bytes = cobs.buffer, .len = (uint32_t)cobs.len};
                    cobs.buffer = next;
                    (void)gs_inbox_post(&item);
                } else {
                    atomic_fetch_add(&garbage, 1);
                }
            }
            atomic_fetch_add(&garbage, cobs.garbage - before);
        }
    }
}

void gs_way_open(const gs_settings_t *settings, uint32_t node, uint32_t mtu)
{
    (void)settings;
    (void)node;
    (void)open_once();
    encoded = heap_caps_malloc(1 + GS_COBS_BYTES(mtu), MALLOC_CAP_8BIT);
    uint8_t *first = gs_inbox_claim(0);
    gs_cobs_init(&cobs, first, mtu);
    if (!encoded || !first || xTaskCreate(receive, "gossamer line", STACK_BYTES, NULL, PRIORITY, NULL) != pdPASS) {
        gs_refuse("there is not enough memory for the serial buffers", "choose a smaller model, batch, shard or FIFO");
    }
}

void gs_way_send(const uint8_t *frame, size_t len)
{
    encoded[0] = 0; /* what was on the line before must not swallow the frame */
    const size_t count = 1 + gs_cobs_encode(frame, len, encoded + 1);
    write_line(encoded, count);
}

void gs_way_send_log(const char *text)
{
    static const uint8_t start[] = {0, 0xFF}; /* No frame of so few bytes begins with 0xFF. */
    write_line(start, sizeof start);
    write_line((const uint8_t *)text, strlen(text));
    write_line(start, 1);
}

const uint8_t *gs_way_take(const gs_item_t *item, size_t *len)
{
    *len = item->len;
    return item->bytes;
}

void gs_way_idle(void)
{
}

uint32_t gs_way_garbage(void)
{
    return atomic_exchange(&garbage, 0);
}

void gs_way_close(void)
{
    drain_line();
}

#endif
