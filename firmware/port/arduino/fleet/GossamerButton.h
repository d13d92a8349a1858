// Notice lessons that come from a stuck or chattering button.
#pragma once

#include <Arduino.h>

#include <atomic>
#include <bitset>

#include "GossamerComplain.h"

class GossamerButton
{
  public:
    // Any task may call this for each window of the signal.
    void see_window()
    {
        ++windows_;
    }

    // Return whether a lesson of an event belongs to a press that has already taught its class, and then say so. A press
    // lasts until the calls pause, or until they name a part of the signal that the previous one did not. One that
    // has gone on for seconds is a fault, which may falter, so only a longer pause ends it.
    bool repeats(uint8_t label, uint32_t last_ms)
    {
        const uint32_t pause_ms = millis() - pressed_ms_;
        const bool is_faulty = taught_.any() && pressed_ms_ - began_ms_ >= FAULT_MS;
        const bool has_paused = is_faulty ? pause_ms >= FAULT_MS : pause_ms >= last_ms || pause_ms >= PRESS_PAUSE_MS;
        if (windows_.exchange(0) >= WINDOWS_HELD || has_paused) {
            taught_.reset();
        }
        pressed_ms_ = millis();
        if (taught_[label]) {
            COMPLAIN("teachLast() was called again without a pause, so only its first lesson is kept; call it once "
                     "per press. If nobody pressed, undo() the lessons, and check that the button has "
                     "pinMode(pin, INPUT_PULLUP) and a pin that I2C does not use");
        }
        return taught_[label];
    }

    // Note that an event was stored. The time that this took is no pause.
    void note_event(uint8_t label)
    {
        pressed_ms_ = millis();
        began_ms_ = taught_.any() ? began_ms_ : pressed_ms_;
        taught_[label] = true;
    }

    // Note any stored lesson by its class or value. A long series of one is only reported, since a table or a lasting state
    // can give one too.
    void note_lesson(float taught)
    {
        const uint32_t now_ms = millis();
        if (series_.lessons == 0 || taught != series_.taught || now_ms - series_.last_ms >= SERIES_PAUSE_MS) {
            series_ = {taught, now_ms, now_ms, 0};
        }
        series_.last_ms = now_ms;
        if (++series_.lessons >= SERIES_LESSONS && now_ms - series_.first_ms >= SERIES_MS) {
            gs_sketch_say("%u lessons in a row have taught the same, without a pause; if nobody is teaching, check "
                          "that the button is not stuck and has pinMode(pin, INPUT_PULLUP), and call forget()",
                          static_cast<unsigned>(series_.lessons));
            series_.first_ms = now_ms;
        }
    }

    // After an undo, the same lesson may be given again at once.
    void release()
    {
        taught_.reset();
    }

  private:
    static constexpr uint32_t PRESS_PAUSE_MS = 1000;
    static constexpr uint32_t FAULT_MS = 4000;
    static constexpr uint32_t WINDOWS_HELD = 32; // A sketch that feeds a recording can replace them all in no time.
    static constexpr uint32_t SERIES_PAUSE_MS = 5000;
    static constexpr uint32_t SERIES_MS = 60000;
    static constexpr uint32_t SERIES_LESSONS = 20;

    struct Series {
        float taught;
        uint32_t first_ms; // or of the last report
        uint32_t last_ms;
        uint32_t lessons;
    };

    std::bitset<UINT8_MAX + 1> taught_; // the classes of the current press
    std::atomic<uint32_t> windows_{0};  // since the last call
    uint32_t began_ms_ = 0;
    uint32_t pressed_ms_ = 0;
    Series series_ = {};
};
