#include "gs_refuse.h"

#include "esp_log.h"
#include "esp_system.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gs_options.h"
#include "gs_way.h"

#define AGAIN_MS 10000u
#define LAST_WORDS_MS 100u

_Noreturn void gs_refuse(const char *what, const char *mend)
{
    for (;;) {
        ESP_LOGE("gossamer", "%s; %s", what, mend);
#ifdef CONFIG_GOSSAMER_WAY_UART
        gs_way_send_refusal(what, mend);
#endif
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
