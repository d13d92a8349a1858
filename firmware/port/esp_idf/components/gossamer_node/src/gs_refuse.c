#include "gs_refuse.h"

#include "esp_log.h"
#include "esp_system.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"

#define AGAIN_MS 10000u
#define LAST_WORDS_MS 100u

static gs_refusal_sink_t *sink;

void gs_copy_refusals_to(gs_refusal_sink_t *other)
{
    sink = other;
}

_Noreturn void gs_refuse(const char *what, const char *mend)
{
    for (;;) {
        ESP_LOGE("gossamer", "%s; %s", what, mend);
        if (sink) {
            sink(what, mend);
        }
        vTaskDelay(pdMS_TO_TICKS(AGAIN_MS));
    }
}

_Noreturn void gs_restart(void)
{
    vTaskDelay(pdMS_TO_TICKS(LAST_WORDS_MS));
    esp_restart();
}

void gs_require(esp_err_t err, const char *what)
{
    if (err != ESP_OK) {
        gs_refuse(what, esp_err_to_name(err));
    }
}
