#include "gs_trace.h"

#include <stdio.h>
#include <stdlib.h>

#include "gs_bytes.h"

#include "parts/gs_devices_pc.c"

/* This part comes second, because it renames functions. */
#include "parts/gs_board_pc.c"

/* The file: u32 channels, then rows: u32 ms, u32 pins 0 to 31, u32 pins 32 to 63, u8 said, u8 is_read, i16 a channel.
   With HAS_SAID_MS in the first word, a u32 said_ms precedes the readings. */
#define HEAD_BYTES 4u
#define ROW_BYTES 14u
#define HAS_SAID_MS 0x80000000u
#define SAID_MS 3000u /* without it */
#define PAGE_BYTES 0x10000u
#define PAGES 4u /* the sensor and the labels are read at two places, and each may be at the edge of a page */

static FILE *file;
static uint32_t channels;
static uint32_t rows;
static uint32_t page_bits; /* A page has 2^page_bits rows, which spares each access a division. */
static size_t readings_at; /* in a row */
static uint32_t last;      /* the row that was last looked for */
static uint64_t held_pins;
static uint64_t held_levels;

/* The parts of the file that are in memory. */
static struct {
    uint8_t *bytes;
    uint32_t number; /* UINT32_MAX: none yet */
    uint64_t used;
} pages[PAGES];
static uint32_t open_page; /* This page was used last. */

static size_t row_bytes(void)
{
    return readings_at + 2 * (size_t)channels;
}

static void need(bool is_done, const char *what)
{
    if (!is_done) {
        fprintf(stderr, "%s: the trace cannot be read\n", what);
        exit(2);
    }
}

void gs_trace_open(const char *path)
{
    uint8_t head[HEAD_BYTES];
    if (file) {
        fclose(file);
    }
    file = fopen(path, "rb");
    last = 0;
    need(file && fread(head, 1, sizeof head, file) == sizeof head && !fseek(file, 0, SEEK_END), path);
    channels = gs_load_u32(head) & ~HAS_SAID_MS;
    readings_at = ROW_BYTES + (gs_load_u32(head) & HAS_SAID_MS ? 4 : 0);
    page_bits = 1;
    while (row_bytes() << page_bits < PAGE_BYTES) {
        ++page_bits;
    }
    rows = (uint32_t)(((size_t)ftell(file) - HEAD_BYTES) / row_bytes());
    for (uint32_t i = 0; i < PAGES; ++i) {
        pages[i].bytes = realloc(pages[i].bytes, row_bytes() << page_bits);
        pages[i].number = UINT32_MAX;
        need(pages[i].bytes, path);
    }
}

/* Set `open_page` to a page. One that is not in memory replaces the least recently used. */
__attribute__((noinline)) static void turn_to_page(uint32_t number)
{
    static uint64_t uses;
    open_page = 0;
    for (uint32_t i = 1; i < PAGES && pages[open_page].number != number; ++i) {
        open_page = pages[i].number == number || pages[i].used < pages[open_page].used ? i : open_page;
    }
    if (pages[open_page].number != number) {
        const uint32_t page_rows = 1u << page_bits;
        const uint32_t first = number * page_rows;
        const size_t count = rows - first < page_rows ? rows - first : page_rows;
        need(!fseek(file, (long)(HEAD_BYTES + first * row_bytes()), SEEK_SET) &&
                 fread(pages[open_page].bytes, row_bytes(), count, file) == count,
             "trace.bin");
        pages[open_page].number = number;
    }
    pages[open_page].used = ++uses;
}

bool gs_trace_row(uint32_t at, gs_trace_row_t *row)
{
    if (at >= rows) {
        return false;
    }
    if (pages[open_page].number != at >> page_bits) {
        turn_to_page(at >> page_bits);
    }
    const uint8_t *from = pages[open_page].bytes + (at & ((1u << page_bits) - 1)) * row_bytes();
    *row = (gs_trace_row_t){.ms = gs_load_u32(from),
                            .pins = gs_load_u32(from + 4) | (uint64_t)gs_load_u32(from + 8) << 32,
                            .said = from[12],
                            .said_ms = readings_at > ROW_BYTES ? gs_load_u32(from + ROW_BYTES) : SAID_MS,
                            .is_read = from[13] != 0,
                            .readings = from + readings_at};
    return true;
}

/* The newest row at a time, or with `read` the newest with readings within `age_ms`. Times mostly go up, so the last
   place is a good one to begin. */
static gs_trace_row_t find(uint32_t ms, bool read, uint32_t age_ms)
{
    gs_trace_row_t row = {.pins = UINT64_MAX, .said = GS_TRACE_NOBODY}; /* before the first: nothing is pressed */
    gs_trace_row_t next;
    while (last > 0 && gs_trace_row(last, &next) && next.ms > ms) {
        --last;
    }
    while (gs_trace_row(last + 1, &next) && next.ms <= ms) {
        ++last;
    }
    if (gs_trace_row(last, &next) && next.ms <= ms) {
        row = next;
    }
    for (uint32_t at = last; read && !row.is_read && ms - row.ms <= age_ms && at-- > 0;) {
        (void)gs_trace_row(at, &row); /* a row of pins alone: the reading is in one before */
    }
    return row;
}

gs_trace_row_t gs_trace_at(uint32_t ms)
{
    return find(ms, false, 0);
}

void gs_trace_hold(unsigned pin, bool is_held, bool is_high)
{
    const uint64_t bit = 1ull << pin;
    held_pins = is_held ? held_pins | bit : held_pins & ~bit;
    held_levels = is_high ? held_levels | bit : held_levels & ~bit;
}

bool gs_trace_level(uint32_t ms, unsigned pin)
{
    const uint64_t levels = held_pins >> pin & 1u ? held_levels : gs_trace_at(ms).pins;
    return levels >> pin & 1u;
}

uint32_t gs_trace_next_change_ms(uint32_t ms, uint64_t pins, uint32_t last_ms)
{
    const uint64_t levels = gs_trace_at(ms).pins;
    gs_trace_row_t row;
    for (uint32_t at = last; gs_trace_row(at, &row) && row.ms < last_ms; ++at) {
        if ((row.pins ^ levels) & pins) {
            return row.ms;
        }
    }
    return last_ms;
}

bool gs_trace_read(uint32_t ms, uint32_t age_ms, int16_t *out)
{
    const gs_trace_row_t row = find(ms, true, age_ms);
    if (!row.is_read || ms - row.ms > age_ms) {
        return false;
    }
    for (uint32_t i = 0; i < channels; ++i) {
        out[i] = (int16_t)gs_load_u16(row.readings + 2 * i);
    }
    return true;
}

uint32_t gs_trace_channels(void)
{
    return channels;
}
