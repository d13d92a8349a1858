// An MPU-6050 on the I2C bus. It measures the six channels that Board.play was given, in g and degrees per second.
// Source: InvenSense's register map RM-MPU-6000A.
#include <Wire.h>
#include <math.h>
#include <string.h>

#include <algorithm>

#include "parts.h"

constexpr uint8_t ADDRESS = 0x68;
constexpr uint8_t GYRO_CONFIG = 0x1B, ACCEL_CONFIG = 0x1C, ACCEL_XOUT = 0x3B, GYRO_XOUT = 0x43, PWR_MGMT_1 = 0x6B;
constexpr uint8_t SLEEP_BIT = 0x40;
constexpr int64_t BYTE_US = 90; // at 100 kHz

TwoWire Wire;

static uint8_t registers[256];
static uint8_t next_register;
static bool is_awake;
static bool is_addressed;
static std::string sent;

static void measure(const float *axes, uint8_t first_register, float counts_per_unit, uint8_t config_register)
{
    const int range = registers[config_register] >> 3 & 3;
    for (int axis = 0; axis < 3; ++axis) {
        const long count = std::clamp(lrintf(axes[axis] * counts_per_unit / (1 << range)), -32768l, 32767l);
        registers[first_register + 2 * axis] = static_cast<uint8_t>(count >> 8);
        registers[first_register + 2 * axis + 1] = static_cast<uint8_t>(count);
    }
}

void TwoWire::beginTransmission(uint8_t address)
{
    if (chip->mpu_lost_power) {
        memset(registers, 0, sizeof registers);
        is_awake = false;
        chip->mpu_lost_power = false;
    }
    is_addressed = address == ADDRESS && chip->mpu_rate_hz;
    sent.clear();
}

size_t TwoWire::write(uint8_t byte)
{
    return write(&byte, 1);
}

size_t TwoWire::write(const uint8_t *bytes, size_t len)
{
    sent.append(reinterpret_cast<const char *>(bytes), len);
    return len;
}

uint8_t TwoWire::endTransmission(bool)
{
    if (!is_addressed) {
        return 2; // The address is not acknowledged.
    }
    next_register = sent[0];
    for (const char value : sent.substr(1)) {
        is_awake = next_register == PWR_MGMT_1 ? !(value & SLEEP_BIT) : is_awake;
        registers[next_register++] = value;
    }
    return 0;
}

size_t TwoWire::requestFrom(uint8_t address, size_t len)
{
    float reading[6];
    if (address != ADDRESS || !chip->mpu_rate_hz) {
        return 0;
    }
    if (is_awake && stub_read_signal(reading, 6, chip->mpu_rate_hz)) {
        measure(reading, ACCEL_XOUT, 16384, ACCEL_CONFIG);
        measure(reading + 3, GYRO_XOUT, 131, GYRO_CONFIG);
    }
    tasks::await(chip->now_us + BYTE_US * (len + 3));
    return len;
}

size_t TwoWire::readBytes(uint8_t *bytes, size_t len)
{
    memcpy(bytes, registers + next_register, len);
    return len;
}
