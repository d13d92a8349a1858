/* The board's button, its USB console and its light. */
#ifndef CONTROLS_H
#define CONTROLS_H

#include <stdbool.h>
#include <stdint.h>

#include "gossamer.h"

void controls_open(void);

/* Wait until the owner presses the button N times in a row, or types "N" or the name of the Nth class, and return
   N, which is 1 to 255. Meanwhile a press of two seconds or the line "undo" withdraws the last lesson, and the line
   "forget N" what board N was taught. */
uint8_t controls_wait(void);

/* Wait for a time. The LED shows the board's signals only while this function or controls_wait runs. */
void controls_pause(uint32_t ms);

/* Choose whether the LED is lit between signals. Any task can call this. */
void controls_light(bool is_on);

/* Log the result of a lesson. */
void controls_report(gossamer_err_t err);

#endif
