// Messages that loop() may cause over and over.
#pragma once

#include <Arduino.h>

#include "gs_sketch.h"

class GossamerPace
{
  public:
    bool is_due()
    {
        const uint32_t now_ms = millis();
        if (has_spoken_ && now_ms - spoken_ms_ < AGAIN_MS) {
            return false;
        }
        has_spoken_ = true;
        spoken_ms_ = now_ms;
        return true;
    }

  private:
    static constexpr uint32_t AGAIN_MS = 5000;
    bool has_spoken_ = false;
    uint32_t spoken_ms_ = 0;
};

// Print a line at most every few seconds from each place.
#define COMPLAIN(...) \
    do { \
        static GossamerPace pace; \
        if (pace.is_due()) { \
            gs_sketch_say(__VA_ARGS__); \
        } \
    } while (false)
