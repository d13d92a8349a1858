#include "microphone_input.h"

#ifdef USE_MICROPHONE

#include <algorithm>

namespace esphome::gossamer_base
{

static constexpr uint32_t WATCH_MS = 5000;

void MicrophoneInput::setup()
{
    source_->add_data_callback([this](const auto &sound) {
        if constexpr (requires { sound.size(); }) {
            take(sound);
        } else {
            take(sound.data); // From 2026.11 on, ESPHome passes an AudioCapture instead of a vector.
        }
    });
    is_set_up_ = true;
    apply_enabled();
    set_interval(WATCH_MS, [this] {
        if (!source_->is_running()) {
            deliver_gap();
        }
    });
}

// ESPHome counts a microphone's listeners, and frees its I2S bus shortly after the last one has stopped.
void MicrophoneInput::apply_enabled()
{
    if (!is_set_up_) {
        return; // An automation under on_boot can run before the microphone is set up.
    }
    if (is_enabled()) {
        source_->start();
    } else {
        source_->stop();
    }
}

// In the microphone's task.
void MicrophoneInput::take(std::span<const uint8_t> bytes)
{
    std::vector<int16_t> samples;
    samples.reserve(bytes.size() / (halves_ ? 4 : 2) + 1);
    for (size_t at = 0; at + 1 < bytes.size(); at += 2) {
        const auto sample = static_cast<int16_t>(bytes[at] | bytes[at + 1] << 8);
        if (!halves_) {
            samples.push_back(sample);
            continue;
        }
        std::shift_left(last_.begin(), last_.end(), 1);
        last_.back() = sample;
        is_odd_ = !is_odd_;
        if (!is_odd_) {
            samples.push_back(low_pass());
        }
    }
    const size_t size = sizeof(int16_t) * samples.size();
    deliver([samples = std::move(samples)](Sink &sink) { sink.on_sound(samples.data(), samples.size()); }, size);
}

// A half-band filter in Q15: sinc times a Hamming window. It is flat to 3 kHz, and takes 33 dB off from 5 kHz on.
int16_t MicrophoneInput::low_pass() const
{
    static constexpr int32_t MIDDLE = 16418,
                             SIDES[] = {10259, -2931, 1266, -521, 178, -76}; // at odd distances from the middle
    int32_t sum = MIDDLE * last_[TAPS / 2] + (1 << 14);
    for (size_t i = 0; i < std::size(SIDES); ++i) {
        sum += SIDES[i] * (last_[TAPS / 2 - 2 * i - 1] + last_[TAPS / 2 + 2 * i + 1]);
    }
    return static_cast<int16_t>(std::clamp<int32_t>(sum >> 15, INT16_MIN, INT16_MAX));
}

} // namespace esphome::gossamer_base

#endif
