#include "clamp.h"

#include <math.h>

#include "driver/i2c_master.h"
#include "esp_timer.h"
#include "gossamer_board.h"

#define ADDRESS 0x48 /* with ADDR at ground */
#define TIMEOUT_MS 20
#define MEASURE_US 100000 /* whole periods of both 50 and 60 Hz */
#define WATTS_PER_COUNT (1.024f / 32768 * CLAMP_AMPS_PER_VOLT * MAINS_VOLTS)

enum { CONVERSION = 0, CONFIG = 1 };
enum { SETTINGS = 0x06e3 }; /* A0 against A1, +-1.024 V, continuously, 860 conversions per second, no comparator */

static i2c_master_bus_handle_t bus;
static i2c_master_dev_handle_t converter;

static bool get(uint8_t reg, int16_t *value)
{
    uint8_t bytes[2] = {0};
    const bool is_read = i2c_master_transmit_receive(converter, &reg, 1, bytes, sizeof bytes, TIMEOUT_MS) == ESP_OK;
    *value = (int16_t)(bytes[0] << 8 | bytes[1]);
    return is_read;
}

static bool configure(void)
{
    const uint8_t bytes[] = {CONFIG, SETTINGS >> 8, SETTINGS & 0xff};
    return i2c_master_transmit(converter, bytes, sizeof bytes, TIMEOUT_MS) == ESP_OK;
}

bool clamp_open(void *ctx)
{
    const i2c_master_bus_config_t pins = {.i2c_port = I2C_NUM_0,
                                          .sda_io_num = BOARD_SENSOR_SDA,
                                          .scl_io_num = BOARD_SENSOR_SCL,
                                          .clk_source = I2C_CLK_SRC_DEFAULT,
                                          .glitch_ignore_cnt = 7,
                                          .flags.enable_internal_pullup = true};
    const i2c_device_config_t device = {.device_address = ADDRESS, .scl_speed_hz = 400000};
    /* This is called again until the converter answers, and a bus can be made only once. */
    return (bus || i2c_new_master_bus(&pins, &bus) == ESP_OK) &&
           (converter || i2c_master_bus_add_device(bus, &device, &converter) == ESP_OK) && configure();
}

bool clamp_read(void *ctx, int16_t *watts)
{
    int16_t value;
    if (!get(CONFIG, &value) || (value & 0x7fff) != SETTINGS) { /* after losing its power, it sleeps and reads 0 */
        (void)configure();
        return false;
    }
    int64_t count = 0;
    int64_t sum = 0;
    int64_t squares = 0;
    for (const int64_t end_us = esp_timer_get_time() + MEASURE_US; count == 0 || esp_timer_get_time() < end_us;
         ++count) {
        if (!get(CONVERSION, &value)) {
            return false;
        }
        sum += value;
        squares += value * value;
    }
    /* The root mean square, without the converter's offset. */
    const float variance = (float)(count * squares - sum * sum) / (float)(count * count);
    *watts = (int16_t)(sqrtf(variance) * WATTS_PER_COUNT + 0.5f);
    return true;
}
