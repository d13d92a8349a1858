#include "gs_board.h"
#include "gs_ethernet.h"
#include "gs_registers.h"

/* A 16550 with registers of 32 bits, and the register that resets the board (QEMU is told to stop instead). */
#define UART(number) (*(volatile uint32_t *)(0x9D050020u + 4u * (number)))
#define UART_DATA UART(0)
#define UART_INTERRUPTS UART(1)
#define UART_FIFO UART(2)
#define UART_LINE_STATUS UART(5)
#define LINE_STATUS_BYTE 0x01u
#define LINE_STATUS_ROOM 0x20u
#define INTERRUPT_RECEIVED 0x01u
#define INTERRUPT_ROOM 0x02u
#define FIFO_OF_16 0xC1u /* interrupt at 14 bytes, or when the line has paused */
#define BOARD_RESET (*(volatile uint32_t *)0x9D020010u)
#define RESET_VALUE 0xDEADu

#define NULL_PAGES 16u /* of 4 KiB */

#define INTERRUPT_UART (1u << 0)
#define INTERRUPT_ETHERNET (1u << 1)
#define INTERRUPT_TIMER (1u << 6)
#define TICK_CYCLES 40000000u /* QEMU's clock of this processor: 40 MHz */

#define RING_BYTES 4096u /* a power of two */
#define PS_EXCM 0x10u

/* From vectors.S. */
extern const uint8_t gs_vectors[];

static uint8_t ring[RING_BYTES];
static volatile uint32_t ring_in; /* bytes ever put in and taken out, modulo 2^32 */
static volatile uint32_t ring_out;
static volatile bool ring_full; /* no interrupt at received bytes until there is room */
static bool is_set_up;
static volatile uint32_t ticks;
static volatile uint32_t away_cycles; /* asleep or in interrupts */
static const gs_ethernet_t *ethernet; /* NULL: the line is the UART */

/* Only the node's program has the driver. */
__attribute__((weak)) const gs_ethernet_t *gs_ethernet_open(void)
{
    return NULL;
}

/* Say which of the line's events interrupt. */
static void listen_for(uint32_t more)
{
    UART_INTERRUPTS = (ring_full ? 0 : INTERRUPT_RECEIVED) | more;
}

static bool has_room(void)
{
    return (UART_LINE_STATUS & LINE_STATUS_ROOM) != 0;
}

uint32_t gs_board_busy_cycles(void)
{
    for (;;) {
        const uint32_t away = away_cycles;
        const uint32_t cycles = gs_board_cycles();
        if (away == away_cycles) { /* no interrupt came between */
            return cycles - away;
        }
    }
}

/* Nothing may come between a look and the sleep: `waiti` itself lets interrupts in again. */
static void sleep_until_interrupt(void)
{
    const uint32_t before = gs_board_busy_cycles(); /* which the interrupt to come does not move on */
    __asm__ volatile("waiti 0" ::: "memory");
    const uint32_t inside = gs_close_interrupts();
    away_cycles += gs_board_busy_cycles() - before;
    gs_open_interrupts(inside);
}

bool gs_board_put_block(const uint8_t *bytes, size_t len)
{
    for (size_t at = 0; ethernet && at < len; at += ethernet->write(bytes + at, len - at)) {
        while (!ethernet->has_room()) {
            const uint32_t before = gs_close_interrupts();
            if ((before & PS_EXCM) == 0 && !ethernet->has_room()) {
                sleep_until_interrupt();
            }
            gs_open_interrupts(before);
        }
    }
    return ethernet != NULL;
}

size_t gs_board_get_block(uint8_t *bytes, size_t capacity)
{
    return ethernet ? ethernet->read(bytes, capacity) : 0;
}

/* Not inlined, so that the UART's path, whose instructions the cost table counts, keeps its byte in a register. */
__attribute__((noinline)) static void put_on_ethernet(uint8_t byte)
{
    (void)gs_board_put_block(&byte, 1);
}

void gs_board_put(uint8_t byte)
{
    if (ethernet) {
        put_on_ethernet(byte);
        return;
    }
    if (is_set_up && !has_room()) {
        const uint32_t before = gs_close_interrupts();
        /* In a fault interrupts stay off, and so does sleep. */
        while ((before & PS_EXCM) == 0 && !has_room()) {
            listen_for(INTERRUPT_ROOM);
            sleep_until_interrupt();
            (void)gs_close_interrupts();
        }
        gs_open_interrupts(before);
    }
    while (!has_room()) {
    }
    UART_DATA = byte;
}

int gs_board_get(void)
{
    if (ring_in == ring_out) {
        return -1;
    }
    const uint8_t byte = ring[ring_out % RING_BYTES];
    __asm__ volatile("" ::: "memory"); /* Read the byte first: once its place is free, an interrupt may overwrite it. */
    ring_out = ring_out + 1;
    if (ring_full) {
        ring_full = false;
        listen_for(0);
    }
    return byte;
}

uint32_t gs_board_ticks(void)
{
    return ticks;
}

/* The line has flow control: what is not read waits at the sender. */
static void receive(void)
{
    while (UART_LINE_STATUS & LINE_STATUS_BYTE) {
        if (ring_in - ring_out == RING_BYTES) {
            ring_full = true;
            return;
        }
        ring[ring_in % RING_BYTES] = (uint8_t)UART_DATA;
        ring_in = ring_in + 1;
    }
}

/* Called by vectors.S; interrupts are off. */
void gs_board_on_interrupt(void);
void gs_board_on_interrupt(void)
{
    const uint32_t began = gs_board_cycles();
    uint32_t pending;
    GS_READ_REGISTER("interrupt", pending);
    if (pending & INTERRUPT_UART) {
        receive();
        listen_for(0); /* who waits for room looks himself, and asks again */
    }
    if (pending & INTERRUPT_ETHERNET) {
        ethernet->on_interrupt();
    }
    if (pending & INTERRUPT_TIMER) {
        ticks = ticks + 1;
        gs_board_interrupt_after(gs_board_cycles(), TICK_CYCLES);
    }
    away_cycles += gs_board_cycles() - began;
}

void gs_board_init(void)
{
    UART_FIFO = FIFO_OF_16;
    listen_for(0);
    is_set_up = true;
    ethernet = gs_ethernet_open();
    GS_WRITE_REGISTER("vecbase", (uint32_t)(uintptr_t)gs_vectors);
    gs_board_interrupt_after(gs_board_cycles(), TICK_CYCLES);
    GS_WRITE_REGISTER("intenable", INTERRUPT_UART | INTERRUPT_ETHERNET | INTERRUPT_TIMER);
    GS_WRITE_REGISTER("ps", 0u); /* no windows, kernel mode, all interrupts that are enabled */
}

/* This machine has RAM at address 0, which one TLB entry maps together with the program. A second entry for a page makes
   every access to it a fault: EXCCAUSE 25 for data, and 17 for instructions. Ways 0 to 3 have four pages each. */
void gs_board_guard_null(void)
{
    for (uint32_t page = 0; page < NULL_PAGES; ++page) {
        register uint32_t attributes __asm__("a2") = 0;
        register uint32_t entry __asm__("a3") = page << 12 | page / 4;
        __asm__ volatile(".byte 0x20, 0xe3, 0x50\n" /* wdtlb a2, a3 */
                         ".byte 0x20, 0x63, 0x50"   /* witlb a2, a3 */
                         :
                         : "a"(attributes), "a"(entry)
                         : "memory");
    }
}

void gs_board_wait(void)
{
    static uint32_t seen;
    const uint32_t before = gs_close_interrupts();
    if (ring_in == ring_out && ticks == seen && !(ethernet && ethernet->has_byte())) {
        sleep_until_interrupt();
    }
    gs_open_interrupts(before);
    seen = ticks;
}

void gs_board_stop(void)
{
    BOARD_RESET = RESET_VALUE;
    gs_board_halt();
}
