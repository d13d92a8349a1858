#include "mpu6050.h"

#include "driver/i2c_master.h"
#include "esp_log.h"
#include "gossamer_board.h"
#include "gs_mpu6050.h"

#define TIMEOUT_MS 20

static const char *const TAG = "mpu6050";
static i2c_master_bus_handle_t bus;
static i2c_master_dev_handle_t device;

static bool put(void *ctx, uint8_t reg, uint8_t value)
{
    const uint8_t bytes[] = {reg, value};
    return i2c_master_transmit(device, bytes, sizeof bytes, TIMEOUT_MS) == ESP_OK;
}

static bool get(void *ctx, uint8_t reg, uint8_t *bytes, size_t len)
{
    return i2c_master_transmit_receive(device, &reg, 1, bytes, len, TIMEOUT_MS) == ESP_OK;
}

static gs_mpu6050_t sensor = {.put = put, .get = get};

bool mpu6050_open(void *ctx)
{
    const i2c_master_bus_config_t pins = {.i2c_port = I2C_NUM_0,
                                          .sda_io_num = BOARD_SENSOR_SDA,
                                          .scl_io_num = BOARD_SENSOR_SCL,
                                          .clk_source = I2C_CLK_SRC_DEFAULT,
                                          .glitch_ignore_cnt = 7,
                                          .flags.enable_internal_pullup = true};
    const i2c_device_config_t config = {.device_address = GS_MPU6050_ADDRESS, .scl_speed_hz = 400000};
    /* This is called again until the sensor answers, and a bus can be made only once. */
    return (bus || i2c_new_master_bus(&pins, &bus) == ESP_OK) &&
           (device || i2c_master_bus_add_device(bus, &config, &device) == ESP_OK) && gs_mpu6050_open(&sensor);
}

int mpu6050_read(void *ctx, int16_t *xyz, size_t most)
{
    static unsigned overflows;
    const int count = gs_mpu6050_read(&sensor, xyz, most);
    if (count == GS_MPU6050_OVERFLOW) {
        ++overflows;
        if ((overflows & (overflows - 1)) == 0) { /* Only every power of two is logged. */
            ESP_LOGW(TAG,
                     "the sensor's FIFO has overflowed (%u so far), so a window is skipped; if this is frequent, "
                     "do less in on_window",
                     overflows);
        }
    }
    return count;
}
