/* The starter's current clamp at a mock of the ADS1115, for test_meter.py. It prints the readings of three currents. */
#include <assert.h>
#include <math.h>
#include <stdio.h>

#include "clamp.h"
#include "driver/i2c_master.h"
#include "esp_timer.h"

#define AFTER_RESET 0x8583u

static bool is_connected;
static unsigned config = AFTER_RESET;
static int64_t now_us;
static double amps;

int64_t esp_timer_get_time(void)
{
    return now_us;
}

esp_err_t i2c_new_master_bus(const i2c_master_bus_config_t *pins, i2c_master_bus_handle_t *bus)
{
    assert(!*bus);
    *bus = (void *)&config;
    return ESP_OK;
}

esp_err_t i2c_master_bus_add_device(i2c_master_bus_handle_t bus, const i2c_device_config_t *settings,
                                    i2c_master_dev_handle_t *device)
{
    *device = (void *)&config;
    return ESP_OK;
}

esp_err_t i2c_master_transmit(i2c_master_dev_handle_t device, const uint8_t *data, size_t len, int timeout_ms)
{
    assert(len == 3 && data[0] == 1);
    config = (unsigned)data[1] << 8 | data[2];
    return is_connected ? ESP_OK : ESP_ERR_TIMEOUT;
}

esp_err_t i2c_master_transmit_receive(i2c_master_dev_handle_t device, const uint8_t *out, size_t out_len, uint8_t *in,
                                      size_t in_len, int timeout_ms)
{
    static const double ranges[] = {6.144, 4.096, 2.048, 1.024, 0.512, 0.256, 0.256, 0.256};
    static const int64_t rates[] = {8, 16, 32, 64, 128, 250, 475, 860};
    const int64_t rate = rates[config >> 5 & 7];
    now_us += 170;
    const double converted_s = (double)(now_us * rate / 1000000) / (double)rate;
    const double volts = 0.002 + amps / 30 * sqrt(2) * sin(2 * 3.14159265 * 50 * converted_s);
    const bool converts = !(config & 0x7100); /* continuously, A0 against A1 */
    const unsigned value = *out ? config : converts * (unsigned)lround(volts / ranges[config >> 9 & 7] * 32768);
    in[0] = (uint8_t)(value >> 8);
    in[1] = (uint8_t)value;
    return ESP_OK;
}

int main(void)
{
    static const double currents[] = {0, 0.2, 10};
    int16_t watts;
    const bool opens_without = clamp_open(NULL);
    is_connected = true;
    if (opens_without || !clamp_open(NULL)) {
        return 1;
    }
    for (int i = 0; i < 3; ++i) {
        amps = currents[i];
        config = AFTER_RESET;
        if (clamp_read(NULL, &watts) || !clamp_read(NULL, &watts)) {
            return 1;
        }
        printf("%d\n", watts);
    }
    return 0;
}
