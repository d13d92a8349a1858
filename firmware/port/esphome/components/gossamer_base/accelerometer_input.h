#pragma once

#include "esphome/core/defines.h"

#ifdef USE_GOSSAMER_ACCELEROMETER

#include "esphome/components/i2c/i2c.h"
#include "gs_mpu6050.h"
#include "input.h"

namespace esphome::gossamer_base
{

// An MPU-6050 or MPU-6500 at 1 kHz. Its FIFO bridges the time between two turns of ESPHome's loop.
class AccelerometerInput : public Input, public i2c::I2CDevice
{
  public:
    void setup() override;
    void loop() override;

  private:
    void report_loss(int reason);

    gs_mpu6050_t sensor_{};
    uint32_t read_ms_{0};
    uint32_t overflows_{0};
    bool is_silent_{false};
};

} // namespace esphome::gossamer_base

#endif
