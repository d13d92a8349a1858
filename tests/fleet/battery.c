/* An application on a battery, on a board of the stubs for ESP-IDF. It takes lessons with the radio off, and then syncs again
   and again. With MAINS it stays on instead, and is taught nothing. */
#include <stdlib.h>

#include "../hil/idf/stubs/stub.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

static unsigned class_of(float moisture)
{
    gossamer_guess_t guess;
    (void)gossamer_predict_row((const float[]){moisture, 20}, 2, &guess);
    return guess.label;
}

void app_main(void)
{
    static const char *const ends[] = {"done", "no peer", "timeout", "failed"};
    static gossamer_app_t app;
    app.keeps_radio_off = !getenv("MAINS");
    gossamer_start(&app);
    stub_use_converter();
    for (unsigned i = 0; app.keeps_radio_off && i < 12; ++i) {
        (void)gossamer_add_row((const float[]){(float)(i % 2 * 80 + i), (float)(15 + i)}, 2, (uint8_t)(i % 2));
    }
    (void)gossamer_flush();
    for (const char *end = "begun";; end = ends[gossamer_sync(60000)]) {
        ESP_LOGI("app", "%s, radio %s, classes %u and %u", end, stub_has_radio() ? "on" : "off", class_of(5),
                 class_of(85));
        vTaskDelay(pdMS_TO_TICKS(200));
    }
}
