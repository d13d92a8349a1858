/* Learns spoken commands. To teach one, press the button once for the first, twice for the second, and so on, and say
   it while the LED is lit. */
#include "controls.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"
#include "microphone.h"

#define LISTEN_MS 2000
#define HALF_WINDOW_MS 640 /* half the length of a window */

static const char *const TAG = "words";

/* Act on commands here, or switch pins in words.toml. `event` is an index into its `classes`, from 0. It is set once per
   spoken word, even during a lesson. */
static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    if (guess->event != GOSSAMER_UNKNOWN) {
        ESP_LOGI(TAG, "heard word %d", guess->event + 1);
    }
}

static void listen_task(void *arg)
{
    static int16_t samples[MICROPHONE_BLOCK];
    for (esp_err_t err; (err = microphone_open()) != ESP_OK; vTaskDelay(pdMS_TO_TICKS(10000))) {
        ESP_LOGE(TAG, "the microphone does not start: %s", esp_err_to_name(err));
    }
    for (;;) {
        gossamer_feed(microphone_read(samples) == ESP_OK ? samples : NULL, MICROPHONE_BLOCK);
    }
}

/* The word comes after the presses, so that the click of the button is in none of its windows. */
static void teach(uint8_t number)
{
    ESP_LOGI(TAG, "say word %d now", number);
    gossamer_cue(LISTEN_MS);
    controls_pause(LISTEN_MS + HALF_WINDOW_MS);
    controls_report(gossamer_label((uint8_t)(number - 1), LISTEN_MS));
}

void app_main(void)
{
    static const gossamer_app_t app = {.on_window = on_window};
    controls_open();
    gossamer_start(&app);
    xTaskCreatePinnedToCore(listen_task, "listen", 6144, NULL, 6, NULL, 1); /* Wi-Fi runs on the other core */
    for (;;) {
        teach(controls_wait());
    }
}
