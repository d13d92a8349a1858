/* The button, the light and the chips of the board that `fleet.board` names (docs/fleets/starters.md).

   `gossamer fleet build` writes gossamer_pins.h for each kind of board. Most of its macros are the board's options in
   capitals, such as BOARD_SENSOR_SDA. A part that the board lacks has none, and a pin that a part lacks is -1.
   BOARD_LIGHT is one of the three values below. */
#ifndef GOSSAMER_BOARD_H
#define GOSSAMER_BOARD_H

#include <stdbool.h>
#include <stdint.h>

#include "esp_err.h"
#include "gossamer_pins.h"

#ifdef __cplusplus
extern "C" {
#endif

#define BOARD_LIGHT_NONE 0
#define BOARD_LIGHT_PLAIN 1
#define BOARD_LIGHT_COLOUR 2

#define BOARD_BUS_PORT 1 /* The board's own chips take this I2C port, which leaves port 0 to a sensor. */

/* Power the board's parts, and prepare its button and its light, which is then dark. An error is also logged. Call this
   before the other functions. It may be called again, and then repeats only what has failed. */
esp_err_t board_open(void);

/* Set the light. One without colours is lit if any value is not 0. Call this from one task at a time, and not from an
   interrupt: it can take a few milliseconds. */
void board_light(uint8_t red, uint8_t green, uint8_t blue);

/* Tell whether the button is down. For a button on the I2C bus, this is true once for each press. */
bool board_is_pressed(void);

/* Make the microphone's codec send 16-bit I2S, if there is one. Its master clock must already run at 256 times
   `rate_hz`. After an error this may be called again. */
esp_err_t board_start_codec(uint32_t rate_hz);

#ifdef __cplusplus
}
#endif

#endif
