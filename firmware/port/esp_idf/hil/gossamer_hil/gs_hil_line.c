/* Messages share the USB port with the console. A packet is a u8 count, a letter, the data and a CRC-32, in COBS between
   two zeros. The driver takes it in one piece, so it may interrupt a line of the log, but not the reverse. */
#include <stdlib.h>
#include <string.h>

#include "driver/usb_serial_jtag.h"
#include "driver/usb_serial_jtag_vfs.h"
#include "esp_log.h"
#include "esp_timer.h"
#include "gs_cobs.h"
#include "gs_crc.h"
#include "gs_hil.h"

#define HEAD_BYTES 2u
#define CRC_BYTES 4u
#define TIME_BYTES 4u
#define SENT_BYTES 31u
#define OUTBOX_PLACES 64u
#define TX_BYTES 1024u
#define RX_BYTES 4096u /* The driver drops what does not fit, so the PC limits its unconfirmed messages. */

esp_err_t __real_usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config);
int __real_usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks);

typedef struct {
    uint8_t len; /* It does not count the CRC, which is added last. */
    uint8_t bytes[SENT_BYTES];
} packet_t;

static portMUX_TYPE outbox_lock = portMUX_INITIALIZER_UNLOCKED;
static packet_t outbox[OUTBOX_PLACES];
static uint32_t queued;
static uint32_t sent;
static uint8_t told; /* It counts dropped messages too, so that the PC notices them. */

static gs_cobs_t decoder;
static uint32_t received;
static uint32_t offset_ms;
static bool is_started;

void gs_hil_require(bool is_obtained, const char *what)
{
    if (!is_obtained) {
        ESP_LOGE("hil", "the test build has no memory for %s", what);
        vTaskDelay(pdMS_TO_TICKS(100));
        abort();
    }
}

uint32_t gs_hil_now_ms(void)
{
    return (uint32_t)(esp_timer_get_time() / 1000) + offset_ms;
}

bool gs_hil_line_is_started(void)
{
    return is_started;
}

uint32_t gs_hil_line_received(void)
{
    return received;
}

void gs_hil_line_open(void)
{
    static uint8_t packet[HEAD_BYTES + GS_HIL_DATA_BYTES + CRC_BYTES];
    usb_serial_jtag_driver_config_t config = {.tx_buffer_size = TX_BYTES, .rx_buffer_size = RX_BYTES};
    gs_cobs_init(&decoder, packet, sizeof packet);
    gs_hil_require(__real_usb_serial_jtag_driver_install(&config) == ESP_OK, "the USB driver");
    usb_serial_jtag_vfs_use_driver();
}

void gs_line_tell(char kind, const void *data, size_t len)
{
    assert(HEAD_BYTES + TIME_BYTES + len + CRC_BYTES <= SENT_BYTES);
    portENTER_CRITICAL_SAFE(&outbox_lock);
    if (queued - sent < OUTBOX_PLACES) {
        packet_t *const packet = &outbox[queued++ % OUTBOX_PLACES];
        packet->len = (uint8_t)(HEAD_BYTES + TIME_BYTES + len);
        packet->bytes[0] = told;
        packet->bytes[1] = (uint8_t)kind;
        gs_store_u32(packet->bytes + HEAD_BYTES, gs_hil_now_ms());
        memcpy(packet->bytes + HEAD_BYTES + TIME_BYTES, data, len);
    }
    ++told;
    portEXIT_CRITICAL_SAFE(&outbox_lock);
}

static bool take_from_outbox(packet_t *packet)
{
    portENTER_CRITICAL_SAFE(&outbox_lock);
    const bool has_one = sent != queued;
    if (has_one) {
        *packet = outbox[sent++ % OUTBOX_PLACES];
    }
    portEXIT_CRITICAL_SAFE(&outbox_lock);
    return has_one;
}

static void send_packet(packet_t *packet)
{
    uint8_t encoded[1 + GS_COBS_BYTES(SENT_BYTES)] = {0};
    gs_store_u32(packet->bytes + packet->len, gs_crc32(0, packet->bytes, packet->len));
    const size_t len = 1 + gs_cobs_encode(packet->bytes, packet->len + CRC_BYTES, encoded + 1);
    (void)usb_serial_jtag_write_bytes(encoded, len, portMAX_DELAY);
}

/* After a lost packet, the count no longer matches. Nothing more is confirmed then, which the PC reports. */
static void take_packet(const uint8_t *packet, size_t len, gs_hil_obey_t obey)
{
    if (len < HEAD_BYTES + CRC_BYTES || gs_crc32(0, packet, len - CRC_BYTES) != gs_load_u32(packet + len - CRC_BYTES)) {
        return;
    }
    if (packet[1] == GS_LINE_START) { /* The PC repeats this one until the board answers. */
        if (!is_started) {
            offset_ms = gs_line_read_start(packet + HEAD_BYTES).ms - gs_hil_now_ms();
        }
        is_started = true;
    } else if (is_started && packet[0] == (uint8_t)received) {
        ++received;
        obey((char)packet[1], packet + HEAD_BYTES, len - HEAD_BYTES - CRC_BYTES);
    }
}

void gs_hil_line_serve(gs_hil_obey_t obey)
{
    static uint8_t bytes[512];
    for (packet_t packet; take_from_outbox(&packet);) {
        send_packet(&packet);
    }
    const int count = __real_usb_serial_jtag_read_bytes(bytes, sizeof bytes, GS_HIL_POLL_TICKS);
    for (int i = 0; i < count; ++i) {
        if (gs_cobs_feed(&decoder, bytes[i])) {
            take_packet(decoder.buffer, decoder.len, obey);
        }
    }
}
