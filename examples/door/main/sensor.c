/* This driver polls the sensor, which is simple, but loses readings while the board erases flash. The starter `sensor`
   reads the FIFO instead. */
#include "sensor.h"

#include <string.h>

#include "driver/i2c_master.h"
#include "gossamer_board.h"

static i2c_master_dev_handle_t mpu6050;

static bool open_sensor(void *ctx)
{
    const i2c_master_bus_config_t pins = {.i2c_port = I2C_NUM_0,
                                          .sda_io_num = BOARD_SENSOR_SDA,
                                          .scl_io_num = BOARD_SENSOR_SCL,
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

static bool read_sensor(void *ctx, int16_t *xyz)
{
    const uint8_t first = 0x3b;
    uint8_t raw[6];
    if (i2c_master_transmit_receive(mpu6050, &first, 1, raw, sizeof raw, 10) != ESP_OK) {
        return false; /* Windows with a long gap are not used. */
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

void sensor_attach(gossamer_app_t *app)
{
    app->open = open_sensor;
    app->read = read_sensor;
}
