/* The readings wait in the sensor's FIFO. A board that polled it would miss knocks, because no task runs for about 70 ms
   whenever the board erases flash. For a sensor without a FIFO, set `read` instead of `read_block`. */
#include "sensor.h"

#include "driver/i2c_master.h"
#include "gossamer_board.h"
#include "gs_mpu6050.h"

#define TIMEOUT_MS 100 /* A transfer may be held up by an erase. */

static i2c_master_bus_handle_t bus;
static i2c_master_dev_handle_t device;

static bool write_register(void *ctx, uint8_t reg, uint8_t value)
{
    return i2c_master_transmit(device, (const uint8_t[]){reg, value}, 2, TIMEOUT_MS) == ESP_OK;
}

static bool read_registers(void *ctx, uint8_t first, uint8_t *bytes, size_t len)
{
    return i2c_master_transmit_receive(device, &first, 1, bytes, len, TIMEOUT_MS) == ESP_OK;
}

static gs_mpu6050_t mpu6050 = {.put = write_register, .get = read_registers, .period_ms = 10, .is_2_g = true};

/* This is called again until the sensor answers, and a bus can be made only once. */
static bool open_sensor(void *ctx)
{
    const i2c_master_bus_config_t pins = {.i2c_port = I2C_NUM_0,
                                          .sda_io_num = BOARD_SENSOR_SDA,
                                          .scl_io_num = BOARD_SENSOR_SCL,
                                          .clk_source = I2C_CLK_SRC_DEFAULT,
                                          .glitch_ignore_cnt = 7,
                                          .flags.enable_internal_pullup = true};
    const i2c_device_config_t config = {.device_address = GS_MPU6050_ADDRESS, .scl_speed_hz = 400000};
    if (!bus && i2c_new_master_bus(&pins, &bus) != ESP_OK) {
        return false;
    }
    return (device || i2c_master_bus_add_device(bus, &config, &device) == ESP_OK) && gs_mpu6050_open(&mpu6050);
}

/* A negative result tells Gossamer that readings are missing. Windows with such a gap are not used. */
static int read_sensor(void *ctx, int16_t *xyz, size_t most)
{
    return gs_mpu6050_read(&mpu6050, xyz, most);
}

void sensor_attach(gossamer_app_t *app)
{
    app->open = open_sensor;
    app->read_block = read_sensor;
}
