#include "gs_sketch_signal.h"

#include <math.h>

#include "gs_sketch.h"
#include "sensing/gs_reading_rate.h"

#define PERIOD_MS 3000u
#define PERIOD_READINGS_MIN 20u
#define UNIT_RATIO_MAX 5.0f /* Shaking stays below this; g and m/s^2 differ by 9.8. */
#define MOVING_RATIO 1.5f
#define MOVING_PERIODS 3u
/* Recordings peak below 16,384 counts, so radians in the place of degrees stay below 286. */
#define FAINT_COUNTS 300.0f

void gs_sketch_check_rate(const gs_sketch_signal_t *signal, uint32_t now_ms)
{
    static gs_reading_rate_t rate;
    if (gs_reading_rate_count(&rate, signal->rate_hz, now_ms)) {
        gs_sketch_say(
            "readings arrive at a rate of %.0f Hz, but the fleet expects %u Hz; supply them at that rate, also "
            "at rest, or state the recordings' true rate with `gossamer new --rate`",
            (double)rate.found_hz, (unsigned)signal->rate_hz);
    }
}

/* Returns whether it has warned. */
static bool check_unit(const gs_sketch_signal_t *signal, gs_sketch_checks_t *checks)
{
    const gs_sketch_period_t *period = &checks->period;
    const float expected = signal->steady_magnitude;
    const float magnitude = period->steady_sum / (float)period->readings;
    if (signal->steady_channels && (magnitude > UNIT_RATIO_MAX * expected || magnitude < expected / UNIT_RATIO_MAX)) {
        gs_sketch_say(
            "the readings have a magnitude of %.3g, but the recordings had %.3g; pass them in the unit and the "
            "order of the recordings (1 g is 9.81 m/s^2)",
            (double)magnitude, (double)expected);
        return true;
    }
    if (period->clipped > period->readings / 8) {
        gs_sketch_say("the readings are far larger than the recordings; pass them in the unit of the recordings");
        return true;
    }
    /* A gyroscope reads zero at rest in any unit, so it is judged once the accelerometer has shown movement. */
    checks->moving_periods += period->steady_peak > MOVING_RATIO * magnitude;
    if (checks->moving_periods >= MOVING_PERIODS && checks->others_peak > 0.0f && checks->others_peak < FAINT_COUNTS) {
        gs_sketch_say(
            "the board moves, but some channels stay far smaller than in the recordings; pass them in the unit "
            "of the recordings (1 rad/s is 57.3 degrees/s)");
        return true;
    }
    return false;
}

static void end_period_if_due(const gs_sketch_signal_t *signal, gs_sketch_checks_t *checks, uint32_t now_ms)
{
    const uint32_t passed_ms = now_ms - checks->period.began_ms;
    if (checks->period.readings >= PERIOD_READINGS_MIN && passed_ms >= PERIOD_MS) {
        checks->has_warned_of_unit = checks->has_warned_of_unit || check_unit(signal, checks);
        checks->period.readings = 0;
    }
    if (checks->period.readings == 0) {
        checks->period = (gs_sketch_period_t){.began_ms = now_ms};
    }
}

bool gs_sketch_convert(const gs_sketch_signal_t *signal, gs_sketch_checks_t *checks, const float *reading,
                       uint32_t now_ms, int16_t *counts)
{
    gs_sketch_period_t *period = &checks->period;
    float steady_square = 0.0f;
    bool is_clipped = false;
    end_period_if_due(signal, checks, now_ms);
    for (uint32_t channel = 0; channel < signal->channels; ++channel) {
        if (!isfinite(reading[channel])) {
            return false;
        }
        const float scaled = reading[channel] * signal->counts_per_unit[channel];
        counts[channel] = (int16_t)lrintf(fminf(fmaxf(scaled, INT16_MIN), INT16_MAX));
        is_clipped = is_clipped || fabsf(scaled) > INT16_MAX;
        if (signal->steady_channels >> channel & 1u) {
            steady_square += reading[channel] * reading[channel];
        } else {
            checks->others_peak = fmaxf(checks->others_peak, fabsf(scaled));
        }
    }
    const float magnitude = sqrtf(steady_square);
    period->steady_sum += magnitude;
    period->steady_peak = fmaxf(period->steady_peak, magnitude);
    period->clipped += is_clipped;
    ++period->readings;
    return true;
}
