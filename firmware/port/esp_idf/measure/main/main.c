/* Measures ESP-NOW and the free heap for `gossamer board calibrate` (hil/measuring/radio.py), with the code through
   which nodes and fleets use the radio.

   Requests and answers are frames on the node's serial line. Both are four little-endian words: a letter, two numbers,
   and the CRC-32 of those three.

       request                   answer
       'j' board, session        free heap, largest block          Join a measurement. It may be repeated.
       's' destination, count    packets sent, microseconds        The destination is a board or GS_EVERYBODY.
       'c' source, 0             unicasts, broadcasts received     The counts are never reset. */
#include "esp_heap_caps.h"
#include "esp_now.h"
#include "esp_timer.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gs_bytes.h"
#include "gs_crc.h"
#include "gs_espnow.h"
#include "gs_network.h"
#include "gs_options.h"
#include "gs_radio.h"
#include "gs_refuse.h"
#include "gs_spec.h"
#include "gs_way.h"

#define BOARDS 128u /* as many addresses as gs_espnow.c remembers */
#define BURST_PACKETS 50u
#define BURST_US 2000000 /* A radio that never confirms a packet would hold a burst for ten seconds. */
#define MESSAGE_BYTES 16u
#define CRC_AT 12u
#define WAIT_MS 1000u
#define PRIORITY 4u /* like the node's task, on the same core */
#define CORE (portNUM_PROCESSORS - 1)

/* A packet begins with these fields. The session tells it from those of fleets and of other benches nearby. */
enum { SESSION_AT = 0, SOURCE_AT = 4, DESTINATION_AT = 6, NUMBER_AT = 8 };

typedef struct {
    uint32_t unicasts;
    uint32_t broadcasts;
    uint32_t last_number;
} received_t;

static received_t received[BOARDS];
static uint32_t free_bytes, block_bytes;
static uint32_t session;
static uint16_t board;
static bool has_joined;

static void answer(uint32_t letter, uint32_t first, uint32_t second)
{
    uint8_t message[MESSAGE_BYTES];
    gs_store_u32(message, letter);
    gs_store_u32(message + 4, first);
    gs_store_u32(message + 8, second);
    gs_store_u32(message + CRC_AT, gs_crc32(0, message, CRC_AT));
    gs_way_send(message, sizeof message);
}

/* A frame of GS_RADIO_ROOM bytes fills exactly one packet. */
static void send_burst(uint16_t destination, uint32_t count)
{
    static uint8_t frame[GS_RADIO_ROOM];
    static uint32_t number;
    gs_store_u32(frame + SESSION_AT, session);
    gs_store_u16(frame + SOURCE_AT, board);
    gs_store_u16(frame + DESTINATION_AT, destination);
    const int64_t began_us = esp_timer_get_time();
    int64_t elapsed_us = 0;
    uint32_t sent = 0;
    for (; sent < count && sent < BURST_PACKETS && elapsed_us < BURST_US; ++sent) {
        gs_store_u32(frame + NUMBER_AT, ++number);
        gs_espnow_send(destination, frame, sizeof frame);
        elapsed_us = esp_timer_get_time() - began_us;
    }
    answer('s', sent, (uint32_t)elapsed_us);
}

static void on_request(const uint8_t *message, size_t len)
{
    if (len != MESSAGE_BYTES || gs_load_u32(message + CRC_AT) != gs_crc32(0, message, CRC_AT)) {
        return;
    }
    const uint32_t letter = gs_load_u32(message), first = gs_load_u32(message + 4), second = gs_load_u32(message + 8);
    if (letter == 'j' && first < BOARDS) {
        board = (uint16_t)first;
        session = second;
        gs_espnow_open(board, GS_RADIO_ROOM);
        has_joined = true;
        answer(letter, free_bytes, block_bytes);
    } else if (letter == 's' && has_joined) {
        send_burst((uint16_t)first, second);
    } else if (letter == 'c' && has_joined && first < BOARDS) {
        answer(letter, received[first].unicasts, received[first].broadcasts);
    }
}

static void on_packet(const gs_item_t *item)
{
    size_t len;
    const uint8_t *frame = gs_espnow_take(item, &len);
    if (!frame || len != GS_RADIO_ROOM || gs_load_u32(frame + SESSION_AT) != session) {
        return;
    }
    const uint16_t source = gs_load_u16(frame + SOURCE_AT), destination = gs_load_u16(frame + DESTINATION_AT);
    const uint32_t number = gs_load_u32(frame + NUMBER_AT);
    if (source >= BOARDS || number <= received[source].last_number) {
        return; /* The radio repeats a packet whose acknowledgement was lost. */
    }
    received[source].last_number = number;
    received[source].unicasts += destination == board;
    received[source].broadcasts += destination == GS_EVERYBODY;
    gs_espnow_trust(item, source);
}

/* The heap is measured before this program takes its own buffers. */
static void start(void)
{
    gs_copy_refusals_to(gs_way_send_refusal);
    gs_network_listen(CONFIG_GOSSAMER_RADIO_CHANNEL);
    gs_require(esp_now_init(), "ESP-NOW cannot be started");
    free_bytes = (uint32_t)heap_caps_get_free_size(MALLOC_CAP_INTERNAL | MALLOC_CAP_8BIT);
    block_bytes = (uint32_t)heap_caps_get_largest_free_block(MALLOC_CAP_INTERNAL | MALLOC_CAP_8BIT);
    /* The inbox holds two whole bursts, so that only the air loses packets. */
    if (!gs_inbox_open(2 * BURST_PACKETS, GS_RADIO_MESSAGE_BYTES)) {
        gs_refuse("there is not enough memory for the inbox", "remove the options of SDKCONFIG_DEFAULTS");
    }
    gs_way_open(NULL, 0, MESSAGE_BYTES);
}

static void run(void *arg)
{
    (void)arg;
    start();
    for (;;) {
        gs_item_t item;
        if (!gs_inbox_take(&item, WAIT_MS)) {
            continue;
        }
        if (item.kind == GS_ITEM_RADIO) {
            on_packet(&item);
        } else {
            on_request(item.bytes, item.len);
        }
        gs_inbox_free(item.bytes);
    }
}

void app_main(void)
{
    if (xTaskCreatePinnedToCore(run, "measure", CONFIG_GOSSAMER_STACK_BYTES, NULL, PRIORITY, NULL, CORE) != pdPASS) {
        gs_refuse("there is not enough memory for a task", "remove the options of SDKCONFIG_DEFAULTS");
    }
}
