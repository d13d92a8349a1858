/* A board of a fleet as a process on this PC: it runs the application as it is, with time, sensor, pins and air from
   whoever started it (gossamer/fleet/twin/boards.py).

       board FOLDER START MS [heap INTERNAL EXTERNAL MALLOCS_EXTERNAL REFUSES]
             [measured ERASE_US PAGE_US TRAINING_PERMILLE] [calls | timed [PRODUCTS_PER_MS] [sketch]]

   FOLDER has identity.bin and experiment.bin, as the partitions of these names, trace.bin and device.bin; the board
   keeps flash.bin there.
   No other start of any board has the number START; MS is when it is. With `calls` it tells those of gs_line.h.
   With `timed` it pauses as gs_pauses.h describes. A `sketch` spends no time on a journal, since it writes none.
   The figures after `measured` replace the modelled ones, as in gs_pauses_open. Those after `heap` are a
   gs_heap_room_t. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../devices/gs_devices.h"
#include "../native/gs_aligned.h"
#include "esp_log.h"
#include "gs_bytes.h"
#include "gs_cipher.h"
#include "gs_console.h"
#include "gs_identity.h"
#include "gs_line.h"
#include "gs_os.h"
#include "gs_pauses.h"
#include "gs_profile.h"
#include "gs_releases.h"
#include "gs_tasks.h"
#include "gs_trace.h"
#include "gs_watchdog.h"
#include "idf/gs_app_heap.h"
#include "idf/gs_nvs.h"
#include "model/gs_receiver.h"
#include "nvs_flash.h"
#include "rtos/gs_rtos.h"

#define SAMPLES_BYTES 0x40000u /* as partitions.csv of a fleet has them */
#define CHECKPOINTS_BYTES 0x80000u
#define IMAGE_BYTES_MAX 0x100000u
#define PATH_BYTES 1024
#define TEXT_BYTES 256
#define IDLE_US 1000000u /* between the gaps after the end of a trace */

void app_main(void);

static const char *folder;
static uint32_t start_number;
static uint64_t began_us; /* of the fleet */
static FILE *flash;
static bool tells_calls;
static bool has_pauses;
static bool is_sketch;
static uint32_t products_per_ms;
static gs_flash_times_t flash_times = {GS_ERASE_US, GS_PAGE_PROGRAM_US};
static uint32_t period_ms;
static uint32_t traces_opened;

static gs_fleet_config_t form;
static gs_front_plan_t plan;
static bool gives_cues; /* before the lessons of the trace, as the starters for words and pictures do */
static bool shares_outputs;
static bool is_starting; /* from gs_os_open until the learning task first looks for frames */
static char last_log[TEXT_BYTES];

/* Frames that came and were not taken yet. There is no limit: gossamer/fleet/twin/radio/espnow.py decides what a board would lose. */
typedef struct frame {
    struct frame *next;
    size_t len;
    uint8_t bytes[];
} frame_t;

static frame_t *frames;
static frame_t **frames_end = &frames;
static gs_turn_t *resting; /* The learning task of a timed board, while it waits for frames. */

/* --- files ------------------------------------------------------------------------------------------------------ */

/* End the program: a fault of this PC, such as a full disk, must not pass for a fault of the board's flash. */
static _Noreturn void fail_on(const char *name)
{
    char text[PATH_BYTES + TEXT_BYTES];
    snprintf(text, sizeof text, "%s/%s: %s%s", folder, name, strerror(errno),
             errno == ENOSPC ? "; make room there" : "");
    gs_line_put(GS_LINE_ERROR, text, strlen(text));
    exit(2);
}

static FILE *open_file(const char *name, const char *mode)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    FILE *file = fopen(path, mode);
    if (!file) {
        fail_on(name);
    }
    return file;
}

static uint8_t *read_file(const char *name, size_t *len)
{
    FILE *file = open_file(name, "rb");
    uint8_t *bytes = gs_aligned_new(IMAGE_BYTES_MAX);
    *len = bytes ? fread(bytes, 1, IMAGE_BYTES_MAX, file) : 0;
    fclose(file);
    return bytes;
}

static void open_trace(const char *name, size_t len)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%.*s", folder, (int)len, name);
    gs_trace_open(path);
    gs_devices_on_new_trace();
    ++traces_opened;
}

static void open_device(void)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", folder, GS_DEVICE_FILE);
    FILE *file = fopen(path, "rb");
    if (file) {
        if (fread(&gs_device, sizeof gs_device, 1, file) != 1) {
            gs_device.kind = GS_DEVICE_NONE;
        }
        fclose(file);
    }
}

/* NOR flash in a file: programming clears bits, and erasing sets all of a sector. `ctx` is the region's begin. */
static gs_err_t on_read(void *ctx, uint32_t offset, uint8_t *data, size_t len)
{
    fseek(flash, (long)((uintptr_t)ctx + offset), SEEK_SET);
    return fread(data, 1, len, flash) == len ? GS_OK : GS_ERR_CHECKPOINT;
}

static gs_err_t write_flash(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    fseek(flash, (long)((uintptr_t)ctx + offset), SEEK_SET);
    if (fwrite(data, 1, len, flash) != len || fflush(flash) != 0) {
        fail_on("flash.bin");
    }
    return GS_OK;
}

static void spend_on_flash(uint32_t us)
{
    if (!is_starting) {
        gs_line_send_busy(us);
        gs_pauses_write_flash(us);
    }
}

static gs_err_t blank_sector(void *ctx, uint32_t offset)
{
    uint8_t ones[GS_FLASH_SECTOR_BYTES];
    memset(ones, 0xFF, sizeof ones);
    return write_flash(ctx, offset, ones, sizeof ones);
}

static gs_err_t on_erase(void *ctx, uint32_t offset)
{
    if (has_pauses) {
        gs_line_send_erased((uint32_t)((uintptr_t)ctx + offset) / GS_FLASH_SECTOR_BYTES);
    }
    spend_on_flash(flash_times.erase_us);
    return blank_sector(ctx, offset);
}

static gs_err_t on_program(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    uint8_t page[GS_FLASH_PAGE_BYTES];
    const gs_err_t err = on_read(ctx, offset, page, len);
    for (size_t i = 0; i < len; ++i) {
        page[i] &= data[i];
    }
    spend_on_flash(gs_program_us(flash_times.page_us, (uint32_t)len));
    return err ? err : write_flash(ctx, offset, page, len);
}

static gs_flash_driver_t region(uint32_t begin, uint32_t bytes)
{
    return (gs_flash_driver_t){(void *)(uintptr_t)begin, on_read, on_erase, on_program, bytes};
}

/* Bytes for the checkpoints: as on a board without PSRAM, or as many as a larger model needs on one with it. */
static uint32_t checkpoints_bytes(gs_config_t *config, uint16_t id)
{
    gs_profile_t profile;
    if (!gs_profile_read(config, id, &profile) || !profile.psram_bytes || !gs_config_select(config, id)) {
        return CHECKPOINTS_BYTES;
    }
    const size_t sectors = (GS_FLASH_HEAD_BYTES + gs_node_checkpoint_bytes(config) - 1) / GS_FLASH_SECTOR_BYTES + 1;
    const uint32_t bytes = (uint32_t)(3 * sectors * GS_FLASH_SECTOR_BYTES);
    return bytes > CHECKPOINTS_BYTES ? bytes : CHECKPOINTS_BYTES;
}

static void open_flash(uint32_t bytes)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/flash.bin", folder);
    flash = fopen(path, "r+b");
    if (!flash) {
        flash = open_file("flash.bin", "w+b");
    }
    fseek(flash, 0, SEEK_END);
    for (uint32_t at = (uint32_t)ftell(flash); at < bytes; at += GS_FLASH_SECTOR_BYTES) {
        (void)blank_sector(NULL, at);
    }
}

/* --- the fleet's port ------------------------------------------------------------------------------------------- */

static uint32_t on_now_ms(void *ctx)
{
    (void)ctx;
    return (uint32_t)(gs_tasks_now_us() / 1000);
}

static void on_send(void *ctx, const uint8_t *frame, size_t len)
{
    (void)ctx;
    gs_line_tell(GS_LINE_SENDS, "", 0);
    gs_line_put(GS_LINE_FRAME, frame, len);
}

static void on_log(void *ctx, const char *text)
{
    (void)ctx;
    snprintf(last_log, sizeof last_log, "%s", text);
    ESP_LOGI("gossamer", "%s", text);
}

static void on_note(void *ctx, const uint8_t *piece, size_t len)
{
    (void)ctx;
    gs_line_tell(GS_LINE_NOTE, piece, len);
    if (!is_starting && !is_sketch) {
        gs_pauses_write_journal(piece, len);
    }
}

static void on_set_pin(void *ctx, const gs_pin_change_t *change)
{
    (void)ctx;
    gs_gpio_note_action(change->pin, change->is_high);
    gs_line_send_pin(change->pin, change->is_on, change->is_high, (uint8_t)change->cause, change->label);
}

/* --- gs_os.h ---------------------------------------------------------------------------------------------------- */

static void tell_call(char kind, const void *data, size_t len)
{
    if (tells_calls) {
        gs_line_tell(kind, data, len);
    }
}

static void take_frame(const uint8_t *bytes, size_t len)
{
    frame_t *frame = malloc(sizeof *frame + len);
    frame->next = NULL;
    frame->len = len;
    memcpy(frame->bytes, bytes, len);
    *frames_end = frame;
    frames_end = &frame->next;
}

static uint64_t wait_for_go_us(void)
{
    const uint8_t *data;
    size_t len;
    for (char kind; (kind = gs_line_get(&data, &len)) != GS_LINE_GO;) {
        if (kind == GS_LINE_FRAME) {
            take_frame(data, len);
        } else if (kind == GS_LINE_TRACE) {
            open_trace((const char *)data, len);
            gs_tasks_interrupt();
        } else if (kind == GS_LINE_SENDING) {
            gs_pauses_hold_radio_until_us(1000 * (uint64_t)gs_line_read_sending(data).until_ms);
        } else if (kind == GS_LINE_KEY) {
            gs_console_type(gs_line_read_key(data).key);
        } else if (kind == GS_LINE_DEVICE) {
            gs_devices_set_state(gs_line_read_device(data).is_unplugged, gs_line_read_device(data).is_stalled);
        } else if (kind == GS_LINE_HOLD) {
            const gs_line_hold_t hold = gs_line_read_hold(data);
            gs_trace_hold(hold.pin % GS_TRACE_PINS, hold.is_held, hold.is_high);
        }
    }
    return 1000 * (uint64_t)gs_line_read_go(data).until_ms;
}

/* The first GO is sent without waiting for the board, so it comes before the answer to anything that a starting board asks. */
static uint64_t first_go_us(void)
{
    static bool has_come;
    static uint64_t us;
    us = has_come ? us : wait_for_go_us();
    has_come = true;
    return us;
}

static bool on_aead(void *ctx, const gs_aead_t *job)
{
    (void)first_go_us();
    if (!tells_calls && gs_cipher_is_there()) { /* The twin compares the jobs of a board with those of its double. */
        return gs_cipher_run(job);
    }
    const size_t wanted = gs_line_ask_aead(job);
    const uint8_t *data;
    size_t len;
    (void)ctx;
    const bool is_done = gs_line_get(&data, &len) == GS_LINE_AEAD && len == wanted;
    memcpy(job->out, data, is_done ? len : 0);
    tell_call(GS_CALL_AEAD, data, is_done ? len : 0);
    return is_done;
}

/* Give the cue for a lesson that ends at a time; returns false if another trace has begun before. */
static bool cue_lesson(uint32_t end_ms, uint32_t for_ms)
{
    for_ms = for_ms < GS_CUE_MS_MAX ? for_ms : GS_CUE_MS_MAX;
    if (end_ms - on_now_ms(NULL) > for_ms && !gs_tasks_doze_until_us(1000 * (uint64_t)(end_ms - for_ms))) {
        return false;
    }
    (void)gossamer_cue(end_ms - on_now_ms(NULL));
    return true;
}

/* Give the labels of the trace, in the place of a button; returns when another trace begins. */
static void speak_trace(void)
{
    gs_trace_row_t row;
    for (uint32_t at = 0; gs_trace_row(at, &row); ++at) {
        if (row.said != GS_TRACE_NOBODY && row.ms >= on_now_ms(NULL)) {
            if ((gives_cues && !cue_lesson(row.ms, row.said_ms)) || !gs_tasks_doze_until_us(1000 * (uint64_t)row.ms)) {
                return;
            }
            const uint32_t trace = traces_opened;
            gs_devices_await_picture();
            (void)gossamer_label(row.said, row.said_ms);
            if (trace != traces_opened) {
                return;
            }
        }
    }
    (void)gs_tasks_doze_until_us(UINT64_MAX);
}

/* Teach a table as an application does. A label would miss its row after a pause, since it names windows by their time. */
static void teach_rows(void)
{
    static float values[GS_FLEET_RAW_CHANNELS_MAX];
    gs_trace_row_t row;
    for (uint32_t at = 0; gs_trace_row(at, &row); ++at) {
        for (uint32_t i = 0; row.is_read && i < form.features; ++i) {
            values[i] = gs_load_f32(row.readings + sizeof(float) * i);
        }
        if (row.said != GS_TRACE_NOBODY && 1000 * (uint64_t)row.ms >= began_us) {
            gs_tasks_sleep_until_us(1000 * (uint64_t)row.ms);
            const uint32_t count = gs_fleet_row_values(&form);
            (void)(form.has_quantity ? gossamer_add_value(values, count, values[count])
                                     : gossamer_add_row(values, count, row.said));
        }
    }
}

static void speak(void *arg)
{
    (void)arg;
    if (plan.is_rows && has_pauses) {
        teach_rows();
        gs_tasks_end();
    }
    for (;;) {
        speak_trace();
    }
}

/* Copy a row's readings as the application would feed them; returns their bytes. */
static size_t unpack(const uint8_t *readings, void *block)
{
    const uint32_t numbers = gs_trace_channels();
    for (uint32_t i = 0; i < numbers; ++i) {
        if (plan.look) {
            ((uint8_t *)block)[i] = readings[2 * i];
        } else {
            ((int16_t *)block)[i] = (int16_t)gs_load_u16(readings + 2 * i);
        }
    }
    return plan.look ? numbers : numbers * sizeof(int16_t);
}

/* A picture is due at the time of its row, and a block of sound when it has ended. Between pictures there are no gaps. */
static gs_os_block_t play(void)
{
    static uint32_t at;
    static uint32_t trace; /* the one that `at` counts in */
    static void *block;
    const size_t count = gs_trace_channels() / form.channels;
    const uint64_t lasts_us = plan.look ? 0 : 1000000u * count / form.rate_hz;
    gs_trace_row_t row;
    gs_watchdog_leave();
    block = realloc(block, gs_trace_channels() * sizeof(int16_t));
    at = trace == traces_opened ? at : 0;
    trace = traces_opened;
    while (gs_trace_row(at, &row)) {
        const uint64_t due_us = 1000 * (uint64_t)row.ms + lasts_us;
        ++at;
        if (due_us < began_us || (plan.look && !row.is_read)) {
            continue;
        }
        const size_t bytes = row.is_read ? unpack(row.readings, block) : 0;
        if (!gs_tasks_doze_until_us(due_us)) {
            break; /* Another trace begins, after a gap. */
        }
        tell_call(GS_CALL_SENSE, block, bytes);
        return (gs_os_block_t){bytes && !plan.look ? block : NULL, count, bytes && plan.look ? block : NULL};
    }
    if (trace == traces_opened) {
        (void)gs_tasks_doze_until_us(gs_tasks_now_us() + IDLE_US);
    }
    tell_call(GS_CALL_SENSE, "", 0);
    return (gs_os_block_t){0};
}

static bool on_block(gs_os_block_t *block)
{
    if (!block->readings && !block->pixels && gs_device.kind != GS_DEVICE_NONE) {
        gs_pauses_see_gap();
    }
    if (!gs_devices_deliver(block)) {
        return false;
    }
    if (block->readings) {
        tell_call(GS_CALL_SENSE, block->readings, block->count * form.channels * sizeof *block->readings);
    } else if (block->pixels) {
        tell_call(GS_CALL_SENSE, block->pixels, form.channels);
    } else {
        tell_call(GS_CALL_SENSE, "", 0);
    }
    return true;
}

static void on_undo(void)
{
    tell_call(GS_CALL_UNDO, "", 0);
}

static void restart(void)
{
    is_starting = false;
    gs_line_tell(GS_LINE_RESET, "", 0);
    gs_tasks_end();
}

static void on_answer(const gossamer_guess_t *guess, uint32_t waited_ms)
{
    tell_call(GS_CALL_CLOSE, "", 0);
    gs_line_tell_answer(guess, waited_ms);
    gs_watchdog_enter("on_answer");
}

/* For a program without releases/gs_releases.c. */
__attribute__((weak)) gs_releases_t *gs_pc_open_releases(FILE *experiment, uint32_t bytes, const uint8_t *named,
                                                         size_t named_len, void (*again)(void))
{
    (void)bytes;
    (void)named;
    (void)named_len;
    (void)again;
    fclose(experiment);
    return NULL;
}

bool gs_os_open(gs_os_board_t *board)
{
    uint32_t kept_bytes = CHECKPOINTS_BYTES;
    gs_identity_t identity;
    gs_config_t config;
    uint32_t bad_word;
    size_t len;
    is_starting = true;
    began_us = gs_tasks_now_us();
    uint8_t *bytes = read_file("identity.bin", &len);
    if (!gs_identity_read(&identity, bytes, len, IMAGE_BYTES_MAX)) {
        fprintf(stderr, "%s/identity.bin: names no board\n", folder);
        exit(2);
    }
    board->releases = gs_pc_open_releases(open_file("experiment.bin", "r+b"), IMAGE_BYTES_MAX, bytes, len, restart);
    gs_aligned_free(bytes);
    board->id = (uint16_t)identity.id;
    memcpy(board->key, identity.key, sizeof board->key);
    if (board->releases) {
        board->image = board->releases->running->layers[GS_RELEASE_IMAGE].bytes;
        board->image_len = board->releases->running->layers[GS_RELEASE_IMAGE].len;
    } else {
        board->image = read_file("experiment.bin", &board->image_len);
    }
    if (!gs_config_load(&config, board->image, board->image_len, &bad_word) &&
        !gs_fleet_config_load(&form, &config,
                              &bad_word)) { /* otherwise the fleet refuses the image, and reads nothing */
        plan = gs_front_get(form.front)->plan(&form);
        period_ms = plan.is_rows ? 1 + 1000 / form.rate_hz : period_ms; /* A call with a row may have slept already. */
        kept_bytes = checkpoints_bytes(&config, board->id);
        gives_cues = (plan.is_sound || plan.look) && gs_config_block(&config, GS_BLOCK_ACTIONS, &len);
        shares_outputs = gs_actions_are_shared(&config);
    }
    board->has_trace = gs_device.kind == GS_DEVICE_NONE;
    board->play = board->has_trace && (plan.is_sound || plan.look) ? play : NULL;
    board->on_block = on_block;
    board->on_repeat = gs_devices_note_repeat;
    board->after_window = gs_watchdog_leave;
    board->on_forget = tells_calls ? gs_line_send_call_forget : NULL;
    board->on_undo = on_undo;
    board->on_normal = tells_calls ? gs_line_send_call_normal : NULL;
    board->on_cue = tells_calls ? gs_line_send_call_cue : NULL;
    board->on_uncropped = gs_line_tell_uncropped;
    board->on_answer = on_answer;
    open_flash(SAMPLES_BYTES + kept_bytes);
    board->port = (gs_fleet_port_t){.now_ms = on_now_ms,
                                    .send = on_send,
                                    .guard = gs_pauses_guard,
                                    .log = on_log,
                                    .note = on_note,
                                    .aead = on_aead,
                                    .set_pin = on_set_pin,
                                    .on_step = gs_pauses_see_step,
                                    .samples = region(0, SAMPLES_BYTES),
                                    .checkpoints = region(SAMPLES_BYTES, kept_bytes),
                                    .journal_bytes = is_sketch ? UINT32_MAX : 0,
                                    .products_per_ms = products_per_ms};
    gs_store_u32(board->port.nonce, start_number); /* not to be foreseen is for boards that have neighbours */
    gs_store_u16(board->port.nonce + 4, 1);
    tell_call(GS_CALL_INIT, board->port.nonce, sizeof board->port.nonce);
    gs_tasks_start(speak, NULL, "trace");
    return true;
}

void *gs_os_memory(size_t bytes)
{
    return gs_aligned_new(bytes);
}

void gs_os_start(void (*run)(void *arg), bool learns)
{
    (void)nvs_flash_init(); /* On a board, gossamer_start has done this when it returns. */
    gs_tasks_start(run, NULL, learns ? "learn" : "sense"); /* These are their names on a chip. */
}

uint64_t gs_os_now_us(void)
{
    return gs_tasks_now_us();
}

void gs_os_sleep_until_us(uint64_t us)
{
    gs_watchdog_leave();
    period_ms = period_ms ? period_ms : 1 + (uint32_t)((us - gs_tasks_now_us()) / 1000);
    gs_tasks_sleep_until_us(us);
}

/* An idle board of a slow sensor rests for longer than on a chip, so that days of readings take seconds, unless it must
   pass on commands in time. */
void gs_os_rest(bool is_busy)
{
    const uint32_t idle_us = form.front == GS_FRONT_LEVELS && !shares_outputs ? IDLE_US : 50000;
    gs_watchdog_leave();
    resting = has_pauses && !is_busy ? gs_turn_own() : NULL;
    gs_tasks_sleep_until_us(gs_tasks_now_us() + (is_busy ? gs_pauses_take_work_us() : idle_us));
    resting = NULL;
}

bool gs_os_receive(gs_os_item_t *item)
{
    static frame_t *last;
    is_starting = false;
    gs_pauses_await_radio();
    free(last);
    last = frames;
    if (!last) {
        tell_call(GS_CALL_WORK, "", 0);
        return false;
    }
    tell_call(GS_CALL_FRAME, "", 0);
    *item = (gs_os_item_t){.kind = GS_OS_FRAME, .frame = last->bytes, .len = last->len};
    frames = last->next;
    frames_end = frames ? frames_end : &frames;
    return true;
}

void gs_os_trust(void)
{
}

bool gs_os_has_sensor(const gossamer_app_t *app)
{
    return gs_devices_has_sensor(app);
}

bool gs_os_open_sensor(const gossamer_app_t *app)
{
    return gs_devices_open_sensor(app);
}

/* Return when the next reading is measured. Where the trace stands for a sensor with a FIFO, a pause does not move that. */
static uint64_t reading_us(const gossamer_app_t *app)
{
    static uint64_t first_us;
    static uint64_t count;
    first_us = count > 0 ? first_us : gs_tasks_now_us();
    const uint64_t due_us = first_us + count++ * 1000000u / form.rate_hz;
    return !app->read && gs_pauses_have_delayed(due_us) ? due_us : gs_tasks_now_us();
}

bool gs_os_read(const gossamer_app_t *app, int16_t *channels)
{
    static gs_os_pace_t pace;
    const uint64_t us = reading_us(app);
    pace.tolerated_us = gs_os_tolerated_us(&form);
    const bool was_late = pace.is_late;
    const bool is_late = gs_os_is_late(&pace, us, form.rate_hz);
    const bool has_reading = gs_device.kind == GS_DEVICE_NONE
                                 ? gs_trace_read((uint32_t)(us / 1000), 2 * period_ms, channels)
                                 : gs_devices_read(app, channels);
    if (has_reading && app->read) {
        gs_pauses_see_poll(form.rate_hz, pace.tolerated_us);
    }
    if (has_reading && is_late && !was_late && !plan.is_rows) {
        gs_pauses_see_gap();
    }
    const bool is_read = has_reading && !is_late;
    tell_call(GS_CALL_SENSE, channels, is_read ? gs_trace_channels() * sizeof *channels : 0);
    return is_read;
}

void gs_os_on_label(uint8_t label, uint32_t last_ms, gossamer_err_t err)
{
    gs_line_send_label(label, (uint8_t)err, last_ms);
    if (tells_calls) {
        gs_line_send_call_label(label, (uint8_t)err, last_ms);
    }
}

void gs_os_on_add(const uint8_t *features, size_t len, uint8_t label)
{
    uint8_t *sample = malloc(1 + len);
    sample[0] = label;
    memcpy(sample + 1, features, len);
    tell_call(GS_CALL_ADD, sample, 1 + len);
    free(sample);
    gs_line_send_label(label, GOSSAMER_OK, 0);
}

void gs_os_on_window(const gossamer_guess_t *guess)
{
    gs_line_tell_window(guess);
    gs_watchdog_enter("on_window");
}

void gs_os_on_round(uint32_t round, float accuracy)
{
    gs_line_send_round(round, accuracy);
    gs_watchdog_enter("on_round");
}

/* --- running ---------------------------------------------------------------------------------------------------- */

uint64_t gs_tasks_on_pause(uint64_t us)
{
    static bool has_gone;
    if (is_starting) { /* a start that succeeds does not sleep */
        is_starting = false;
        gs_line_tell(GS_LINE_FAILED, last_log, strlen(last_log));
    }
    if (!has_gone) {
        has_gone = true;
        return first_go_us();
    }
    /* A pause answers a GO; else the board would work a step ahead of what is heard of it. */
    gs_line_put(GS_LINE_PAUSE, "", 0);
    const uint64_t until_us = wait_for_go_us();
    if (resting && frames) { /* As on a chip, a frame ends the rest. */
        resting->wait.due_us = us;
    }
    return until_us;
}

static void run_app(void *arg)
{
    (void)arg;
    app_main();
    gs_tasks_end();
}

int main(int count, char **words)
{
    if (count < 4) {
        fputs("board FOLDER START MS: `gossamer fleet try` runs this\n", stderr);
        return 2;
    }
    folder = words[1];
    int at = 4;
    uint32_t training_permille = 1000;
    if (count > at + 4 && strcmp(words[at], "heap") == 0) {
        gs_app_heap_limit((gs_heap_room_t){strtoul(words[at + 1], NULL, 10), strtoul(words[at + 2], NULL, 10),
                                           words[at + 3][0] == '1', words[at + 4][0] == '1'});
        at += 5;
    }
    if (count > at + 3 && strcmp(words[at], "measured") == 0) {
        flash_times.erase_us = (uint32_t)strtoul(words[at + 1], NULL, 10);
        flash_times.page_us = (uint32_t)strtoul(words[at + 2], NULL, 10);
        training_permille = (uint32_t)strtoul(words[at + 3], NULL, 10);
        at += 4;
    }
    tells_calls = count > at && strcmp(words[at], "calls") == 0;
    has_pauses = count > at && strcmp(words[at], "timed") == 0;
    is_sketch = strcmp(words[count - 1], "sketch") == 0;
    gs_pauses_open(has_pauses, flash_times, training_permille);
    if (has_pauses && count > at + 1 + is_sketch) {
        products_per_ms = (uint32_t)strtoul(words[at + 1], NULL, 10);
        gs_pauses_set_speed(products_per_ms);
    }
    start_number = (uint32_t)strtoul(words[2], NULL, 10);
    gs_tasks_begin_at_us(1000 * (uint64_t)strtoul(words[3], NULL, 10));
    gs_rtos_boot(gs_tasks_now_us(), start_number);
    gs_line_open();
    open_device();
    gs_nvs_attach(folder);
    open_trace("trace.bin", strlen("trace.bin"));
    gs_rtos_start_service(run_app, "main", CONFIG_ESP_MAIN_TASK_STACK_SIZE, NULL, 1, 0);
    gs_tasks_end();
}

#include "parts/gs_cipher.c"
#include "parts/gs_pauses.c"
