/* What the library uses of ESP-IDF 5.x's header of this name, written anew. */
#pragma once

#include <Arduino.h>

typedef enum { ESP_MAC_WIFI_STA } esp_mac_type_t;

esp_err_t esp_read_mac(uint8_t *mac, esp_mac_type_t type);
