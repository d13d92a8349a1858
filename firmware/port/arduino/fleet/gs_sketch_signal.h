/* Convert a sketch's floats to counts, and notice if their unit or their rate is not that of the fleet's recordings. */
#ifndef GS_SKETCH_SIGNAL_H
#define GS_SKETCH_SIGNAL_H

#include <stdbool.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define GS_SKETCH_CHANNELS_MAX 32u

/* What the recordings were like. */
typedef struct {
    uint32_t channels;
    uint32_t rate_hz;
    const float *counts_per_unit; /* One factor per channel, or NULL if the fleet takes no floats. */
    uint32_t steady_channels;     /* One bit per channel; 0 if no vector has a steady magnitude. */
    float steady_magnitude;
} gs_sketch_signal_t;

/* The readings of a period of a few seconds. */
typedef struct {
    uint32_t began_ms;
    uint32_t readings;
    uint32_t clipped;
    float steady_sum; /* of the magnitudes of the steady channels, in the sketch's unit */
    float steady_peak;
} gs_sketch_period_t;

/* The state of the checks, which starts as zeros. */
typedef struct {
    gs_sketch_period_t period;
    float others_peak; /* The largest reading of the other channels so far, in counts. */
    uint32_t moving_periods;
    bool has_warned_of_unit;
} gs_sketch_checks_t;

/* Count a reading that the sketch feeds. A wrong rate is reported once, through gs_sketch_say. */
void gs_sketch_check_rate(const gs_sketch_signal_t *signal, uint32_t now_ms);

/* Write the counts of one reading. Returns false if a value is not finite. A wrong unit is reported likewise. */
bool gs_sketch_convert(const gs_sketch_signal_t *signal, gs_sketch_checks_t *checks, const float *reading,
                       uint32_t now_ms, int16_t *counts);

#ifdef __cplusplus
}
#endif

#endif
