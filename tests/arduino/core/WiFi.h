// What the library uses of arduino-esp32's header of this name, written anew.
#pragma once

#include <Arduino.h>

#include "esp_wifi_types.h"

enum arduino_event_id_t {
    ARDUINO_EVENT_WIFI_STA_START,
    ARDUINO_EVENT_WIFI_STA_STOP,
    ARDUINO_EVENT_WIFI_STA_CONNECTED,
    ARDUINO_EVENT_WIFI_STA_DISCONNECTED,
    ARDUINO_EVENT_MAX,
};

#define WIFI_OFF WIFI_MODE_NULL
#define WIFI_STA WIFI_MODE_STA

class WiFiClass
{
  public:
    bool mode(wifi_mode_t mode);
    wifi_mode_t getMode();
    bool enableSTA(bool enable);
    bool setSleep(bool sleeps);
    bool setSleep(wifi_ps_type_t type);
    wifi_ps_type_t getSleep();
    int setChannel(uint8_t channel);
    int32_t channel();
    void begin(const char *ssid, const char *password);
    bool disconnect(bool switches_off = false);
    bool isConnected();
    void onEvent(void (*handler)(arduino_event_id_t), arduino_event_id_t event = ARDUINO_EVENT_MAX);
};

extern WiFiClass WiFi;
