// What the parts of the stand-in core need of each other.
#pragma once

#include <Arduino.h>

extern "C" {
#include "chip.h"
#include "stub.h"
}

constexpr int64_t NEVER = INT64_MAX;

inline void require(bool holds, const char *otherwise)
{
    if (!holds) {
        stub_fail(otherwise);
    }
}

namespace tasks
{
constexpr int LOOP_CORE = 1; // The core and the priority of Arduino's loop task.
constexpr unsigned LOOP_PRIORITY = 1;

// Start the tasks that were created so far. It does not return.
void run();

// Block the calling task until a condition holds, or at most until a time. Returns whether it holds.
bool await(int64_t due_us, bool (*holds)(void *) = nullptr, void *argument = nullptr);

// Let time pass without running any task, as an operation of the flash does.
void stall(int64_t us);

// Give way to the room and to more urgent tasks.
void yield();

// Return the time of the tick at which a wait ends.
int64_t after(TickType_t ticks);
} // namespace tasks

namespace room
{
// Tell whether this turn may go on up to a time.
bool allows(int64_t us);

// End this turn, and say when there is work again.
void end_turn(int64_t due_us);

// Wait for the next turn, and return the time at which it begins.
int64_t await_turn();

// Take what the room has brought for this turn.
void take_news();

// End this start of the board. The next one is due at the given time.
[[noreturn]] void power_down(esp_reset_reason_t reason, int64_t due_us);
} // namespace room

namespace uart
{
void type(const std::string &text);

// Buffer what has arrived by now. After a stall, only as much is left of it as the hardware's FIFO holds.
void catch_up(bool was_stalled);
} // namespace uart

namespace wifi
{
bool has_driver();
bool is_on();
} // namespace wifi

namespace esp_now
{
void receive(int64_t from, const std::string &packet);
void confirm(int64_t to, bool is_delivered);
} // namespace esp_now

namespace adc
{
bool makes_noise();
}

inline void write_mac(uint8_t *mac, int64_t number)
{
    for (int i = 0; i < 6; ++i) {
        mac[i] = static_cast<uint8_t>(number >> (40 - 8 * i));
    }
}
