/* The lines of the ESP32-S3 on simulated controllers: a UART whose reader may rest, and a USB device that has room for
   one packet of 64 bytes each way. What is read of a register, or written to it, is seen at the next access. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static volatile uint32_t *at(uint32_t address);
#define REGISTER(address) (*at(address))
#include "gs_cobs.c"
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

/* What the other end of a line sends. An endless one repeats its bytes without a pause. */
typedef struct {
    uint8_t bytes[MOST_BYTES];
    uint32_t len, taken;
    bool is_endless;
} input_t;

static input_t uart_input, usb_input;
static uint32_t held; /* bytes of the packet that the USB device holds */
static uint32_t interrupts_on, interrupts_raised, interrupt_number = 16;

static uint32_t waiting(const input_t *input, uint32_t most)
{
    return input->is_endless || input->len - input->taken > most ? most : input->len - input->taken;
}

static uint8_t next_of(const input_t *input)
{
    return input->len ? input->bytes[input->taken % input->len] : 0;
}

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
    } else if (address == 0x60000000u) {
        CHECK(waiting(&uart_input, 1) > 0);
        uart_input.taken += 1;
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
        usb_input.taken += 1;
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
    if (held == 0 && waiting(&usb_input, 1) > 0) {
        held = waiting(&usb_input, PACKET_BYTES);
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
        cell = uart_waiting << 16 | waiting(&uart_input, 128);
    } else if (address == 0x60000000u) {
        cell |= next_of(&uart_input);
    } else if (address == 0x60038000u) {
        cell |= next_of(&usb_input);
    } else if (address == 0x60038004u) {
        cell |= (is_packet_sent ? 0 : 2u) | (held ? 4u : 0);
    } else {
        CHECK(address == 0x60038010u || address == 0x60038014u || address == 0x600C2180u);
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

#define GREETING "\0\nGOSSAMER?\0"
#define SEND(input, text) send_to(input, text, sizeof text - 1)
#define RECEIVES(text) receives(text, sizeof text - 1)

static void send_to(input_t *input, const void *bytes, uint32_t len)
{
    CHECK(input->len + len <= MOST_BYTES);
    memcpy(input->bytes + input->len, bytes, len);
    input->len += len;
}

static void reset_chip(void)
{
    pass(50 * MS);
    line = LINE_ANY;
    ring_in = ring_out = held = 0;
    memset(candidates, 0, sizeof candidates);
    uart_input = usb_input = (input_t){0};
    gs_lines_init();
    pass(5);
}

/* Whether the program receives exactly these bytes during the next 200 interrupts. */
static bool receives(const char *expected, uint32_t len)
{
    uint32_t got = 0;
    for (uint32_t interrupt = 0; interrupt < 200; ++interrupt) {
        gs_lines_receive();
        pass(5);
        for (int byte = gs_board_get(); byte >= 0; byte = gs_board_get()) {
            if (got == len || byte != (uint8_t)expected[got++]) {
                return false;
            }
        }
    }
    return got == len;
}

static bool writes_to(bool uart, bool usb)
{
    pass(MS);
    host_len = reader_len = 0;
    say(10);
    pass(MS);
    return uart_heard_len == (uart ? 10 : 0) && reader_len == (usb ? 10 : 0);
}

static void send_stray_byte(input_t *input)
{
    SEND(input, "\xff");
}

static void send_break(input_t *input)
{
    SEND(input, "\0");
}

static void send_modem_probe(input_t *input)
{
    SEND(input, "AT\r\nAT+GCAP?\r\n");
}

static void send_half_a_greeting(input_t *input)
{
    SEND(input, "\0\nGOSS");
}

static void send_other_frames(input_t *input)
{
    SEND(input, "\0\1\0\2?\0\tGOSSAMER\0\nGOSSAMER!\0\vGOSSAMER??\0");
}

/* It contains every command of firmware/selftest/measure.c. */
static void send_endless_text(input_t *input)
{
    SEND(input, "$GPTXT,01,01,02,fix weak? sats poor*3B\r\n");
    input->is_endless = true;
}

static void send_endless_binary(input_t *input)
{
    for (uint32_t state = 1; input->len < MOST_BYTES; state = state * 1664525u + 1013904223u) {
        input->bytes[input->len++] = (uint8_t)(state >> 24) % 8; /* Small values often form frames. */
    }
    input->is_endless = true;
}

/* This is a frame of 8,190 zeros, which would overwrite the other line's frame if its buffer had no end. */
static void send_endless_long_frames(input_t *input)
{
    memset(input->bytes, 1, MOST_BYTES - 1);
    input->len = MOST_BYTES;
    input->is_endless = true;
}

/* Noise on one line neither chooses it nor reaches the program, and a greeting in two parts survives it. */
static void test_noise(void (*send_noise)(input_t *input), input_t *noisy, input_t *pc)
{
    reset_chip();
    send_noise(noisy);
    CHECK(RECEIVES("") && !gs_lines_heard() && writes_to(true, true));
    SEND(pc, "\0\nGOS");
    CHECK(RECEIVES(""));
    SEND(pc, "SAMER?\0f");
    CHECK(RECEIVES("\nGOSSAMER?\0f"));
    CHECK(writes_to(pc == &uart_input, pc == &usb_input));
    if (!noisy->is_endless) {
        SEND(noisy, GREETING "w"); /* The choice is final. */
    }
    SEND(pc, "k");
    CHECK(RECEIVES("k") && writes_to(pc == &uart_input, pc == &usb_input));
    CHECK(noisy->is_endless || noisy->taken == noisy->len); /* A PC that writes there is not blocked. */
}

static void test_choosing(void)
{
    void (*const noises[])(input_t *) = {
        send_stray_byte,   send_break,        send_modem_probe,    send_half_a_greeting,
        send_other_frames, send_endless_text, send_endless_binary, send_endless_long_frames,
    };
    for (size_t i = 0; i < sizeof noises / sizeof *noises; ++i) {
        test_noise(noises[i], &uart_input, &usb_input);
        test_noise(noises[i], &usb_input, &uart_input);
    }
}

static void test_noise_on_the_line_of_the_pc(void)
{
    reset_chip();
    send_other_frames(&usb_input);
    send_modem_probe(&usb_input);
    SEND(&usb_input, GREETING);
    CHECK(RECEIVES("\nGOSSAMER?\0") && writes_to(false, true));
}

static void test_halves_on_both_lines_are_not_joined(void)
{
    reset_chip();
    SEND(&uart_input, "\0\nGOSS");
    SEND(&usb_input, "AMER?\0");
    CHECK(RECEIVES("") && writes_to(true, true));
}

static void test_greetings_on_both_lines_choose_one(void)
{
    reset_chip();
    SEND(&uart_input, GREETING "f");
    SEND(&usb_input, GREETING "k");
    CHECK(RECEIVES("\nGOSSAMER?\0f") && writes_to(true, false));
}

/* The host sends packet after packet; each interrupts, and none does for ever where there is no room. */
static void test_receiving(void)
{
    uint32_t calls = 0;
    uint32_t got = 0;
    reset_chip();
    CHECK(interrupt_number == GS_INTERRUPT_USB);
    SEND(&usb_input, GREETING);
    CHECK(RECEIVES("\nGOSSAMER?\0"));
    const uint32_t began = cycles;
    for (uint32_t i = 0; i < 6000; ++i) {
        usb_input.bytes[usb_input.len++] = (uint8_t)(i % 251); /* With a period of 256, an overrun would not show. */
    }
    pass(5);
    while ((interrupts_raised & interrupts_on) != 0) {
        gs_lines_receive();
        pass(5);
        CHECK(++calls < 100);
    }
    CHECK(cycles - began < 4 * MS); /* a packet a millisecond would take 64 */
    while (gs_lines_heard() || held > 0) {
        for (int byte = gs_board_get(); byte >= 0; byte = gs_board_get()) {
            CHECK(byte == (int)(got % 251));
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
    test_choosing();
    test_noise_on_the_line_of_the_pc();
    test_halves_on_both_lines_are_not_joined();
    test_greetings_on_both_lines_choose_one();
    test_receiving();
    test_last_words();
    return 0;
}
