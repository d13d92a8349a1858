/* The trace as a function of time. */
#include "gs_models.h"

/* The rows around the time of the last search. The next search is nearly always close to it. */
static struct {
    bool is_loaded;
    uint32_t passed; /* So many rows are not later than that time, and `newest` is the last of them. */
    gs_trace_row_t newest;
    gs_trace_row_t next;
    bool has_next;
    uint32_t copied; /* `values` are those of this row, counted from 1. */
    int16_t values[GS_FLEET_CHANNELS_MAX];
} cursor;

void gs_devices_on_new_trace(void)
{
    if (cursor.is_loaded) {
        gs_delivery_mark_gap();
    }
    memset(&cursor, 0, sizeof cursor);
}

static void move_cursor(uint32_t ms)
{
    if (!cursor.is_loaded) {
        cursor.has_next = gs_port_row(0, &cursor.next);
        cursor.is_loaded = true;
    }
    while (cursor.has_next && cursor.next.ms <= ms) {
        cursor.newest = cursor.next;
        cursor.has_next = gs_port_row(++cursor.passed, &cursor.next);
    }
    while (cursor.passed > 0 && cursor.newest.ms > ms) {
        cursor.next = cursor.newest;
        cursor.has_next = true;
        if (--cursor.passed > 0) {
            (void)gs_port_row(cursor.passed - 1, &cursor.newest);
        }
    }
}

/* A sensor's reading bridges one missing row, because the clocks of recordings jitter. */
static uint32_t row_lasts_ms(void)
{
    if (gs_device.kind == GS_DEVICE_MICROPHONE || gs_device.kind == GS_DEVICE_CAMERA) {
        return (1000 * (gs_port_row_numbers() / gs_device.channels) + gs_device.rate_hz - 1) / gs_device.rate_hz;
    }
    return 2 * (1 + 1000 / gs_device.rate_hz) + 1;
}

bool gs_scene_find(uint64_t us, gs_scene_row_t *found)
{
    const uint32_t ms = (uint32_t)(us / 1000);
    move_cursor(ms);
    gs_trace_row_t row = cursor.newest;
    for (uint32_t passed = cursor.passed; passed > 0 && ms - row.ms < row_lasts_ms(); --passed) {
        if (row.is_read) {
            *found = (gs_scene_row_t){passed - 1, row.ms};
            return true;
        }
        if (passed > 1) { /* This row has only pins or a label. */
            (void)gs_port_row(passed - 2, &row);
        }
    }
    return false;
}

bool gs_scene_has_ended(void)
{
    return !cursor.has_next;
}

bool gs_scene_pauses(uint64_t us)
{
    const uint32_t ms = (uint32_t)(us / 1000);
    move_cursor(ms);
    return cursor.has_next && (cursor.passed == 0 || cursor.newest.is_read || ms - cursor.newest.ms > row_lasts_ms());
}

bool gs_scene_read(uint64_t us, int16_t *values)
{
    gs_scene_row_t row;
    if (!gs_scene_find(us, &row)) {
        gs_delivery_mark_gap();
        return false;
    }
    if (cursor.copied != row.number + 1) {
        cursor.copied = row.number + 1;
        gs_port_copy_numbers(row.number, 0, gs_device.channels, cursor.values);
    }
    memcpy(values, cursor.values, gs_device.channels * sizeof *values);
    return true;
}

/* This is Taylor's series up to the ninth power, on the first quarter of a turn. Its error is below 4e-6. */
int32_t gs_sine(uint64_t part, uint64_t whole)
{
    const int64_t half_pi = 1686629713;
    const int64_t one = GS_SINE_ONE;
    const int64_t quarters = (int64_t)((part % whole << 32) / whole);
    const int64_t in_half = quarters % (2 * one);
    const int64_t angle = (in_half < one ? in_half : 2 * one - in_half) * half_pi / one;
    const int64_t square = angle * angle / one;
    int64_t sum = one - square / (8 * 9);
    sum = one - sum * square / one / (6 * 7);
    sum = one - sum * square / one / (4 * 5);
    sum = one - sum * square / one / (2 * 3);
    return (int32_t)((quarters < 2 * one ? sum : -sum) * angle / one);
}
