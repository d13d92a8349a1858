/* gossamer.h, for one board a program. */
#include "gossamer.h"

#include <stdatomic.h>

#include "asking/gs_asking.h"
#include "board/gs_fleet_board.h"
#include "board/gs_row.h"
#include "gs_bytes.h"
#include "gs_crc.h"
#include "gs_os.h"
#include "gs_polling.h"
#include "gs_switching.h"
#include "gs_uses.h"
#include "sensing/gs_interest.h"
#include "updates/gs_release_transfer.h"
#include "updates/gs_release_trial.h"

#define AGAIN_US 10000000u /* between attempts to open the sensor, and between repeats of an error */
#define FOR_GOOD_US 3600000000u
#define UNFED_S 60u
#define DRAIN_US 20000u /* between two visits of a sensor's FIFO */
#define DRAIN_VALUES 128u
#define DRAIN_IDLE_MAX 50u        /* After so many visits without a reading, the sensor has stopped. */
#define PULSE_WAIT_MS 60000u      /* the longest sleep between two looks at the pulses */
#define ROW_PATIENCE_US 30000000u /* for the start of the board, or for room in its queue */
#define ROW_POLL_US 10000u

/* Where the build has no rules of an author. A linker takes nothing from a library for a weak symbol, so a build that has them
   in one defines GS_HAS_RULES. */
#ifndef GS_HAS_RULES
__attribute__((weak)) const gs_rules_t gs_rules = {0};
#endif
#ifndef GS_HAS_BACKBONE /* likewise */
__attribute__((weak)) const gs_backbone_t gs_backbone = {0};
#endif

static gs_fleet_t fleet;
static gs_os_board_t board;
static const gossamer_app_t *app;
static atomic_bool runs;         /* all is open */
static atomic_bool knows_region; /* the application has asked for it */
static _Atomic uint32_t fed_s;   /* when the application last fed the board */
static uint64_t started_us;
static gs_switching_t switching;
static atomic_bool had_early_row; /* before gossamer_start, when there is no log yet */

static void on_round(void *ctx, uint32_t round, float accuracy)
{
    (void)ctx;
    gs_os_on_round(round, accuracy);
    if (app->on_round) {
        app->on_round(app->ctx, round, accuracy);
    }
}

static void on_window(const gossamer_guess_t *guess)
{
    gs_os_on_window(guess);
    if (app->on_window) {
        app->on_window(app->ctx, guess);
    }
    if (board.after_window) {
        board.after_window();
    }
}

static void take(gs_os_block_t block)
{
    gossamer_guess_t guess;
    if (!block.readings && gs_fleet_look(&fleet, block.pixels, &guess)) { /* with NULL it is a gap in any fleet */
        on_window(&guess);
    }
    while (block.readings && block.count > 0) {
        size_t taken = block.count;
        if (gs_fleet_feed(&fleet, block.readings, &taken, &guess)) {
            on_window(&guess);
        }
        block.readings += taken * fleet.fleet.channels;
        block.count -= taken;
    }
}

/* Take a block that comes from the application. */
static void deliver(gs_os_block_t block)
{
    if ((!board.on_block || board.on_block(&block)) && !board.has_trace) {
        take(block);
    }
}

static void play(void *arg)
{
    (void)arg;
    for (;;) {
        take(board.play());
    }
}

/* Take readings at the pace of the sensor's own clock. */
static void drain(void)
{
    static int16_t narrow[DRAIN_VALUES];
    int16_t *const wide = gs_sense_wide_reading(&fleet.sense);
    int16_t *const readings = wide ? wide : narrow;
    const size_t most = wide ? 1 : DRAIN_VALUES / fleet.fleet.channels;
    const uint32_t idle_max = DRAIN_IDLE_MAX + 1000000u / DRAIN_US / fleet.fleet.rate_hz;
    for (uint32_t idle = 0;; ++idle) {
        int count;
        while ((count = app->read_block(app->ctx, readings, most)) > 0) {
            deliver((gs_os_block_t){.readings = readings, .count = (size_t)count});
            idle = 0;
        }
        if (count < 0 || idle > idle_max) {
            deliver((gs_os_block_t){0});
        }
        gs_os_sleep_until_us(gs_os_now_us() + DRAIN_US);
    }
}

/* Take readings at the fleet's rate. The clock goes on during a light sleep, so the schedule starts anew after one. */
static void poll_sensor(void)
{
    const uint32_t rate_hz = fleet.fleet.rate_hz;
    int16_t narrow[2 * GS_FLEET_CHANNELS_MAX] = {0};
    int16_t *const wide = gs_sense_wide_reading(&fleet.sense);
    int16_t *const channels = wide ? wide : narrow;
    gossamer_guess_t guess;
    uint64_t start_us = gs_os_now_us();
    gs_polling_t polling = {.app = app,
                            .fleet = &fleet,
                            .on_repeat = board.on_repeat,
                            .newest = channels + fleet.fleet.channels,
                            .due_us = start_us};
    const gossamer_app_t bridged = {.ctx = &polling, .read = app->read ? gs_polling_read : NULL};
    gs_os_pace_t pace = {.last_us = start_us, .tolerated_us = gs_os_tolerated_us(&fleet.fleet)};
    for (uint64_t number = 1;; ++number) {
        if (gs_fleet_sense(&fleet, gs_os_read(&bridged, channels) ? channels : NULL, &guess)) {
            on_window(&guess);
        }
        polling.due_us = start_us + number * 1000000u / rate_hz;
        gs_os_sleep_until_us(polling.due_us);
        const uint64_t since_us = gs_os_now_us() - pace.last_us;
        pace.last_us += since_us;
        if (app->read && gs_os_has_slept(&pace, since_us, rate_hz)) { /* A port's recording misses no reading. */
            gs_fleet_wake(&fleet, (uint32_t)(since_us / 1000));
            gs_polling_wake(&polling, (uint32_t)(since_us / 1000) - 1000 / rate_hz);
            start_us = pace.last_us;
            polling.due_us = start_us;
            number = 0;
        }
    }
}

static void sense(void *arg)
{
    gossamer_guess_t guess;
    (void)arg;
    while (!gs_os_open_sensor(app)) {
        fleet.port.log(fleet.port.ctx, "the sensor cannot be opened; check its wiring");
        (void)gs_fleet_sense(&fleet, NULL, &guess); /* after a minute of this, the owner hears of it too */
        gs_os_sleep_until_us(gs_os_now_us() + AGAIN_US);
    }
    if (app->read_block && !board.has_trace) {
        drain();
    }
    poll_sensor();
}

/* A task of its own, because neither the sensor's pace nor a piece of learning may delay an answer. */
static void pass_answers(void *arg)
{
    gossamer_guess_t guess;
    uint32_t waited_ms;
    (void)arg;
    for (;;) {
        while (gs_asking_close(&fleet, &guess, &waited_ms)) {
            if (board.on_answer) {
                board.on_answer(&guess, waited_ms);
            }
            if (app->on_answer) {
                app->on_answer(app->ctx, &guess);
            }
        }
        gs_os_sleep_until_us(gs_os_now_us() + 1000 * GS_ASKING_POLL_MS);
    }
}

/* Likewise, because a relay must not stay on while the board learns. */
static void end_pulses(void *arg)
{
    (void)arg;
    for (;;) {
        const uint32_t wait_ms = gs_fleet_end_pulses(&fleet);
        gs_os_sleep_until_us(gs_os_now_us() + 1000 * (uint64_t)(wait_ms < PULSE_WAIT_MS ? wait_ms : PULSE_WAIT_MS));
    }
}

/* Why a board does not start although its image is valid; NULL: there is no such reason. */
static const char *refusal(void)
{
    if (!fleet.config) {
        return NULL;
    }
    if ((app->read || app->read_block) && (fleet.sense.plan.is_sound || fleet.sense.plan.look)) {
        return "`read` cannot deliver sound or pictures; leave it NULL, and call gossamer_feed or "
               "gossamer_feed_picture";
    }
    if ((app->read || app->read_block) && fleet.rows) {
        return "a fleet with fleet.features has no sensor; leave `read` NULL, and call gossamer_add_row";
    }
    return gs_front_refusal(&fleet.fleet, fleet.port.backbone);
}

/* The learning task copies these for gossamer_status. */
static _Atomic uint32_t peers;
static _Atomic uint32_t samples;

static void copy_status(void)
{
    atomic_store_explicit(&peers, gs_fleet_count_peers(&fleet), memory_order_relaxed);
    atomic_store_explicit(&samples, fleet.samples, memory_order_relaxed);
}

static void open_radio_mode(void)
{
    board.port.is_visitor = app->keeps_radio_off && board.start_radio;
    if (app->keeps_radio_off && !board.start_radio) {
        board.port.log(board.port.ctx, "the twin ignores keeps_radio_off, so this board listens all the time, and "
                                       "gossamer_sync fails; the modelled battery life does not apply");
    }
}

static bool open(void)
{
    static gs_fleet_parts_t parts; /* The task's stack has little room. */
    uint32_t bad_word = 0;
    board.keeps_radio_off = app->keeps_radio_off;
    board.lacks_ram = "there is not enough free RAM; choose a smaller backbone, model or fleet.keep, or enable PSRAM";
    if (!gs_os_open(&board)) {
        return false;
    }
    board.port.on_round = on_round;
    board.port.rules = &gs_rules;
    open_radio_mode();
    if (GS_USES_RELEASES && board.releases) {
        gs_release_hold_trial(&board, &fleet, refusal);
        gs_release_open_transfer(board.releases, board.key);
        board.port.release = &board.releases->running->number;
    }
    board.port.backbone = gs_release_backbone(board.releases ? board.releases->running : NULL);
    board.port.parts = &parts;
    const size_t bytes = gs_fleet_list_parts(board.id, board.image, board.image_len, &bad_word, &parts);
    void *memory = bytes ? gs_os_memory(bytes) : NULL;
    const bool has_memory = memory || (bytes && board.allocate_parts && board.allocate_parts(&parts, 0));
    const gs_err_t err = has_memory ? gs_fleet_init(&fleet, board.id, board.key, &board.port, board.image,
                                                    board.image_len, memory, bytes)
                                    : GS_ERR_CONFIG;
    const char *text = bytes && !has_memory ? board.lacks_ram : gs_err_text(err);
    if (!bytes && gs_fleet_lacks_learner(board.image, board.image_len)) {
        text = "this program and the image have different learners; run `gossamer fleet flash`";
    }
    while (err || refusal()) { /* repeated, because a console is often attached long after the start */
        board.port.log(board.port.ctx, refusal() ? refusal() : text);
        gs_os_sleep_until_us(gs_os_now_us() + AGAIN_US);
    }
    /* A board that has just woken is asked at once, so it solves its examples before it counts as started. */
    while (fleet.port.is_visitor && !fleet.learner->trains && gs_fleet_work(&fleet)) {
    }
    copy_status();
    return true;
}

static uint32_t now_s(void)
{
    return (uint32_t)(gs_os_now_us() / 1000000u);
}

/* A microphone's task that has ended, or never began, reports no gaps. It cannot feed while the chip sleeps. */
static void watch_feeding(void)
{
    static uint32_t watched_s;
    if (now_s() - watched_s > UNFED_S / 2) {
        fed_s = now_s();
    }
    watched_s = now_s();
    if (fleet.sense.plan.is_sound && !board.has_trace && (int32_t)(now_s() - fed_s) > (int32_t)UNFED_S) {
        gs_fleet_set_trouble(&fleet, GS_TROUBLE_SENSOR, true);
    }
}

static void watch_port(void)
{
    static uint32_t due_s;
    if (board.watch && now_s() >= due_s) {
        due_s = now_s() + 1;
        board.watch(gs_around_count_hosts(&fleet.around));
    }
}

static void learn(void *arg)
{
    (void)arg;
    atomic_store(&runs, open()); /* here, as this task's stack is large enough for it */
    while (!runs) {
        gs_os_sleep_until_us(gs_os_now_us() + FOR_GOOD_US);
    }
    if (had_early_row) {
        gs_fleet_log(&fleet, "rows that came before gossamer_start were refused; call it first");
    }
    fed_s = now_s();
    if (gs_os_has_sensor(app) || app->read_block) {
        gs_os_start(board.play ? play : sense, false);
    }
    if (fleet.asking) {
        gs_os_start(pass_answers, false);
    }
    if (gs_fleet_end_pulses(&fleet) != UINT32_MAX) {
        gs_os_start(end_pulses, false);
    }
    for (;;) {
        gs_os_item_t item;
        while (gs_os_receive(&item)) {
            if (gs_fleet_is_offline(&fleet)) {
                continue;
            } else if (item.kind == GS_OS_GONE) {
                gs_fleet_lose(&fleet, item.board);
            } else if (item.kind == GS_OS_OPEN) {
                gs_fleet_greet(&fleet);
            } else if (GS_USES_RELEASES && board.releases &&
                       gs_release_hear(board.releases, &fleet, item.frame, item.len)) {
                continue;
            } else if (gs_fleet_on_frame(&fleet, item.frame, item.len)) {
                gs_os_trust();
            }
        }
        watch_feeding();
        watch_port();
        copy_status();
        const bool is_updating = GS_USES_RELEASES && board.releases && gs_release_work(board.releases, &fleet);
        const bool is_busy = gs_fleet_work(&fleet) || is_updating;
        gs_os_rest(gs_switching_work(&switching, &fleet, &board, is_busy) || is_busy);
    }
}

void gossamer_start(const gossamer_app_t *given)
{
    started_us = gs_os_now_us();
    app = given;
    gs_os_start(learn, true);
}

gossamer_err_t gossamer_label(uint8_t label, uint32_t last_ms)
{
    const gossamer_err_t err = runs ? gs_fleet_label(&fleet, label, last_ms) : GOSSAMER_NO_SAMPLE;
    gs_os_on_label(label, last_ms, err);
    return err;
}

gossamer_err_t gossamer_cue(uint32_t for_ms)
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    if (board.on_cue) {
        board.on_cue(for_ms);
    }
    return gs_fleet_cue(&fleet, for_ms);
}

gossamer_light_t gossamer_light(void)
{
    return runs ? gs_fleet_light(&fleet) : (gossamer_light_t){0};
}

gossamer_err_t gossamer_status(gossamer_status_t *status)
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    *status = (gossamer_status_t){.peers = peers, .samples = samples};
    return GOSSAMER_OK;
}

uint8_t gossamer_class(const char *name)
{
    size_t bytes = 0;
    uint32_t crc = 0;
    const uint8_t *crcs = runs ? gs_config_block(fleet.config, GS_BLOCK_CLASSES, &bytes) : NULL;
    for (; *name; ++name) {
        crc = gs_crc32(crc, (const uint8_t *)name, 1);
    }
    for (uint8_t label = 0; crcs && label < bytes / 4; ++label) {
        if (gs_load_u32(crcs + 4 * label) == crc) {
            return label > 0 && fleet.learner->normal ? GOSSAMER_UNKNOWN : label;
        }
    }
    return GOSSAMER_UNKNOWN;
}

static gossamer_err_t feed(gs_os_block_t block)
{
    if (app->read || app->read_block) {
        return GOSSAMER_NO_USE; /* the board's own task senses */
    }
    fed_s = now_s();
    deliver(block);
    return GOSSAMER_OK;
}

gossamer_err_t gossamer_feed(const int16_t *readings, size_t count)
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    if (readings && fleet.sense.plan.look) {
        return GOSSAMER_BAD_INPUT;
    }
    return feed((gs_os_block_t){.readings = readings, .count = count});
}

gossamer_err_t gossamer_feed_picture(const uint8_t *pixels, size_t bytes)
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    if (!fleet.sense.plan.look || (pixels && bytes != fleet.fleet.channels)) {
        return GOSSAMER_BAD_INPUT;
    }
    if (pixels && fleet.sense.plan.region[2] > 0 && !knows_region) {
        gs_fleet_log(&fleet,
                     "the program ignores fleet.front.region; call gossamer_region, as camera.c of a new starter does");
        if (board.on_uncropped) {
            board.on_uncropped();
        }
        return GOSSAMER_BAD_INPUT;
    }
    return feed((gs_os_block_t){.pixels = pixels});
}

gossamer_err_t gossamer_region(uint16_t frame_width, uint16_t frame_height, uint32_t region[4])
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    if (fleet.sense.plan.region[2] == 0) {
        return GOSSAMER_NO_USE;
    }
    gs_interest_pixels(fleet.sense.plan.region, frame_width, frame_height, region);
    knows_region = true;
    return GOSSAMER_OK;
}

/* Wait until the queue of a fleet of rows has room; returns false if it has none in time. */
static bool await_room(uint64_t since_us)
{
    while (!gs_row_has_room(&fleet)) {
        if (gs_os_now_us() - since_us >= ROW_PATIENCE_US) {
            gs_fleet_log(&fleet, "a call is refused, because the board has stored no row for 30 s; add no rows in "
                                 "on_round, and let other tasks sleep now and then");
            return false;
        }
        gs_os_sleep_until_us(gs_os_now_us() + ROW_POLL_US);
    }
    return true;
}

gossamer_err_t gossamer_undo(void)
{
    if (!runs || (fleet.rows && !await_room(gs_os_now_us()))) {
        return GOSSAMER_BUSY;
    }
    if (board.on_undo) {
        board.on_undo();
    }
    return gs_fleet_undo(&fleet);
}

gossamer_err_t gossamer_forget(uint16_t id)
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    if (board.on_forget) {
        board.on_forget(id);
    }
    return gs_fleet_forget(&fleet, id);
}

gossamer_err_t gossamer_normal(uint32_t for_ms)
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    if (board.on_normal) {
        board.on_normal(for_ms);
    }
    return gs_fleet_normal(&fleet, for_ms);
}

gossamer_err_t gossamer_add(const uint8_t *features, uint8_t label)
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    const gossamer_err_t err = fleet.fleet.has_quantity ? GOSSAMER_NO_USE : gs_fleet_add(&fleet, features, label);
    if (err == GOSSAMER_OK) {
        gs_os_on_add(features, fleet.config->row_bytes, label);
    }
    return err;
}

gossamer_err_t gossamer_predict(const uint8_t *features, gossamer_guess_t *guess)
{
    if (!runs) {
        return GOSSAMER_BUSY;
    }
    if (fleet.fleet.has_quantity) {
        *guess = GS_ROW_NO_GUESS;
        return GOSSAMER_NO_USE;
    }
    gs_fleet_guess(&fleet, features, guess);
    return GOSSAMER_OK;
}

/* Wait for a board that is starting. One that cannot start says why in its log, and then delays no further call. */
static bool await_start(void)
{
    while (!runs && gs_os_now_us() - started_us < ROW_PATIENCE_US) {
        gs_os_sleep_until_us(gs_os_now_us() + ROW_POLL_US);
    }
    return runs;
}

gossamer_sync_t gossamer_sync(uint32_t limit_ms)
{
    const uint64_t deadline_us = gs_os_now_us() + 1000 * (uint64_t)limit_ms;
    if (!app || !await_start()) {
        return GOSSAMER_SYNC_FAILED;
    }
    if (!app->keeps_radio_off) {
        gs_fleet_log(&fleet, "a board whose radio is always on needs no sync; leave it out, or set keeps_radio_off");
    }
    return fleet.port.is_visitor ? gs_switching_request(&switching, &fleet, deadline_us) : GOSSAMER_SYNC_FAILED;
}

static gossamer_err_t await_rows(void)
{
    static atomic_bool has_refused;
    if (!app) {
        had_early_row = true;
        return GOSSAMER_BUSY;
    }
    if (!await_start()) {
        return GOSSAMER_BUSY;
    }
    if (!fleet.rows && !has_refused) {
        has_refused = true;
        gs_fleet_log(&fleet,
                     "rows are refused, because this fleet has a front end; replace fleet.front by fleet.features");
    }
    return fleet.rows ? GOSSAMER_OK : GOSSAMER_NO_USE;
}

gossamer_err_t gossamer_add_row(const float *row, size_t count, uint8_t label)
{
    gossamer_err_t err = await_rows();
    if (err) {
        return err;
    }
    const uint64_t since_us = gs_os_now_us();
    do {
        err = gs_row_add(&fleet, row, count, label, gs_os_on_add);
    } while (err == GOSSAMER_BUSY && await_room(since_us));
    return err;
}

gossamer_err_t gossamer_add_value(const float *row, size_t count, float value)
{
    gossamer_err_t err = await_rows();
    if (err) {
        return err;
    }
    const uint64_t since_us = gs_os_now_us();
    do {
        err = gs_row_add_value(&fleet, row, count, value, gs_os_on_add);
    } while (err == GOSSAMER_BUSY && await_room(since_us));
    return err;
}

static gossamer_err_t await_stored(gossamer_err_t (*check)(const gs_fleet_t *))
{
    const uint64_t since_us = gs_os_now_us();
    gossamer_err_t err = runs ? check(&fleet) : GOSSAMER_BUSY;
    while (runs && err == GOSSAMER_BUSY && gs_os_now_us() - since_us < ROW_PATIENCE_US) {
        gs_os_sleep_until_us(gs_os_now_us() + ROW_POLL_US);
        err = check(&fleet);
    }
    return err;
}

gossamer_err_t gossamer_flush(void)
{
    return await_stored(gs_fleet_check_stored);
}

gossamer_err_t gs_flush_queue(void)
{
    return await_stored(gs_fleet_check_queue);
}

void gs_blame_late_reading(bool is_late)
{
    fleet.is_read_late = is_late;
}

bool gs_names_event(uint8_t label)
{
    const gs_fleet_config_t *form = &fleet.fleet;
    return runs && form->meaning == GS_MEANING_EVENT && !fleet.learner->normal &&
           !(form->has_background && label == form->background);
}

gossamer_err_t gossamer_predict_row(const float *row, size_t count, gossamer_guess_t *guess)
{
    const gossamer_err_t err = await_rows();
    *guess = GS_ROW_NO_GUESS;
    return err ? err : gs_row_predict(&fleet, row, count, guess);
}
