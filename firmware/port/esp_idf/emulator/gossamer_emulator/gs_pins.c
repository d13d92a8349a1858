/* The application's pins, and the board's button and light. Inputs follow the trace, and outputs are told to the PC. */
#include "driver/gpio.h"
#include "esp_log.h"
#include "gs_clock.h"
#include "gs_host.h"
#include "gs_player.h"

static uint64_t outputs;
static uint64_t levels;
static uint64_t told;

static void set_pin(unsigned pin, bool is_output, bool is_high)
{
    const uint64_t bit = 1ull << pin;
    const uint64_t new_outputs = is_output ? outputs | bit : outputs & ~bit;
    const uint64_t new_levels = is_high ? levels | bit : levels & ~bit;
    if (!(told & bit) || new_outputs != outputs || new_levels != levels) {
        gs_line_send_gpio((uint8_t)pin, is_output, is_high);
    }
    outputs = new_outputs;
    levels = new_levels;
    told |= bit;
}

static void set_mode(unsigned pin, gpio_mode_t mode)
{
    const bool is_output = (mode & GPIO_MODE_OUTPUT) != 0;
    if (is_output != (outputs >> pin & 1u)) {
        set_pin(pin, is_output, levels >> pin & 1u);
    }
}

/* The real driver comes first in each of these, so that it refuses what it refuses on a board. */
esp_err_t gs_virtual_gpio_config(const gpio_config_t *config)
{
    const esp_err_t err = gpio_config(config);
    for (unsigned pin = 0; err == ESP_OK && pin < GPIO_NUM_MAX; ++pin) {
        if (config->pin_bit_mask >> pin & 1u) {
            set_mode(pin, config->mode);
        }
    }
    return err;
}

esp_err_t gs_virtual_gpio_reset_pin(gpio_num_t pin)
{
    const esp_err_t err = gpio_reset_pin(pin);
    if (err == ESP_OK) {
        set_mode(pin, GPIO_MODE_DISABLE);
    }
    return err;
}

esp_err_t gs_virtual_gpio_set_direction(gpio_num_t pin, gpio_mode_t mode)
{
    const esp_err_t err = gpio_set_direction(pin, mode);
    if (err == ESP_OK) {
        set_mode(pin, mode);
    }
    return err;
}

esp_err_t gs_virtual_gpio_set_level(gpio_num_t pin, uint32_t level)
{
    const esp_err_t err = gpio_set_level(pin, level);
    if (err == ESP_OK) {
        set_pin(pin, outputs >> pin & 1u, level != 0);
    }
    return err;
}

int gs_virtual_gpio_get_level(gpio_num_t pin)
{
    gs_clock_poll();
    return gs_player_level(pin);
}
