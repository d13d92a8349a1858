// Wi-Fi. A station that restarts is on channel 1 (espressif/esp-idf 9855) at full power. Arduino's WIFI_OFF also removes the
// driver, and here ESP-NOW loses its peers and callbacks with it, since ESP-IDF does not promise to keep them.
#include <WiFi.h>

#include <vector>

#include "esp_mac.h"
#include "parts.h"

extern "C" {
#include "esp_now.h"
#include "esp_wifi.h"
}

constexpr unsigned EVENT_PRIORITY = 19;
constexpr int64_t EVENT_US = 2000; // from an event to its handlers

struct Handler {
    void (*call)(arduino_event_id_t);
    arduino_event_id_t event;
};

WiFiClass WiFi;

static wifi_mode_t radio_mode;
static bool is_started;
static bool is_joined;
static wifi_ps_type_t power_saving = WIFI_PS_MIN_MODEM;
static std::vector<Handler> handlers;
static std::vector<arduino_event_id_t> events;

static void dispatch_events(void *)
{
    for (;; events.erase(events.begin())) {
        tasks::await(NEVER, [](void *) { return !events.empty(); });
        tasks::await(chip->now_us + EVENT_US);
        for (const Handler &handler : handlers) {
            if (handler.event == events.front() || handler.event == ARDUINO_EVENT_MAX) {
                handler.call(events.front());
            }
        }
    }
}

static void post(arduino_event_id_t event)
{
    static TaskHandle_t task;
    if (!task) {
        xTaskCreate(dispatch_events, "events", 0, nullptr, EVENT_PRIORITY, &task);
    }
    events.push_back(event);
}

static void update_station()
{
    const bool runs = is_started && (radio_mode & WIFI_MODE_STA);
    if (runs != (chip->channel != 0)) {
        WiFi.disconnect();
        chip->channel = runs ? 1 : 0;
        chip->power = 0;
        post(runs ? ARDUINO_EVENT_WIFI_STA_START : ARDUINO_EVENT_WIFI_STA_STOP);
    }
}

bool wifi::has_driver()
{
    return radio_mode != WIFI_MODE_NULL;
}

bool wifi::is_on()
{
    return is_started;
}

// --- ESP-IDF ---------------------------------------------------------------------------------------------------------

esp_err_t esp_read_mac(uint8_t *mac, esp_mac_type_t)
{
    write_mac(mac, chip->mac);
    return ESP_OK;
}

esp_err_t esp_wifi_start()
{
    require(!adc::makes_noise(), "the radio starts while the ADC is a source of noise");
    if (!wifi::has_driver()) {
        return ESP_ERR_WIFI_NOT_INIT;
    }
    if (!is_started) {
        is_started = true;
        tasks::await(chip->now_us + chip->wifi_start_us);
    }
    update_station();
    return ESP_OK;
}

esp_err_t esp_wifi_stop()
{
    is_started = false;
    update_station();
    return wifi::has_driver() ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

esp_err_t esp_wifi_get_mode(wifi_mode_t *mode)
{
    *mode = radio_mode;
    return wifi::has_driver() ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

esp_err_t esp_wifi_get_channel(uint8_t *primary, wifi_second_chan_t *second)
{
    *primary = static_cast<uint8_t>(chip->channel);
    *second = WIFI_SECOND_CHAN_NONE;
    return wifi::has_driver() ? ESP_OK : ESP_ERR_WIFI_NOT_INIT;
}

esp_err_t esp_wifi_set_channel(uint8_t primary, wifi_second_chan_t)
{
    require(!is_joined, "another channel would end the sketch's connection");
    if (!chip->channel) {
        return ESP_ERR_WIFI_NOT_STARTED;
    }
    if (primary < 1 || primary > 11) {
        return ESP_ERR_INVALID_ARG;
    }
    chip->channel = primary;
    return ESP_OK;
}

esp_err_t esp_wifi_set_max_tx_power(int8_t power)
{
    if (!is_started) {
        return ESP_ERR_WIFI_NOT_STARTED;
    }
    chip->power = power;
    return ESP_OK;
}

// --- Arduino ---------------------------------------------------------------------------------------------------------

bool WiFiClass::mode(wifi_mode_t mode)
{
    if (mode == radio_mode) {
        return true;
    }
    if (!wifi::has_driver() && !stub_take_ram(chip->wifi_bytes)) {
        return false;
    }
    radio_mode = mode;
    if (mode != WIFI_MODE_NULL) {
        return esp_wifi_start() == ESP_OK;
    }
    esp_wifi_stop();
    esp_now_deinit();
    stub_return_ram();
    return true;
}

wifi_mode_t WiFiClass::getMode()
{
    return radio_mode;
}

bool WiFiClass::enableSTA(bool enable)
{
    return mode(static_cast<wifi_mode_t>(enable ? radio_mode | WIFI_MODE_STA : radio_mode & ~WIFI_MODE_STA));
}

bool WiFiClass::setSleep(bool sleeps)
{
    return setSleep(sleeps ? WIFI_PS_MIN_MODEM : WIFI_PS_NONE);
}

bool WiFiClass::setSleep(wifi_ps_type_t type)
{
    power_saving = type;
    return true;
}

wifi_ps_type_t WiFiClass::getSleep()
{
    return power_saving;
}

int WiFiClass::setChannel(uint8_t channel)
{
    return esp_wifi_set_channel(channel, WIFI_SECOND_CHAN_NONE);
}

int32_t WiFiClass::channel()
{
    return static_cast<int32_t>(chip->channel);
}

void WiFiClass::begin(const char *, const char *)
{
    if ((is_joined = enableSTA(true))) {
        chip->channel = chip->router_channel;
        post(ARDUINO_EVENT_WIFI_STA_CONNECTED);
    }
}

bool WiFiClass::disconnect(bool switches_off)
{
    if (is_joined) {
        is_joined = false;
        post(ARDUINO_EVENT_WIFI_STA_DISCONNECTED);
    }
    return !switches_off || enableSTA(false);
}

bool WiFiClass::isConnected()
{
    return is_joined;
}

void WiFiClass::onEvent(void (*handler)(arduino_event_id_t), arduino_event_id_t event)
{
    require(events.empty(), "a new handler would move the list that the event task is walking");
    handlers.push_back({handler, event});
}
