/* Learns what is in front of the camera. To teach a class, press the button once for the first, twice for the second,
   and so on, and hold the thing still while the LED is lit. */
#include <stdatomic.h>
#include <stdlib.h>

#include "camera.h"
#include "controls.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

#define SIDE 96 /* width and height of the input of the model in camera.toml */
#define PICTURE_BYTES (3 * SIDE * SIDE)
#define PERIOD_MS 1000 /* as rate_hz in camera.toml */
#define POSE_MS 1500   /* from the last press until the picture that is taught, at least */
#define WAIT_MS 3000   /* the timeout for that picture */

static const char *const TAG = "camera";
static atomic_uint pictures;

/* Act on what is seen here. `event` is an index into `classes` of camera.toml, from 0. It is set when a class appears. */
static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    if (guess->event != GOSSAMER_UNKNOWN) {
        ESP_LOGI(TAG, "sees class %d", guess->event + 1);
    }
}

static void look_task(void *pixels)
{
    for (esp_err_t err; (err = camera_open()) != ESP_OK; vTaskDelay(pdMS_TO_TICKS(10000))) {
        ESP_LOGE(TAG, "the camera does not start (%s); check its cable", esp_err_to_name(err));
    }
    for (;;) {
        TickType_t begun = xTaskGetTickCount();
        const gossamer_err_t err =
            camera_take(pixels, SIDE) ? gossamer_feed_picture(pixels, PICTURE_BYTES) : GOSSAMER_NO_SAMPLE;
        if (err == GOSSAMER_BAD_INPUT) {
            ESP_LOGE(TAG, "the model does not read RGB pictures of %d x %d pixels; change SIDE in main.c", SIDE, SIDE);
            vTaskDelay(pdMS_TO_TICKS(60000));
        }
        pictures += err == GOSSAMER_OK;
        vTaskDelayUntil(&begun, pdMS_TO_TICKS(PERIOD_MS));
    }
}

static void teach(uint8_t number)
{
    ESP_LOGI(TAG, "show class %d now", number);
    gossamer_cue(POSE_MS);
    controls_pause(POSE_MS);
    const unsigned before = pictures;
    for (int ms = 0; pictures == before && ms < WAIT_MS; ms += 20) {
        gossamer_cue(100); /* it lasts until the picture has come */
        controls_pause(20);
    }
    controls_report(gossamer_label((uint8_t)(number - 1), PERIOD_MS * 3 / 4)); /* only the picture that has just come */
}

void app_main(void)
{
    static const gossamer_app_t app = {.on_window = on_window};
    uint8_t *pixels = malloc(PICTURE_BYTES); /* blocks of this size are in PSRAM */
    ESP_ERROR_CHECK(pixels ? ESP_OK : ESP_ERR_NO_MEM);
    controls_open();
    gossamer_start(&app);
    xTaskCreatePinnedToCore(look_task, "look", 6144, pixels, 6, NULL, 1); /* Wi-Fi runs on the other core */
    for (;;) {
        teach(controls_wait());
    }
}
