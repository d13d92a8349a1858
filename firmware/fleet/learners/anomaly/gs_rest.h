/* Telling a machine at rest from one that runs, by the features of the front end `motion` (SPEC.md 15.16).

   At rest a sensor gives only its own noise, which is weak and has a flat spectrum. Only ratios are used, because a board knows
   neither the unit of its readings nor the noise of its sensor. The results lead to messages, and never change a guess. */
#ifndef GS_REST_H
#define GS_REST_H

#include "../../sensing/gs_fleet_config.h"

/* In the features' unit, the natural logarithm of a power. */
#define GS_REST_PEAK 2.0f   /* of a band above the mean of its channel's bands; noise stays below 1.5 */
#define GS_REST_LOUDER 1.0f /* between two levels that count as different */

static inline float gs_rest_feature(const gs_fleet_config_t *form, const uint8_t *features, uint32_t at)
{
    return (float)(features[at] - 128) / form->gain[at] + form->mean[at];
}

/* Return the mean of the channels' energies. */
static inline float gs_rest_level(const gs_fleet_config_t *form, const uint8_t *features)
{
    float sum = 0.0f;
    for (uint32_t channel = 0; channel < form->channels; ++channel) {
        sum = sum + gs_rest_feature(form, features, channel * (1 + GS_FRONT_BANDS));
    }
    return sum / (float)form->channels;
}

static inline bool gs_rest_has_peak(const gs_fleet_config_t *form, const uint8_t *features)
{
    for (uint32_t channel = 0; channel < form->channels; ++channel) {
        const uint32_t first = channel * (1 + GS_FRONT_BANDS) + 1;
        float sum = 0.0f;
        float greatest = gs_rest_feature(form, features, first);
        for (uint32_t at = first; at < first + GS_FRONT_BANDS; ++at) {
            const float power = gs_rest_feature(form, features, at);
            sum = sum + power;
            greatest = power > greatest ? power : greatest;
        }
        if (greatest > sum / (float)GS_FRONT_BANDS + GS_REST_PEAK) {
            return true;
        }
    }
    return false;
}

/* Return the lowest level of one or more samples. */
static inline float gs_rest_lowest(const gs_fleet_config_t *form, const uint8_t *samples, uint32_t count)
{
    float lowest = gs_rest_level(form, samples);
    for (size_t place = 1; place < count; ++place) {
        const float level = gs_rest_level(form, samples + place * form->features);
        lowest = level < lowest ? level : lowest;
    }
    return lowest;
}

/* Return whether at least `wanted` of the samples show a machine that runs. */
static inline bool gs_rest_has_run(const gs_fleet_config_t *form, const uint8_t *samples, uint32_t count, float lowest,
                                   uint32_t wanted)
{
    for (size_t place = 0; place < count && wanted > 0; ++place) {
        const uint8_t *sample = samples + place * form->features;
        wanted -= gs_rest_level(form, sample) > lowest + GS_REST_LOUDER || gs_rest_has_peak(form, sample);
    }
    return wanted == 0;
}

#endif
