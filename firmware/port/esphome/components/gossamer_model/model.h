// The block `gossamer_model:`, which runs an exported model in a worker task.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "esphome/components/gossamer_base/input.h"
#include "esphome/components/sensor/sensor.h"
#include "esphome/components/text_sensor/text_sensor.h"
#include "esphome/core/component.h"
#include "esphome/core/helpers.h"
#include "gs_backbone.h"

namespace esphome::gossamer_model
{

// A real number is (element - zero_point) * scale.
struct Quantization {
    float scale;
    int32_t zero_point;
};

// How the model's input or output holds real numbers.
struct Encoding {
    enum Type { INT8, INT16, FLOAT32 } type;
    std::vector<Quantization> channels;
    uint32_t stride; // This many elements in a row belong to one channel.

    void store(int8_t *elements, size_t index, float value) const;
    float load(const int8_t *elements, size_t index) const;
};

class Model : public Component, gossamer_base::Sink
{
  public:
    Model(const gs_backbone_t *network, Encoding in, Encoding out, gossamer_base::Input *input)
        : network_(network), in_(std::move(in)), out_(std::move(out)), input_(input)
    {
    }

    // Called by the generated code. A window of `channels` sensors moves on by `step` rows.
    void set_rows(uint32_t channels, uint32_t step);
    void set_pixel_range(float black, float white);
    void add_class(const char *name);
    void add_output(uint32_t index, sensor::Sensor *sensor);
    SUB_TEXT_SENSOR(guess)
    SUB_SENSOR(confidence)

  public:
    // `callback(outputs)` runs after every invocation.
    template <typename F> void add_on_result_callback(F &&callback)
    {
        on_result_.add(std::forward<F>(callback));
    }

    void setup() override;
    void loop() override;
    void dump_config() override;

  private:
    // In the worker task.
    void on_values(const float *values) override;
    void on_picture(const uint8_t *pixels) override;
    void on_gap() override;
    void invoke();

    // In ESPHome's loop.
    void show(const std::vector<float> &outputs);

    const gs_backbone_t *network_;
    Encoding in_, out_;
    std::optional<std::pair<float, float>> pixel_range_;
    gossamer_base::Input *input_;
    uint32_t channels_{0}, step_{0};
    std::vector<const char *> classes_;
    std::vector<std::pair<uint32_t, sensor::Sensor *>> outputs_;
    CallbackManager<void(std::vector<float>)> on_result_;

    gossamer_base::Jobs to_worker_;
    gossamer_base::Jobs to_loop_;
    std::vector<float> window_; // of the worker task; the oldest row first
};

} // namespace esphome::gossamer_model
