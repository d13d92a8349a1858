/* Two tasks each set `errno` and a variable, wait while the other does the same, and log what they have then. */
#include <errno.h>
#include <stdint.h>

#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"

static STORAGE int value;

static void keep(void *arg)
{
    value = (int)(intptr_t)arg;
    errno = value;
    vTaskDelay(pdMS_TO_TICKS(50));
    const int error = errno;
    ESP_LOGI("task", "errno %d, value %d", error, value);
    vTaskDelete(NULL);
}

void app_main(void)
{
    xTaskCreate(keep, "first", 4096, (void *)11, 1, NULL);
    xTaskCreate(keep, "second", 4096, (void *)22, 1, NULL);
}
