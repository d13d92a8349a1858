/* An application that makes the mistake that the variable MISTAKE names. */
#include <string.h>

#include "driver/gpio.h"
#include "esp_check.h"
#include "esp_random.h"
#include "freertos/FreeRTOS.h"

static SemaphoreHandle_t mutex;

static bool is(const char *name)
{
    return strcmp(getenv("MISTAKE"), name) == 0;
}

static void on_level(void *arg)
{
    if (is("handler waits")) {
        xSemaphoreTake(mutex, 1);
    }
    if (is("handler logs")) {
        ESP_LOGI("app", "pressed");
    }
    if (!is("level lasts")) {
        gpio_intr_disable(4);
    }
}

static void work(void *creator)
{
    if (is("foreign mutex")) {
        xSemaphoreGive(mutex);
    }
    while (is("ping pong")) {
        xTaskNotifyGive(creator);
        ulTaskNotifyTake(pdTRUE, portMAX_DELAY);
    }
    if (!is("returns")) {
        vTaskDelete(NULL);
    }
}

static esp_err_t misuse_pins(void)
{
    gpio_pulldown_en(5);
    ESP_RETURN_ON_ERROR(gpio_set_direction(6, GPIO_MODE_OUTPUT), "app", "hidden");
    ESP_RETURN_ON_FALSE(gpio_get_level(6), ESP_ERR_TIMEOUT, "app", "low");
    return ESP_OK;
}

void app_main(void)
{
    static portMUX_TYPE lock = portMUX_INITIALIZER_UNLOCKED;
    TaskHandle_t worker;
    mutex = is("null") ? NULL : xSemaphoreCreateMutex();
    xSemaphoreTake(mutex, 0);
    xTaskCreate(work, "worker", 4096, xTaskGetCurrentTaskHandle(), is("priority") ? 25 : 2, &worker);
    while (is("ping pong") || is("deleted")) {
        xTaskNotifyGive(worker);
        ulTaskNotifyTake(pdTRUE, portMAX_DELAY);
    }
    while (is("polls") && !xSemaphoreTake(mutex, 0)) {
    }
    if (is("critical")) {
        taskENTER_CRITICAL(&lock);
        vTaskDelay(1);
    }
    gpio_install_isr_service(0);
    gpio_set_intr_type(4, GPIO_INTR_HIGH_LEVEL);
    gpio_isr_handler_add(4, on_level, NULL);
    ESP_ERROR_CHECK_WITHOUT_ABORT(misuse_pins());
    esp_log_level_set("app", ESP_LOG_WARN);
    ESP_LOGI("app", "hidden");
    ESP_LOGW("app", "heap %" PRIu32 ", random %" PRIu32, esp_get_free_heap_size(), esp_random());
}
