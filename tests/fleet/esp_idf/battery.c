/* An application on a battery, on a board of the stubs for ESP-IDF. It takes lessons with the radio off, and then syncs again
   and again. With MAINS it stays on instead, and is taught nothing. With TROUBLES, it syncs once in each of several states of
   its own Wi-Fi. With CONNECTS, it connects whenever the station starts, as ESP-IDF's example does. */
#include <stdlib.h>
#include <string.h>

#include "../../hil/idf/stubs/stub.h"
#include "esp_heap_caps.h"
#include "esp_log.h"
#include "esp_wifi.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

static const char *const ends[] = {"done", "no peer", "timeout", "failed"};

static unsigned class_of(float moisture)
{
    gossamer_guess_t guess;
    (void)gossamer_predict_row((const float[]){moisture, 20}, 2, &guess);
    return guess.label;
}

static void sync_and_report(const char *state)
{
    const char *end = ends[gossamer_sync(60000)];
    wifi_mode_t mode;
    wifi_ps_type_t saving;
    wifi_second_chan_t second;
    uint8_t channel;
    if (esp_wifi_get_mode(&mode) || esp_wifi_get_ps(&saving) || esp_wifi_get_channel(&channel, &second)) {
        ESP_LOGI("app", "%s: %s, no driver", state, end);
    } else {
        ESP_LOGI("app", "%s: %s, radio %s, mode %d, saving %d, channel %u", state, end, stub_has_radio() ? "on" : "off",
                 (int)mode, (int)saving, channel);
    }
}

static void sync_in_troubles(void)
{
    const wifi_init_config_t defaults = WIFI_INIT_CONFIG_DEFAULT();
    for (gossamer_status_t status; gossamer_status(&status) != GOSSAMER_OK;) {
        vTaskDelay(pdMS_TO_TICKS(10)); /* The board has yet to take its memory. */
    }
    (void)stub_take_ram(heap_caps_get_free_size(MALLOC_CAP_INTERNAL) - 20000);
    sync_and_report("no heap");
    stub_return_ram();
    setenv("STUB_NO_ESP_NOW", "1", 1);
    sync_and_report("no ESP-NOW");
    unsetenv("STUB_NO_ESP_NOW");
    (void)esp_wifi_init(&defaults);
    sync_and_report("stopped");
    (void)esp_wifi_start();
    (void)esp_wifi_set_channel(CONFIG_GOSSAMER_RADIO_CHANNEL, WIFI_SECOND_CHAN_NONE);
    sync_and_report("access point");
    (void)esp_wifi_set_mode(WIFI_MODE_APSTA);
    (void)esp_wifi_set_ps(WIFI_PS_MAX_MODEM);
    sync_and_report("both");
    (void)esp_wifi_set_mode(WIFI_MODE_STA);
    sync_and_report("station");
    (void)esp_wifi_set_channel(11, WIFI_SECOND_CHAN_NONE);
    sync_and_report("another channel");
}

static _Atomic bool connects = true;
static _Atomic bool retries = true;

/* A handler that comes late finds the fleet's channel set. */
static void on_wifi(void *arg, esp_event_base_t base, int32_t id, void *data)
{
    wifi_second_chan_t second;
    uint8_t channel = 0;
    (void)arg;
    (void)base;
    (void)data;
    while (id == WIFI_EVENT_STA_START && !getenv("STUB_PROMPT_EVENTS") && channel != CONFIG_GOSSAMER_RADIO_CHANNEL) {
        vTaskDelay(1);
        (void)esp_wifi_get_channel(&channel, &second);
    }
    if (connects && (id == WIFI_EVENT_STA_START || (retries && id == WIFI_EVENT_STA_DISCONNECTED))) {
        (void)esp_wifi_connect();
    }
}

static void sync_beside_a_handler(const char *how)
{
    const wifi_init_config_t defaults = WIFI_INIT_CONFIG_DEFAULT();
    wifi_config_t config = {.sta = {.ssid = "a network", .scan_method = WIFI_ALL_CHANNEL_SCAN}};
    retries = strcmp(how, "once") != 0; /* The first attempt always fails. */
    (void)esp_wifi_init(&defaults);
    (void)esp_event_handler_register(WIFI_EVENT, ESP_EVENT_ANY_ID, on_wifi, NULL);
    (void)esp_wifi_set_mode(WIFI_MODE_STA);
    (void)esp_wifi_set_config(WIFI_IF_STA, &config);
    sync_and_report("connecting");
    connects = false;
    sync_and_report("as advised");
}

void app_main(void)
{
    static gossamer_app_t app;
    app.keeps_radio_off = !getenv("MAINS");
    gossamer_start(&app);
    stub_use_converter();
    if (getenv("TROUBLES")) {
        sync_in_troubles();
        return;
    }
    if (getenv("CONNECTS")) {
        sync_beside_a_handler(getenv("CONNECTS"));
        return;
    }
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
