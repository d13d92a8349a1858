// What the example for sound uses of arduino-esp32's header of this name, written anew. The microphone is silent.
#pragma once

#include <Arduino.h>
#include <string.h>

enum i2s_mode_t { I2S_MODE_PDM_RX };
enum i2s_data_bit_width_t { I2S_DATA_BIT_WIDTH_16BIT };
enum i2s_slot_mode_t { I2S_SLOT_MODE_MONO };

struct I2SClass {
    void setPinsPdmRx(int8_t clock, int8_t data)
    {
        stub_use_pin(clock, "the microphone's clock");
        stub_use_pin(data, "the microphone's data");
    }
    bool begin(i2s_mode_t, uint32_t, i2s_data_bit_width_t, i2s_slot_mode_t)
    {
        return true;
    }
    size_t readBytes(char *buffer, size_t size)
    {
        delay(size / 16); // as at 8000 samples a second
        memset(buffer, 0, size);
        return size;
    }
};
