/* The accelerometer of an MPU-6050 or MPU-6500, read through its FIFO, on any I2C driver. Two starters and ESPHome share
   it. By default it runs at 1 kHz, and its range is 16 g, because the sensor's noise is coarser than a count even then. */
#ifndef GS_MPU6050_H
#define GS_MPU6050_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GS_MPU6050_ADDRESS 0x68 /* with AD0 at ground or open */
#define GS_MPU6050_COUNTS_PER_G 2048
#define GS_MPU6050_READING_BYTES 6u
#define GS_MPU6050_BLOCK 20u /* The most readings of one transfer. Some I2C drivers take only 128 bytes. */

/* Results of gs_mpu6050_read. Readings are missing after either, and the next call recovers if it can. */
enum { GS_MPU6050_SILENT = -1, GS_MPU6050_OVERFLOW = -2 };

enum {
    GS_MPU6050_SMPLRT_DIV = 0x19,
    GS_MPU6050_CONFIG = 0x1a,
    GS_MPU6050_ACCEL_CONFIG = 0x1c,
    GS_MPU6050_ACCEL_CONFIG2 = 0x1d,
    GS_MPU6050_FIFO_EN = 0x23,
    GS_MPU6050_INT_ENABLE = 0x38,
    GS_MPU6050_INT_STATUS = 0x3a,
    GS_MPU6050_USER_CTRL = 0x6a,
    GS_MPU6050_PWR_MGMT_1 = 0x6b,
    GS_MPU6050_FIFO_COUNT = 0x72,
    GS_MPU6050_FIFO_R_W = 0x74,
    GS_MPU6050_WHO_AM_I = 0x75
};

enum {
    GS_MPU6050_AWAKE_ON_PLL = 0x01,
    GS_MPU6050_RANGE_16_G = 0x18,
    GS_MPU6050_ACCEL_TO_FIFO = 0x08,
    GS_MPU6050_FIFO_OVERFLOWED = 0x10,
    GS_MPU6050_FIFO_RESET = 0x04,
    GS_MPU6050_FIFO_RUNS = 0x40,
    GS_MPU6050_IDENTITY = 0x68
};

typedef struct {
    void *ctx; /* It is passed to the two functions, which return whether the sensor answered. */
    bool (*put)(void *ctx, uint8_t reg, uint8_t value);
    bool (*get)(void *ctx, uint8_t reg, uint8_t *bytes, size_t len);
    bool is_open;      /* It starts as false. */
    uint8_t period_ms; /* The time between two readings, up to 32. With 0, it is 1. */
    bool is_2_g;       /* The range is 2 g, and 1 g is 16384 counts. */
} gs_mpu6050_t;

/* Set the sensor up with its widest filter, and empty its FIFO. Returns whether it answered. */
static inline bool gs_mpu6050_open(gs_mpu6050_t *sensor)
{
    uint8_t kind = 0;
    uint8_t status = 0;
    bool is_fine = sensor->get(sensor->ctx, GS_MPU6050_WHO_AM_I, &kind, 1);
    /* An MPU-6050 divides 8 kHz while its filter is widest. Many modules with that name have an MPU-6500, which divides
       only while the gyroscope's filter is on, and has another register for the accelerometer's. */
    const bool is_6050 = kind == GS_MPU6050_IDENTITY;
    const unsigned period_ms = sensor->period_ms ? sensor->period_ms : 1u;
    const uint8_t divider = (uint8_t)((is_6050 ? 8u : 1u) * period_ms - 1u);
    const uint8_t range = (uint8_t)(sensor->is_2_g ? 0 : GS_MPU6050_RANGE_16_G);
    const uint8_t settings[][2] = {
        {GS_MPU6050_PWR_MGMT_1, GS_MPU6050_AWAKE_ON_PLL},
        {GS_MPU6050_USER_CTRL, 0},
        {GS_MPU6050_CONFIG, (uint8_t)(is_6050 ? 0 : 1)},
        {GS_MPU6050_SMPLRT_DIV, divider},
        {GS_MPU6050_ACCEL_CONFIG, range},
        {GS_MPU6050_FIFO_EN, GS_MPU6050_ACCEL_TO_FIFO},
        {GS_MPU6050_INT_ENABLE, GS_MPU6050_FIFO_OVERFLOWED},
        {GS_MPU6050_USER_CTRL, GS_MPU6050_FIFO_RESET},
    };
    for (size_t i = 0; i < sizeof settings / sizeof *settings; ++i) {
        is_fine = is_fine && sensor->put(sensor->ctx, settings[i][0], settings[i][1]);
    }
    sensor->is_open = is_fine && (is_6050 || sensor->put(sensor->ctx, GS_MPU6050_ACCEL_CONFIG2, 0)) &&
                      sensor->get(sensor->ctx, GS_MPU6050_INT_STATUS, &status, 1) && /* Reading clears it. */
                      sensor->put(sensor->ctx, GS_MPU6050_USER_CTRL, GS_MPU6050_FIFO_RUNS);
    return sensor->is_open;
}

static inline int gs_mpu6050_drain(const gs_mpu6050_t *sensor, int16_t *xyz, size_t most)
{
    uint8_t bytes[GS_MPU6050_BLOCK * GS_MPU6050_READING_BYTES];
    uint8_t flags = 0;
    if (!sensor->get(sensor->ctx, GS_MPU6050_FIFO_COUNT, bytes, 2)) {
        return GS_MPU6050_SILENT;
    }
    size_t count = (size_t)(bytes[0] << 8 | bytes[1]) / GS_MPU6050_READING_BYTES;
    count = count < most ? count : most;
    count = count < GS_MPU6050_BLOCK ? count : GS_MPU6050_BLOCK;
    if (count == 0) { /* A sensor that has lost its power for a moment answers, but its FIFO is off. */
        const bool runs = sensor->get(sensor->ctx, GS_MPU6050_USER_CTRL, &flags, 1) && (flags & GS_MPU6050_FIFO_RUNS);
        return runs ? 0 : GS_MPU6050_SILENT;
    }
    /* An overflow drops single bytes, which mixes the axes up. It can happen until the last byte has been read. */
    if (!sensor->get(sensor->ctx, GS_MPU6050_FIFO_R_W, bytes, count * GS_MPU6050_READING_BYTES) ||
        !sensor->get(sensor->ctx, GS_MPU6050_INT_STATUS, &flags, 1)) {
        return GS_MPU6050_SILENT;
    }
    for (size_t i = 0; i < 3 * count; ++i) {
        xyz[i] = (int16_t)(bytes[2 * i] << 8 | bytes[2 * i + 1]);
    }
    return flags & GS_MPU6050_FIFO_OVERFLOWED ? (int)GS_MPU6050_OVERFLOW : (int)count;
}

/* Take up to `most` readings of x, y and z, oldest first. Returns their number, or a negative GS_MPU6050_... The FIFO
   holds 170 readings, or 85 in an MPU-6500. */
static inline int gs_mpu6050_read(gs_mpu6050_t *sensor, int16_t *xyz, size_t most)
{
    if (!sensor->is_open) {
        return gs_mpu6050_open(sensor) ? 0 : GS_MPU6050_SILENT;
    }
    const int count = gs_mpu6050_drain(sensor, xyz, most);
    sensor->is_open = count >= 0;
    return count;
}

#endif
