/* An emulated board runs the port for ESP-IDF (gs_os_idf.c), with its flash, NVS, heap and cipher. These wrappers put the
   trace in the place of the sensor and the line in the place of the radio, and tell the PC what the board does. */
#include <stdlib.h>
#include <string.h>

#include "esp_heap_caps.h"
#include "esp_rom_sys.h"
#include "gs_clock.h"
#include "gs_devices.h"
#include "gs_host.h"
#include "gs_margins.h"
#include "gs_os.h"
#include "gs_player.h"
#include "gs_settings.h"
#include "gs_waits.h"
#include "model/gs_receiver.h"
#include "nvs_flash.h"
#include "rtos/gs_rtos.h"

/* The pauses of the learning task, as on the PC. */
#define BUSY_REST_US 2000u
#define IDLE_REST_US 50000u
#define SLOW_REST_US 1000000u

#define PLAYER_STACK_BYTES 10240u
#define PLAYER_PRIORITY 6u

/* gs_heap.h allows 64 kB for Wi-Fi. The stand-ins' tasks take a quarter of that, and these blocks the rest. */
#define WIFI_BLOCKS 12u
#define WIFI_BLOCK_BYTES 4096u

void __real_app_main(void);
bool __real_gs_os_open(gs_os_board_t *board);
void __real_gs_os_start(void (*run)(void *arg), bool learns);
bool __real_gs_os_receive(gs_os_item_t *item);
bool __real_gs_os_read(const gossamer_app_t *app, int16_t *channels);
void __real_gs_os_on_label(uint8_t label, uint32_t last_ms, gossamer_err_t err);
void __real_gs_os_on_add(const uint8_t *features, size_t len, uint8_t label);
void __real_gs_os_on_window(const gossamer_guess_t *guess);
void __real_gs_os_on_round(uint32_t round, float accuracy);
void __real_gs_settings_load(gs_settings_t *settings);
void __real_gs_network_listen(uint8_t channel);
void __real_gs_topics_open(void);
gossamer_err_t __real_gossamer_feed(const int16_t *readings, size_t count);
gossamer_err_t __real_gossamer_feed_picture(const uint8_t *pixels, size_t bytes);

static uint32_t start_number;
static int frames; /* The file to which the PC appends those for this board: u32 length and bytes. */
static bool is_starting;
static bool awaits_player;
static uint32_t period_ms;
static gs_fleet_config_t form;
static gs_fleet_port_t real_port;

/* It stays false. Calls behind it keep Wi-Fi in the program, which so has its real size in flash and in static RAM. */
static volatile bool has_wifi;

void __wrap_app_main(void)
{
    uint8_t data[GS_HOST_MESSAGE_BYTES];
    (void)gs_host_get(data);
    const gs_line_start_t start = gs_line_read_start(data);
    start_number = start.number;
    frames = gs_host_open("frames.bin");
    const int setup = gs_host_open(GS_DEVICE_FILE);
    (void)gs_host_read(setup, 0, &gs_device, sizeof gs_device); /* Without a device, the file is empty. */
    gs_host_close(setup);
    gs_player_open("trace.bin");
    esp_rom_printf("The application starts.\n");
    gs_rtos_boot(1000 * (uint64_t)start.ms, start.number);
    gs_clock_begin(start.ms);
    __real_app_main();
    gs_clock_end(xTaskGetCurrentTaskHandle());
}

_Noreturn void __wrap_esp_restart(void)
{
    is_starting = false;
    gs_line_tell(GS_LINE_RESET, "", 0);
    gs_clock_end(xTaskGetCurrentTaskHandle());
    for (;;) {
        vTaskSuspend(NULL);
    }
}

void gs_clock_on_pause(void)
{
    if (is_starting) { /* A start that succeeds does not sleep. The console's last line says why this one failed. */
        is_starting = false;
        gs_line_tell(GS_LINE_FAILED, "", 0);
    }
}

/* --- the radio ---------------------------------------------------------------------------------------------------- */

static void take_memory_of_wifi(void)
{
    static void *volatile blocks[WIFI_BLOCKS];
    for (uint32_t i = 0; i < WIFI_BLOCKS && !blocks[i]; ++i) {
        blocks[i] = heap_caps_malloc(WIFI_BLOCK_BYTES, MALLOC_CAP_INTERNAL | MALLOC_CAP_8BIT);
    }
}

void __wrap_gs_network_listen(uint8_t channel)
{
    if (has_wifi) {
        __real_gs_network_listen(channel);
    }
    take_memory_of_wifi();
}

void __wrap_gs_topics_open(void)
{
    if (has_wifi) {
        __real_gs_topics_open();
    }
    take_memory_of_wifi();
}

void __wrap_gs_settings_load(gs_settings_t *settings)
{
    __real_gs_settings_load(settings);
    strlcpy(settings->broker_uri, "none", sizeof settings->broker_uri); /* Without one, a board learns alone. */
}

static void send_frame(void *ctx, const uint8_t *frame, size_t len)
{
    gs_line_tell(GS_LINE_SENDS, "", 0);
    gs_line_put(GS_LINE_FRAME, frame, len);
}

bool __wrap_gs_os_receive(gs_os_item_t *item)
{
    static uint32_t offset;
    static uint8_t *frame;
    uint8_t head[sizeof(uint32_t)];
    is_starting = false;
    if (has_wifi) {
        return __real_gs_os_receive(item);
    }
    if (!gs_host_read(frames, offset, head, sizeof head)) {
        return false;
    }
    const uint32_t len = gs_load_u32(head);
    frame = realloc(frame, len);
    if (!frame) {
        gs_host_fail(pcTaskGetName(NULL), "finds no heap for a frame that has arrived");
    }
    (void)gs_host_read(frames, offset + sizeof head, frame, len);
    offset += sizeof head + len;
    *item = (gs_os_item_t){.kind = GS_OS_FRAME, .frame = frame, .len = len};
    return true;
}

/* --- what the PC follows ------------------------------------------------------------------------------------------ */

static void tell_busy(uint32_t us)
{
    if (!is_starting) {
        gs_line_send_busy(us);
    }
}

/* Both regions have the same functions, which tell them apart by `ctx`. */
static gs_err_t erase_flash(void *ctx, uint32_t offset)
{
    tell_busy(GS_ERASE_US);
    return real_port.samples.erase(ctx, offset);
}

static gs_err_t program_flash(void *ctx, uint32_t offset, const uint8_t *data, size_t len)
{
    tell_busy(gs_program_us(GS_PAGE_PROGRAM_US, (uint32_t)len));
    return real_port.samples.program(ctx, offset, data, len);
}

static void add_note(void *ctx, const uint8_t *piece, size_t len)
{
    gs_line_tell(GS_LINE_NOTE, piece, len);
    if (real_port.note) {
        real_port.note(ctx, piece, len);
    }
}

static void set_pin(void *ctx, const gs_pin_change_t *change)
{
    gs_gpio_note_action(change->pin, change->is_high);
    gs_line_send_pin(change->pin, change->is_on, change->is_high, (uint8_t)change->cause, change->label);
    real_port.set_pin(ctx, change);
}

void __wrap_gs_os_on_label(uint8_t label, uint32_t last_ms, gossamer_err_t err)
{
    gs_line_send_label(label, (uint8_t)err, last_ms);
    __real_gs_os_on_label(label, last_ms, err);
}

void __wrap_gs_os_on_add(const uint8_t *features, size_t len, uint8_t label)
{
    gs_line_send_label(label, GOSSAMER_OK, 0);
    __real_gs_os_on_add(features, len, label);
}

void __wrap_gs_os_on_window(const gossamer_guess_t *guess)
{
    gs_line_tell_window(guess);
    __real_gs_os_on_window(guess);
}

void __wrap_gs_os_on_round(uint32_t round, float accuracy)
{
    gs_line_send_round(round, accuracy);
    __real_gs_os_on_round(round, accuracy);
}

/* --- starting ----------------------------------------------------------------------------------------------------- */

/* This is not inlined, so that the config is not on the stack during the real gs_os_open. */
__attribute__((noinline)) static void start_trace(gs_os_board_t *board)
{
    gs_config_t config;
    uint32_t bad_word;
    size_t len;
    (void)gs_config_load(&config, board->image, board->image_len, &bad_word); /* gs_os_open has checked both. */
    (void)gs_fleet_config_load(&form, &config, &bad_word);
    const gs_front_plan_t plan = gs_front_get(form.front)->plan(&form);
    const bool is_fed = plan.is_sound || plan.look;
    board->has_trace = gs_device.kind == GS_DEVICE_NONE;
    board->on_block = gs_devices_deliver;
    board->on_repeat = gs_devices_note_repeat;
    awaits_player = is_fed && board->has_trace;
    board->play = awaits_player ? gs_player_next_block : NULL;
    gs_player_start(&form, is_fed && gs_config_block(&config, GS_BLOCK_ACTIONS, &len));
}

bool __wrap_gs_os_open(gs_os_board_t *board)
{
    gs_fleet_port_t *const port = &board->port;
    is_starting = true;
    board->keeps_radio_off = false; /* The twin needs the journal, and has no board that would stay on. */
    if (!__real_gs_os_open(board)) {
        return false;
    }
    board->start_radio = NULL;
    real_port = *port;
    port->send = send_frame;
    port->note = add_note;
    port->set_pin = set_pin;
    port->show = NULL;
    port->show_trigger = NULL;
    port->samples.erase = erase_flash;
    port->samples.program = program_flash;
    port->checkpoints.erase = erase_flash;
    port->checkpoints.program = program_flash;
    memset(port->nonce, 0, sizeof port->nonce); /* With the PC's nonce, the frames can be compared too. */
    gs_store_u32(port->nonce, start_number);
    gs_store_u16(port->nonce + 4, 1);
    board->on_uncropped = gs_line_tell_uncropped;
    board->on_answer = gs_line_tell_answer;
    start_trace(board);
    return true;
}

void __wrap_gs_os_start(void (*run)(void *arg), bool learns)
{
    if (awaits_player) { /* A board has no such task; gs_margins.h says who is charged for its stack. */
        awaits_player = false;
        if (!gs_clock_start(run, "player", PLAYER_STACK_BYTES, NULL, PLAYER_PRIORITY, portNUM_PROCESSORS - 1, NULL,
                            NULL)) {
            gs_host_fail(pcTaskGetName(NULL), "finds the internal heap used up");
        }
        return;
    }
    (void)nvs_flash_init();         /* On a board, gossamer_start waits until this is done. */
    gs_waits_skip_semaphores(true); /* The caller keeps its turn, as on the PC. */
    __real_gs_os_start(run, learns);
    gs_waits_skip_semaphores(false);
}

/* --- time --------------------------------------------------------------------------------------------------------- */

void __wrap_gs_os_sleep_until_us(uint64_t us)
{
    if (period_ms == 0) { /* The first to sleep is the sensor's task. */
        period_ms = 1 + (uint32_t)((us - gs_clock_now_us()) / 1000);
    }
    gs_clock_sleep_until_us(us);
}

void __wrap_gs_os_rest(bool is_busy)
{
    const uint32_t idle_us = form.front == GS_FRONT_LEVELS ? SLOW_REST_US : IDLE_REST_US;
    gs_clock_sleep_until_us(gs_clock_now_us() + (is_busy ? BUSY_REST_US : idle_us));
}

/* --- the sensor --------------------------------------------------------------------------------------------------- */

bool __wrap_gs_os_has_sensor(const gossamer_app_t *app)
{
    return gs_devices_has_sensor(app);
}

bool __wrap_gs_os_open_sensor(const gossamer_app_t *app)
{
    return gs_devices_open_sensor(app);
}

static bool has_reading;

/* Without a device, the gaps of a trace are no fault of a driver. So the port is not told, and blames no wiring. */
static bool read_trace(void *app, int16_t *channels)
{
    const bool has_device = gs_device.kind != GS_DEVICE_NONE;
    has_reading = has_device ? gs_devices_read(app, channels) : gs_player_read(2 * period_ms, channels);
    return has_reading || !has_device;
}

bool __wrap_gs_os_read(const gossamer_app_t *app, int16_t *channels)
{
    const gossamer_app_t driver = {.ctx = (void *)app, .read = read_trace};
    return __real_gs_os_read(&driver, channels) && has_reading;
}

gossamer_err_t __wrap_gossamer_feed(const int16_t *readings, size_t count)
{
    gs_margins_note_feeder();
    return __real_gossamer_feed(readings, count);
}

gossamer_err_t __wrap_gossamer_feed_picture(const uint8_t *pixels, size_t bytes)
{
    gs_margins_note_feeder();
    return __real_gossamer_feed_picture(pixels, bytes);
}
