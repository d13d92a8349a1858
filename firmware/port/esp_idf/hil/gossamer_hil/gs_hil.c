/* A board under test runs the port for ESP-IDF (gs_os_idf.c) in real time, with its own flash and radio. These wrappers
   hold the application back until the test starts it, carry out the test's commands, and report what the board does. */
#include "gs_hil.h"

#include <stdatomic.h>

#include "driver/usb_serial_jtag.h"
#include "esp_system.h"
#include "freertos/FreeRTOS.h"
#include "freertos/queue.h"
#include "freertos/task.h"

#define LINE_STACK_BYTES 4096u
#define LINE_PRIORITY 10u /* It is above the sensor's task, and below the network. */
#define PLAYER_STACK_BYTES 8192u
#define PLAYER_PRIORITY 6u
#define READY_EVERY_MS 200u
#define PROGRESS_EVERY_MS 20u
#define PROGRESS_EVERY_MESSAGES 6u
#define LAST_WORDS_MS 200u
#define CONSOLE_KEYS 256u /* This is the driver's default. */

void __real_app_main(void);
_Noreturn void __real_esp_restart(void);
void __real_board_light(uint8_t red, uint8_t green, uint8_t blue);
bool __real_gs_os_open(gs_os_board_t *board);
void __real_gs_os_start(void (*run)(void *arg), bool learns);
bool __real_gs_os_receive(gs_os_item_t *item);
void __real_gs_os_on_window(const gossamer_guess_t *guess);

static QueueHandle_t keys;
static gs_fleet_port_t real_port;
static atomic_bool may_run;
static atomic_bool has_radio;
static atomic_bool is_opening;
static atomic_bool is_sensing;
static bool needs_feeder;

/* --- the task of the line ----------------------------------------------------------------------------------------- */

static void obey(char kind, const uint8_t *data, size_t len)
{
    switch (kind) {
    case GS_LINE_GO:
        gs_hil_inputs_serve(); /* A button may be held during the boot. */
        may_run = true;
        break;
    case GS_LINE_RADIO:
        has_radio = gs_line_read_radio(data).is_on;
        break;
    case GS_LINE_PRESS:
        gs_hil_inputs_press(gs_line_read_press(data));
        break;
    case GS_LINE_KEY:
        (void)xQueueSend(keys, data, 0);
        break;
    case GS_LINE_TRACE:
        gs_hil_player_clear();
        break;
    default:
        gs_hil_player_add(kind, data, len);
    }
}

static void serve_line(void *arg)
{
    uint32_t told_ms = gs_hil_now_ms() - READY_EVERY_MS;
    uint32_t confirmed = 0;
    (void)arg;
    while (!gs_hil_line_is_started()) {
        if (gs_hil_now_ms() - told_ms >= READY_EVERY_MS) {
            told_ms = gs_hil_now_ms();
            gs_line_send_ready((uint8_t)esp_reset_reason());
        }
        gs_hil_line_serve(obey);
    }
    for (;;) {
        if (gs_hil_now_ms() - told_ms >= PROGRESS_EVERY_MS ||
            gs_hil_line_received() - confirmed >= PROGRESS_EVERY_MESSAGES) {
            told_ms = gs_hil_now_ms();
            confirmed = gs_hil_line_received();
            gs_line_send_progress(confirmed, gs_hil_player_taken(), gs_hil_player_late_ms(), is_opening, is_sensing);
        }
        gs_hil_line_serve(obey);
        gs_hil_inputs_serve();
    }
}

/* --- starting ----------------------------------------------------------------------------------------------------- */

void __wrap_app_main(void)
{
    gs_hil_line_open();
    gs_hil_player_open();
    keys = xQueueCreate(CONSOLE_KEYS, 1);
    gs_hil_require(keys, "the console");
    gs_hil_require(xTaskCreatePinnedToCore(serve_line, "hil", LINE_STACK_BYTES, NULL, LINE_PRIORITY, NULL, 0) == pdPASS,
                   "its task");
    while (!may_run) {
        vTaskDelay(GS_HIL_POLL_TICKS);
    }
    __real_app_main();
}

_Noreturn void __wrap_esp_restart(void)
{
    if (may_run) {
        gs_line_tell(GS_LINE_RESET, "", 0);
        vTaskDelay(pdMS_TO_TICKS(LAST_WORDS_MS));
    }
    __real_esp_restart();
}

static void send_frame(void *ctx, const uint8_t *frame, size_t len)
{
    if (has_radio) {
        real_port.send(ctx, frame, len);
    }
}

static void set_pin(void *ctx, const gs_pin_change_t *change)
{
    real_port.set_pin(ctx, change);
    gs_hil_note_action(change->pin, change->is_high);
    gs_line_send_pin(change->pin, change->is_on, change->is_high, (uint8_t)change->cause, change->label);
}

bool __wrap_gs_os_open(gs_os_board_t *board)
{
    is_opening = true;
    if (!__real_gs_os_open(board)) {
        return false;
    }
    real_port = board->port;
    board->port.send = send_frame;
    board->port.set_pin = set_pin;
    needs_feeder = gs_hil_player_attach(board);
    return true;
}

bool __wrap_gs_os_has_sensor(const gossamer_app_t *app)
{
    (void)app;
    gs_hil_player_begin();
    is_sensing = true;
    is_opening = false;
    return true;
}

/* The first task after gs_os_open plays the recordings. Sound and pictures need what the starters give their feeders. */
void __wrap_gs_os_start(void (*run)(void *arg), bool learns)
{
    if (!needs_feeder) {
        __real_gs_os_start(run, learns);
        return;
    }
    needs_feeder = false;
    const BaseType_t created =
        xTaskCreatePinnedToCore(run, "player", PLAYER_STACK_BYTES, NULL, PLAYER_PRIORITY, NULL, portNUM_PROCESSORS - 1);
    gs_hil_require(created == pdPASS, "the task that plays recordings");
}

/* --- the radio, the answers, the controls and the console --------------------------------------------------------- */

bool __wrap_gs_os_receive(gs_os_item_t *item)
{
    while (__real_gs_os_receive(item)) {
        if (has_radio || item->kind != GS_OS_FRAME) {
            return true;
        }
    }
    return false;
}

void __wrap_gs_os_on_window(const gossamer_guess_t *guess)
{
    gs_line_tell_window(guess);
    __real_gs_os_on_window(guess);
}

void __wrap_board_light(uint8_t red, uint8_t green, uint8_t blue)
{
    __real_board_light(red, green, blue);
    gs_line_send_light((uint32_t)red << 16 | (uint32_t)green << 8 | blue);
}

bool __wrap_board_is_pressed(void)
{
    return !gs_hil_input_is_high(0);
}

esp_err_t __wrap_usb_serial_jtag_driver_install(usb_serial_jtag_driver_config_t *config)
{
    (void)config;
    return ESP_OK;
}

int __wrap_usb_serial_jtag_read_bytes(void *into, uint32_t length, TickType_t ticks)
{
    uint32_t count = 0;
    while (count < length && xQueueReceive(keys, (uint8_t *)into + count, count == 0 ? ticks : 0)) {
        ++count;
    }
    return (int)count;
}
