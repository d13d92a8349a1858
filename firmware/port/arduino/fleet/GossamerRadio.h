// The Wi-Fi station, which the library shares with the sketch. It is started through Arduino's own class, so that the class
// knows its state when the sketch joins a network.
#pragma once

#include <stdint.h>

#include "gossamer.h"

namespace gossamer_radio
{

struct Settings {
    uint8_t channel = 1;
    bool has_power = false;
    int power_dbm = 0;
};

// They must not change once the board runs.
extern Settings settings;

// Start the station, and restore the settings whenever the sketch restarts it. Returns null, or the problem and its fix.
const char *keep_on();

// Run gossamer_sync with the station on, and then leave Wi-Fi as it was.
gossamer_sync_t sync(uint32_t limit_ms);

} // namespace gossamer_radio
