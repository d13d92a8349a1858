#include "input.h"

#include <utility>

#include "esphome/core/log.h"

namespace esphome::gossamer_base
{

static const char *const TAG = "gossamer";

void Input::set_enabled(bool enabled)
{
    if (enabled != is_enabled()) {
        period_ = period_ + 1;
        apply_enabled();
    }
}

void Input::deliver(std::function<void(Sink &)> call, size_t bytes)
{
    Jobs *jobs = jobs_;
    const uint32_t period = period_;
    if (!jobs || period % 2 != 0) {
        return;
    }
    const bool follows_gap = has_dropped_;
    auto job = [this, period, follows_gap, call = std::move(call)] {
        if (period != period_) {
            return;
        }
        if (std::exchange(delivered_period_, period) != period) {
            sink_->on_resume(period);
        } else if (follows_gap) {
            sink_->on_gap();
        }
        call(*sink_);
    };
    has_dropped_ = !jobs->add(std::move(job), bytes);
    if (has_dropped_ && !follows_gap) {
        ESP_LOGW(TAG, "Input comes faster than it is processed, so some is skipped; if this repeats, use a smaller "
                      "model or a longer update_interval");
    }
}

void Input::deliver_gap()
{
    deliver([](Sink &sink) { sink.on_gap(); });
}

} // namespace esphome::gossamer_base
