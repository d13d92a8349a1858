/* A digital microphone, as 16-bit samples at 8 kHz. */
#ifndef MICROPHONE_H
#define MICROPHONE_H

#include <stdint.h>

#include "esp_err.h"

#define MICROPHONE_BLOCK 320 /* samples: 40 ms */

/* Start the microphone. After an error it may be called again. */
esp_err_t microphone_open(void);

/* Wait for the next block. An error means that samples were lost, and that `samples` is not to be used. */
esp_err_t microphone_read(int16_t samples[MICROPHONE_BLOCK]);

#endif
