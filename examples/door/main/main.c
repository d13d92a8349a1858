/* Learns to recognize a knock at the door. Press the button briefly to label a knock, hold it for a second to label
   "nothing", or hold it for four seconds to undo the last lesson. */
#include <string.h>

#include "driver/usb_serial_jtag.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"
#include "gossamer_board.h"
#include "sensor.h"

#define LONG_MS 800
#define UNDO_MS 4000

enum { NOTHING, KNOCK }; /* `classes` of door.toml */

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    if (guess->label == KNOCK && guess->probability > 0.8f) {
        ESP_LOGI("door", "somebody knocks");
    }
}

/* The name of a class, typed into `gossamer board monitor`, labels the last five seconds; "undo" takes that back. */
static void read_keyboard(void)
{
    static char line[128];
    static size_t len;
    while (usb_serial_jtag_read_bytes(&line[len], 1, 0) == 1) {
        if (line[len] != '\n' && line[len] != '\r') {
            len += len < sizeof line - 1;
        } else if (len > 0) {
            line[len] = '\0';
            len = 0;
            if (strcmp(line, "undo") == 0) {
                gossamer_undo();
            } else {
                gossamer_label(gossamer_class(line), 5000);
            }
        }
    }
}

/* The LED signals lessons and knocks. */
static void show_light(void)
{
    static gossamer_light_t shown;
    const gossamer_light_t light = gossamer_light();
    if (light.red != shown.red || light.green != shown.green || light.blue != shown.blue) {
        board_light(light.red, light.green, light.blue);
        shown = light;
    }
}

void app_main(void)
{
    static gossamer_app_t app = {.on_window = on_window};
    usb_serial_jtag_driver_config_t console = USB_SERIAL_JTAG_DRIVER_CONFIG_DEFAULT();
    const bool has_keyboard = usb_serial_jtag_driver_install(&console) == ESP_OK;
    board_open();
    sensor_attach(&app);
    gossamer_start(&app);
    uint32_t held_ms = UNDO_MS; /* A button that is held since the start does nothing. */
    for (;; vTaskDelay(pdMS_TO_TICKS(20))) {
        show_light();
        if (has_keyboard) {
            read_keyboard();
        }
        if (board_is_pressed()) {
            held_ms += 20;
            if (held_ms == UNDO_MS) {
                gossamer_undo();
            }
        } else {
            if (held_ms > 0 && held_ms < UNDO_MS) {
                gossamer_label(held_ms < LONG_MS ? KNOCK : NOTHING, 3000 + held_ms);
            }
            held_ms = 0;
        }
    }
}
