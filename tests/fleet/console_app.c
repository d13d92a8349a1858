/* Carries out typed lines. Pin 4 drives an inverted relay, so it is high from the boot on. */
#include <stdlib.h>
#include <string.h>

#include "driver/gpio.h"
#include "driver/usb_serial_jtag.h"
#include "esp_log.h"
#include "esp_timer.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

static volatile bool must_hang;

static bool read_sensor(void *ctx, int16_t *channels)
{
    return true;
}

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    while (must_hang) {
        vTaskDelay(pdMS_TO_TICKS(1000));
    }
}

static void obey(const char *line)
{
    ESP_LOGI("console", "got <%s>", line);
    vTaskDelay(pdMS_TO_TICKS(1000));
    if (strcmp(line, "on") == 0 || strcmp(line, "pulse") == 0) {
        gpio_set_level(GPIO_NUM_4, 0);
    }
    if (strcmp(line, "off") == 0 || strcmp(line, "pulse") == 0) {
        gpio_set_level(GPIO_NUM_4, 1);
    }
    if (strcmp(line, "crash") == 0) {
        abort();
    }
    while (strcmp(line, "poll") == 0) {
        (void)esp_timer_get_time();
    }
    must_hang = strcmp(line, "hang") == 0;
}

void app_main(void)
{
    static const gossamer_app_t app = {.read = read_sensor, .on_window = on_window};
    usb_serial_jtag_driver_config_t config = USB_SERIAL_JTAG_DRIVER_CONFIG_DEFAULT();
    usb_serial_jtag_driver_install(&config);
    gpio_set_direction(GPIO_NUM_4, GPIO_MODE_OUTPUT);
    gpio_set_level(GPIO_NUM_4, 1);
    gossamer_start(&app);
    for (;;) {
        char line[32] = "";
        usb_serial_jtag_read_bytes(line, sizeof line - 1, portMAX_DELAY);
        line[strcspn(line, "\n")] = '\0';
        obey(line);
    }
}
