/* Play the steps of a recording by the board's own clock. The PC keeps their queue filled, so a recording may have any
   length, and delays on USB do not disturb its pace. Each step begins with its time, as a u32 in ms. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"
#include "freertos/task.h"
#include "gs_hil.h"

#define QUEUED_STEPS 32u /* They hold a quarter of a second of sound. */
#define WORD_BYTES 4u
#define NEVER UINT32_MAX

gossamer_err_t __real_gossamer_feed_picture(const uint8_t *pixels, size_t bytes);

typedef struct {
    union {
        uint8_t data[GS_HIL_DATA_BYTES];
        int16_t values[GS_HIL_DATA_BYTES / sizeof(int16_t)];
    };
    uint32_t recording;
    uint16_t len;
    char kind;
} step_t;

static QueueHandle_t steps;
static _Atomic uint32_t recording; /* Steps of earlier recordings are dropped. */
static _Atomic uint32_t taken;
static _Atomic uint32_t playing_ms = NEVER; /* The step that is being played was due at this time. */
static _Atomic uint32_t worst_late_ms;
static uint32_t began_ms;
static gs_fleet_config_t form;

enum { WITHHELD, OFFERED, IN_USE };

static uint8_t *picture;
static atomic_uint offer = WITHHELD;
static _Atomic uint32_t camera_ms = NEVER; /* The application last fed a picture at this time. */
static uint32_t replaced_ms;               /* The last picture that was replaced came at this time. */

void gs_hil_player_open(void)
{
    steps = xQueueCreate(QUEUED_STEPS, sizeof(step_t));
    gs_hil_require(steps, "recordings");
}

void gs_hil_player_begin(void)
{
    began_ms = gs_hil_now_ms();
}

void gs_hil_player_add(char kind, const uint8_t *data, size_t len)
{
    step_t step = {.recording = recording, .len = (uint16_t)len, .kind = kind};
    memcpy(step.data, data, len);
    gs_hil_require(xQueueSend(steps, &step, 0), "so many steps of a recording");
}

void gs_hil_player_clear(void)
{
    ++recording;
}

uint32_t gs_hil_player_taken(void)
{
    return taken;
}

static uint32_t longer_delay_ms(uint32_t delay_ms)
{
    const uint32_t due_ms = playing_ms;
    const uint32_t late_ms = due_ms == NEVER ? 0 : gs_hil_now_ms() - due_ms;
    return late_ms > delay_ms ? late_ms : delay_ms;
}

uint32_t gs_hil_player_late_ms(void)
{
    return longer_delay_ms(atomic_exchange(&worst_late_ms, 0));
}

/* --- pictures ----------------------------------------------------------------------------------------------------- */

static bool change_offer(unsigned from, unsigned to)
{
    return atomic_compare_exchange_strong(&offer, &from, to);
}

gossamer_err_t __wrap_gossamer_feed_picture(const uint8_t *pixels, size_t bytes)
{
    if (!pixels) {
        return __real_gossamer_feed_picture(pixels, bytes);
    }
    camera_ms = gs_hil_now_ms();
    if (!change_offer(OFFERED, IN_USE)) {
        return __real_gossamer_feed_picture(pixels, bytes);
    }
    replaced_ms = gs_hil_now_ms();
    const gossamer_err_t err = __real_gossamer_feed_picture(picture, bytes);
    offer = WITHHELD;
    return err;
}

static bool is_recorded(gs_os_block_t *block)
{
    return block->pixels && block->pixels == picture;
}

/* Applications time their labels by their camera. So while that runs, the picture takes the place of its next one.
   Returns false if no camera has taken it by the time at which the picture after it is overdue. */
static bool pass_to_camera(uint32_t due_ms)
{
    const uint32_t period_ms = 1000u / form.rate_hz;
    if (camera_ms == NEVER || camera_ms + 2 * period_ms < due_ms) {
        return false;
    }
    offer = OFFERED;
    while (offer != WITHHELD) {
        if (gs_hil_now_ms() > due_ms + period_ms + period_ms / 4 && change_offer(OFFERED, WITHHELD)) {
            return false;
        }
        vTaskDelay(GS_HIL_POLL_TICKS);
    }
    return true;
}

/* Returns whether the picture is complete. */
static bool add_pixels(const step_t *step)
{
    const uint32_t offset = gs_load_u32(step->data + WORD_BYTES);
    const uint32_t count = step->len - 2 * WORD_BYTES;
    gs_hil_require(picture && offset <= form.channels && count <= form.channels - offset, "a picture; enable PSRAM");
    memcpy(picture + offset, step->data + 2 * WORD_BYTES, count);
    return offset + count == form.channels;
}

/* --- steps -------------------------------------------------------------------------------------------------------- */

/* Wait until the next step is due, and return its time. What a board missed during its boot is skipped. */
static uint32_t await_step(step_t *step)
{
    worst_late_ms = longer_delay_ms(worst_late_ms);
    playing_ms = NEVER;
    for (;;) {
        (void)xQueueReceive(steps, step, portMAX_DELAY);
        ++taken;
        const uint32_t due_ms = gs_load_u32(step->data);
        if (step->kind == GS_LINE_PIXELS && !add_pixels(step)) {
            continue;
        }
        while (step->recording == recording && gs_hil_now_ms() < due_ms) {
            vTaskDelay(GS_HIL_POLL_TICKS);
        }
        if (step->recording == recording && (due_ms >= began_ms || step->kind == GS_LINE_LEVELS)) {
            playing_ms = due_ms >= began_ms ? due_ms : began_ms;
            return due_ms;
        }
    }
}

/* A label waits while the block before it is classified. It reaches back further by that time, or it would miss a
   picture, whose label covers only a few milliseconds. */
static void teach(gs_line_teach_t lesson, uint32_t lag_ms)
{
    const uint32_t late_ms = gs_hil_now_ms() - lesson.ms;
    const uint32_t waited_ms = late_ms > lag_ms ? late_ms - lag_ms : 0;
    const uint32_t margin_ms = picture ? 250u / form.rate_hz : 0; /* The call may have to wait for the learner. */
    (void)gossamer_label(lesson.label, lesson.reach_ms + waited_ms + margin_ms);
}

static gs_os_block_t next_block(void)
{
    static step_t step;
    static uint32_t lag_ms; /* The board began to sense the last block so long after its time. */
    for (;;) {
        const uint32_t due_ms = await_step(&step);
        if (step.kind == GS_LINE_SENSED) {
            const size_t count = (step.len - WORD_BYTES) / sizeof(int16_t) / form.channels;
            const int16_t *const readings = step.values + WORD_BYTES / sizeof(int16_t);
            lag_ms = gs_hil_now_ms() - due_ms;
            return (gs_os_block_t){.readings = count > 0 ? readings : NULL, .count = count};
        }
        if (step.kind == GS_LINE_PIXELS && !pass_to_camera(due_ms)) {
            lag_ms = gs_hil_now_ms() - due_ms;
            return (gs_os_block_t){.pixels = picture};
        }
        if (step.kind == GS_LINE_PIXELS) {
            lag_ms = replaced_ms - due_ms;
        } else if (step.kind == GS_LINE_LEVELS) {
            const gs_line_levels_t levels = gs_line_read_levels(step.data);
            gs_hil_inputs_set((uint64_t)levels.high_pins << 32 | levels.low_pins);
        } else if (step.kind == GS_LINE_CUE) {
            (void)gossamer_cue(gs_line_read_cue(step.data).for_ms);
        } else if (step.kind == GS_LINE_TEACH) {
            teach(gs_line_read_teach(step.data), lag_ms);
        }
    }
}

bool gs_hil_player_attach(gs_os_board_t *board)
{
    gs_config_t config;
    uint32_t bad_word;
    (void)gs_config_load(&config, board->image, board->image_len, &bad_word); /* gs_os_open has checked both. */
    (void)gs_fleet_config_load(&form, &config, &bad_word);
    const gs_front_plan_t plan = gs_front_get(form.front)->plan(&form);
    picture = plan.look ? malloc(form.channels) : NULL;
    board->has_trace = !plan.look;
    board->on_block = is_recorded;
    board->play = next_block;
    return plan.is_sound || plan.look;
}
