/* A board's WS2812 LEDs, which all show one colour. */
#ifndef GS_STRIP_H
#define GS_STRIP_H

#include <stdint.h>

#include "esp_err.h"

/* Prepare the LEDs at a pin. Once it has succeeded, another call does nothing. */
esp_err_t gs_strip_open(int pin, uint32_t count);

/* Show a colour, at a quarter of its brightness. */
esp_err_t gs_strip_fill(uint8_t red, uint8_t green, uint8_t blue);

#endif
