/* An application for a board of the stubs for ESP-IDF, whose windows do not overlap. If SHAKE is set, it teaches a quiet
   and a shaken window. Whenever the file of that name appears afterwards, it removes it and feeds a shaken window. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

#define WINDOW 32
#define PAUSE_MS 200 /* longer than a lesson mutes this board */

static atomic_uint rounds;

static void on_round(void *ctx, uint32_t round, float accuracy)
{
    (void)ctx;
    (void)accuracy;
    rounds = round;
}

static void feed(int amplitude)
{
    int16_t readings[WINDOW];
    for (int i = 0; i < WINDOW; ++i) {
        readings[i] = (int16_t)(i % 6 < 3 ? amplitude : -amplitude);
    }
    do {
        vTaskDelay(pdMS_TO_TICKS(PAUSE_MS));
    } while (gossamer_feed(readings, WINDOW) != GOSSAMER_OK);
}

void app_main(void)
{
    static const gossamer_app_t app = {.on_round = on_round};
    const char *shake = getenv("SHAKE");
    gossamer_start(&app);
    for (uint8_t label = 0; shake && label < 2; ++label) {
        feed(label ? 3000 : 20);
        gossamer_label(label, 60000);
        while (rounds <= label) {
            vTaskDelay(pdMS_TO_TICKS(20));
        }
    }
    for (; shake; vTaskDelay(pdMS_TO_TICKS(20))) {
        if (remove(shake) == 0) {
            feed(3000);
        }
    }
}
