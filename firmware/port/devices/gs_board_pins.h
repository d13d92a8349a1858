/* The calls of the GPIO driver in gossamer_board.c are renamed to these, so that the board's own pins are not taken for
   the application's. */
#ifndef GS_BOARD_PINS_H
#define GS_BOARD_PINS_H

#include "driver/gpio.h"

esp_err_t gs_board_gpio_config(const gpio_config_t *config);
esp_err_t gs_board_gpio_set_level(gpio_num_t pin, uint32_t level);
int gs_board_gpio_get_level(gpio_num_t pin);

#endif
