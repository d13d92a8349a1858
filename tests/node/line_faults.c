/* The lines of the ESP32-S3 on simulated controllers: a UART whose reader may rest, and a USB device that has room for
   one packet of 64 bytes each way. What is read of a register, or written to it, is seen at the next access. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static volatile uint32_t *at(uint32_t address);
#define REGISTER(address) (*at(address))
#include "gs_lines.c"

#include "check.h"

#define PACKET_BYTES 64u
#define MS 160000u /* cycles */
#define MOST_BYTES 8192u
#define UNTOUCHED 0x10000u /* no byte is written as this */

static uint32_t cycles;
static uint32_t touched; /* the address that was accessed last, in `cell` */
static uint32_t cell, left;

/* UART: the reader rests until then; what he got. */
static uint32_t uart_rests_until;
static uint32_t uart_waiting, uart_sent_at;
static uint8_t uart_heard[MOST_BYTES];
static uint32_t uart_heard_len;

/* USB to the host: bytes in the packet, whether it is on its way, what the host has, and what of it its reader sees. */
static uint32_t packet_len, packet_sent_at;
static bool is_packet_sent, is_host_there;
static uint8_t host[MOST_BYTES];
static uint32_t host_len, reader_len, packets;

/* USB from the host: what it still wants to send, and the packet that the device holds. */
static uint32_t to_send, next_byte, held;
static uint32_t interrupts_on, interrupts_raised, interrupt_number = 16;

static void send_packet(void)
{
    is_packet_sent = true;
    packet_sent_at = cycles;
}

static void see_access(void)
{
    const bool is_written = cell != left;
    const uint32_t address = touched;
    touched = 0;
    if (address == 0x60000000u && is_written) {
        CHECK(uart_waiting < 128);
        uart_heard[uart_heard_len++] = (uint8_t)cell; /* in the end */
        uart_waiting += 1;
    }
    if (address == 0x60038000u && is_written) {
        CHECK(!is_packet_sent && packet_len < PACKET_BYTES);
        host[host_len + packet_len++] = (uint8_t)cell;
        if (packet_len == PACKET_BYTES) {
            send_packet();
        }
    } else if (address == 0x60038000u) {
        CHECK(held > 0);
        held -= 1;
        next_byte += 1;
    }
    if (address == 0x60038004u && is_written && (cell & 1) != 0 && !is_packet_sent) {
        send_packet();
    }
    if (address == 0x60038010u && is_written) {
        interrupts_on = cell;
    }
    if (address == 0x60038014u && is_written) {
        interrupts_raised &= ~cell;
    }
    if (address == 0x600C2180u && is_written) {
        interrupt_number = cell;
    }
}

static void pass(uint32_t count)
{
    see_access();
    cycles += count;
    while (uart_waiting > 0 && cycles >= uart_rests_until && cycles - uart_sent_at > MS / 12) {
        uart_waiting -= 1;
        uart_sent_at = cycles;
    }
    if (is_packet_sent && is_host_there && cycles - packet_sent_at > MS / 10) {
        host_len += packet_len;
        packets += 1;
        reader_len = packet_len < PACKET_BYTES ? host_len : reader_len; /* a full packet is no end */
        packet_len = 0;
        is_packet_sent = false;
    }
    if (held == 0 && to_send > 0) {
        held = to_send < PACKET_BYTES ? to_send : PACKET_BYTES;
        to_send -= held;
        interrupts_raised |= 4;
    }
}

uint32_t gs_board_cycles(void)
{
    pass(5);
    return cycles;
}

static volatile uint32_t *at(uint32_t address)
{
    pass(20);
    touched = address;
    cell = UNTOUCHED;
    if (address == 0x6000001Cu) {
        cell = uart_waiting << 16;
    } else if (address == 0x60038000u) {
        cell |= next_byte & 0xFF;
    } else if (address == 0x60038004u) {
        cell |= (is_packet_sent ? 0 : 2u) | (held ? 4u : 0);
    } else {
        CHECK(address == 0x60000000u || address == 0x60038010u || address == 0x60038014u || address == 0x600C2180u);
    }
    left = cell;
    return &cell;
}

static void say(uint32_t len)
{
    uart_heard_len = 0;
    gs_board_put(0);
    for (uint32_t i = 1; i < len - 1; ++i) {
        gs_board_put((uint8_t)(1 + i % 255));
    }
    gs_board_put(0);
}

/* Whatever a frame's length, the host's reader has it whole, and soon. */
static void test_packets(void)
{
    is_host_there = true;
    for (uint32_t len = 3; len < 300; ++len) {
        const uint32_t before = host_len = reader_len = packets = 0;
        say(len);
        pass(MS);
        CHECK(reader_len - before == len && host[0] == 0 && host[len - 1] == 0);
        CHECK(packets == len / PACKET_BYTES + 1); /* none for the delimiter ahead */
    }
}

/* Who does not listen is waited for once. */
static void test_no_host(void)
{
    is_host_there = false;
    say(200);
    const uint32_t before = cycles;
    say(200);
    CHECK(cycles - before < 25 * MS); /* as long as the UART takes */
    is_host_there = true;
    pass(MS);
    host_len = reader_len = 0;
    say(192);
    pass(MS);
    CHECK(reader_len == 192);
}

/* An emulated UART has room when its reader has read: not a byte is lost meanwhile. */
static void test_resting_reader(void)
{
    uart_rests_until = cycles + 100 * MS;
    say(250);
    CHECK(uart_heard_len == 250 && uart_heard[128] == 129 && uart_heard[249] == 0);
}

/* The host sends packet after packet; each interrupts, and none does for ever where there is no room. */
static void test_receiving(void)
{
    uint32_t calls = 0;
    uint32_t got = 0;
    gs_lines_init();
    pass(5);
    CHECK(interrupt_number == GS_INTERRUPT_USB);
    const uint32_t began = cycles;
    to_send = 6000;
    pass(5);
    while ((interrupts_raised & interrupts_on) != 0) {
        gs_lines_receive();
        pass(5);
        CHECK(++calls < 100);
    }
    CHECK(cycles - began < 4 * MS); /* a packet a millisecond would take 64 */
    while (gs_lines_heard() || held > 0) {
        for (int byte = gs_board_get(); byte >= 0; byte = gs_board_get()) {
            CHECK(byte == (int)(got & 0xFF));
            got += 1;
        }
        gs_lines_receive();
        pass(5);
    }
    CHECK(got == 6000);
    say(10); /* now USB is the line */
    CHECK(uart_heard_len == 0);
}

/* When the chip starts anew, all has left it. */
static void test_last_words(void)
{
    pass(MS);
    host_len = reader_len = 0;
    say(128);
    gs_lines_drain();
    CHECK(reader_len == 128 && !is_packet_sent && uart_waiting == 0);
}

int main(void)
{
    test_packets();
    test_no_host();
    test_resting_reader();
    test_last_words();
    test_receiving();
    test_last_words();
    return 0;
}
