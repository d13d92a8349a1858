/* See FreeRTOS.h. */
#include "freertos/FreeRTOS.h"
