/* The functions of gs_waits.c that other stand-ins call. */
#ifndef GS_WAITS_H
#define GS_WAITS_H

#include <stdbool.h>

#include "freertos/FreeRTOS.h"

void gs_virtual_vTaskDelay(TickType_t ticks);

/* While this is set, taking a semaphore does not wait. */
void gs_waits_skip_semaphores(bool skips);

#endif
