#include "fleet.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <utility>

#include "esphome/core/application.h"
#include "esphome/core/hal.h"
#include "esphome/core/log.h"
#include "gs_entropy.h"
#include "gs_spec.h"

#ifdef USE_HOST
#include <filesystem>
#endif

namespace esphome::gossamer
{

static const char *const TAG = "gossamer";
static const char *const UNKNOWN = "unknown";
static constexpr float RANGE_COUNTS = 32768; // as in _plan.py: a sensor's range takes half of an int16
static constexpr uint32_t BUSY_MS = 1, IDLE_MS = 50;
static constexpr uint32_t EVENT_MS = 2000;      // for which a word is shown
static constexpr uint32_t FIGURES_MS = 10000;   // between updates of confidence and distance, while a state lasts
static constexpr uint32_t SPEAKING_MS = 3000;   // The time to say a word after pressing its button.
static constexpr uint32_t HALF_WINDOW_MS = 640; // After this time, a word is in the middle of a window.
static constexpr size_t FRAMES_PER_LOOP = 4, UNSENT_MAX = 64;

static constexpr struct {
    uint32_t trouble;
    const char *text;
} TROUBLES[] = {
    {GS_TROUBLE_SENSOR, "The input has been silent or full of gaps for a minute; check its wiring and configuration"},
    {GS_TROUBLE_TWIN, "Another board has the same number, so this one stops sharing; set `board:` on one of them"},
    {GS_TROUBLE_SAMPLES, "The flash does not keep the examples, so a restart loses them"},
    {GS_TROUBLE_DAMAGED, "The stored examples were damaged; teach again what is no longer recognized"},
    {GS_TROUBLE_STRANGER,
     "A board with another key, classes, input or backbone (speech model) is ignored, and both keep "
     "their examples; if it belongs to this fleet, give both the same `gossamer:` block"},
    {GS_TROUBLE_RATE, "The microphone does not deliver its sample_rate, so guesses are wrong; check it"},
    {GS_TROUBLE_CLIPPED, "The sound is clipped, which makes guesses worse; lower the microphone's gain_factor"},
    {GS_TROUBLE_DARK, "The picture is too dark, so the guess is unknown; uncover the lens, or add light"},
    {GS_TROUBLE_NEW_LIGHT, "No lesson was taught in this light, so the guess is unknown; teach every class in it"},
    {GS_TROUBLE_BLOCKED, "The view is blocked or unlike every lesson, so the guess is unknown; clear it, or teach it"},
    {GS_TROUBLE_FULL, "New examples now replace old ones; raise `keep` to hold more"},
    {GS_TROUBLE_CROWDED, "More than 64 boards teach, so some examples are dropped; forget a board"},
    {GS_TROUBLE_ONE_CLASS, "All examples are of one class; teach another one"},
    {GS_TROUBLE_AT_REST, "The machine seems to have been off while the board learned, so running it will raise an "
                         "alarm; run it, and press 'Teach normal' in each of its states"},
    {GS_TROUBLE_WAITING, "The machine seems to be off, so the board waits, and learns once it runs; if it does run, "
                         "fix the sensor closer to the motor"},
    {GS_TROUBLE_SATURATED, "The sensor saturates, so nothing is learned from it; fix it farther from the source"},
    {GS_TROUBLE_STUCK, "The sensor is stuck at one value, so nothing is learned from it; check its wiring and power"},
    {GS_TROUBLE_MOVED, "The sensor has turned or fallen off, so nothing is learned from it; put it back, or run "
                       "gossamer.forget"},
    {GS_TROUBLE_CIPHER, "AES-GCM fails, so no examples are shared; enable CONFIG_MBEDTLS_GCM_C"},
};

// --- configuration --------------------------------------------------------------------------------------------------

Fleet::Fleet(const void *image, size_t image_len, const uint8_t *key, gossamer_base::Input *input) : input_(input)
{
    config_.image = static_cast<const uint8_t *>(image);
    config_.image_len = image_len;
    config_.key = key;
    has_nonce_ = gs_entropy_draw(config_.nonce, sizeof config_.nonce); // here no component has been set up yet
}

void Fleet::add_class(const char *name)
{
    classes_.push_back(name);
}

void Fleet::add_range(float low, float high)
{
    ranges_.push_back({(low + high) / 2, RANGE_COUNTS / (high - low)});
}

void Fleet::set_labels(bool are_events, uint32_t default_last_ms)
{
    has_events_ = are_events;
    default_last_ms_ = default_last_ms;
}

void Fleet::set_holds()
{
    holds_ = true;
}

void Fleet::set_press_first()
{
    presses_first_ = true;
}

void Fleet::set_event(event::Event *event)
{
    event_ = event;
}

void Fleet::set_board(uint16_t board)
{
    config_.id = board;
    has_board_ = true;
}

void Fleet::set_meaning(uint32_t meaning, const char *keeping_advice)
{
    config_.meaning = meaning;
    config_.keeping_advice = keeping_advice;
}

void Fleet::add_droppable(uint32_t meaning)
{
    droppable_.push_back(meaning);
    config_.droppable = droppable_.data();
    config_.droppable_count = droppable_.size();
}

void Fleet::set_backbone(const gs_backbone_t *backbone)
{
    config_.backbone = backbone;
}

void Fleet::set_transport(Transport *transport)
{
    transport_ = transport;
}

void Fleet::enable_journal()
{
    config_.has_journal = true;
}

// Before Wi-Fi, which a board does not need in order to learn.
float Fleet::get_setup_priority() const
{
    return setup_priority::DATA;
}

void Fleet::dump_config()
{
    ESP_LOGCONFIG(TAG, "Gossamer:\n  Board: %u\n  Classes: %zu", config_.id, classes_.size());
}

// --- the worker task ------------------------------------------------------------------------------------------------

static void *allocate(void *, size_t bytes)
{
    void *memory = RAMAllocator<uint8_t>(RAMAllocator<uint8_t>::ALLOC_EXTERNAL).allocate(bytes);
    return memory ? memory : RAMAllocator<uint8_t>().allocate(bytes);
}

const char *Fleet::open()
{
    config_.ctx = this;
    config_.allocate = allocate;
    config_.now_ms = [](void *) { return millis(); };
    config_.send = [](void *ctx, const uint8_t *bytes, size_t len) {
        auto *self = static_cast<Fleet *>(ctx);
        auto queue = [self, frame = std::vector(bytes, bytes + len)] {
            if (self->was_up_ && self->unsent_.size() < UNSENT_MAX) {
                self->unsent_.push_back(frame);
            }
        };
        self->to_loop_.add(std::move(queue), len);
    };
    config_.log = [](void *ctx, const char *text) {
        static_cast<Fleet *>(ctx)->to_loop_.add([line = std::string(text)] { ESP_LOGI(TAG, "%s", line.c_str()); });
    };
    config_.on_window = [](void *ctx, const gossamer_guess_t *guess) {
        auto *self = static_cast<Fleet *>(ctx);
        self->report([self, guess = *guess, level = gs_esphome_level()] {
            self->level_ = level;
            self->show_guess(guess);
        });
    };
    config_.on_trigger = [](void *ctx, uint8_t label) {
        auto *self = static_cast<Fleet *>(ctx);
        self->report([self, label] { self->show_trigger(label); });
    };
#ifdef USE_HOST
    std::error_code ignored; // opening the files fails then
    const char *home = getenv("HOME");
    const auto folder = std::filesystem::path(home ? home : ".") / ".esphome" / "prefs";
    std::filesystem::create_directories(folder, ignored);
    const std::string files = folder / App.get_name().c_str();
    config_.files = files.c_str();
#endif
    return gs_esphome_open(&config_);
}

void Fleet::run()
{
    const char *refusal = open();
    to_loop_.add([this, refusal] {
        if (refusal) {
            ESP_LOGE(TAG, "Cannot start: %s", refusal);
            mark_failed(reinterpret_cast<const LogString *>(refusal));
        } else {
            input_->connect(&to_worker_, this);
        }
    });
    while (refusal) {
        delay(UINT16_MAX);
    }
    std::optional<gs_esphome_status_t> shown;
    gossamer_signal_t shown_signal = GOSSAMER_SIGNAL_NONE;
    for (;;) {
        to_worker_.run(gs_esphome_work() ? BUSY_MS : IDLE_MS);
        const gs_esphome_status_t status = gs_esphome_status();
        const bool is_new = !shown || memcmp(&*shown, &status, sizeof status) != 0;
        if (is_new && to_loop_.add([this, status] { show_status(status); })) {
            shown = status;
        }
        const gossamer_signal_t signal = gs_esphome_signal();
        if (signal != shown_signal &&
            to_loop_.add([this, shown_signal, signal] { show_signal(shown_signal, signal); })) {
            shown_signal = signal;
        }
    }
}

void Fleet::on_values(const float *values)
{
    std::vector<int16_t> readings(ranges_.size());
    for (size_t i = 0; i < ranges_.size(); ++i) {
        const float counts = (values[i] - ranges_[i].middle) * ranges_[i].counts_per_unit;
        readings[i] = static_cast<int16_t>(lroundf(std::clamp<float>(counts, INT16_MIN, INT16_MAX)));
        if (std::abs(counts) > RANGE_COUNTS / 2 + 1 && !std::exchange(has_clamped_, true)) {
            to_loop_.add([i, value = values[i]] {
                ESP_LOGW(TAG,
                         "Entry %zu of `sensors` reads %g, outside its `range`; if that is common, widen it, which "
                         "drops all examples",
                         i + 1, value);
            });
        }
    }
    gs_esphome_feed(readings.data(), 1);
}

void Fleet::on_sound(const int16_t *samples, size_t count)
{
    if (count > 0) {
        gs_esphome_feed(samples, count);
    }
}

void Fleet::on_readings(const int16_t *xyz, size_t count)
{
    gs_esphome_feed(xyz, count);
}

void Fleet::on_picture(const uint8_t *pixels)
{
    gs_esphome_look(pixels);
}

void Fleet::on_gap()
{
    gs_esphome_feed(nullptr, 0);
}

void Fleet::on_resume(uint32_t period)
{
    period_ = period;
    gs_esphome_pause();
}

// Pass a result to the loop, which drops it if the board has stopped listening since it heard the sound.
void Fleet::report(gossamer_base::Job job)
{
    to_loop_.add([this, period = period_, job = std::move(job)] {
        if (period == input_->period()) {
            job();
        }
    });
}

// --- ESPHome's loop -------------------------------------------------------------------------------------------------

void Fleet::setup()
{
    if (!has_nonce_) {
        ESP_LOGE(TAG, "Cannot start: the system gives no random numbers, which encryption needs");
        mark_failed(LOG_STR("there are no random numbers"));
        return;
    }
    if (!has_board_) {
        char mac[MAC_ADDRESS_BUFFER_SIZE];
        get_mac_address_into_buffer(mac);
        config_.id = fnv1a_hash(mac) % GS_SERVER;
    }
    ESP_LOGI(TAG, "This is board %u", config_.id);
    guess_text_sensor_->publish_state(UNKNOWN);
    if (transport_) {
        transport_->open([this](const uint8_t *bytes, size_t len) {
            to_worker_.add(
                [packet = std::vector(bytes, bytes + len)] { gs_esphome_hear(packet.data(), packet.size()); }, len);
        });
    }
    if (!gossamer_base::start_task("gossamer", [this] { run(); })) {
        mark_failed(LOG_STR("there is not enough free RAM for a task"));
    }
}

void Fleet::loop()
{
    const bool is_up = transport_ && transport_->is_up();
    if (is_up && !was_up_) {
        to_worker_.add(gs_esphome_greet);
    }
    was_up_ = is_up;
    to_loop_.run();
    for (size_t sent = 0; is_up && sent < FRAMES_PER_LOOP && !unsent_.empty() && !transport_->is_busy(); ++sent) {
        transport_->send(unsent_.front().data(), unsent_.front().size());
        unsent_.pop_front();
    }
}

void Fleet::label(const std::string &name, uint32_t last_ms)
{
    const auto found = std::find(classes_.begin(), classes_.end(), name);
    if (found == classes_.end()) {
        ESP_LOGW(TAG, "There is no class '%s'; add it to `classes`", name.c_str());
        return;
    }
    if (!is_listening()) {
        warn_of_lesson("Refused '" + name + "', as the board is not listening; try again when it listens");
        return;
    }
    const auto label = static_cast<uint8_t>(found - classes_.begin());
    last_ms = last_ms ? last_ms : default_last_ms_;
    if (input_->period() > 0) {
        last_ms = std::min(last_ms, millis() - resumed_ms_);
    }
    ask([label, last_ms] { return gs_esphome_label(label, last_ms); }, has_events_ ? "" : "Taught '" + name + "'");
}

void Fleet::teach(const std::string &name)
{
    if (!presses_first_ || !is_listening() || is_failed()) {
        label(name);
        return;
    }
    awaited_ = name;
    ESP_LOGI(TAG, "Say '%s' now", name.c_str());
    publish_lesson("Say '" + name + "' now");
    ask([] { return gs_esphome_cue(SPEAKING_MS + HALF_WINDOW_MS); }, "");
    // Another press replaces this timeout.
    set_timeout("lesson", SPEAKING_MS + HALF_WINDOW_MS,
                [this] { label(*std::exchange(awaited_, std::nullopt), SPEAKING_MS); });
}

void Fleet::start_listening()
{
    if (!is_listening()) {
        ESP_LOGD(TAG, "Listening");
        resumed_ms_ = millis();
        input_->set_enabled(true);
    }
}

void Fleet::stop_listening()
{
    if (!is_listening()) {
        return;
    }
    ESP_LOGD(TAG, "Not listening");
    input_->set_enabled(false);
    to_worker_.add(gs_esphome_pause); // It completes a lesson that waits for more sound.
    best_.label = GOSSAMER_UNKNOWN;
    if (awaited_) {
        cancel_timeout("lesson");
        label(*std::exchange(awaited_, std::nullopt)); // It is refused, with the reason.
    }
    if (!has_events_) {
        show_class(GOSSAMER_UNKNOWN, {});
    }
}

bool Fleet::is_listening() const
{
    return input_->is_enabled();
}

void Fleet::undo()
{
    ask(gs_esphome_undo, "");
}

void Fleet::forget(std::optional<uint16_t> board)
{
    const uint16_t id = board.value_or(config_.id);
    ask([id] { return gs_esphome_forget(id); }, "Forgot what board " + std::to_string(id) + " was taught");
}

// Without `done`, the outcome is not known yet. It comes with the status, as does the reason for a refusal.
void Fleet::show_answer(gossamer_err_t err, const std::string &done)
{
    if (err == GOSSAMER_REFUSED || (err == GOSSAMER_OK && done.empty())) {
        return;
    }
    if (err == GOSSAMER_OK) {
        ESP_LOGI(TAG, "%s", done.c_str());
    } else if (err == GOSSAMER_NO_SAMPLE) {
        warn_of_lesson("Nothing was taught, as there is no complete window of input yet; try again shortly");
    } else if (err == GOSSAMER_BUSY) {
        warn_of_lesson("The board is busy, and took only a part of this or nothing; try again, or shorten `last`");
    } else {
        ESP_LOGW(
            TAG,
            "With learn_normal, a board can only be taught 'normal', only forget its own examples, and undo nothing");
    }
}

void Fleet::ask(std::function<gossamer_err_t()> call, const std::string &done)
{
    const auto job = [this, call, done] { to_loop_.add([this, err = call(), done] { show_answer(err, done); }); };
    if (is_failed()) {
        ESP_LOGW(TAG, "The board does not run; the log of its start says why");
    } else if (!to_worker_.add(job)) {
        show_answer(GOSSAMER_BUSY, done);
    }
}

void Fleet::warn_of_lesson(const std::string &text)
{
    ESP_LOGW(TAG, "%s", text.c_str());
    publish_lesson(text);
}

void Fleet::publish_lesson(const std::string &text)
{
    if (lesson_text_sensor_) {
        lesson_text_sensor_->publish_state(text);
    }
}

void Fleet::show_guess(const gossamer_guess_t &guess)
{
    const uint8_t label = guess.probability > 0 ? guess.label : GOSSAMER_UNKNOWN;
    if (label != GOSSAMER_UNKNOWN && (label != best_.label || guess.distance < best_.distance)) {
        best_ = guess; // an event is reported some windows after its best one
    }
    if (has_events_ && guess.event != GOSSAMER_UNKNOWN) {
        spotted_ = best_.label == guess.event ? best_ : guess;
        best_.label = GOSSAMER_UNKNOWN;
    } else if (!has_events_ && (label != shown_ || millis() - figures_ms_ >= FIGURES_MS)) {
        show_class(label, guess);
    }
}

void Fleet::show_trigger(uint8_t label)
{
    event_->trigger(classes_[label]);
    if (has_events_) {
        show_class(label, spotted_);
        set_timeout("event", EVENT_MS, [this] { guess_text_sensor_->publish_state(UNKNOWN); });
    }
}

void Fleet::show_signal(gossamer_signal_t before, gossamer_signal_t now)
{
    if (before == GOSSAMER_SIGNAL_AWAKE) {
        on_sleep_.call();
    }
    if (now == GOSSAMER_SIGNAL_AWAKE) {
        ESP_LOGI(TAG, "Waiting for a command");
        on_wake_.call();
    } else if (now == GOSSAMER_SIGNAL_UNSURE) {
        ESP_LOGI(TAG, "Not sure which command that was, so nothing is done");
        best_.label = GOSSAMER_UNKNOWN;
        on_unsure_.call();
    }
}

void Fleet::show_level(bool has_guess)
{
    const bool is_known = has_guess && level_.is_known;
    std::string band = is_known ? "no change" : UNKNOWN;
    if (is_known && level_.band_to_hz > 0) {
        band = std::to_string(level_.band_from_hz) + " to " + std::to_string(level_.band_to_hz) + " Hz";
    }
    level_sensor_->publish_state(is_known ? level_.tenths_db / 10.0f : NAN);
    if (band != band_text_sensor_->state) {
        band_text_sensor_->publish_state(band);
    }
}

void Fleet::show_class(uint8_t label, const gossamer_guess_t &guess)
{
    if (level_sensor_) {
        show_level(guess.probability > 0);
    }
    figures_ms_ = millis();
    confidence_sensor_->publish_state(guess.probability > 0 ? 100 * guess.probability : NAN);
    distance_sensor_->publish_state(guess.round > 0 ? guess.distance : NAN);
    if (has_events_ || label != shown_) {
        shown_ = label;
        guess_text_sensor_->publish_state(label == GOSSAMER_UNKNOWN ? UNKNOWN : classes_[label]);
        // A held state that comes back after an outage of the sensor is no news.
        if (label != GOSSAMER_UNKNOWN && !(holds_ && label == std::exchange(announced_, label))) {
            on_guess_.call(classes_[label], guess.probability);
        }
    }
}

static std::string describe_lesson(uint32_t outcome, const std::string &name, const std::string &other,
                                   bool presses_first)
{
    switch (outcome) {
    case GS_LESSON_SILENT:
        return "Refused '" + name + "', as nothing stood out from the noise; " +
               (presses_first ? "press, then say it closer" : "say it closer, then press at once") +
               " (steady sounds need `unknown_below: 0%`)";
    case GS_LESSON_DARK:
        return "Refused '" + name + "', as it is too dark; uncover the lens or add light";
    case GS_LESSON_RATE:
        return "Refused '" + name + "', as the microphone does not deliver its sample_rate; check it";
    case GS_LESSON_CLIPPED:
        return "Taught '" + name + "', but it is clipped; undo it, and teach it from farther away or lower gain_factor";
    case GS_LESSON_CLOSE:
        return "'" + name + "' sounds like '" + other +
               "'; undo it if it was a mistake, or choose words that differ more";
    case GS_LESSON_UNLIKE:
        return "The lesson of '" + name +
               "' sounds nothing like its text; teach it again to add that wording, or undo it";
    case GS_LESSON_UNDONE:
        return "Undid the last lesson, of '" + name + "'";
    case GS_LESSON_NO_UNDO:
        return "There is no lesson to undo";
    default:
        return "Taught '" + name + "'";
    }
}

void Fleet::show_lesson(const gs_esphome_status_t &status)
{
    const std::string text =
        describe_lesson(status.lesson, classes_[status.taught], classes_[status.resembles], presses_first_);
    if (status.lesson != GS_LESSON_TAUGHT && status.lesson != GS_LESSON_UNDONE) {
        ESP_LOGW(TAG, "%s", text.c_str());
    } else if (has_events_ || status.lesson == GS_LESSON_UNDONE) {
        ESP_LOGI(TAG, "%s", text.c_str());
    }
    publish_lesson(text);
}

void Fleet::show_status(const gs_esphome_status_t &status)
{
    if (std::exchange(lessons_, status.lessons) != status.lessons) {
        show_lesson(status);
    }
    peers_sensor_->publish_state(status.peers);
    examples_sensor_->publish_state(status.samples);
    for (const auto &[trouble, text] : TROUBLES) {
        if (status.trouble & ~trouble_ & trouble) {
            ESP_LOGW(TAG, "%s", text);
        }
    }
    if (status.trouble & ~trouble_ & GS_TROUBLE_SENSOR) {
        show_class(GOSSAMER_UNKNOWN, {}); // the last guess no longer says anything
    }
    trouble_ = status.trouble;
}

} // namespace esphome::gossamer
