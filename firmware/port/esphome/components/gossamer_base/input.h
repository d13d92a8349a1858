// What a fleet or a model senses. An input gathers data in ESPHome's tasks, and hands it over in the worker task.
#pragma once

#include <atomic>

#include "esphome/core/component.h"
#include "worker.h"

namespace esphome::gossamer_base
{

// All calls come in the task that runs the jobs, and pointers are valid until they return.
class Sink
{
  public:
    virtual void on_values(const float *values)
    {
    } // one per sensor
    virtual void on_sound(const int16_t *samples, size_t count)
    {
    } // at 8 kHz
    virtual void on_readings(const int16_t *xyz, size_t count)
    {
    } // of an accelerometer, at 1 kHz
    virtual void on_picture(const uint8_t *pixels)
    {
    } // rows from the top, grey or RGB
    virtual void on_gap() = 0; // something is missing before what comes next

    // What comes next is the first input since `Input::set_enabled(true)`.
    virtual void on_resume(uint32_t period)
    {
    }
};

class Input : public Component
{
  public:
    float get_setup_priority() const override
    {
        return setup_priority::LATE;
    }

    // Begin to deliver; in ESPHome's loop.
    void connect(Jobs *jobs, Sink *sink)
    {
        sink_ = sink;
        jobs_ = jobs;
    }

    // Stop or resume delivering; in ESPHome's loop. Stopping also drops the input that still waits for the sink.
    void set_enabled(bool enabled);

    bool is_enabled() const
    {
        return period_ % 2 == 0;
    }

    // Counts the stops and resumptions, so that results from before the last one can be recognized.
    uint32_t period() const
    {
        return period_;
    }

  protected:
    // Switch the source on or off to match is_enabled().
    virtual void apply_enabled()
    {
    }

    // Queue a call of the sink. A job that finds no room becomes a gap.
    void deliver(std::function<void(Sink &)> call, size_t bytes = 0);
    void deliver_gap();

  private:
    std::atomic<Jobs *> jobs_{nullptr};
    Sink *sink_{nullptr};
    std::atomic<bool> has_dropped_{false};
    std::atomic<uint32_t> period_{0};
    uint32_t delivered_period_{0}; // Only the worker task uses it.
};

} // namespace esphome::gossamer_base
