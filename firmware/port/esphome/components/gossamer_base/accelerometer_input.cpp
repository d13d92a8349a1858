#include "accelerometer_input.h"

#ifdef USE_GOSSAMER_ACCELEROMETER

#include <cinttypes>
#include <utility>

#include "esphome/core/hal.h"
#include "esphome/core/log.h"

namespace esphome::gossamer_base
{

static const char *const TAG = "gossamer";
static constexpr size_t AXES = 3;
static constexpr size_t BLOCKS_PER_LOOP = 9; // They empty a full FIFO.
static constexpr uint32_t SILENT_MS = 1000;  // It is also the time between two attempts to set the sensor up.

void AccelerometerInput::setup()
{
    sensor_.ctx = this;
    sensor_.put = [](void *ctx, uint8_t reg, uint8_t value) {
        return static_cast<AccelerometerInput *>(ctx)->write_byte(reg, value);
    };
    sensor_.get = [](void *ctx, uint8_t reg, uint8_t *bytes, size_t len) {
        return static_cast<AccelerometerInput *>(ctx)->read_bytes(reg, bytes, len);
    };
    read_ms_ = millis();
}

void AccelerometerInput::loop()
{
    if (is_silent_ && !sensor_.is_open && millis() - read_ms_ < SILENT_MS) {
        return;
    }
    std::vector<int16_t> readings;
    int count = GS_MPU6050_BLOCK;
    for (size_t block = 0; block < BLOCKS_PER_LOOP && count == GS_MPU6050_BLOCK; ++block) {
        int16_t xyz[AXES * GS_MPU6050_BLOCK];
        count = gs_mpu6050_read(&sensor_, xyz, GS_MPU6050_BLOCK);
        readings.insert(readings.end(), xyz, xyz + (count > 0 ? AXES * count : 0));
    }
    if (count < 0) {
        report_loss(count);
    } else if (!readings.empty()) {
        read_ms_ = millis();
        if (std::exchange(is_silent_, false)) {
            ESP_LOGI(TAG, "The accelerometer works again");
            status_clear_warning();
        }
        const size_t bytes = sizeof(int16_t) * readings.size();
        deliver([all = std::move(readings)](Sink &sink) { sink.on_readings(all.data(), all.size() / AXES); }, bytes);
    } else if (millis() - read_ms_ > 2 * SILENT_MS) {
        sensor_.is_open = false;
        report_loss(GS_MPU6050_SILENT);
    }
}

void AccelerometerInput::report_loss(int reason)
{
    read_ms_ = millis();
    deliver_gap();
    if (reason == GS_MPU6050_OVERFLOW) {
        ++overflows_;
        if ((overflows_ & (overflows_ - 1)) == 0) { // Only every power of two is logged.
            ESP_LOGW(TAG,
                     "The accelerometer's FIFO has overflowed (%" PRIu32 " so far), so a window is skipped; "
                     "if this is frequent, remove components that hold up the loop",
                     overflows_);
        }
    } else if (!std::exchange(is_silent_, true)) {
        ESP_LOGW(TAG, "The accelerometer gives no readings; check its wiring, power and address");
        status_set_warning(LOG_STR("the accelerometer gives no readings"));
    }
}

} // namespace esphome::gossamer_base

#endif
