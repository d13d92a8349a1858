// What the examples use of arduino-esp32's header of this name, written anew. The bus has an MPU-6050.
#pragma once

#include <Arduino.h>

class TwoWire
{
  public:
    bool begin(int sda = SDA, int scl = SCL)
    {
        stub_use_pin(sda, "I2C's data");
        stub_use_pin(scl, "I2C's clock");
        return true;
    }
    void beginTransmission(uint8_t address);
    size_t write(uint8_t byte);
    size_t write(const uint8_t *bytes, size_t len);
    uint8_t endTransmission(bool stops = true);
    size_t requestFrom(uint8_t address, size_t len);
    size_t readBytes(uint8_t *bytes, size_t len);
};

extern TwoWire Wire;
