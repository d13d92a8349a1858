#include "gs_player.h"

#include "esp_heap_caps.h"
#include "gs_clock.h"
#include "gs_devices.h"
#include "gs_host.h"
#include "gs_margins.h"
#include "gs_trace.h"
#include "rtos/gs_rtos.h"

/* port/pc/gs_trace.c describes the file. */
#define HEAD_BYTES 4u
#define ROW_BYTES 14u
#define HAS_SAID_MS 0x80000000u
#define SAID_MS 3000u

#define PIECE_NUMBERS 256u
#define IDLE_US 1000000u /* between the gaps after the end of a trace */
#define TEACHER_STACK_BYTES 4096u

static int file = -1;
static uint32_t traces_opened;
static uint32_t numbers; /* in a row */
static uint32_t readings_at;
static uint32_t newest; /* the row that was last found */
static uint64_t held_pins;
static uint64_t held_levels;

static const gs_fleet_config_t *form;
static bool has_pictures;
static bool has_cues;
static uint64_t began_us;

void gs_player_open(const char *name)
{
    uint8_t head[HEAD_BYTES] = {0};
    if (file >= 0) {
        gs_host_close(file);
    }
    file = gs_host_open(name);
    (void)gs_host_read(file, 0, head, sizeof head);
    numbers = gs_load_u32(head) & ~HAS_SAID_MS;
    readings_at = ROW_BYTES + (gs_load_u32(head) & HAS_SAID_MS ? sizeof(uint32_t) : 0);
    newest = 0;
    gs_devices_on_new_trace();
    ++traces_opened;
}

static uint32_t offset_of(uint32_t at)
{
    return HEAD_BYTES + at * (readings_at + numbers * sizeof(int16_t));
}

/* Read all of a row but its readings; returns false if the trace has ended. */
static bool read_row(uint32_t at, gs_trace_row_t *row)
{
    uint8_t bytes[ROW_BYTES + sizeof(uint32_t)];
    if (!gs_host_read(file, offset_of(at), bytes, readings_at)) {
        return false;
    }
    *row = (gs_trace_row_t){.ms = gs_load_u32(bytes),
                            .pins = gs_load_u32(bytes + 4) | (uint64_t)gs_load_u32(bytes + 8) << 32,
                            .said = bytes[12],
                            .is_read = bytes[13] != 0,
                            .said_ms = readings_at > ROW_BYTES ? gs_load_u32(bytes + ROW_BYTES) : SAID_MS};
    return true;
}

static void read_numbers(uint32_t at, uint32_t first, uint32_t count, int16_t *into)
{
    (void)gs_host_read(file, offset_of(at) + readings_at + first * sizeof *into, into, count * sizeof *into);
}

bool gs_port_row(uint32_t at, gs_trace_row_t *row)
{
    return read_row(at, row);
}

uint32_t gs_port_row_numbers(void)
{
    return numbers;
}

void gs_port_copy_numbers(uint32_t at, uint32_t first, uint32_t count, int16_t *into)
{
    read_numbers(at, first, count, into);
}

/* Find the newest row of the present, whose number is then `newest`; returns false before the first. */
static bool find_newest(gs_trace_row_t *row)
{
    while (read_row(newest + 1, row) && row->ms <= gs_clock_now_ms()) {
        ++newest;
    }
    return read_row(newest, row) && row->ms <= gs_clock_now_ms();
}

bool gs_player_read(uint32_t age_ms, int16_t *channels)
{
    gs_trace_row_t row;
    if (!find_newest(&row)) {
        return false;
    }
    for (uint32_t at = newest; gs_clock_now_ms() - row.ms <= age_ms; (void)read_row(--at, &row)) {
        if (row.is_read) {
            read_numbers(at, 0, numbers, channels);
            return true;
        }
        if (at == 0) {
            break;
        }
    }
    return false;
}

void gs_player_hold(unsigned pin, bool is_held, bool is_high)
{
    const uint64_t bit = 1ull << pin % GS_TRACE_PINS;
    held_pins = is_held ? held_pins | bit : held_pins & ~bit;
    held_levels = is_high ? held_levels | bit : held_levels & ~bit;
}

bool gs_player_level(unsigned pin)
{
    const uint64_t bit = 1ull << pin % GS_TRACE_PINS;
    gs_trace_row_t row;
    if (held_pins & bit) {
        return (held_levels & bit) != 0;
    }
    return !find_newest(&row) || (row.pins & bit) != 0;
}

uint32_t gs_input_next_ms(uint64_t pins, uint32_t last_ms)
{
    gs_trace_row_t row;
    const uint64_t levels = find_newest(&row) ? row.pins : UINT64_MAX;
    for (uint32_t at = newest; read_row(at, &row) && row.ms < last_ms; ++at) {
        if ((row.pins ^ levels) & pins) {
            return row.ms;
        }
    }
    return last_ms;
}

bool gs_input_level(unsigned pin)
{
    return gs_player_level(pin);
}

/* --- sound and pictures ------------------------------------------------------------------------------------------- */

static void *load_block(uint32_t at)
{
    static int16_t piece[PIECE_NUMBERS];
    static void *block;
    const size_t bytes = has_pictures ? numbers : numbers * sizeof(int16_t);
    block = heap_caps_realloc_prefer(block, bytes, 2, MALLOC_CAP_SPIRAM, MALLOC_CAP_8BIT);
    if (!block) {
        gs_host_fail(pcTaskGetName(NULL), "finds no memory for a row of the trace; enable PSRAM");
    }
    if (!has_pictures) {
        read_numbers(at, 0, numbers, block);
        return block;
    }
    for (uint32_t first = 0; first < numbers; first += PIECE_NUMBERS) {
        const uint32_t count = numbers - first < PIECE_NUMBERS ? numbers - first : PIECE_NUMBERS;
        read_numbers(at, first, count, piece);
        for (uint32_t i = 0; i < count; ++i) {
            ((uint8_t *)block)[first + i] = (uint8_t)piece[i];
        }
    }
    return block;
}

gs_os_block_t gs_player_next_block(void)
{
    static uint32_t at;
    static uint32_t trace; /* the one that `at` counts in */
    const size_t count = numbers / form->channels;
    const uint64_t lasts_us = has_pictures ? 0 : 1000000u * (uint64_t)count / form->rate_hz;
    gs_margins_note_player();
    at = trace == traces_opened ? at : 0;
    trace = traces_opened;
    for (gs_trace_row_t row; read_row(at, &row); ++at) {
        const uint64_t due_us = 1000 * (uint64_t)row.ms + lasts_us;
        if (due_us < began_us || (has_pictures && !row.is_read)) {
            continue;
        }
        if (!gs_clock_doze_until_us(due_us)) {
            return (gs_os_block_t){0};
        }
        const void *const block = row.is_read ? load_block(at) : NULL;
        ++at;
        return (gs_os_block_t){has_pictures ? NULL : block, count, has_pictures ? block : NULL};
    }
    (void)gs_clock_doze_until_us(gs_clock_now_us() + IDLE_US);
    return (gs_os_block_t){0};
}

/* --- labels ------------------------------------------------------------------------------------------------------- */

/* Returns false if another trace begins before the label is given. */
static bool teach(const gs_trace_row_t *row)
{
    if (has_cues) {
        const uint32_t cue_ms = row->said_ms < GS_CUE_MS_MAX ? row->said_ms : GS_CUE_MS_MAX;
        if (row->ms - gs_clock_now_ms() > cue_ms && !gs_clock_doze_until_us(1000 * (uint64_t)(row->ms - cue_ms))) {
            return false;
        }
        (void)gossamer_cue(row->ms - gs_clock_now_ms());
    }
    if (!gs_clock_doze_until_us(1000 * (uint64_t)row->ms)) {
        return false;
    }
    const uint32_t trace = traces_opened;
    gs_devices_await_picture();
    (void)gossamer_label(row->said, row->said_ms);
    return trace == traces_opened;
}

static void teach_traces(void *arg)
{
    (void)arg;
    for (;;) {
        gs_trace_row_t row;
        bool goes_on = true;
        for (uint32_t at = 0; goes_on && read_row(at, &row); ++at) {
            goes_on = row.said == GS_TRACE_NOBODY || row.ms < gs_clock_now_ms() || teach(&row);
        }
        if (goes_on) {
            (void)gs_clock_doze_until_us(GS_CLOCK_NEVER);
        }
    }
}

void gs_player_start(const gs_fleet_config_t *fleet_form, bool gives_cues)
{
    form = fleet_form;
    has_pictures = gs_front_get(form->front)->plan(form).look;
    has_cues = gives_cues;
    began_us = gs_clock_now_us();
    if (!gs_clock_start(teach_traces, "trace", TEACHER_STACK_BYTES, NULL, 1, 0, NULL, NULL)) {
        gs_host_fail(pcTaskGetName(NULL), "finds the internal heap used up");
    }
}
