/* Prints its answer to one row of 40 features, and its peers. With TEACHES set, it first teaches two classes. */
#include <stdlib.h>

#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

#define FEATURES 40

void app_main(void)
{
    static const gossamer_app_t app = {0};
    static const float rows[2][FEATURES] = {{-1, -1, -1}, {1, 1, 1}};
    gossamer_start(&app);
    for (uint8_t label = 0; label < 2 && getenv("TEACHES"); ++label) {
        (void)gossamer_add_row(rows[label], FEATURES, label);
    }
    for (;;) {
        gossamer_guess_t guess;
        gossamer_status_t status;
        vTaskDelay(pdMS_TO_TICKS(5000));
        if (gossamer_predict_row(rows[1], FEATURES, &guess) == GOSSAMER_OK && gossamer_status(&status) == GOSSAMER_OK) {
            ESP_LOGI("app", "class %u, peers %u", guess.label, (unsigned)status.peers);
        }
    }
}
