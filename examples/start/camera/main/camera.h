/* The camera of the board that `fleet.board` names, as square RGB pictures. */
#ifndef CAMERA_H
#define CAMERA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "esp_err.h"

/* Start the camera. After an error it may be called again. */
esp_err_t camera_open(void);

/* Take a picture of side x side pixels, with the bytes red, green and blue; returns whether there is one.
   It shows the fleet's region, or else the whole frame. */
bool camera_take(uint8_t *pixels, size_t side);

#endif
