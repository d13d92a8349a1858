/* The component gossamer_board, for this PC. These functions are inline, so that they take no name from an application
   that does not include them. */
#pragma once
#include <esp_log.h> /* Quotes would prefer the header beside this one to that of another port. */
#include <stdbool.h>

#include "driver/gpio.h"
#include "gossamer_pins.h"

#define BOARD_LIGHT_NONE 0
#define BOARD_LIGHT_PLAIN 1
#define BOARD_LIGHT_COLOUR 2

#define BOARD_BUS_PORT 1

/* `gossamer fleet try` does not print this line, but keeps it in the board's log file. */
static inline void board_light(uint8_t red, uint8_t green, uint8_t blue)
{
    ESP_LOGI("board_light", "#%02x%02x%02x", red, green, blue);
}

static inline esp_err_t board_open(void)
{
    return ESP_OK;
}

/* Pin 0 of a trace is the button of every board, so that one trace serves them all. */
static inline bool board_is_pressed(void)
{
    return gpio_get_level(GPIO_NUM_0) == 0;
}

static inline esp_err_t board_start_codec(uint32_t rate_hz)
{
    (void)rate_hz;
    return ESP_OK;
}
