/* The application of benchmarks/bursts.py. It follows a script of lessons, undos and tests. */
#include <stdio.h>
#include <stdlib.h>

#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

enum { TEACH, UNDO, TEST, SCORE };

/* `features` bytes follow each step. */
typedef struct {
    uint32_t wait_s;
    uint8_t action;
    uint8_t label;
    uint16_t features;
} step_t;

void app_main(void)
{
    static const gossamer_app_t app;
    static uint8_t features[UINT16_MAX];
    FILE *script = fopen(getenv("BURSTS_SCRIPT"), "rb");
    unsigned right = 0;
    step_t step;
    gossamer_start(&app);
    while (fread(&step, sizeof step, 1, script) == 1 && fread(features, 1, step.features, script) == step.features) {
        gossamer_guess_t guess;
        for (uint32_t second = 0; second < step.wait_s; ++second) {
            vTaskDelay(pdMS_TO_TICKS(1000));
        }
        if (step.action == TEST) {
            right += gossamer_predict(features, &guess) == GOSSAMER_OK && guess.round && guess.label == step.label;
        } else if (step.action == SCORE) {
            ESP_LOGI("score", "%u", right);
            right = 0;
        } else {
            gossamer_err_t err;
            while ((err = step.action == UNDO ? gossamer_undo() : gossamer_add(features, step.label)) ==
                   GOSSAMER_BUSY) {
                vTaskDelay(pdMS_TO_TICKS(100));
            }
            if (err != GOSSAMER_OK) {
                abort();
            }
        }
    }
    fclose(script);
}
