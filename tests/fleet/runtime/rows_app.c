/* An application with rows of its own. It makes each mistake once, and teaches a stored table at every start. Then it asks
   about two rows every ten seconds. With UNDOES set, it undoes two lessons and teaches the last row again. */
#include <math.h>
#include <stdlib.h>

#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

#define ROWS 200
#define DISTINCT 190 /* The last rows repeat the first ones. */

static gossamer_err_t add(unsigned number)
{
    const unsigned n = number % DISTINCT;
    const float row[] = {(float)(n % 2 * 8 + n % 5) * 1e-9f, (float)(1000 + n % 19) * 1e9f, (float)(n % 7)};
    return gossamer_add_row(row, 3, (uint8_t)(n % 2));
}

static void make_mistakes(void)
{
    gossamer_guess_t guess;
    const gossamer_err_t length = gossamer_add_row((const float[]){0.0f, 1e12f}, 2, 0);
    const gossamer_err_t nan = gossamer_add_row((const float[]){0.0f, NAN, 0.0f}, 3, 0);
    const gossamer_err_t label = gossamer_add_row((const float[]){0.0f, 1e12f, 0.0f}, 3, 2);
    const gossamer_err_t far = gossamer_predict_row((const float[]){0.0f, 1e12f, 3e38f}, 3, &guess);
    ESP_LOGI("app", "errors %d %d %d %d, guess %u", length, nan, label, far, guess.label);
}

void app_main(void)
{
    static const gossamer_app_t app = {0};
    const gossamer_err_t early = add(0);
    gossamer_start(&app);
    unsigned added = 0;
    for (unsigned number = 0; number < ROWS; ++number) {
        added += add(number) == GOSSAMER_OK;
    }
    ESP_LOGI("app", "early %d, added %u", early, added);
    if (getenv("UNDOES")) { /* The queue is still full. */
        (void)gossamer_undo();
        (void)gossamer_undo();
        (void)add(ROWS - 1);
    }
    make_mistakes();
    for (;;) {
        gossamer_guess_t low;
        gossamer_guess_t high;
        vTaskDelay(pdMS_TO_TICKS(10000));
        (void)gossamer_predict_row((const float[]){2e-9f, 1.01e12f, 3.0f}, 3, &low);
        (void)gossamer_predict_row((const float[]){10e-9f, 1.01e12f, 3.0f}, 3, &high);
        ESP_LOGI("app", "guesses %u %u", low.label, high.label);
    }
}
