/* An application that logs each change of its LED. When pin 0 goes low it gives the cue, and then teaches class 1. When
   pin 1 goes low it teaches a class that does not exist, and when pin 2 does, it teaches class 0. */
#include "driver/gpio.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

#define CUE_MS 2000

static bool falls(gpio_num_t pin)
{
    static bool was_low[3];
    const bool is_low = gpio_get_level(pin) == 0;
    const bool has_fallen = is_low && !was_low[pin];
    was_low[pin] = is_low;
    return has_fallen;
}

static void show_light(void)
{
    static gossamer_light_t shown;
    const gossamer_light_t light = gossamer_light();
    if (light.signal != shown.signal || light.red != shown.red || light.green != shown.green ||
        light.blue != shown.blue) {
        ESP_LOGI("light", "%d %02x%02x%02x", light.signal, light.red, light.green, light.blue);
    }
    shown = light;
}

void app_main(void)
{
    static const gossamer_app_t app = {0};
    gossamer_start(&app);
    for (int cue_ms = 0;; vTaskDelay(pdMS_TO_TICKS(20))) {
        if (falls(GPIO_NUM_0)) {
            gossamer_cue(CUE_MS);
            cue_ms = CUE_MS;
        } else if (cue_ms > 0 && (cue_ms -= 20) == 0) {
            gossamer_label(1, CUE_MS);
        }
        if (falls(GPIO_NUM_1)) {
            gossamer_label(9, CUE_MS);
        }
        if (falls(GPIO_NUM_2)) {
            gossamer_label(0, 500);
        }
        show_light();
    }
}
