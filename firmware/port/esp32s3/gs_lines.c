/* Not yet confirmed on silicon.
   Source: ESP32-S3 Technical Reference Manual, "UART Controller", "USB Serial/JTAG Controller", "Interrupt Matrix"; on
   full packets ESP-IDF 5, usb_serial_jtag_ll.h. */
#include "gs_lines.h"

#include <string.h>

#include "gs_board.h"
#include "gs_cobs.h"

#ifndef REGISTER /* tests have their own */
#define REGISTER(address) (*(volatile uint32_t *)(address))
#endif

#define UART_FIFO REGISTER(0x60000000u)
#define UART_STATUS REGISTER(0x6000001Cu)
#define UART_RECEIVED(status) ((status) & 0x3FFu)
#define UART_TO_SEND(status) ((status) >> 16 & 0x3FFu)
#define UART_FIFO_BYTES 128u

#define USB_FIFO REGISTER(0x60038000u)
#define USB_CONF REGISTER(0x60038004u)
#define USB_SEND 1u
#define USB_HAS_ROOM 2u
#define USB_HAS_BYTE 4u
#define USB_INTERRUPTS REGISTER(0x60038010u)
#define USB_INTERRUPTS_OFF REGISTER(0x60038014u) /* those that were raised */
#define USB_PACKET_CAME (1u << 2)
#define USB_INTERRUPT_NUMBER REGISTER(0x600C2180u)
#define USB_PACKET_BYTES 64u

/* At 240 MHz; what is slower waits longer. */
#define UART_ROOM_CYCLES 240000000u /* 1 s: a UART sends on by itself, but an emulated one waits for its reader */
#define USB_ROOM_CYCLES 4800000u    /* 20 ms: a host that reads asks every millisecond */
#define UART_BYTE_CYCLES 48000u     /* 200 us, more than a byte takes */
#define RING_BYTES 4096u            /* a power of two */
#define FIRST_FRAME_BYTES (RING_BYTES / 4) /* A longer frame cannot choose a line. The PC begins with a short one. */

typedef enum { LINE_UART, LINE_USB, LINE_ANY } line_t;

/* The receiver of a line while none is chosen. Its buffer lies in the upper half of the ring, which is unused then. */
typedef struct {
    gs_cobs_t decoder;
    volatile size_t frame_len; /* If it is not 0, the line is not read until gs_lines_choose has seen the frame. */
} candidate_t;

static volatile line_t line = LINE_ANY;
static candidate_t candidates[LINE_ANY];
static bool is_uart_deaf; /* nobody took the last bytes: do not wait again */
static bool is_usb_deaf;
static uint8_t ring[RING_BYTES];
static volatile uint32_t ring_in; /* bytes ever put in and taken out, modulo 2^32 */
static volatile uint32_t ring_out;

static bool has_uart_room(void)
{
    return UART_TO_SEND(UART_STATUS) < UART_FIFO_BYTES - 1;
}

static bool has_usb_room(void)
{
    return (USB_CONF & USB_HAS_ROOM) != 0;
}

/* Returns whether there is room in the end. */
static bool wait_for(bool (*has_room)(void), uint32_t most_cycles, bool *is_deaf)
{
    const uint32_t began = gs_board_cycles();
    bool is_late = *is_deaf;
    while (!has_room()) {
        if (is_late) {
            *is_deaf = true;
            return false;
        }
        is_late =
            gs_board_cycles() - began > most_cycles; /* asked before the next look: an interrupt may come between */
    }
    *is_deaf = false;
    return true;
}

static void put_uart(uint8_t byte)
{
    if (wait_for(has_uart_room, UART_ROOM_CYCLES, &is_uart_deaf)) {
        UART_FIFO = byte;
    }
}

/* The controller sends a full packet by itself, else when told: at the delimiter that ends something. To the host a full
   packet is no end, it waits for a shorter one: so the controller is told when there is room again, be it for an empty
   packet. */
static void put_usb(uint8_t byte)
{
    static uint8_t last;
    if (!wait_for(has_usb_room, USB_ROOM_CYCLES, &is_usb_deaf)) {
        return;
    }
    USB_FIFO = byte;
    if (byte == 0 && last != 0 && wait_for(has_usb_room, USB_ROOM_CYCLES, &is_usb_deaf)) {
        USB_CONF = USB_SEND;
    }
    last = byte;
}

void gs_board_put(uint8_t byte)
{
    if (line != LINE_USB) {
        put_uart(byte);
    }
    if (line != LINE_UART) {
        put_usb(byte);
    }
}

/* The greeting of the programs that measure or test a board: GREETING in hil/stream.py. Their commands are single
   letters, which any stream of text contains. */
__attribute__((weak)) bool gs_board_is_from_host(const uint8_t *frame, size_t len)
{
    static const char greeting[] = "GOSSAMER?";
    return len == sizeof greeting - 1 && memcmp(frame, greeting, len) == 0;
}

void gs_lines_choose(void)
{
    for (line_t from = LINE_UART; from < LINE_ANY && line == LINE_ANY; ++from) {
        candidate_t *candidate = &candidates[from];
        const size_t len = candidate->frame_len;
        if (len == 0) {
            continue;
        }
        if (gs_board_is_from_host(candidate->decoder.buffer, len)) {
            /* The program receives this frame too. No interrupt writes to the ring's lower half before `line` is set. */
            ring_in = (uint32_t)gs_cobs_encode(candidate->decoder.buffer, len, ring);
            line = from;
        } else {
            candidate->frame_len = 0;
        }
    }
}

int gs_board_get(void)
{
    if (ring_in == ring_out) {
        gs_lines_choose();
        if (ring_in == ring_out) {
            return -1;
        }
    }
    const uint8_t byte = ring[ring_out % RING_BYTES];
    ring_out = ring_out + 1;
    return byte;
}

bool gs_lines_heard(void)
{
    return ring_in != ring_out;
}

static bool can_take(line_t from)
{
    return line == LINE_ANY ? candidates[from].frame_len == 0 : ring_in - ring_out < RING_BYTES;
}

static void take(line_t from, uint8_t byte)
{
    if (line == from) {
        ring[ring_in % RING_BYTES] = byte;
        ring_in = ring_in + 1;
    } else if (line == LINE_ANY && gs_cobs_feed(&candidates[from].decoder, byte)) {
        candidates[from].frame_len = candidates[from].decoder.len;
    }
}

/* Each loop ends after one full FIFO, so that a line that never pauses starves neither the other nor the program. */
void gs_lines_receive(void)
{
    for (uint32_t i = 0; i < UART_FIFO_BYTES && can_take(LINE_UART) && UART_RECEIVED(UART_STATUS) > 0; ++i) {
        take(LINE_UART, (uint8_t)UART_FIFO);
    }
    USB_INTERRUPTS_OFF = USB_PACKET_CAME; /* first: the next packet raises it again */
    for (uint32_t i = 0; i < USB_PACKET_BYTES && can_take(LINE_USB) && (USB_CONF & USB_HAS_BYTE) != 0; ++i) {
        take(LINE_USB, (uint8_t)USB_FIFO);
    }
}

void gs_lines_init(void)
{
    for (line_t from = LINE_UART; from < LINE_ANY; ++from) {
        gs_cobs_init(&candidates[from].decoder, ring + RING_BYTES / 2 + from * FIRST_FRAME_BYTES, FIRST_FRAME_BYTES);
    }
    USB_INTERRUPT_NUMBER = GS_INTERRUPT_USB;
    USB_INTERRUPTS = USB_PACKET_CAME;
}

static bool is_uart_empty(void)
{
    return UART_TO_SEND(UART_STATUS) == 0;
}

void gs_lines_drain(void)
{
    (void)wait_for(is_uart_empty, UART_ROOM_CYCLES, &is_uart_deaf);
    (void)wait_for(has_usb_room, USB_ROOM_CYCLES, &is_usb_deaf); /* the host has taken the last packet */
    const uint32_t empty = gs_board_cycles();                    /* but for the byte that the UART is sending */
    while (gs_board_cycles() - empty < UART_BYTE_CYCLES) {
    }
}
