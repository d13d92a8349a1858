/* The application's pins. Outputs are driven and reported. Inputs follow the test and its recordings, as on the PC.
   They are never driven, which could short whatever is wired to them, so a task calls their interrupt handlers. */
#include "driver/gpio.h"
#include "gs_hil.h"
#include "rtos/gs_triggers.h"

#define PRESSES 32u

typedef struct {
    gpio_int_type_t trigger;
    gpio_isr_t handler;
    void *arg;
    bool interrupts;
    bool is_output;
    bool is_set_high;
    bool is_told;
    bool was_low; /* This is the level that gs_hil_inputs_serve last saw. */
} pin_t;

static portMUX_TYPE lock = portMUX_INITIALIZER_UNLOCKED; /* It guards the two masks, and each handler with its `arg`. */
static uint64_t recorded_levels = UINT64_MAX;
static uint64_t pressed_pins;
static pin_t pins[GPIO_NUM_MAX];

static struct {
    uint64_t mask; /* It is 0 in a free place. */
    uint32_t from_ms;
    uint32_t hold_ms;
    bool has_begun;
} presses[PRESSES];

/* --- inputs ------------------------------------------------------------------------------------------------------- */

void gs_hil_inputs_press(gs_line_press_t press)
{
    size_t place = 0;
    while (place < PRESSES && presses[place].mask) {
        ++place;
    }
    gs_hil_require(place < PRESSES, "so many presses at once");
    presses[place].mask = 1ull << press.pin;
    presses[place].from_ms = gs_hil_now_ms() + press.after_ms;
    presses[place].hold_ms = press.hold_ms;
    presses[place].has_begun = false;
}

void gs_hil_inputs_set(uint64_t levels)
{
    portENTER_CRITICAL_SAFE(&lock);
    recorded_levels = levels;
    portEXIT_CRITICAL_SAFE(&lock);
}

bool gs_hil_input_is_high(unsigned number)
{
    portENTER_CRITICAL_SAFE(&lock);
    const uint64_t levels = recorded_levels & ~pressed_pins;
    portEXIT_CRITICAL_SAFE(&lock);
    return levels >> number & 1u;
}

int gs_hil_gpio_get_level(gpio_num_t number)
{
    if (!GPIO_IS_VALID_GPIO(number) || pins[number].is_output) {
        return gpio_get_level(number);
    }
    return gs_hil_input_is_high((unsigned)number);
}

/* A press that begins late, as after an erase of the flash, still lasts for its whole time. */
static void advance_presses(void)
{
    const uint32_t now_ms = gs_hil_now_ms();
    uint64_t pressed = 0;
    for (size_t i = 0; i < PRESSES; ++i) {
        if (!presses[i].mask || now_ms < presses[i].from_ms) {
            continue;
        }
        if (!presses[i].has_begun) {
            if (presses[i].mask & (pressed | pressed_pins)) {
                continue; /* The pin must be seen released between two presses. */
            }
            presses[i].has_begun = true;
            presses[i].from_ms = now_ms;
        } else if (now_ms - presses[i].from_ms >= presses[i].hold_ms) {
            presses[i].mask = 0;
        }
        pressed |= presses[i].mask;
    }
    portENTER_CRITICAL_SAFE(&lock);
    pressed_pins = pressed;
    portEXIT_CRITICAL_SAFE(&lock);
}

/* --- interrupts --------------------------------------------------------------------------------------------------- */

void gs_hil_inputs_serve(void)
{
    advance_presses();
    for (gpio_num_t number = 0; number < GPIO_NUM_MAX; ++number) {
        portENTER_CRITICAL_SAFE(&lock);
        const pin_t pin = pins[number];
        portEXIT_CRITICAL_SAFE(&lock);
        if (!pin.handler) {
            continue;
        }
        const bool is_high = gs_hil_gpio_get_level(number);
        pins[number].was_low = !is_high;
        if (pin.interrupts && gs_gpio_triggers(pin.trigger, !pin.was_low, is_high)) {
            pin.handler(pin.arg);
        }
    }
}

esp_err_t gs_hil_gpio_isr_handler_add(gpio_num_t number, gpio_isr_t handler, void *arg)
{
    const esp_err_t err = gpio_isr_handler_remove(number); /* It checks the pin, and that the service is installed. */
    if (err == ESP_OK) {
        pins[number].was_low = !gs_hil_gpio_get_level(number);
        portENTER_CRITICAL_SAFE(&lock);
        pins[number].handler = handler;
        pins[number].arg = arg;
        pins[number].interrupts = true;
        portEXIT_CRITICAL_SAFE(&lock);
    }
    return err;
}

esp_err_t gs_hil_gpio_isr_handler_remove(gpio_num_t number)
{
    return gs_hil_gpio_isr_handler_add(number, NULL, NULL);
}

esp_err_t gs_hil_gpio_set_intr_type(gpio_num_t number, gpio_int_type_t trigger)
{
    if (!GPIO_IS_VALID_GPIO(number)) {
        return ESP_ERR_INVALID_ARG;
    }
    pins[number].trigger = trigger;
    return ESP_OK;
}

static esp_err_t enable_interrupt(gpio_num_t number, bool interrupts)
{
    if (!GPIO_IS_VALID_GPIO(number)) {
        return ESP_ERR_INVALID_ARG;
    }
    pins[number].interrupts = interrupts;
    return ESP_OK;
}

esp_err_t gs_hil_gpio_intr_enable(gpio_num_t number)
{
    return enable_interrupt(number, true);
}

esp_err_t gs_hil_gpio_intr_disable(gpio_num_t number)
{
    return enable_interrupt(number, false);
}

/* --- outputs ------------------------------------------------------------------------------------------------------ */

static void tell_pin(gpio_num_t number)
{
    gs_line_send_gpio((uint8_t)number, pins[number].is_output, pins[number].is_set_high);
    pins[number].is_told = true;
}

static void set_mode(gpio_num_t number, gpio_mode_t mode)
{
    const bool is_output = (mode & GPIO_MODE_OUTPUT) != 0;
    if (pins[number].is_output != is_output) {
        pins[number].is_output = is_output;
        tell_pin(number);
    }
}

void gs_hil_note_action(unsigned number, bool is_high)
{
    if (number < GPIO_NUM_MAX) {
        pins[number].is_output = true;
        pins[number].is_set_high = is_high;
    }
}

esp_err_t gs_hil_gpio_config(const gpio_config_t *config)
{
    gpio_config_t without_interrupt = *config;
    without_interrupt.intr_type = GPIO_INTR_DISABLE;
    const esp_err_t err = gpio_config(&without_interrupt);
    for (gpio_num_t number = 0; err == ESP_OK && number < GPIO_NUM_MAX; ++number) {
        if (config->pin_bit_mask >> number & 1u) {
            pins[number].trigger = config->intr_type;
            pins[number].interrupts = config->intr_type != GPIO_INTR_DISABLE;
            set_mode(number, config->mode);
        }
    }
    return err;
}

esp_err_t gs_hil_gpio_reset_pin(gpio_num_t number)
{
    const esp_err_t err = gpio_reset_pin(number);
    if (err == ESP_OK) {
        pins[number].interrupts = false;
        set_mode(number, GPIO_MODE_DISABLE);
    }
    return err;
}

esp_err_t gs_hil_gpio_set_direction(gpio_num_t number, gpio_mode_t mode)
{
    const esp_err_t err = gpio_set_direction(number, mode);
    if (err == ESP_OK) {
        set_mode(number, mode);
    }
    return err;
}

esp_err_t gs_hil_gpio_set_level(gpio_num_t number, uint32_t level)
{
    const esp_err_t err = gpio_set_level(number, level);
    if (err == ESP_OK && (pins[number].is_set_high != (level != 0) || !pins[number].is_told)) {
        pins[number].is_set_high = level != 0;
        tell_pin(number);
    }
    return err;
}
