/* Learns to recognize its wearer's activity. Press the BOOT button one to four times to label the last seconds as
   standing, running, walking or badminton. */
#include <string.h>

#include "driver/gpio.h"
#include "driver/i2c_master.h"
#include "esp_log.h"
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"

#define BUTTON GPIO_NUM_0
#define POLL_MS 20
#define PAUSE_MS 500  /* after the last press */
#define ABOUT_MS 9000 /* the time span that a label covers */
#define CHANNELS 6    /* acceleration and angular rate in x, y and z */

static const char *const activities[] = {"standing", "running", "walking",
                                         "badminton"}; /* `classes` of activity.toml */

static i2c_master_dev_handle_t mpu6050;

static bool open_sensor(void *ctx)
{
    const i2c_master_bus_config_t pins = {.i2c_port = I2C_NUM_0,
                                          .sda_io_num = GPIO_NUM_8,
                                          .scl_io_num = GPIO_NUM_9,
                                          .clk_source = I2C_CLK_SRC_DEFAULT,
                                          .glitch_ignore_cnt = 7,
                                          .flags.enable_internal_pullup = true};
    const i2c_device_config_t device = {.device_address = 0x68, .scl_speed_hz = 400000};
    const uint8_t wake[] = {0x6b, 0};
    i2c_master_bus_handle_t bus;
    if (!mpu6050 && /* this is called again until the sensor answers, and a bus can be made only once */
        (i2c_new_master_bus(&pins, &bus) != ESP_OK || i2c_master_bus_add_device(bus, &device, &mpu6050) != ESP_OK)) {
        return false;
    }
    return i2c_master_transmit(mpu6050, wake, sizeof wake, 100) == ESP_OK;
}

static bool read_sensor(void *ctx, int16_t *channels)
{
    const uint8_t first = 0x3b; /* acceleration, temperature, angular rate */
    uint8_t raw[14];
    if (i2c_master_transmit_receive(mpu6050, &first, 1, raw, sizeof raw, 10) != ESP_OK) {
        return false;
    }
    if (memcmp(raw, (uint8_t[sizeof raw]){0}, sizeof raw) == 0) { /* After losing its power, it sleeps and reads 0. */
        (void)open_sensor(ctx);
        return false;
    }
    for (int i = 0; i < CHANNELS; ++i) {
        const int at = 2 * (i < 3 ? i : i + 1);
        channels[i] = (int16_t)(raw[at] << 8 | raw[at + 1]);
    }
    return true;
}

static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    static uint8_t last = UINT8_MAX;
    if (guess->label != last && guess->probability > 0.8f) {
        last = guess->label;
        if (last < sizeof activities / sizeof *activities) {
            ESP_LOGI("activity", "%s", activities[last]);
        } else if (last != GOSSAMER_UNKNOWN) { /* a release can bring classes that this program has no name for */
            ESP_LOGI("activity", "class %d", last + 1);
        }
    }
}

void app_main(void)
{
    static const gossamer_app_t app = {.open = open_sensor, .read = read_sensor, .on_window = on_window};
    gpio_set_direction(BUTTON, GPIO_MODE_INPUT);
    gossamer_start(&app);
    int presses = 0;
    int quiet_ms = 0;
    for (int before = 1;; vTaskDelay(pdMS_TO_TICKS(POLL_MS))) {
        const int level = gpio_get_level(BUTTON);
        presses += before && !level;
        quiet_ms = level ? quiet_ms + POLL_MS : 0;
        before = level;
        if (presses > 0 && quiet_ms >= PAUSE_MS) {
            gossamer_label((uint8_t)(presses - 1), ABOUT_MS);
            presses = 0;
        }
    }
}
