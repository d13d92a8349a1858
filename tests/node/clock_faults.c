/* The clock of the ESP32-S3 on a chip that is simulated as far as its clock tree goes: crystal, PLL, dividers, the bus
   behind the ROM's functions. A processor without a clock, or too fast for its voltage, ends the program. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

static volatile uint32_t *at(uint32_t address);
#define REGISTER(address) (*at(address))
#include "gs_clock.c"
#include "gs_voltage.c"

#include "check.h"

typedef struct {
    uint32_t reached_mhz; /* of 240 that are asked for */
    bool calibrates;
    bool has_rom;
    uint32_t fuses[4];  /* 0x60007050, 54, 58, 6C */
    uint32_t always_on; /* the steps that become it at 240 MHz */
    uint32_t processor;
} chip_t;

static chip_t chip;
static uint32_t system_clock, cpu_clock, options, closed, calibration, timer_update, timer_low, rom;
static uint32_t bus[256][16];
static uint32_t cycles;
static double time_us;

static uint32_t mhz(void)
{
    const uint32_t of_pll[] = {80, 160, chip.reached_mhz};
    if ((system_clock >> 10 & 3) == 0) {
        return 40 / ((system_clock & 0x3FF) + 1);
    }
    CHECK((calibration & 4) != 0 && (cpu_clock & 4) != 0); /* calibrated, at 480 MHz: else the clock has ended */
    CHECK((cpu_clock & 3) < 3);
    CHECK((cpu_clock & 3) < 2 || (bus[0x6D][4] == 0xE0 + chip.always_on && bus[0x6D][6] == 0xE0 + chip.processor));
    return of_pll[cpu_clock & 3];
}

static void pass(uint32_t count)
{
    cycles += count;
    time_us += (double)count / mhz();
}

uint32_t gs_board_cycles(void)
{
    pass(5);
    return cycles;
}

static volatile uint32_t *at(uint32_t address)
{
    pass(5);
    if (timer_update == 1u << 30) { /* asked */
        timer_low = (uint32_t)(time_us * 16);
        timer_update = 1u << 29;
    }
    if (chip.calibrates && (calibration & 8) != 0 && bus[0x66][3] == 8 && bus[0x66][4] == 0x6B) {
        calibration |= 1u << 24;
    }
    switch (address) {
    case 0x600C0010:
        return &cpu_clock;
    case 0x600C0060:
        return &system_clock;
    case 0x60008000:
        return &options;
    case 0x6000E044:
        return &closed;
    case 0x6000E040:
        return &calibration;
    case 0x60023004:
        return &timer_update;
    case 0x60023044:
        return &timer_low;
    case 0x40005D48:
        return &rom;
    case 0x60007050:
        return &chip.fuses[0];
    case 0x60007054:
        return &chip.fuses[1];
    case 0x60007058:
        return &chip.fuses[2];
    case 0x6000706C:
        return &chip.fuses[3];
    default:
        CHECK(false && "a register of the clock");
        return &rom;
    }
}

uint32_t gs_rom_call(uint32_t function, uint32_t first, uint32_t second, uint32_t third, uint32_t fourth)
{
    CHECK(chip.has_rom && second == 1 && (options & 0x540) == 0);
    if (function == 0x40005D60) {
        bus[first][third] = fourth;
    }
    return bus[first][third];
}

/* Returns the MHz it says it runs at; as the ROM leaves the chip: at 20, from the crystal. */
static uint32_t started(chip_t given, uint32_t wanted)
{
    chip = given;
    system_clock = 0x000A8001;
    cpu_clock = 0xC;
    options = 0x540;
    calibration = 0;
    rom = given.has_rom ? 0xA0FFFF91 : 0;
    for (uint32_t i = 0; i < 16; ++i) {
        bus[0x66][i] = 0;
        bus[0x6D][i] = 0xE0 + 20; /* the upper bits are another's */
    }
    const uint32_t khz = gs_clock_start(wanted);
    CHECK(khz > mhz() * 998 && khz < mhz() * 1002);
    CHECK(system_clock >> 12 == 0xA8);
    return mhz();
}

/* Fuses as they are burnt: signs ahead of numbers of 6 and 7 bits. */
#define SLOPES(always_on, processor, low_level) \
    ((uint32_t)(always_on) << 13 | (uint32_t)(processor) << 20 | (uint32_t)(low_level) << 27)
#define LEVELS(high_level, processor, found) \
    ((uint32_t)(high_level) | (uint32_t)(processor) << 3 | (uint32_t)(found) << 11)

int main(void)
{
    const chip_t usual = {240, true, true, {0}, 28, 28};
    CHECK(started(usual, 160) == 160 && bus[0x6D][4] == 0xE0 + 27 && bus[0x6D][6] == 0xE0 + 27);
    CHECK(started(usual, 240) == 240);
    CHECK(started((chip_t){200, true, true, {0}, 28, 28}, 240) == 160);
    CHECK(started((chip_t){240, false, true, {0}, 28, 28}, 240) == 40);
    CHECK(started((chip_t){240, true, false, {0}, 28, 28}, 240) == 20);
    /* Found at step 22: +3 is 25, where the processor has 1060.1 + 5 * 20.4 = 1162.1 mV. The rest needs 1137.1 and has
       978.1 + 20.3 a step from 20 on: step 28. At 160 MHz 1141.7 and 1116.7: step 27. */
    const uint32_t slow[4] = {2u << 24, SLOPES(5, 0x40 | 7, 20), LEVELS(4, 0x80 | 12, 22), 1};
    const chip_t measured = {240, true, true, {slow[0], slow[1], slow[2], slow[3]}, 28, 25};
    CHECK(started(measured, 240) == 240);
    CHECK(started(measured, 160) == 160 && bus[0x6D][4] == 0xE0 + 27 && bus[0x6D][6] == 0xE0 + 24);
    /* No more than 1.3 V: 1284.1 mV at step 20, 25.1 a step. The rest has 1018.1 + 19.8 a step: 1284.2 from 34 on. */
    const chip_t high = {240, true, true, {1u << 24, SLOPES(0, 40, 0), LEVELS(0, 100, 22), 0}, 31, 21};
    CHECK(started(high, 240) == 240);
    return 0;
}
