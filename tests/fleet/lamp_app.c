/* A lamp on pin 4 is lit for a second by a shake, and a press of the button teaches one. Pin 5 is set, but is no output. */
#include "driver/gpio.h"
#include "esp_log.h"
#include "freertos/task.h"
#include "gossamer.h"
#include "gossamer_board.h"

static volatile uint32_t lit_ms;

static bool succeed(void *ctx)
{
    return true;
}

static bool read_sensor(void *ctx, int16_t *channels)
{
    return true;
}

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    if (guess->event == 1) {
        lit_ms = 1000;
    }
}

void app_main(void)
{
    static const gossamer_app_t app = {.open = succeed, .read = read_sensor, .on_window = on_window};
    ESP_LOGI("lamp", "starts");
    gpio_set_direction(GPIO_NUM_4, GPIO_MODE_OUTPUT);
    gpio_set_level(GPIO_NUM_5, 1);
    gossamer_start(&app);
    for (unsigned held_ms = 0;; vTaskDelay(pdMS_TO_TICKS(10))) {
        gpio_set_level(GPIO_NUM_4, lit_ms > 0);
        lit_ms -= lit_ms > 0 ? 10 : 0;
        if (board_is_pressed()) {
            held_ms += 10;
        } else if (held_ms > 0) {
            ESP_LOGI("lamp", "pressed for %u ms", held_ms);
            gossamer_label(1, 3000);
            held_ms = 0;
        }
    }
}
