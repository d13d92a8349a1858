/* Send the log of the ESP-IDF port to Serial. Arduino's builds drop ESP-IDF's warnings, and its errors may go to another
   socket than the one that the serial monitor shows. */
#ifndef GS_SKETCH_LOG_H
#define GS_SKETCH_LOG_H

#include "esp_log.h"
#include "gs_sketch.h"

#undef ESP_LOGE
#undef ESP_LOGW
#undef ESP_LOGI
#define ESP_LOGE(tag, ...) gs_sketch_say(__VA_ARGS__)
#define ESP_LOGW(tag, ...) gs_sketch_say(__VA_ARGS__)
#define ESP_LOGI(tag, ...) (0 ? gs_sketch_say(__VA_ARGS__) : (void)0) /* Serial belongs to the sketch. */

#endif
