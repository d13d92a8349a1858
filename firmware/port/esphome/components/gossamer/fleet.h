// The block `gossamer:`. The board runs in a worker task, and ESPHome's loop only passes messages to it and from it.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "esphome/components/event/event.h"
#include "esphome/components/gossamer_base/input.h"
#include "esphome/components/sensor/sensor.h"
#include "esphome/components/text_sensor/text_sensor.h"
#include "esphome/core/component.h"
#include "esphome/core/helpers.h"
#include "gs_esphome.h"
#include "transport.h"

namespace esphome::gossamer
{

class Fleet : public Component, gossamer_base::Sink
{
  public:
    // `image` is aligned to 4; it and `key`, of 32 bytes, stay in place.
    Fleet(const void *image, size_t image_len, const uint8_t *key, gossamer_base::Input *input);

    // Called by the generated code.
    void add_class(const char *name);
    void add_range(float low, float high); // of the next sensor
    void set_labels(bool are_events, uint32_t default_last_ms);
    void set_holds(); // the image has a hold time
    void set_press_first();
    void set_event(event::Event *event);
    void set_board(uint16_t board);
    void set_meaning(uint32_t meaning, const char *keeping_advice);
    void add_droppable(uint32_t meaning);
    void set_backbone(const gs_backbone_t *backbone);
    void set_transport(Transport *transport);
    void enable_journal();
    SUB_TEXT_SENSOR(guess)
    SUB_TEXT_SENSOR(lesson)
    SUB_TEXT_SENSOR(band)
    SUB_SENSOR(level)
    SUB_SENSOR(confidence)
    SUB_SENSOR(distance)
    SUB_SENSOR(peers)
    SUB_SENSOR(examples)

  public:
    // `callback(name, confidence)` runs once per word, or whenever a state changes. The confidence is from 0 to 1.
    template <typename F> void add_on_guess_callback(F &&callback)
    {
        on_guess_.add(std::forward<F>(callback));
    }

    // `callback()` runs when the board begins to wait for a command after its wake word.
    template <typename F> void add_on_wake_callback(F &&callback)
    {
        on_wake_.add(std::forward<F>(callback));
    }

    // `callback()` runs when that wait ends.
    template <typename F> void add_on_sleep_callback(F &&callback)
    {
        on_sleep_.add(std::forward<F>(callback));
    }

    // `callback()` runs when the board rejects something that sounds like a command.
    template <typename F> void add_on_unsure_callback(F &&callback)
    {
        on_unsure_.add(std::forward<F>(callback));
    }

    // Teach that the last `last_ms` were of a class; 0 stands for a time that suits the input.
    void label(const std::string &name, uint32_t last_ms = 0);

    // Do what a class's button does: call `label`, with `press_first` after giving the owner time to speak.
    void teach(const std::string &name);

    // Stopping frees the microphone, and nothing that it heard before is reported or taught afterwards.
    // Both calls do nothing if the board is already in that state.
    void start_listening();
    void stop_listening();
    bool is_listening() const;

    // Withdraw this board's last lesson, on all boards.
    void undo();

    // Withdraw what a board was taught, by default this one, on all boards.
    void forget(std::optional<uint16_t> board = {});

    void setup() override;
    void loop() override;
    void dump_config() override;
    float get_setup_priority() const override;

  private:
    struct Range {
        float middle;
        float counts_per_unit;
    };

    // In the worker task.
    [[noreturn]] void run();
    const char *open();
    void on_values(const float *values) override;
    void on_sound(const int16_t *samples, size_t count) override;
    void on_readings(const int16_t *xyz, size_t count) override;
    void on_picture(const uint8_t *pixels) override;
    void on_gap() override;
    void on_resume(uint32_t period) override;
    void report(gossamer_base::Job job);

    // In ESPHome's loop.
    void ask(std::function<gossamer_err_t()> call, const std::string &done);
    void show_answer(gossamer_err_t err, const std::string &done);
    void warn_of_lesson(const std::string &text);
    void publish_lesson(const std::string &text);
    void show_guess(const gossamer_guess_t &guess);
    void show_trigger(uint8_t label);
    void show_signal(gossamer_signal_t before, gossamer_signal_t now);
    void show_class(uint8_t label, const gossamer_guess_t &guess);
    void show_level(bool has_guess);
    void show_lesson(const gs_esphome_status_t &status);
    void show_status(const gs_esphome_status_t &status);

    gs_esphome_config_t config_{};
    gossamer_base::Input *input_;
    Transport *transport_{nullptr};
    event::Event *event_{nullptr};
    std::vector<const char *> classes_;
    std::vector<Range> ranges_;
    bool has_nonce_{false};
    bool has_board_{false};
    std::vector<uint32_t> droppable_;
    bool has_events_{false};
    bool holds_{false};
    bool presses_first_{false};
    uint32_t default_last_ms_{0};

    gossamer_base::Jobs to_worker_;
    gossamer_base::Jobs to_loop_;

    // Only the worker task uses these two.
    bool has_clamped_{false};
    uint32_t period_{0};

    CallbackManager<void(std::string, float)> on_guess_;
    CallbackManager<void()> on_wake_;
    CallbackManager<void()> on_sleep_;
    CallbackManager<void()> on_unsure_;
    std::deque<std::vector<uint8_t>> unsent_;
    bool was_up_{false};
    uint8_t shown_{GOSSAMER_UNKNOWN};
    uint8_t announced_{GOSSAMER_UNKNOWN}; // to on_guess
    gossamer_guess_t best_{.label = GOSSAMER_UNKNOWN};
    gossamer_guess_t spotted_{}; // The best window of the last word.
    gs_esphome_level_t level_{};
    uint32_t figures_ms_{0};
    uint32_t trouble_{0};
    uint32_t lessons_{0};
    uint32_t resumed_ms_{0};
    std::optional<std::string> awaited_; // The class that the owner is about to say.
};

} // namespace esphome::gossamer
