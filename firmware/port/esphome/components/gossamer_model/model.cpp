#include "model.h"

#include <algorithm>
#include <cinttypes>
#include <cmath>
#include <cstring>

#include "esphome/core/hal.h"
#include "esphome/core/log.h"

namespace esphome::gossamer_model
{

static const char *const TAG = "gossamer_model";
static constexpr uint32_t IDLE_MS = 1000;

// This rounds as TensorFlow Lite's QUANTIZE does.
void Encoding::store(int8_t *elements, size_t index, float value) const
{
    if (type == FLOAT32) {
        memcpy(elements + index * sizeof value, &value, sizeof value);
        return;
    }
    const Quantization &channel = channels[index / stride % channels.size()];
    const float steps = roundf(value / channel.scale) + static_cast<float>(channel.zero_point);
    if (type == INT8) {
        elements[index] = static_cast<int8_t>(std::clamp<float>(steps, INT8_MIN, INT8_MAX));
    } else {
        const auto element = static_cast<int16_t>(std::clamp<float>(steps, INT16_MIN, INT16_MAX));
        memcpy(elements + index * sizeof element, &element, sizeof element);
    }
}

float Encoding::load(const int8_t *elements, size_t index) const
{
    if (type == FLOAT32) {
        float value;
        memcpy(&value, elements + index * sizeof value, sizeof value);
        return value;
    }
    int16_t element = elements[index];
    if (type == INT16) {
        memcpy(&element, elements + index * sizeof element, sizeof element);
    }
    const Quantization &channel = channels[index / stride % channels.size()];
    return static_cast<float>(element - channel.zero_point) * channel.scale;
}

void Model::set_pixel_range(float black, float white)
{
    pixel_range_ = {black, white};
}

void Model::set_rows(uint32_t channels, uint32_t step)
{
    channels_ = channels;
    step_ = step;
}

void Model::add_class(const char *name)
{
    classes_.push_back(name);
}

void Model::add_output(uint32_t index, sensor::Sensor *sensor)
{
    outputs_.emplace_back(index, sensor);
}

void Model::dump_config()
{
    ESP_LOGCONFIG(TAG, "Gossamer model:\n  CRC-32: %08" PRIx32 "\n  Inputs: %" PRIu32 "\n  Outputs: %" PRIu32,
                  network_->crc, network_->inputs, network_->outputs);
}

void Model::setup()
{
    network_->reset();
    input_->connect(&to_worker_, this);
    const auto run = [this] {
        for (;;) {
            to_worker_.run(IDLE_MS);
            delay(1); // the idle task must run, even if the model never catches up with its input
        }
    };
    if (!gossamer_base::start_task("gossamer_model", run)) {
        mark_failed(LOG_STR("there is not enough free RAM for a task"));
    }
}

void Model::loop()
{
    to_loop_.run();
}

void Model::on_values(const float *values)
{
    window_.insert(window_.end(), values, values + channels_);
    if (window_.size() == network_->inputs) {
        int8_t *const input = network_->input();
        for (size_t i = 0; i < window_.size(); ++i) {
            in_.store(input, i, window_[i]);
        }
        window_.erase(window_.begin(), window_.begin() + step_ * channels_);
        invoke();
    }
}

void Model::on_picture(const uint8_t *pixels)
{
    int8_t *const input = network_->input();
    if (pixel_range_) {
        const auto [black, white] = *pixel_range_;
        const float step = (white - black) / 255;
        for (size_t i = 0; i < network_->inputs; ++i) {
            in_.store(input, i, black + step * pixels[i]);
        }
    } else {
        std::transform(pixels, pixels + network_->inputs, input,
                       [](uint8_t pixel) { return static_cast<int8_t>(pixel - 128); });
    }
    invoke();
}

void Model::on_gap()
{
    window_.clear();
    network_->reset();
}

void Model::invoke()
{
    const int8_t *bytes = network_->run();
    std::vector<float> outputs(network_->outputs);
    for (size_t i = 0; i < outputs.size(); ++i) {
        outputs[i] = out_.load(bytes, i);
    }
    const size_t size = sizeof(float) * outputs.size();
    to_loop_.add([this, outputs = std::move(outputs)] { show(outputs); }, size);
}

void Model::show(const std::vector<float> &outputs)
{
    const auto best = std::max_element(outputs.begin(), outputs.end());
    for (const auto &[index, sensor] : outputs_) {
        sensor->publish_state(outputs[index]);
    }
    if (confidence_sensor_) {
        confidence_sensor_->publish_state(100 * *best);
    }
    if (guess_text_sensor_ && guess_text_sensor_->get_raw_state() != classes_[best - outputs.begin()]) {
        guess_text_sensor_->publish_state(classes_[best - outputs.begin()]);
    }
    on_result_.call(outputs);
}

} // namespace esphome::gossamer_model
