/* The ESP32-S3 behind gs_board.h, as its ROM leaves it: time, watchdogs, what the chip says of itself. Its lines are in
   gs_lines.c, which a timer interrupt asks every millisecond. Not yet confirmed on silicon.
   Source: ESP32-S3 Technical Reference Manual. */
#include "gs_board.h"

#include "gs_clock.h"
#include "gs_lines.h"
#include "gs_registers.h"

#define REGISTER(address) (*(volatile uint32_t *)(address))

#define UNLOCK 0x50D83AA1u
#define RTC_WATCHDOG REGISTER(0x60008098u)
#define RTC_WATCHDOG_LOCK REGISTER(0x600080B0u)
#define SUPER_WATCHDOG REGISTER(0x600080B4u)
#define SUPER_WATCHDOG_LOCK REGISTER(0x600080B8u)
#define SUPER_WATCHDOG_UNLOCK 0x8F1D312Au
#define SUPER_WATCHDOG_OFF (1u << 31)
#define TIMER_WATCHDOG(group) REGISTER(0x6001F048u + 0x1000u * (group))
#define TIMER_WATCHDOG_LOCK(group) REGISTER(0x6001F064u + 0x1000u * (group))
#define RTC_OPTIONS REGISTER(0x60008000u)
#define RTC_SOFTWARE_RESET (1u << 31)

#define MAC_LOW REGISTER(0x60007044u)
#define MAC_HIGH REGISTER(0x60007048u)

#define INTERRUPT_TIMER (1u << 6)
#define INTERRUPT_USB (1u << GS_INTERRUPT_USB)
#define POLLS_A_TICK 1000u /* one a millisecond */

/* From vectors.S. */
extern const uint8_t gs_vectors[];
/* From link.ld: the address is the number. */
extern const uint8_t gs_clock_mhz[];

static volatile uint32_t polls;
static volatile uint32_t away_cycles; /* asleep or in interrupts */
static uint32_t measured_khz;
static uint32_t cycles_a_ms = GS_CLOCK_SAFE_MHZ * 1000u;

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

/* --- time ------------------------------------------------------------------------------------------------------- */

/* Called by vectors.S; interrupts are off. */
void gs_board_on_interrupt(void);
void gs_board_on_interrupt(void)
{
    const uint32_t began = gs_board_cycles();
    uint32_t pending;
    GS_READ_REGISTER("interrupt", pending);
    gs_lines_receive();
    if (pending & INTERRUPT_TIMER) {
        polls = polls + 1;
        gs_board_interrupt_after(began, cycles_a_ms);
    }
    away_cycles += gs_board_cycles() - began;
}

uint32_t gs_board_ticks(void)
{
    return polls / POLLS_A_TICK;
}

/* The timer interrupts within a millisecond. */
static void sleep_until_interrupt(void)
{
    const uint32_t before = gs_close_interrupts();
    if (!gs_lines_heard()) {
        const uint32_t busy = gs_board_busy_cycles(); /* which the interrupt to come does not move on */
        __asm__ volatile("waiti 0" ::: "memory");
        (void)gs_close_interrupts();
        away_cycles += gs_board_busy_cycles() - busy;
    }
    gs_open_interrupts(before);
}

void gs_board_wait(void)
{
    static uint32_t seen;
    while (!gs_lines_heard() && gs_board_ticks() == seen) {
        sleep_until_interrupt();
        gs_lines_choose();
    }
    seen = gs_board_ticks();
}

/* --- start ------------------------------------------------------------------------------------------------------ */

static void stop_watchdogs(void)
{
    RTC_WATCHDOG_LOCK = UNLOCK;
    RTC_WATCHDOG = 0;
    RTC_WATCHDOG_LOCK = 0;
    SUPER_WATCHDOG_LOCK = SUPER_WATCHDOG_UNLOCK;
    SUPER_WATCHDOG |= SUPER_WATCHDOG_OFF;
    SUPER_WATCHDOG_LOCK = 0;
    for (uint32_t group = 0; group < 2; ++group) {
        TIMER_WATCHDOG_LOCK(group) = UNLOCK;
        TIMER_WATCHDOG(group) = 0;
        TIMER_WATCHDOG_LOCK(group) = 0;
    }
}

void gs_board_init(void)
{
    GS_WRITE_REGISTER("vecbase", (uint32_t)(uintptr_t)gs_vectors);
    stop_watchdogs();
    measured_khz = gs_clock_start((uint32_t)(uintptr_t)gs_clock_mhz);
    cycles_a_ms = measured_khz ? measured_khz : cycles_a_ms;
    gs_lines_init();
    gs_board_interrupt_after(gs_board_cycles(), cycles_a_ms);
    GS_WRITE_REGISTER("intenable", INTERRUPT_TIMER | INTERRUPT_USB);
    GS_WRITE_REGISTER("ps", 0u); /* no windows, kernel mode, all interrupts that are enabled */
}

static char *add_hex(char *at, uint32_t value, int digits)
{
    while (digits-- > 0) {
        *at++ = "0123456789abcdef"[value >> (4 * digits) & 15];
    }
    return at;
}

void gs_board_describe(void (*say)(const char *text))
{
    static char text[] = "ESP32-S3, MAC ............, ......... kHz measured";
    char *at = text + sizeof "ESP32-S3, MAC " - 1;
    at = add_hex(at, MAC_HIGH & 0xFFFFu, 4);
    at = add_hex(at, MAC_LOW, 8) + 2;
    uint32_t khz = measured_khz;
    for (int digit = 8; digit >= 0; --digit) {
        at[digit] = khz || digit == 8 ? (char)('0' + khz % 10) : ' ';
        khz /= 10;
    }
    say(text);
}

void gs_board_stop(void)
{
    gs_lines_drain(); /* what was said last leaves the chip before it starts anew */
    RTC_OPTIONS |= RTC_SOFTWARE_RESET;
    gs_board_halt();
}
