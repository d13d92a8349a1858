// The stand-in for arduino-esp32, on top of the stand-ins for ESP-IDF in tests/hil/idf/stubs.
#include <Arduino.h>
#include <WiFi.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "esp_mac.h"

extern "C" {
#include "esp_wifi.h"
#include "stub.h"
}

constexpr int LOOP_CORE = 1; // The core and the priority of Arduino's loop task.
constexpr unsigned LOOP_PRIORITY = 1;
constexpr uint8_t NETWORK_CHANNEL = 6;

Stream Serial;
WiFiClass WiFi;

static wifi_mode_t radio_mode;
static uint8_t radio_channel = 1;
static bool is_announcing; // The core's event task may still be calling the handlers of the radio's start.
static bool is_joined;
static bool may_sleep = true;
static void (*handlers[ARDUINO_EVENT_MAX])(arduino_event_id_t);

static void require(bool holds, const char *otherwise)
{
    if (!holds) {
        fprintf(stderr, "stub: %s\n", otherwise);
        _exit(EXIT_FAILURE);
    }
}

extern "C" {

void app_main()
{
    setup();
    for (;;) {
        loop();
    }
}

BaseType_t xPortGetCoreID()
{
    return LOOP_CORE;
}

UBaseType_t uxTaskPriorityGet(TaskHandle_t)
{
    return gettid() == getpid() ? LOOP_PRIORITY : 0;
}

__typeof__(xTaskCreatePinnedToCore) __real_xTaskCreatePinnedToCore;

BaseType_t __wrap_xTaskCreatePinnedToCore(TaskFunction_t code, const char *name, uint32_t stack_bytes, void *argument,
                                          UBaseType_t priority, TaskHandle_t *task, BaseType_t core)
{
    require(core != LOOP_CORE || priority >= LOOP_PRIORITY, "a loop() without a delay would starve this task");
    return __real_xTaskCreatePinnedToCore(code, name, stack_bytes, argument, priority, task, core);
}
}

unsigned long millis()
{
    return xTaskGetTickCount();
}

void delay(uint32_t ms)
{
    vTaskDelay(ms);
    is_announcing = false;
}

bool stub_is_boot_pressed()
{
    return access((std::string(stub_environment("STUB_MAC")) + ".boot").c_str(), F_OK) == 0;
}

// Every pin has the level STUB_LEVEL, and a little noise.
uint16_t stub_analog_level(bool is_adc1)
{
    require(is_adc1, "beside Wi-Fi, only the pins of ADC1 can be measured");
    return static_cast<uint16_t>(atoi(stub_environment("STUB_LEVEL")) + rand() % 8);
}

esp_err_t esp_read_mac(uint8_t *mac, esp_mac_type_t)
{
    const unsigned long long address = strtoull(stub_environment("STUB_MAC"), nullptr, 16);
    for (int i = 0; i < 6; ++i) {
        mac[i] = static_cast<uint8_t>(address >> (40 - 8 * i));
    }
    return ESP_OK;
}

esp_err_t esp_wifi_set_max_tx_power(int8_t power)
{
    dprintf(STDERR_FILENO, "stub: %d quarters of a dBm\n", power);
    return radio_mode == WIFI_MODE_NULL ? ESP_FAIL : ESP_OK;
}

size_t Stream::write(const uint8_t *bytes, size_t len)
{
    return static_cast<size_t>(::write(STDOUT_FILENO, bytes, len));
}

size_t Stream::printf(const char *format, ...)
{
    va_list more;
    va_start(more, format);
    const int len = vdprintf(STDOUT_FILENO, format, more);
    va_end(more);
    return static_cast<size_t>(len);
}

static void post(arduino_event_id_t event)
{
    if (handlers[event]) {
        handlers[event](event);
    }
}

bool WiFiClass::mode(wifi_mode_t mode)
{
    const bool stops = (radio_mode & WIFI_MODE_STA) && !(mode & WIFI_MODE_STA);
    is_announcing = is_announcing || (radio_mode == WIFI_MODE_NULL && mode != WIFI_MODE_NULL);
    radio_mode = mode;
    if (stops) {
        is_joined = false;
        post(ARDUINO_EVENT_WIFI_STA_STOP);
    }
    return mode == WIFI_MODE_NULL || stub_start_radio();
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
    may_sleep = sleeps;
    return true;
}

int WiFiClass::setChannel(uint8_t channel)
{
    require(!is_joined, "another channel would end the sketch's connection");
    if (radio_mode == WIFI_MODE_NULL || channel < 1 || channel > 11) {
        return ESP_FAIL;
    }
    radio_channel = channel;
    return ESP_OK;
}

int32_t WiFiClass::channel()
{
    require(!is_joined || !may_sleep, "a station that sleeps misses frames");
    return radio_channel;
}

void WiFiClass::begin(const char *, const char *)
{
    is_joined = enableSTA(true);
    radio_channel = NETWORK_CHANNEL;
    post(ARDUINO_EVENT_WIFI_STA_CONNECTED);
}

bool WiFiClass::isConnected()
{
    return is_joined;
}

void WiFiClass::onEvent(void (*handler)(arduino_event_id_t), arduino_event_id_t event)
{
    require(!is_announcing, "a new handler would move the list that the event task is walking");
    handlers[event] = handler;
}
