/* gs_spot.h for test_events.py. */
#include "sensing/gs_spot.h"

void spot_all(uint32_t span_ms, uint32_t step_ms, bool is_state, size_t count, const uint32_t *ms,
              const uint8_t *labels, const float *likeness, uint8_t *events)
{
    gs_spot_t spot = {.span_ms = span_ms, .step_ms = step_ms, .is_state = is_state};
    for (size_t i = 0; i < count; ++i) {
        events[i] = gs_spot_window(&spot, ms[i], labels[i], likeness[i]);
    }
}
