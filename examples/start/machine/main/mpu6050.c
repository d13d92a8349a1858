#include "mpu6050.h"

#include "driver/i2c_master.h"
#include "gossamer_board.h"

#define ADDRESS 0x68 /* with AD0 at ground or open */
#define TIMEOUT_MS 20

enum {
    CONFIG = 0x1a,
    ACCEL_CONFIG = 0x1c,
    ACCEL_CONFIG2 = 0x1d,
    ACCEL_XOUT = 0x3b,
    PWR_MGMT_1 = 0x6b,
    WHO_AM_I = 0x75
};
enum { AWAKE_ON_PLL = 0x01, BELOW_100_HZ = 0x02, RANGE_4_G = 0x08, IS_MPU6050 = 0x68 };

static i2c_master_bus_handle_t bus;
static i2c_master_dev_handle_t sensor;

static bool put(uint8_t reg, uint8_t value)
{
    const uint8_t bytes[] = {reg, value};
    return i2c_master_transmit(sensor, bytes, sizeof bytes, TIMEOUT_MS) == ESP_OK;
}

static bool get(uint8_t reg, uint8_t *bytes, size_t len)
{
    return i2c_master_transmit_receive(sensor, &reg, 1, bytes, len, TIMEOUT_MS) == ESP_OK;
}

/* The filter keeps faster vibration from aliasing into 200 readings per second. Many modules that are sold as an MPU-6050
   have an MPU-6500, which sets the accelerometer's filter in a register of its own. */
static bool configure(void)
{
    uint8_t kind;
    return get(WHO_AM_I, &kind, 1) && put(PWR_MGMT_1, AWAKE_ON_PLL) && put(CONFIG, BELOW_100_HZ) &&
           put(ACCEL_CONFIG, RANGE_4_G) && (kind == IS_MPU6050 || put(ACCEL_CONFIG2, BELOW_100_HZ));
}

bool mpu6050_open(void *ctx)
{
    const i2c_master_bus_config_t pins = {.i2c_port = I2C_NUM_0,
                                          .sda_io_num = BOARD_SENSOR_SDA,
                                          .scl_io_num = BOARD_SENSOR_SCL,
                                          .clk_source = I2C_CLK_SRC_DEFAULT,
                                          .glitch_ignore_cnt = 7,
                                          .flags.enable_internal_pullup = true};
    const i2c_device_config_t device = {.device_address = ADDRESS, .scl_speed_hz = 400000};
    /* This is called again until the sensor answers, and a bus can be made only once. */
    return (bus || i2c_new_master_bus(&pins, &bus) == ESP_OK) &&
           (sensor || i2c_master_bus_add_device(bus, &device, &sensor) == ESP_OK) && configure();
}

bool mpu6050_read(void *ctx, int16_t *xyz)
{
    uint8_t bytes[6];
    if (!get(ACCEL_XOUT, bytes, sizeof bytes)) {
        return false;
    }
    for (int i = 0; i < 3; ++i) {
        xyz[i] = (int16_t)(bytes[2 * i] << 8 | bytes[2 * i + 1]);
    }
    if (xyz[0] == 0 && xyz[1] == 0 && xyz[2] == 0) { /* a sensor that has lost its power for a moment is asleep */
        (void)configure();
        return false;
    }
    return true;
}
