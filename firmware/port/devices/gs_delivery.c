/* Report what the application delivers to the twin, which compares it with the trace (gossamer/fleet/twin/devices). */
#include "../pc/gs_line.h"
#include "gs_models.h"

/* Consecutive readings are sent together: when the batch is full, or has both this age and this many of them. */
#define BATCH_VALUES 640u
#define BATCH_MS 1000u
#define BATCH_READINGS 16u
#define PICTURE_POLL_US 10000u
#define AHEAD_US 200000u

static struct {
    int16_t values[BATCH_VALUES];
    size_t count;
    uint32_t first_ms;
    uint32_t last_ms;
    uint32_t failures; /* The application has reported so many gaps since the last batch. */
    bool has_sent;
} batch;

static uint64_t read_began_us = UINT64_MAX; /* It has this value outside the application's `read`. */
static bool spans_gap;
static bool is_repeated; /* The current call of `read` has given no new reading. */
static bool has_run;     /* The last block had readings. */
static uint64_t frame_taken_us;
static uint64_t picture_taken_us; /* This is the time of the frame behind the last picture that was delivered. */

void gs_delivery_mark_gap(void)
{
    spans_gap = true;
}

void gs_delivery_note_frame(uint64_t taken_us)
{
    frame_taken_us = taken_us;
}

static void send_delivery(uint32_t first_ms, uint32_t last_ms, const void *data, size_t len)
{
    gs_line_send_delivery(first_ms, last_ms, batch.failures);
    gs_line_tell(GS_LINE_READINGS, data, len);
    batch.failures = 0;
    batch.has_sent = true;
}

static void send_batch(void)
{
    if (batch.count > 0) {
        send_delivery(batch.first_ms, batch.last_ms, batch.values, batch.count * sizeof *batch.values);
        batch.count = 0;
    }
}

static void add_readings(const int16_t *values, size_t count, uint32_t ms)
{
    if (batch.count + count > BATCH_VALUES) {
        send_batch();
    }
    if (count > BATCH_VALUES) {
        send_delivery(ms, ms, values, count * sizeof *values);
        return;
    }
    memcpy(batch.values + batch.count, values, count * sizeof *values);
    batch.first_ms = batch.count > 0 ? batch.first_ms : ms;
    batch.last_ms = ms;
    batch.count += count;
    if (!batch.has_sent || (ms - batch.first_ms >= BATCH_MS && batch.count >= BATCH_READINGS * gs_device.channels)) {
        send_batch();
    }
}

/* A pause between the pictures of a trace is no gap. Only the time after the last one is. */
static bool deliver_picture(gs_os_block_t *block, uint32_t ms)
{
    gs_scene_row_t row;
    if (!gs_scene_find(frame_taken_us, &row)) {
        block->pixels = NULL;
        return gs_scene_has_ended();
    }
    picture_taken_us = frame_taken_us;
    send_delivery((uint32_t)(frame_taken_us / 1000), ms, block->pixels, gs_device.channels);
    return true;
}

bool gs_devices_deliver(gs_os_block_t *block)
{
    const uint32_t ms = (uint32_t)(gs_port_now_us() / 1000);
    gs_devices_note_source();
    if (gs_device.kind == GS_DEVICE_NONE || (block->readings && block->count == 0)) {
        return false;
    }
    if (block->pixels) {
        return deliver_picture(block, ms);
    }
    if (block->readings && !spans_gap) {
        add_readings(block->readings, block->count * gs_device.channels, ms);
        has_run = true;
        return true;
    }
    /* A pause between recordings of sound ends the window, but must not look like a dead microphone. */
    const bool is_pause =
        spans_gap && !has_run && gs_device.kind == GS_DEVICE_MICROPHONE && gs_scene_pauses(gs_port_now_us());
    has_run = false;
    send_batch();
    batch.failures += !spans_gap;
    spans_gap = false;
    block->readings = NULL;
    return !is_pause;
}

bool gs_devices_has_sensor(const gossamer_app_t *app)
{
    if (app->read || app->read_block) {
        gs_devices_note_source();
    }
    return gs_device.kind == GS_DEVICE_NONE || app->read;
}

bool gs_devices_open_sensor(const gossamer_app_t *app)
{
    return gs_device.kind == GS_DEVICE_NONE || !app->open || app->open(app->ctx);
}

/* A `read` that polls its sensor makes hundreds of transfers, and switching tasks among them would double the cost of a
   run. So after its first transfer, it runs ahead of the other tasks for a while. */
void gs_delivery_spend_until_us(uint64_t us)
{
    if (gs_port_now_us() > read_began_us && us < read_began_us + AHEAD_US) {
        gs_port_run_ahead_to_us(us);
    } else {
        gs_port_let_others_catch_up();
        gs_port_sleep_until_us(us);
    }
}

void gs_devices_note_repeat(void)
{
    is_repeated = true;
}

bool gs_devices_read(const gossamer_app_t *app, int16_t *values)
{
    is_repeated = false;
    read_began_us = gs_port_now_us();
    gs_os_block_t block = {.readings = app->read(app->ctx, values) ? values : NULL, .count = 1};
    read_began_us = UINT64_MAX;
    gs_port_let_others_catch_up();
    return (is_repeated && !spans_gap) || (gs_devices_deliver(&block) && block.readings);
}

void gs_devices_await_picture(void)
{
    gs_scene_row_t row;
    if (gs_device.kind != GS_DEVICE_CAMERA || !gs_scene_find(gs_port_now_us(), &row)) {
        return;
    }
    const uint64_t shown_us = 1000 * (uint64_t)row.ms;
    while (picture_taken_us <= shown_us && gs_port_now_us() < shown_us + GS_SECOND_US / gs_device.rate_hz) {
        gs_port_sleep_until_us(gs_port_now_us() + PICTURE_POLL_US);
    }
}
