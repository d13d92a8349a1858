/* Notices a sensor whose readings arrive at another rate than the fleet's, by the board's clock. */
#ifndef GS_READING_RATE_H
#define GS_READING_RATE_H

#include <stdbool.h>
#include <stdint.h>

#define GS_READING_RATE_PERIOD_MS 3000u /* A period lasts at least so long, and has at least so many readings. */
#define GS_READING_RATE_READINGS 20u
#define GS_READING_RATE_RATIO_MAX 1.25f
#define GS_READING_RATE_PERIODS 2u /* A single delay is no wrong rate. */

/* It starts as zeros. */
typedef struct {
    uint32_t began_ms;    /* The time of the period's first reading. */
    uint32_t readings;    /* The number of readings since then. */
    uint32_t off_periods; /* So many periods in a row had a wrong rate. */
    float found_hz;       /* The rate of the last complete period. */
    bool has_warned;
} gs_reading_rate_t;

/* Count a reading. Returns true once, when the caller should warn that the rate is `found_hz`. */
static inline bool gs_reading_rate_count(gs_reading_rate_t *rate, uint32_t rate_hz, uint32_t now_ms)
{
    const uint32_t passed_ms = now_ms - rate->began_ms;
    bool warns = false;
    if (rate->readings >= GS_READING_RATE_READINGS && passed_ms >= GS_READING_RATE_PERIOD_MS) {
        const float found_hz = 1000.0f * (float)rate->readings / (float)passed_ms;
        const float ratio = found_hz / (float)rate_hz;
        const bool is_off = ratio > GS_READING_RATE_RATIO_MAX || ratio < 1.0f / GS_READING_RATE_RATIO_MAX;
        const bool is_even = rate->found_hz > 0.9f * found_hz && rate->found_hz < 1.1f * found_hz;
        rate->off_periods = is_off ? rate->off_periods + 1 : 0;
        rate->found_hz = found_hz;
        rate->readings = 0;
        warns = !rate->has_warned && rate->off_periods >= (is_even ? 1u : 2u) * GS_READING_RATE_PERIODS;
        rate->has_warned = rate->has_warned || warns;
    }
    if (rate->readings == 0) {
        rate->began_ms = now_ms;
    }
    ++rate->readings;
    return warns;
}

/* Leave out the time of a sleep that has just ended, as far as it lies within the period. */
static inline void gs_reading_rate_skip(gs_reading_rate_t *rate, uint32_t slept_ms, uint32_t now_ms)
{
    const uint32_t passed_ms = now_ms - rate->began_ms;
    rate->began_ms += slept_ms < passed_ms ? slept_ms : passed_ms;
}

#endif
