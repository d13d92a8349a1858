/* The random source of the ESP32-S3, simulated: fresh bits come from one clock alone, and slowly. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static volatile uint32_t *at(uint32_t address);
#define REGISTER(address) (*at(address))
#include "gs_random.c"

#include "check.h"

static uint32_t cycles, clocks, word, read_at, stale, fresh;

uint32_t gs_board_cycles(void)
{
    cycles += 5;
    return cycles;
}

static volatile uint32_t *at(uint32_t address)
{
    cycles += 5;
    if (address == 0x60008074u) {
        return &clocks;
    }
    CHECK(address == 0x6003507Cu);
    if ((clocks & 1u << 10) != 0 && cycles - read_at >= 22 * 240) {
        word = word * 1664525u + 1013904223u;
        fresh += 1;
    } else {
        stale += 1;
    }
    read_at = cycles;
    return &word;
}

int main(void)
{
    uint8_t first[16];
    uint8_t second[16];
    clocks = 0x0011C000; /* others' bits */
    gs_board_draw(first, sizeof first);
    gs_board_draw(second, sizeof second);
    CHECK(fresh == 128 && stale == 0);
    CHECK(clocks == (0x0011C000 | 1u << 10));
    CHECK(memcmp(first, second, sizeof first) != 0);
    return 0;
}
