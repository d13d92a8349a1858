/* Learns what a knock at the door is. The button, short: "that was a knock"; for a second: "that was nothing";
   for four seconds: undo the last lesson. */
#include <string.h>

#include "driver/i2c_master.h"
#include "driver/usb_serial_jtag.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"
#include "gossamer_board.h"

#define LONG_MS 800
#define UNDO_MS 4000

enum { NOTHING, KNOCK }; /* `classes` of door.toml */

static i2c_master_dev_handle_t mpu6050;

static bool open_sensor(void *ctx)
{
    const i2c_master_bus_config_t pins = {.i2c_port = I2C_NUM_0,
                                          .sda_io_num = BOARD_SENSOR_SDA,
                                          .scl_io_num = BOARD_SENSOR_SCL,
                                          .clk_source = I2C_CLK_SRC_DEFAULT,
                                          .glitch_ignore_cnt = 7};
    const i2c_device_config_t device = {.device_address = 0x68, .scl_speed_hz = 400000};
    const uint8_t wake[] = {0x6b, 0};
    i2c_master_bus_handle_t bus;
    if (!mpu6050 && /* this is called again until the sensor answers, and a bus can be made only once */
        (i2c_new_master_bus(&pins, &bus) != ESP_OK || i2c_master_bus_add_device(bus, &device, &mpu6050) != ESP_OK)) {
        return false;
    }
    return i2c_master_transmit(mpu6050, wake, sizeof wake, 100) == ESP_OK;
}

static bool read_sensor(void *ctx, int16_t *xyz)
{
    const uint8_t first = 0x3b;
    uint8_t raw[6];
    if (i2c_master_transmit_receive(mpu6050, &first, 1, raw, sizeof raw, 10) != ESP_OK) {
        return false; /* windows with a gap are not used */
    }
    if (memcmp(raw, (uint8_t[sizeof raw]){0}, sizeof raw) == 0) { /* After losing its power, it sleeps and reads 0. */
        (void)open_sensor(ctx);
        return false;
    }
    for (int i = 0; i < 3; ++i) {
        xyz[i] = (int16_t)(raw[2 * i] << 8 | raw[2 * i + 1]);
    }
    return true;
}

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

/* The LED tells of lessons and knocks. */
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
    static const gossamer_app_t app = {.open = open_sensor, .read = read_sensor, .on_window = on_window};
    usb_serial_jtag_driver_config_t console = USB_SERIAL_JTAG_DRIVER_CONFIG_DEFAULT();
    const bool has_keyboard = usb_serial_jtag_driver_install(&console) == ESP_OK;
    board_open();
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
