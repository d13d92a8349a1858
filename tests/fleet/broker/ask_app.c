/* An application for the fleet of asking.py, on a board of the stubs for ESP-IDF: it senses the three classes in turn. */
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

static unsigned truth;

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    (void)ctx;
    if (guess->is_asked && guess->round > 0) {
        ESP_LOGI("app", "knows that %u is %u", truth, guess->label);
    }
}

static void on_answer(void *ctx, const gossamer_guess_t *guess)
{
    (void)ctx;
    ESP_LOGI("app", "%u answers say %u", guess->answers, guess->label);
}

void app_main(void)
{
    static const gossamer_app_t app = {.on_window = on_window, .on_answer = on_answer};
    gossamer_start(&app);
    for (;; truth = (truth + 1) % 3) {
        int16_t readings[2][3] = {{0}};
        readings[0][truth] = readings[1][truth] = 900;
        (void)gossamer_feed(readings[0], 2);
        vTaskDelay(pdMS_TO_TICKS(400));
    }
}
