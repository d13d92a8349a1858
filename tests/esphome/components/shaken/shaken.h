#pragma once

#include <cmath>
#include <cstdlib>
#include <deque>

#include "esphome/components/i2c/i2c_bus.h"
#include "esphome/core/hal.h"

namespace esphome::shaken {

// The registers are those of InvenSense's register map. The sensor delivers three readings per millisecond, to save time.
class Shaken : public i2c::I2CBus {
  public:
    float amplitude{100}; // of a tone in the band from 24 to 30 Hz

    i2c::ErrorCode write_readv(uint8_t address, const uint8_t *written, size_t write_count, uint8_t *read,
                               size_t read_count) override
    {
        measure();
        const uint8_t reg = written[0];
        if (write_count == 2) {
            registers_[reg] = written[1];
        }
        if (registers_[106] & 0x04) {
            fifo_.clear();
        }
        registers_[114] = fifo_.size() >> 8;
        registers_[115] = fifo_.size();
        registers_[117] = 0x68;
        for (size_t i = 0; i < read_count; ++i) {
            read[i] = reg == 116 ? fifo_.front() : registers_[reg + i];
            if (reg == 116) {
                fifo_.pop_front();
            }
        }
        registers_[58] = reg == 58 ? 0 : registers_[58];
        return address == 0x68 ? i2c::ERROR_OK : i2c::ERROR_NOT_ACKNOWLEDGED;
    }

  private:
    void measure()
    {
        for (; readings_ < 3 * millis(); ++readings_) {
            const int tone = amplitude * std::sin(2 * M_PI * 15 / 512 * readings_);
            for (int axis = 0; axis < 3 && (registers_[106] & 0x40); ++axis) {
                const int value = tone + rand() % 41 - 20 + (axis == 2 ? 2048 : 0);
                fifo_.insert(fifo_.end(), {static_cast<uint8_t>(value >> 8), static_cast<uint8_t>(value)});
            }
            for (; fifo_.size() > 1024; fifo_.pop_front()) {
                registers_[58] |= 0x10;
            }
        }
    }

    uint8_t registers_[128]{};
    std::deque<uint8_t> fifo_;
    uint32_t readings_{0};
};

} // namespace esphome::shaken
