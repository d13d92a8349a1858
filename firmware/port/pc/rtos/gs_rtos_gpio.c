/* The application's pins and their interrupts. Inputs follow the trace, and changes of outputs are sent to the twin.
   On the chip, the real driver is called first, so that it refuses what it refuses on a board. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "driver/gpio.h"
#include "gs_line.h"
#include "gs_rtos.h"
#include "gs_triggers.h"

#define INTERRUPT_STACK_BYTES 3072u
#define LOOK_AHEAD_MS 250u
#define LEVEL_REPEAT_US 100u          /* A level interrupt fires again after this time, while its level lasts. */
#define INTERRUPT_WATCHDOG_US 300000u /* This is ESP-IDF's default. */
#define OPEN_DRAIN (GPIO_MODE_OUTPUT_OD & ~GPIO_MODE_OUTPUT)

/* USB, the flash or a PSRAM may need these pins. The twin knows the board, and judges any use of them. */
#define SYSTEM_PINS (3ull << 19 | 0xFFFull << 26)

#define CHECK_PIN(number, real_call) (use_pin(number) ? GS_CHIP_OR(real_call, ESP_OK) : refuse_pin(number))

typedef struct {
    gpio_mode_t mode;
    gpio_int_type_t trigger;
    gpio_isr_t handler;
    void *arg;
    bool is_set_high;
    bool is_pulled_down;
    bool is_told;
    bool has_warned;
    bool interrupts;
    bool was_high; /* This is the level at which the interrupt last saw the pin. */
} pin_t;

static pin_t pins[GPIO_NUM_MAX];
static uint64_t armed_pins;
static uint64_t pending_pins;
static bool has_service;
static bool has_rearmed;

/* Unlike ESP_LOGI, this may be called in an interrupt handler. */
__attribute__((format(printf, 1, 2))) static void log_pin(const char *format, ...)
{
    static char text[160];
    va_list values;
    va_start(values, format);
    vsnprintf(text, sizeof text, format, values);
    va_end(values);
    gs_line_tell(GS_LINE_TEXT, text, strlen(text));
}

static esp_err_t refuse_pin(int number)
{
    log_pin("E gpio: the ESP32-S3 has no pin %d", number);
    return ESP_ERR_INVALID_ARG;
}

static void tell_pin(int number)
{
    pin_t *const pin = &pins[number];
    gs_line_send_gpio((uint8_t)number, (pin->mode & GPIO_MODE_OUTPUT) != 0, pin->is_set_high);
    pin->is_told = true;
}

/* Return whether the pin exists. */
static bool use_pin(int number)
{
    if (!GPIO_IS_VALID_GPIO(number)) {
        return false;
    }
    if (SYSTEM_PINS >> number & 1u && !pins[number].is_told) {
        tell_pin(number);
    }
    return true;
}

static bool is_output_only(const pin_t *pin)
{
    return (pin->mode & GPIO_MODE_INPUT_OUTPUT) == GPIO_MODE_OUTPUT;
}

static bool reads_high(int number)
{
    const pin_t *const pin = &pins[number];
    if (!(pin->mode & GPIO_MODE_OUTPUT)) {
        return gs_input_level((unsigned)number);
    }
    return !is_output_only(pin) && pin->is_set_high && (!(pin->mode & OPEN_DRAIN) || gs_input_level((unsigned)number));
}

/* --- interrupts --------------------------------------------------------------------------------------------------- */

static void sample_pins(void)
{
    for (int number = 0; armed_pins >> number; ++number) {
        if (armed_pins >> number & 1u) {
            const bool is_high = reads_high(number);
            if (gs_gpio_triggers(pins[number].trigger, pins[number].was_high, is_high)) {
                pending_pins |= 1ull << number;
            }
            pins[number].was_high = is_high;
        }
    }
}

static bool needs_attention(void *ctx)
{
    (void)ctx;
    return pending_pins != 0 || has_rearmed;
}

static void call_handlers(void)
{
    for (int number = 0; pending_pins >> number; ++number) {
        if (pending_pins >> number & 1u) {
            pending_pins &= ~(1ull << number);
            pins[number].handler(pins[number].arg);
        }
    }
}

static void serve_interrupts(void *arg)
{
    (void)arg;
    for (;;) {
        const uint64_t began_us = gs_turn_now_us();
        sample_pins();
        while (pending_pins) {
            call_handlers();
            sample_pins();
            if (gs_turn_now_us() - began_us > INTERRUPT_WATCHDOG_US) {
                gs_turn_fail("has run handlers for 300 ms, which trips a board's interrupt watchdog; trigger on an "
                             "edge, or call gpio_intr_disable in the handler of a level");
            }
            if (pending_pins) {
                gs_turn_sleep_until_us(gs_turn_now_us() + LEVEL_REPEAT_US);
            }
        }
        has_rearmed = false;
        const uint32_t next_ms = gs_input_next_ms(armed_pins, (uint32_t)(gs_turn_now_us() / 1000) + LOOK_AHEAD_MS);
        gs_turn_wait((gs_wait_t){.due_us = 1000 * (uint64_t)next_ms, .is_done = needs_attention});
    }
}

/* Act on a change of a pin's level or settings. An edge from before its interrupt was armed does not count. */
static void update_interrupt(int number)
{
    pin_t *const pin = &pins[number];
    const uint64_t bit = 1ull << number;
    if (!pin->handler || !pin->interrupts || pin->trigger == GPIO_INTR_DISABLE) {
        armed_pins &= ~bit;
        pending_pins &= ~bit;
        return;
    }
    if (!(armed_pins & bit)) {
        armed_pins |= bit;
        pin->was_high = reads_high(number);
        has_rearmed = true;
    }
    sample_pins();
    gs_rtos_preempt();
}

static esp_err_t set_handler(gpio_num_t number, gpio_isr_t handler, void *arg)
{
    if (!has_service) {
        log_pin("E gpio: call gpio_install_isr_service before changing the handler of pin %d", number);
        return ESP_ERR_INVALID_STATE;
    }
    if (!use_pin(number)) {
        return refuse_pin(number);
    }
    pins[number].handler = handler;
    pins[number].arg = arg;
    pins[number].interrupts = handler != NULL;
    update_interrupt(number);
    return ESP_OK;
}

static esp_err_t enable_interrupt(gpio_num_t number, bool interrupts)
{
    if (!use_pin(number)) {
        return refuse_pin(number);
    }
    pins[number].interrupts = interrupts;
    update_interrupt(number);
    return ESP_OK;
}

esp_err_t GS_VIRTUAL(gpio_install_isr_service)(int flags)
{
    static bool has_task;
    (void)flags;
    const esp_err_t err = GS_CHIP_OR(gpio_install_isr_service(flags), has_service ? ESP_ERR_INVALID_STATE : ESP_OK);
    has_service = err == ESP_OK || err == ESP_ERR_INVALID_STATE;
    if (!has_task) {
        has_task = true;
        gs_rtos_start_service(serve_interrupts, "interrupts", INTERRUPT_STACK_BYTES, NULL, GS_INTERRUPT_PRIORITY,
                              tskNO_AFFINITY);
    }
    return err;
}

/* ESP-IDF 6 returns a result, which callers written for ESP-IDF 5 ignore. */
esp_err_t GS_VIRTUAL(gpio_uninstall_isr_service)(void)
{
    (void)GS_CHIP_OR(gpio_uninstall_isr_service(), 0);
    has_service = false;
    for (int number = 0; number < GPIO_NUM_MAX; ++number) {
        pins[number].handler = NULL;
        update_interrupt(number);
    }
    return ESP_OK;
}

esp_err_t GS_VIRTUAL(gpio_isr_handler_add)(gpio_num_t number, gpio_isr_t handler, void *arg)
{
    return set_handler(number, handler, arg);
}

esp_err_t GS_VIRTUAL(gpio_isr_handler_remove)(gpio_num_t number)
{
    return set_handler(number, NULL, NULL);
}

esp_err_t GS_VIRTUAL(gpio_intr_enable)(gpio_num_t number)
{
    return enable_interrupt(number, true);
}

esp_err_t GS_VIRTUAL(gpio_intr_disable)(gpio_num_t number)
{
    return enable_interrupt(number, false);
}

esp_err_t GS_VIRTUAL(gpio_set_intr_type)(gpio_num_t number, gpio_int_type_t trigger)
{
    const esp_err_t err = CHECK_PIN(number, gpio_set_intr_type(number, trigger));
    if (err == ESP_OK) {
        pins[number].trigger = trigger;
        update_interrupt(number);
    }
    return err;
}

/* --- modes and levels --------------------------------------------------------------------------------------------- */

static void set_mode(int number, gpio_mode_t mode)
{
    const bool changes_direction = (pins[number].mode ^ mode) & GPIO_MODE_OUTPUT;
    pins[number].mode = mode;
    if (changes_direction) {
        tell_pin(number);
    }
    update_interrupt(number);
}

/* A trace cannot say that nothing drives a pin: those that it does not mention are high. */
static void pull_down(int number)
{
    if (!pins[number].is_pulled_down && !(pins[number].mode & GPIO_MODE_OUTPUT) && reads_high(number)) {
        log_pin("W gpio: pin %d is high despite its pull-down; give its level in the trace's column gpio%d", number,
                number);
    }
    pins[number].is_pulled_down = true;
}

void gs_gpio_note_action(unsigned number, bool is_high)
{
    if (number < GPIO_NUM_MAX) {
        pins[number].mode |= GPIO_MODE_OUTPUT;
        pins[number].is_set_high = is_high;
    }
}

esp_err_t GS_VIRTUAL(gpio_config)(const gpio_config_t *config)
{
    const uint64_t invalid = config->pin_bit_mask & ~SOC_GPIO_VALID_GPIO_MASK;
    if (invalid) {
        return refuse_pin(__builtin_ctzll(invalid));
    }
    const esp_err_t err = GS_CHIP_OR(gpio_config(config), config->pin_bit_mask ? ESP_OK : ESP_ERR_INVALID_ARG);
    for (int number = 0; err == ESP_OK && number < GPIO_NUM_MAX; ++number) {
        if (config->pin_bit_mask >> number & 1u) {
            (void)use_pin(number);
            pins[number].trigger = config->intr_type;
            pins[number].interrupts = config->intr_type != GPIO_INTR_DISABLE;
            set_mode(number, config->mode);
            if (config->pull_down_en && !config->pull_up_en) {
                pull_down(number);
            }
        }
    }
    return err;
}

esp_err_t GS_VIRTUAL(gpio_reset_pin)(gpio_num_t number)
{
    const esp_err_t err = CHECK_PIN(number, gpio_reset_pin(number));
    if (err == ESP_OK) {
        pins[number].interrupts = false;
        set_mode(number, GPIO_MODE_DISABLE);
    }
    return err;
}

esp_err_t GS_VIRTUAL(gpio_set_direction)(gpio_num_t number, gpio_mode_t mode)
{
    const esp_err_t err = CHECK_PIN(number, gpio_set_direction(number, mode));
    if (err == ESP_OK) {
        set_mode(number, mode);
    }
    return err;
}

esp_err_t GS_VIRTUAL(gpio_set_pull_mode)(gpio_num_t number, gpio_pull_mode_t pull)
{
    const esp_err_t err = CHECK_PIN(number, gpio_set_pull_mode(number, pull));
    if (err == ESP_OK && pull == GPIO_PULLDOWN_ONLY) {
        pull_down(number);
    }
    return err;
}

esp_err_t GS_VIRTUAL(gpio_set_level)(gpio_num_t number, uint32_t level)
{
    const esp_err_t err = CHECK_PIN(number, gpio_set_level(number, level));
    if (err != ESP_OK) {
        return err;
    }
    pin_t *const pin = &pins[number];
    const bool changes = pin->is_set_high != (level != 0);
    pin->is_set_high = level != 0;
    if (changes) { /* On the chip, formatting the line would count against the application's stack. */
        GS_CHIP_OR((void)0, log_pin("I gpio: pin %d is %d", number, pin->is_set_high));
    }
    if (changes || !pin->is_told) {
        tell_pin(number);
    }
    update_interrupt(number);
    return ESP_OK;
}

int GS_VIRTUAL(gpio_get_level)(gpio_num_t number)
{
    gs_turn_poll();
    if (!use_pin(number)) {
        return 0;
    }
    pin_t *const pin = &pins[number];
    if (is_output_only(pin) && !pin->has_warned) {
        pin->has_warned = true;
        log_pin("W gpio: pin %d is only an output, so it always reads 0; use GPIO_MODE_INPUT_OUTPUT", number);
    }
    return reads_high(number);
}
