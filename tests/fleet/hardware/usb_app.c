/* The button lights the LED. Pin 7 interrupts, and switches pin 5 on. Keys cause faults. */
#include "driver/gpio.h"
#include "driver/usb_serial_jtag.h"
#include "esp_log.h"
#include "esp_system.h"
#include "freertos/task.h"
#include "gossamer.h"
#include "gossamer_board.h"

static int *volatile nowhere;
static volatile bool hangs;

static bool read_sensor(void *ctx, int16_t *channels)
{
    return false;
}

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    while (hangs) {
        vTaskDelay(pdMS_TO_TICKS(100));
    }
}

static void on_edge(void *arg)
{
    gpio_set_level(GPIO_NUM_5, 1);
}

__attribute__((noinline)) static void obey_key(char key)
{
    if (key == 'c') {
        ESP_LOGI("app", "last words");
        *nowhere = 1;
    } else if (key == 'r') {
        esp_restart();
    } else if (key == 'h') {
        hangs = true;
    }
}

void app_main(void)
{
    static const gossamer_app_t app = {.read = read_sensor, .on_window = on_window};
    usb_serial_jtag_driver_config_t console = USB_SERIAL_JTAG_DRIVER_CONFIG_DEFAULT();
    const bool has_console = usb_serial_jtag_driver_install(&console) == ESP_OK;
    board_open();
    gpio_set_direction(GPIO_NUM_5, GPIO_MODE_OUTPUT);
    gpio_config(&(gpio_config_t){.pin_bit_mask = 1u << 7, .mode = GPIO_MODE_INPUT, .intr_type = GPIO_INTR_NEGEDGE});
    gpio_install_isr_service(0);
    gpio_isr_handler_add(GPIO_NUM_7, on_edge, NULL);
    ESP_LOGI("app", "starts");
    gossamer_start(&app);
    for (bool was_pressed = false;; vTaskDelay(pdMS_TO_TICKS(10))) {
        char key;
        if (has_console && usb_serial_jtag_read_bytes(&key, 1, 0) == 1) {
            obey_key(key);
        }
        if (board_is_pressed() != was_pressed) {
            was_pressed = !was_pressed;
            board_light(0, was_pressed ? 255 : 0, 0);
        }
    }
}
