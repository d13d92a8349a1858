/* Set up the codec of a board's microphone with Espressif's esp_codec_dev. The caller owns the I2S channel.

   Each function makes its codec send 16-bit I2S with 30 dB of gain, clocked by the ESP32-S3. The master clock must
   already run at 256 times `rate_hz`. After an error it may be called again. A program has only one codec. */
#ifndef GS_CODEC_H
#define GS_CODEC_H

#include <stdint.h>

#include "driver/i2c_master.h"
#include "esp_err.h"

/* The microphones 1 and 2 are in the left and the right slot. */
esp_err_t gs_codec_start_es7210(i2c_master_bus_handle_t bus, uint32_t rate_hz);

/* The microphone is in the left slot. */
esp_err_t gs_codec_start_es8311(i2c_master_bus_handle_t bus, uint32_t rate_hz);

#endif
