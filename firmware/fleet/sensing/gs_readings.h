/* Noticing an accelerometer that saturates or sticks (SPEC.md 15.16). Neither needs the unit of the readings. */
#ifndef GS_READINGS_H
#define GS_READINGS_H

#include "gs_fleet_config.h"

#define GS_READINGS_END 16000   /* No range ends below this, in ESPHome's scaling either. */
#define GS_READINGS_SWING 4096  /* A coarse sensor at rest also repeats its extremes, but they are closer than this. */
#define GS_READINGS_SHARE 50u   /* A channel saturates if more than one reading in so many is at the same extreme. */
#define GS_READINGS_MOVES 32    /* Beside a channel that swings by this much, no working channel is constant. */
#define GS_READINGS_WINDOWS 8u  /* So many bad windows make a trouble; one knock does not. */
#define GS_READINGS_CLEAN_S 30u /* After so long without one, they are forgotten. */

typedef struct {
    uint32_t bad;        /* The number of recent bad windows, up to GS_READINGS_WINDOWS. */
    uint32_t clean_rows; /* The readings since the last of them. */
} gs_readings_count_t;

typedef struct {
    gs_readings_count_t saturated;
    gs_readings_count_t stuck;
    uint64_t used;    /* A bit for each channel that has been other than 0. A recording may leave one unused. */
    uint32_t spoiled; /* So many answers, from the newest on, cover a bad window. */
} gs_readings_t;

static inline void gs_readings_count(gs_readings_count_t *count, const gs_fleet_config_t *form, bool is_bad)
{
    if (is_bad) {
        count->bad += count->bad < GS_READINGS_WINDOWS;
        count->clean_rows = 0;
    } else if ((count->clean_rows += form->step) >= GS_READINGS_CLEAN_S * form->rate_hz) {
        *count = (gs_readings_count_t){0};
    }
}

/* Return the troubles SATURATED and STUCK, as far as they apply. */
static inline uint32_t gs_readings_troubles(const gs_readings_t *range)
{
    return (range->saturated.bad == GS_READINGS_WINDOWS ? GS_TROUBLE_SATURATED : 0) |
           (range->stuck.bad == GS_READINGS_WINDOWS ? GS_TROUBLE_STUCK : 0);
}

/* Look at a window's readings, whose order does not matter. */
static inline void gs_readings_check(gs_readings_t *range, const gs_fleet_config_t *form, const int16_t *readings)
{
    bool saturates = false;
    bool has_constant = false;
    int32_t widest = 0;
    for (uint32_t channel = 0; channel < form->channels; ++channel) {
        int32_t least = INT16_MAX;
        int32_t greatest = INT16_MIN;
        uint32_t at_least = 0;
        uint32_t at_greatest = 0;
        for (size_t row = 0; row < form->window; ++row) {
            const int32_t value = readings[row * form->channels + channel];
            at_least = value < least ? 1 : at_least + (value == least);
            at_greatest = value > greatest ? 1 : at_greatest + (value == greatest);
            least = value < least ? value : least;
            greatest = value > greatest ? value : greatest;
        }
        const uint32_t allowed = 1 + form->window / GS_READINGS_SHARE;
        saturates |= greatest - least >= GS_READINGS_SWING && ((greatest >= GS_READINGS_END && at_greatest > allowed) ||
                                                               (least <= -GS_READINGS_END && at_least > allowed));
        range->used |= (uint64_t)(least != 0 || greatest != 0) << channel;
        has_constant |= least == greatest && (range->used >> channel & 1);
        widest = greatest - least > widest ? greatest - least : widest;
    }
    const bool sticks = widest == 0 || (has_constant && widest >= GS_READINGS_MOVES);
    gs_readings_count(&range->saturated, form, saturates);
    gs_readings_count(&range->stuck, form, sticks);
    range->spoiled = saturates || sticks ? form->mean_of : range->spoiled - (range->spoiled > 0);
}

#endif
