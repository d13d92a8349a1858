/* Stop with one clear error in an old core. PlatformIO's own platform and "Arduino ESP32 Boards" have version 2.0. */
#ifndef GS_SKETCH_VERSION_H
#define GS_SKETCH_VERSION_H

#ifndef __ASSEMBLER__
#include "esp_idf_version.h"

#if ESP_IDF_VERSION < ESP_IDF_VERSION_VAL(5, 3, 0)
#error "Gossamer needs version 3.1 or newer of Espressif's package esp32. In PlatformIO, take the platform pioarduino."
/* Unlike #error, a missing file ends the compilation, so no further errors bury this one. */
#include "update the package esp32"
#endif
#endif

#endif
