/* Pins, which log the level that they drive. As on the chip, a pin has the level 0 until it is set. */
#include "driver/gpio.h"

#include "esp_log.h"

static uint64_t levels;
static uint64_t outputs;

static void log_level(int pin)
{
    if (outputs >> pin & 1) {
        ESP_LOGI("gpio", "pin %d drives %d", pin, (int)(levels >> pin & 1));
    }
}

esp_err_t gpio_set_level(gpio_num_t pin, uint32_t level)
{
    const uint64_t before = levels;
    levels = level ? levels | (uint64_t)1 << pin : levels & ~((uint64_t)1 << pin);
    if (levels != before) {
        log_level(pin);
    }
    return ESP_OK;
}

esp_err_t gpio_config(const gpio_config_t *config)
{
    for (int pin = 0; pin < GPIO_NUM_MAX; ++pin) {
        if (config->pin_bit_mask >> pin & 1 && config->mode == GPIO_MODE_OUTPUT) {
            outputs |= (uint64_t)1 << pin;
            log_level(pin);
        }
    }
    return ESP_OK;
}
