/* The flash driver of the ESP32-S3 on a simulated SPI controller with a flash behind it. What is written to a register is
   seen at the next access. The clock jumps, as it does where interrupts take their time. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static volatile uint32_t *reg(uint32_t address);
#define REGISTER(address) (*reg(address))
#include "gs_spi_flash.c"

#include "check.h"

#define BYTES 8192u
#define US 240u /* cycles */
#define CORE_MHZ 80u
#define READ_MHZ_MOST 33u /* of command 03h, in the data sheets that allow least */

static uint32_t registers[64];
static uint8_t flash[BYTES];
static uint32_t cycles, jump;
static uint32_t busy_until, done_at;
static bool is_writable, is_stuck;
/* A chip of XMC that came up half awake: how far it is on its way, and when it may go on. */
static const uint8_t way[] = {0xB9, 0x79, 0xFF, 0xAB};
static uint32_t steps, wakes_at;

static void run_command(void)
{
    const uint32_t command = registers[8] & 0xFFFF;
    const uint32_t address = registers[1];
    const uint32_t clock = registers[5];
    const uint32_t mhz = clock >> 31 ? CORE_MHZ : CORE_MHZ / ((clock >> 16 & 0xFF) + 1);
    uint8_t *buffer = (uint8_t *)&registers[0x58 / 4];
    const bool is_busy = (int32_t)(busy_until - cycles) > 0;
    CHECK((registers[2] & 0x01906000u) == 0); /* one line */
    CHECK((registers[6] >> 31) == 1 && registers[8] >> 28 == 7);
    CHECK(!is_busy || command == 0x05);
    if (command == 0x9F) {
        const uint8_t half[3] = {0x20, 0xFF, 0xFF};
        const uint8_t whole[3] = {0x20, 0x40, 0x16};
        memcpy(buffer, steps == sizeof way ? whole : half, 3);
    } else if (command == 0x5A) {
        CHECK(address == 0x10 && registers[10] + 1 == 16); /* the first eight bits pass while it looks */
        buffer[0] = 0xA5;
        buffer[1] = 0x20;
    } else if (steps < sizeof way) {
        CHECK(command == way[steps] && (registers[6] & 0x78000000u) == 0 && (int32_t)(cycles - wakes_at) >= 0);
        steps += 1;
        wakes_at = cycles + (steps == 3 ? 2000 : steps == 4 ? 20 : 0) * US;
    } else if (command == 0x03) {
        CHECK((int32_t)(cycles - wakes_at) >= 0);
        const uint32_t len = (registers[10] + 1) / 8;
        CHECK(mhz <= READ_MHZ_MOST && (registers[6] & 0x50000000u) == 0x50000000u && registers[7] >> 26 == 23);
        CHECK(address + len <= BYTES && len <= 64);
        memcpy(buffer, flash + address, len);
    } else if (command == 0x05) {
        buffer[0] = is_busy;
    } else if (command == 0x06) {
        is_writable = true;
    } else if (command == 0x02) {
        const uint32_t len = (registers[9] + 1) / 8;
        CHECK(is_writable && len <= 64 && address / 256 == (address + len - 1) / 256);
        for (uint32_t i = 0; i < len; ++i) {
            flash[address + i] &= buffer[i];
        }
        is_writable = false;
        busy_until = cycles + 700 * US;
    } else {
        CHECK(command == 0x20 && is_writable && address % 4096 == 0);
        memset(flash + address, 0xFF, 4096);
        is_writable = false;
        busy_until = cycles + 400000 * US; /* as long as data sheets allow */
    }
}

static void pass(uint32_t count)
{
    cycles += count;
    if ((registers[0] & 1u << 18) != 0 && done_at == 0) {
        run_command();
        done_at = cycles + 30 * US;
    }
    if (done_at != 0 && (int32_t)(cycles - done_at) >= 0 && !is_stuck) {
        registers[0] = done_at = 0;
    }
}

uint32_t gs_board_cycles(void)
{
    pass(20);
    const uint32_t now = cycles;
    pass(jump); /* an interrupt comes right behind the look at the clock */
    return now;
}

static volatile uint32_t *reg(uint32_t address)
{
    pass(20);
    CHECK(address >= 0x60002000u && address < 0x60002100u);
    return &registers[(address - 0x60002000u) / 4];
}

int main(void)
{
    static uint8_t written[700];
    static uint8_t found[700];
    const uint32_t jumps[] = {0, 100 * US, 3000 * US};
    for (uint32_t i = 0; i < sizeof written; ++i) {
        written[i] = (uint8_t)(i * 7 + 1);
    }
    registers[2] = 0x01906000u;
    registers[5] = 1u << 31;
    CHECK(gs_spi_flash_read(0, found, 4) == GS_OK && steps == sizeof way);
    for (uint32_t i = 0; i < 3; ++i) {
        jump = jumps[i];
        registers[2] = 0x01906000u; /* as the ROM leaves it: four lines, 80 MHz */
        registers[5] = 1u << 31;
        CHECK(gs_spi_flash_erase(4096) == GS_OK);
        for (uint32_t page = 0; page < sizeof written; page += 256) {
            const size_t len = sizeof written - page < 256 ? sizeof written - page : 256;
            CHECK(gs_spi_flash_program(4096 + page, written + page, len) == GS_OK);
        }
        memset(found, 0, sizeof found);
        CHECK(gs_spi_flash_read(4096, found, sizeof found) == GS_OK && memcmp(found, written, sizeof found) == 0);
        CHECK(registers[2] == 0x01906000u && registers[5] == 1u << 31);
    }
    is_stuck = true;
    CHECK(gs_spi_flash_read(0, found, 4) == GS_ERR_CHECKPOINT);
    return 0;
}
