/* An application without a sensor, on a board of the stubs for ESP-IDF: it has features of its own. Where TEACHES is set it
   gives samples of both classes, and wherever it runs it asks what they are. With DEAD_SENSOR it has one that does not open. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../hil/idf/stubs/stub.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

#define FEATURES 17
#define SAMPLES 30

static void make(uint32_t number, uint8_t features[FEATURES])
{
    for (uint32_t i = 0; i < FEATURES; ++i) {
        const uint8_t noise = (uint8_t)((number * 2654435761u >> (i % 24)) & 31u);
        features[i] = (uint8_t)((i % 2 == number % 2 ? 160 : 80) + noise);
    }
}

static bool open_dead(void *ctx)
{
    (void)ctx;
    return false;
}

static bool read_dead(void *ctx, int16_t *channels)
{
    (void)ctx;
    (void)channels;
    abort(); /* it was never open */
}

void app_main(void)
{
    static const gossamer_app_t app = {0};
    static const gossamer_app_t dead = {.open = open_dead, .read = read_dead};
    uint8_t features[FEATURES];
    gossamer_start(getenv("DEAD_SENSOR") ? &dead : &app);
    stub_use_converter();
    for (uint32_t number = 0; getenv("TEACHES") && number < SAMPLES;) {
        make(number, features);
        if (gossamer_add(features, (uint8_t)(number % 2)) == GOSSAMER_OK) {
            ++number;
        }
        vTaskDelay(pdMS_TO_TICKS(5));
    }
    for (bool has_names = false;;) {
        if (!has_names && gossamer_class("shaken") != GOSSAMER_UNKNOWN) {
            ESP_LOGI("app", "shaken is class %u, other %u", gossamer_class("shaken"), gossamer_class("shake"));
            has_names = true;
        }
        uint32_t right = 0;
        gossamer_guess_t guess = {0};
        for (uint32_t number = 100; number < 140; ++number) {
            make(number, features);
            gossamer_predict(features, &guess);
            right += guess.label == number % 2;
        }
        ESP_LOGI("app", "round %u: %u of 40 right", (unsigned)guess.round, (unsigned)right);
        vTaskDelay(pdMS_TO_TICKS(200));
    }
}
