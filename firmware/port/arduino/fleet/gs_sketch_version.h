/* Stop with one clear error in an old core, or for a chip without ESP-NOW. The message is the name of a missing file:
   unlike #error, that ends the compilation, so no further errors bury it. */
#ifndef GS_SKETCH_VERSION_H
#define GS_SKETCH_VERSION_H

#ifndef __ASSEMBLER__
#include "esp_idf_version.h"
#include "sdkconfig.h"

/* PlatformIO's own platform and "Arduino ESP32 Boards" have version 2.0. */
#if ESP_IDF_VERSION < ESP_IDF_VERSION_VAL(5, 3, 0)
#include "Gossamer needs version 3.1 or newer of the package esp32. In PlatformIO, take the platform pioarduino"
#elif defined(CONFIG_IDF_TARGET) && !defined(CONFIG_SOC_WIFI_SUPPORTED)
#include "Gossamer needs a chip with built-in Wi-Fi, which this one lacks. Choose a board with an ESP32-S3 or ESP32"
#endif
#endif

#endif
