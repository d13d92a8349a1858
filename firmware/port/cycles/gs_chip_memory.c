/* Memory, the two caches in front of flash and PSRAM, and the few devices that a program needs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "gs_chip.h"

#define LOWEST_ADDRESS 0x10000u /* so that a null pointer is an error */
#define DEVICES 0x60000000u
#define CODE_LINE_BYTES 32u

/* Of the emulated board (firmware/port/xtensa_qemu/gs_board.c). */
#define UART_DATA 0x9D050020u
#define UART_INTERRUPTS 0x9D050024u
#define UART_FIFO 0x9D050028u
#define UART_LINE_STATUS 0x9D050034u
#define LINE_STATUS_IDLE 0x60u
#define BOARD_RESET 0x9D020010u

/* Of the model alone: the board's settings, for idf/sdkconfig.h. */
#define SETTING_CACHE_BYTES 0x9D060000u
#define SETTING_LINE_BYTES 0x9D060004u
#define SETTING_SECOND_CORE 0x9D060008u

/* EXTMEM_DCACHE_PRELOAD_CTRL_REG, _ADDR_REG and _SIZE_REG of the ESP32-S3. */
#define PRELOAD_CONTROL 0x600C4040u
#define PRELOAD_ADDRESS 0x600C4044u
#define PRELOAD_SIZE 0x600C4048u
#define PRELOAD_ENABLE 1u
#define PRELOAD_DONE 2u
#define PERIPHERAL_WRITE_CYCLES 2

/* --- caches ----------------------------------------------------------------------------------------------------- */

static bool size_cache(gs_cache_t *cache, uint32_t bytes, uint32_t line_bytes)
{
    if (line_bytes != 16 && line_bytes != 32 && line_bytes != 64) {
        return false;
    }
    cache->line_bytes = line_bytes;
    cache->sets = bytes / line_bytes / GS_CACHE_WAYS;
    return cache->sets > 0 && cache->sets * GS_CACHE_WAYS <= GS_CACHE_LINES_MOST;
}

bool gs_chip_size_caches(gs_chip_t *c, uint32_t data_bytes, uint32_t data_line_bytes, uint32_t code_bytes)
{
    gs_memory_t *m = &c->memory;
    m->data_cache.waits = GS_DATA_WAITS;
    m->data_cache.fills = GS_DATA_LINES;
    m->code_cache.waits = GS_CODE_WAITS;
    m->code_cache.fills = GS_CODE_LINES;
    return size_cache(&m->data_cache, data_bytes, data_line_bytes) &&
           size_cache(&m->code_cache, code_bytes, CODE_LINE_BYTES);
}

void gs_chip_empty_caches(gs_chip_t *c)
{
    gs_memory_t *m = &c->memory;
    memset(m->data_cache.lines, 0, sizeof m->data_cache.lines);
    memset(m->code_cache.lines, 0, sizeof m->code_cache.lines);
    m->preload_next = m->preload_end;
}

/* Return how fast data at an address arrives; NULL where no cache is in between. */
static const gs_speed_t *speed_at(const gs_memory_t *m, uint32_t address)
{
    if (address - m->moved_begin < m->moved_bytes) {
        return &m->psram;
    }
    const gs_speed_t *speed = address >= m->psram_begin ? &m->psram : &m->flash;
    return address >= m->flash_begin && speed->line != 0 ? speed : NULL;
}

/* Find the line of an address. A missing one is requested at the time `when`, or once the bus is free. */
static gs_cache_line_t *line_of(gs_chip_t *c, gs_cache_t *cache, const gs_speed_t *speed, uint32_t address,
                                int64_t when)
{
    gs_memory_t *m = &c->memory;
    const uint32_t tag = address / cache->line_bytes;
    gs_cache_line_t *const set = cache->lines + tag % cache->sets * GS_CACHE_WAYS;
    gs_cache_line_t *oldest = set;
    for (gs_cache_line_t *line = set; line < set + GS_CACHE_WAYS; ++line) {
        if (line->tag == tag) {
            line->used = ++m->uses;
            return line;
        }
        if (line->used < oldest->used) {
            oldest = line;
        }
    }
    const int64_t write_back = oldest->is_dirty ? m->psram.line : 0;
    m->bus_free = (when > m->bus_free ? when : m->bus_free) + write_back + speed->line;
    *oldest = (gs_cache_line_t){.tag = tag, .used = ++m->uses, .complete = m->bus_free};
    gs_chip_spend(c, cache->fills, 1);
    return oldest;
}

/* Catch up with a preload. Assumption: it takes the bus whenever that is free, and yields between lines. */
static void preload_until_now(gs_chip_t *c)
{
    gs_memory_t *m = &c->memory;
    while (m->preload_next < m->preload_end && m->bus_free <= gs_chip_now(c)) {
        (void)line_of(c, &m->data_cache, speed_at(m, m->preload_next), m->preload_next, m->preload_began);
        m->preload_next += m->data_cache.line_bytes;
    }
}

static void start_preload(gs_chip_t *c)
{
    gs_memory_t *m = &c->memory;
    if (m->preload_address < m->flash_begin || (uint64_t)m->preload_address + m->preload_bytes > m->psram_begin) {
        gs_chip_fail(c, "preload outside the flash, from", m->preload_address);
    }
    if (!m->ignores_preloads && speed_at(m, m->preload_address) != NULL) {
        preload_until_now(c);
        m->preload_next = m->preload_address & ~(m->data_cache.line_bytes - 1);
        m->preload_end = m->preload_address + m->preload_bytes;
        m->preload_began = gs_chip_now(c);
    }
}

/* The words of a line arrive in order, and the processor continues as soon as its own are there. */
static void through(gs_chip_t *c, gs_cache_t *cache, const gs_speed_t *speed, uint32_t address, uint32_t bytes,
                    bool writes)
{
    preload_until_now(c);
    gs_cache_line_t *line = line_of(c, cache, speed, address, gs_chip_now(c));
    const int64_t later_words = ((int64_t)cache->line_bytes - (address & (cache->line_bytes - 1)) - bytes) / 4;
    const int64_t early = line->complete - later_words * speed->word - gs_chip_now(c);
    if (early > 0) {
        gs_chip_spend(c, cache->waits, early);
    }
    line->is_dirty = line->is_dirty || writes;
}

/* --- devices ---------------------------------------------------------------------------------------------------- */

static uint32_t read_device(gs_chip_t *c, uint32_t address)
{
    const gs_memory_t *m = &c->memory;
    switch (address) {
    case UART_LINE_STATUS:
        return LINE_STATUS_IDLE;
    case SETTING_CACHE_BYTES:
        return m->data_cache.sets * GS_CACHE_WAYS * m->data_cache.line_bytes;
    case SETTING_LINE_BYTES:
        return m->data_cache.line_bytes;
    case SETTING_SECOND_CORE:
        return m->second_core;
    case PRELOAD_CONTROL:
        preload_until_now(c);
        return m->preload_next >= m->preload_end ? PRELOAD_DONE : 0;
    default:
        gs_chip_fail(c, "read of the unknown device register", address);
    }
}

static void write_device(gs_chip_t *c, uint32_t address, uint32_t value)
{
    switch (address) {
    case UART_DATA:
        (void)putchar((int)(value & 255));
        return;
    case UART_INTERRUPTS:
    case UART_FIFO:
        return;
    case BOARD_RESET:
        exit(EXIT_SUCCESS);
    case PRELOAD_ADDRESS:
        c->memory.preload_address = value;
        break;
    case PRELOAD_SIZE:
        c->memory.preload_bytes = (value & 0xffff) * c->memory.data_cache.line_bytes;
        break;
    case PRELOAD_CONTROL:
        if (value & PRELOAD_ENABLE) {
            start_preload(c);
        }
        break;
    default:
        gs_chip_fail(c, "write to the unknown device register", address);
    }
    gs_chip_spend(c, GS_INTERLOCKS, PERIPHERAL_WRITE_CYCLES);
}

/* --- accesses --------------------------------------------------------------------------------------------------- */

static uint32_t little_endian(const uint8_t *from, uint32_t bytes)
{
    uint32_t value = 0;
    for (uint32_t i = 0; i < bytes; ++i) {
        value |= (uint32_t)from[i] << 8 * i;
    }
    return value;
}

void gs_chip_touch(gs_chip_t *c, uint32_t address, uint32_t bytes, bool writes)
{
    gs_memory_t *m = &c->memory;
    if (address < LOWEST_ADDRESS || address > m->end - bytes) {
        gs_chip_fail(c, "access outside the memory, to", address);
    }
    if ((address & (bytes - 1)) != 0) {
        gs_chip_fail(c, "unaligned access to", address);
    }
    if (writes && address >= m->flash_begin && address < m->psram_begin) {
        gs_chip_fail(c, "write to the flash, at", address);
    }
    const gs_speed_t *speed = speed_at(m, address);
    if (speed != NULL) {
        through(c, &m->data_cache, speed, address, bytes, writes);
    }
}

uint32_t gs_chip_read(gs_chip_t *c, uint32_t address, uint32_t bytes)
{
    if (address >= DEVICES) {
        return read_device(c, address);
    }
    gs_chip_touch(c, address, bytes, false);
    return little_endian(c->memory.bytes + address, bytes);
}

void gs_chip_write(gs_chip_t *c, uint32_t address, uint32_t bytes, uint32_t value)
{
    if (address >= DEVICES) {
        write_device(c, address, value);
        return;
    }
    gs_chip_touch(c, address, bytes, true);
    for (uint32_t i = 0; i < bytes; ++i) {
        c->memory.bytes[address + i] = (uint8_t)(value >> 8 * i);
    }
}

uint32_t gs_chip_peek(const gs_chip_t *c, uint32_t address)
{
    if (address < LOWEST_ADDRESS || address > c->memory.flash_begin - 8) {
        gs_chip_fail(c, "no code is at", address);
    }
    return little_endian(c->memory.bytes + address, 4);
}

void gs_chip_fetch(gs_chip_t *c)
{
    gs_memory_t *m = &c->memory;
    for (uint32_t word = c->pc / 4; m->code.line != 0 && word <= (c->pc + c->bytes - 1) / 4; ++word) {
        if (word != m->fetched_word) {
            m->fetched_word = word;
            through(c, &m->code_cache, &m->code, 4 * word, 4, false);
        }
    }
}

uint32_t gs_chip_read_literal(gs_chip_t *c, uint32_t address)
{
    const uint32_t value = gs_chip_peek(c, address);
    if (c->memory.code.line != 0) {
        through(c, &c->memory.code_cache, &c->memory.code, address, 4, false);
    }
    return value;
}
