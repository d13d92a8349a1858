// What the library uses of arduino-esp32's header of this name, written anew. Every network is on channel 6.
#pragma once

#include <Arduino.h>

#include "esp_wifi_types.h"

enum arduino_event_id_t { ARDUINO_EVENT_WIFI_STA_STOP, ARDUINO_EVENT_WIFI_STA_CONNECTED, ARDUINO_EVENT_MAX };

class WiFiClass
{
  public:
    bool mode(wifi_mode_t mode);
    wifi_mode_t getMode();
    bool enableSTA(bool enable);
    bool setSleep(bool sleeps);
    int setChannel(uint8_t channel);
    int32_t channel();
    void begin(const char *ssid, const char *password);
    bool isConnected();
    void onEvent(void (*handler)(arduino_event_id_t), arduino_event_id_t event);
};

extern WiFiClass WiFi;
