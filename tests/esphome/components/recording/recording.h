#pragma once

#include <deque>
#include <fstream>

#include "esphome/components/microphone/microphone.h"
#include "esphome/core/component.h"
#include "esphome/core/hal.h"

namespace esphome::recording {

// Plays files of 16-bit samples, and faint noise between them. Like an I2S microphone, it runs until each
// start has had its stop.
class Recording : public microphone::Microphone, public Component {
  public:
    explicit Recording(uint32_t rate_hz)
    {
        audio_stream_info_ = audio::AudioStreamInfo(16, 1, rate_hz);
    }

    void start() override
    {
        ++listeners_;
        state_ = microphone::STATE_RUNNING;
        played_ms_ = millis();
    }

    void stop() override
    {
        if (--listeners_ == 0) {
            state_ = microphone::STATE_STOPPED;
        }
    }

    void play(const std::string &path)
    {
        std::ifstream file(path, std::ios::binary);
        for (int16_t sample; file.read(reinterpret_cast<char *>(&sample), sizeof sample);) {
            waiting_.push_back(sample);
        }
    }

    void loop() override
    {
        for (; is_running() && millis() - played_ms_ >= 16; played_ms_ += 16) {
            std::vector<uint8_t> bytes;
            for (uint32_t i = 0; i < audio_stream_info_.ms_to_frames(16); ++i) {
                const int16_t sample = waiting_.empty() ? rand() % 33 - 16 : waiting_.front();
                if (!waiting_.empty()) {
                    waiting_.pop_front();
                }
                bytes.insert(bytes.end(), {static_cast<uint8_t>(sample), static_cast<uint8_t>(sample >> 8)});
            }
            data_callbacks_.call(bytes);
        }
    }

  private:
    std::deque<int16_t> waiting_;
    uint32_t played_ms_{0};
    int listeners_{0};
};

} // namespace esphome::recording
