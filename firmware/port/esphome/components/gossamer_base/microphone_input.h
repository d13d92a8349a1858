#pragma once

#include "esphome/core/defines.h"

#ifdef USE_MICROPHONE

#include <array>
#include <span>

#include "esphome/components/microphone/microphone_source.h"
#include "input.h"

namespace esphome::gossamer_base
{

// Sound at 8 kHz, from a microphone that runs at that rate or, with `halves`, at twice that rate.
class MicrophoneInput : public Input
{
  public:
    MicrophoneInput(microphone::MicrophoneSource *source, bool halves) : source_(source), halves_(halves)
    {
    }

    void setup() override;

  private:
    static constexpr size_t TAPS = 23;

    void apply_enabled() override;
    void take(std::span<const uint8_t> bytes);
    int16_t low_pass() const;

    microphone::MicrophoneSource *source_;
    bool halves_;
    std::array<int16_t, TAPS> last_{}; // samples, the oldest first
    bool is_odd_{false};
    bool is_set_up_{false};
};

} // namespace esphome::gossamer_base

#endif
