/* InvenSense's MPU-6050 and MPU-6500, with the names and decimal numbers of their register maps.

   The trace has the acceleration, and optionally the rotation. The auxiliary bus, the motion processor, the cycle mode and
   the interrupt pin are not modelled. */
#include "gs_models.h"

enum {
    MPU_SMPLRT_DIV = 25,
    MPU_CONFIG = 26,
    MPU_GYRO_CONFIG = 27,
    MPU_ACCEL_CONFIG = 28,
    MPU_ACCEL_CONFIG_2 = 29,
    MPU_FIFO_EN = 35,
    MPU_INT_ENABLE = 56,
    MPU_INT_STATUS = 58,
    MPU_ACCEL_XOUT_H = 59,
    MPU_GYRO_XOUT_H = 67,
    MPU_GYRO_ZOUT_L = 72,
    MPU_USER_CTRL = 106,
    MPU_PWR_MGMT_1 = 107,
    MPU_PWR_MGMT_2 = 108,
    MPU_FIFO_COUNT_H = 114,
    MPU_FIFO_COUNT_L = 115,
    MPU_FIFO_R_W = 116,
    MPU_WHO_AM_I = 117,
    MPU_REGISTERS = 128
};

enum { MPU_DATA_RDY = 0x01, MPU_FIFO_OFLOW = 0x10 };                           /* in INT_ENABLE and INT_STATUS */
enum { MPU_FIFO_RESET = 0x04, MPU_RESET_BITS = 0x07, MPU_FIFO_ENABLE = 0x40 }; /* in USER_CTRL */
enum { MPU_SLEEP = 0x40, MPU_DEVICE_RESET = 0x80 };                            /* in PWR_MGMT_1 */
enum { MPU_STBY_XA = 0x20 }; /* in PWR_MGMT_2, where the other axes have the lower bits */

#define MPU_AXES 6u
#define MPU_FIFO_BYTES 1024u

static struct {
    uint8_t registers[MPU_REGISTERS];
    uint8_t pointer;
    uint64_t sampled_us; /* All samples before this time have been taken. */
    uint64_t due_us;     /* The next one is taken at this time, unless the period changes. */
    uint32_t period_us;
    uint8_t fifo[MPU_FIFO_BYTES];
    uint32_t oldest;
    uint32_t waiting;
} mpu;

static bool is_mpu6500(void)
{
    return gs_device.kind == GS_DEVICE_MPU6500;
}

static void mpu_reset(void)
{
    memset(&mpu, 0, sizeof mpu);
    mpu.registers[MPU_PWR_MGMT_1] = is_mpu6500() ? 1 : MPU_SLEEP;
    mpu.registers[MPU_WHO_AM_I] = is_mpu6500() ? 0x70 : 0x68;
}

/* Without its filter the gyroscope runs at 8 kHz, which an MPU-6500 does not divide. */
static uint32_t mpu_period_us(void)
{
    const uint32_t filter = mpu.registers[MPU_CONFIG] & 7u;
    const uint32_t divider = 1u + mpu.registers[MPU_SMPLRT_DIV];
    if (filter != 0 && filter != 7) {
        return 1000 * divider;
    }
    return is_mpu6500() ? 125 : 125 * divider;
}

static uint32_t mpu_range(uint32_t config_register)
{
    return mpu.registers[config_register] >> 3 & 3u;
}

static uint32_t mpu_bandwidth_hz(void)
{
    static const uint16_t hertz[2][8] = {{260, 184, 94, 44, 21, 10, 5, 260}, {460, 184, 92, 41, 20, 10, 5, 460}};
    return hertz[is_mpu6500()][mpu.registers[is_mpu6500() ? MPU_ACCEL_CONFIG_2 : MPU_CONFIG] & 7u];
}

/* The low-pass filter is a moving average, which is 3 dB down at 0.443 / its length. A recording has already passed a
   filter that suits its rate, so only one that spans at least two readings is applied. */
static uint32_t mpu_averaged_readings(void)
{
    const uint32_t count = 443 * gs_device.rate_hz / (1000 * mpu_bandwidth_hz());
    return count > 0 ? count : 1;
}

/* This equals gs_divide(value, count << bits), but avoids the slow division where there is nothing to average. */
static int64_t mpu_scale_down(int64_t value, uint32_t count, uint32_t bits)
{
    if (count > 1) {
        return gs_divide(value, (int64_t)count << bits);
    }
    const int64_t size = ((value < 0 ? -value : value) + (INT64_C(1) << bits) / 2) >> bits;
    return value < 0 ? -size : size;
}

static bool mpu_measure(uint64_t us)
{
    const uint32_t count = mpu_averaged_readings();
    int32_t sums[MPU_AXES] = {0};
    for (uint32_t back = count; back-- > 0;) {
        const uint64_t back_us = back > 0 ? back * (GS_SECOND_US / gs_device.rate_hz) : 0;
        int16_t values[MPU_AXES] = {0};
        if (!gs_scene_read(us > back_us ? us - back_us : 0, values)) {
            return false;
        }
        for (uint32_t axis = 0; axis < MPU_AXES; ++axis) {
            sums[axis] += values[axis];
        }
    }
    for (uint32_t axis = 0; axis < gs_device.channels; ++axis) {
        const bool is_gyro = axis >= 3;
        const uint32_t bits = 16 + mpu_range(is_gyro ? MPU_GYRO_CONFIG : MPU_ACCEL_CONFIG);
        const int64_t counts =
            mpu_scale_down(sums[axis] * (is_gyro ? gs_device.gyro_scale : gs_device.scale), count, bits);
        const bool stands_by = mpu.registers[MPU_PWR_MGMT_2] & MPU_STBY_XA >> axis;
        const uint16_t word = stands_by ? 0 : (uint16_t)gs_clamp(counts, INT16_MIN, INT16_MAX);
        uint8_t *const high = &mpu.registers[(is_gyro ? MPU_GYRO_XOUT_H : MPU_ACCEL_XOUT_H) + 2 * (axis % 3)];
        high[0] = (uint8_t)(word >> 8);
        high[1] = (uint8_t)word;
    }
    return true;
}

/* A full FIFO loses its oldest byte, so later reads no longer begin with a sample's first byte. */
static void mpu_fill_fifo(void)
{
    static const uint8_t enable_bit_by_word[] = {0x08, 0x08, 0x08, 0x80, 0x40, 0x20, 0x10};
    for (uint32_t i = 0; i < 2 * sizeof enable_bit_by_word; ++i) {
        if (!(mpu.registers[MPU_FIFO_EN] & enable_bit_by_word[i / 2])) {
            continue;
        }
        if (mpu.waiting == (is_mpu6500() ? MPU_FIFO_BYTES / 2 : MPU_FIFO_BYTES)) {
            ++mpu.oldest;
            --mpu.waiting;
            mpu.registers[MPU_INT_STATUS] |= mpu.registers[MPU_INT_ENABLE] & MPU_FIFO_OFLOW;
            gs_note_trouble("the sensor's FIFO has overflowed", 0, 0);
        }
        mpu.fifo[(mpu.oldest + mpu.waiting++) % MPU_FIFO_BYTES] = mpu.registers[MPU_ACCEL_XOUT_H + i];
    }
}

static bool mpu_fifo_runs(void)
{
    return (mpu.registers[MPU_USER_CTRL] & MPU_FIFO_ENABLE) && mpu.registers[MPU_FIFO_EN];
}

/* Take the samples since the last access, as far as they can still be seen. */
static void mpu_catch_up(void)
{
    const uint32_t period_us = mpu_period_us();
    if (period_us == mpu.period_us && gs_port_now_us() + 1 >= mpu.sampled_us && gs_port_now_us() < mpu.due_us) {
        mpu.sampled_us = gs_port_now_us() + 1;
        return;
    }
    const uint64_t end = gs_port_now_us() / period_us + 1;
    const uint64_t missed = end - (mpu.sampled_us + period_us - 1) / period_us;
    const uint64_t visible = mpu_fifo_runs() ? MPU_FIFO_BYTES : 1;
    mpu.sampled_us = gs_port_now_us() + 1;
    mpu.period_us = period_us;
    mpu.due_us = end * period_us;
    if (mpu.registers[MPU_PWR_MGMT_1] & MPU_SLEEP) {
        return;
    }
    for (uint64_t sample = end - (missed < visible ? missed : visible); sample < end; ++sample) {
        mpu.registers[MPU_INT_STATUS] |= MPU_DATA_RDY;
        if (mpu_measure(sample * period_us) && mpu_fifo_runs()) {
            mpu_fill_fifo();
        }
    }
}

static uint8_t mpu_next_register(void)
{
    return (mpu.pointer == MPU_FIFO_R_W ? mpu.pointer : mpu.pointer++) % MPU_REGISTERS;
}

static void mpu_write(const uint8_t *bytes, size_t len)
{
    mpu_catch_up();
    mpu.pointer = bytes[0];
    for (size_t i = 1; i < len; ++i) {
        const uint8_t number = mpu_next_register();
        if (number == MPU_PWR_MGMT_1 && (bytes[i] & MPU_DEVICE_RESET)) {
            mpu_reset();
        } else if (number == MPU_USER_CTRL) {
            mpu.waiting = bytes[i] & MPU_FIFO_RESET ? 0 : mpu.waiting;
            mpu.registers[number] = (uint8_t)(bytes[i] & ~MPU_RESET_BITS);
        } else if (number < MPU_INT_STATUS || (number > MPU_GYRO_ZOUT_L && number < MPU_FIFO_COUNT_H)) {
            mpu.registers[number] = bytes[i];
        }
    }
}

static void mpu_explain_read(size_t len)
{
    const bool reads_fifo = mpu.pointer >= MPU_FIFO_COUNT_H && mpu.pointer <= MPU_FIFO_R_W;
    if (!reads_fifo && len == 1 && (mpu.pointer < MPU_ACCEL_XOUT_H || mpu.pointer > MPU_GYRO_ZOUT_L)) {
        return; /* This is a look at a setting or a flag. */
    }
    if (mpu.registers[MPU_PWR_MGMT_1] & MPU_SLEEP) {
        gs_note_trouble("the sensor is asleep, as after every power-up; clear SLEEP in PWR_MGMT_1 (0x6b)", 0, 0);
    } else if (reads_fifo && !mpu_fifo_runs()) {
        gs_note_trouble("the FIFO is off: USER_CTRL is {:#04x} and FIFO_EN is {:#04x}", mpu.registers[MPU_USER_CTRL],
                        mpu.registers[MPU_FIFO_EN]);
    }
    gs_note_setting("the range is {} g, with {} counts per g", 2 << mpu_range(MPU_ACCEL_CONFIG),
                    16384 >> mpu_range(MPU_ACCEL_CONFIG));
    gs_note_setting("the sample rate is {} Hz, behind a filter of {} Hz", (int32_t)(GS_SECOND_US / mpu_period_us()),
                    (int32_t)mpu_bandwidth_hz());
    if (reads_fifo) {
        gs_note_setting("FIFO_EN is {:#04x}", mpu.registers[MPU_FIFO_EN], 0);
    } else {
        gs_note_setting("the driver reads {} bytes from the register {:#04x}", (int32_t)len, mpu.pointer);
    }
}

static void mpu_read(uint8_t *restrict bytes, size_t len)
{
    mpu_catch_up();
    mpu_explain_read(len);
    mpu.registers[MPU_FIFO_COUNT_H] = (uint8_t)(mpu.waiting >> 8);
    mpu.registers[MPU_FIFO_COUNT_L] = (uint8_t)mpu.waiting;
    for (size_t i = 0; i < len; ++i) {
        const uint8_t number = mpu_next_register();
        if (number == MPU_FIFO_R_W && mpu.waiting > 0) {
            mpu.registers[number] = mpu.fifo[mpu.oldest++ % MPU_FIFO_BYTES];
            --mpu.waiting;
        } else if (number == MPU_FIFO_R_W) {
            gs_note_trouble("the driver reads an empty FIFO, which repeats its last byte", 0, 0);
        }
        bytes[i] = mpu.registers[number];
        if (number == MPU_INT_STATUS) {
            mpu.registers[number] = 0;
        }
    }
}

const gs_i2c_model_t gs_mpu6050_model = {400000, mpu_reset, mpu_write, mpu_read};
