/* gs_hold.h for test_hold.py. */
#include "sensing/gs_hold.h"

void hold_all(uint32_t hold_ms, uint8_t first, size_t count, const uint32_t *passed_ms, uint8_t *labels)
{
    gs_hold_t hold = gs_hold_start(first);
    for (size_t i = 0; i < count; ++i) {
        labels[i] = gs_hold_window(&hold, hold_ms, labels[i], passed_ms[i]);
    }
}

void hold_alarms(uint32_t hold_ms, size_t count, const uint32_t *passed_ms, uint8_t *labels)
{
    gs_hold_t hold = gs_hold_start(0);
    for (size_t i = 0; i < count; ++i) {
        labels[i] = gs_hold_alarm(&hold, hold_ms, labels[i], passed_ms[i]);
    }
}
