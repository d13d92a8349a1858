// The newest ESPHome's microphone calls esp-audio-libs, which only a build for the chip downloads. This stands in for
// it on the platform `host`, whose microphone gives one channel of 16 bits without gain.
#pragma once

#include <cassert>
#include <cstring>

#include "gain.h"

namespace esp_audio_libs::pcm_convert {

inline void copy_frames_with_gain(const uint8_t *from, uint8_t *to, int from_bytes, int from_channels, int to_bytes,
                                  const uint8_t *, int to_channels, gain::LinearGain gain, uint32_t frames)
{
    assert(from_bytes == 2 && to_bytes == 2 && from_channels == 1 && to_channels == 1);
    assert(gain.mantissa_q31 == 1 << 30 && gain.exponent == 1);
    std::memcpy(to, from, 2 * frames);
}

} // namespace esp_audio_libs::pcm_convert
