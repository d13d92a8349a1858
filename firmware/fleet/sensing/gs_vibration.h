/* The features of the front end `vibration`, and what they say about the sensor (SPEC.md 15.2, 15.16).

   Each channel has its level and then its bands. The direction of gravity follows, with one feature per channel, and then
   the level of all channels including gravity. Levels and bands are in half decibels. */
#ifndef GS_VIBRATION_H
#define GS_VIBRATION_H

#include "gs_fleet_config.h"

#define GS_VIBRATION_BANDS_MAX 64u
#define GS_VIBRATION_STEPS_PER_DB 2
#define GS_VIBRATION_UNIT 64 /* The length of the direction, if the readings are gravity alone. */

#define GS_VIBRATION_REST_BELOW (30 * GS_VIBRATION_STEPS_PER_DB) /* A sensor's own noise is this far below gravity. */
#define GS_VIBRATION_REST_EVEN (3 * GS_VIBRATION_STEPS_PER_DB)   /* It varies less than this, in frequency and time. */

/* Return the number of bands. Their upper edges follow the 2 * window floats of the Fourier transform's tables. */
static inline uint32_t gs_vibration_bands(const gs_fleet_config_t *form)
{
    return form->table_floats - 2 * form->window;
}

/* Return the last spectral line below a band, which is also the last line of the band before. */
static inline uint32_t gs_vibration_edge(const gs_fleet_config_t *form, uint32_t band)
{
    return band == 0 ? 0 : (uint32_t)form->tables[2 * form->window + band - 1];
}

/* Return where a channel's level is among the features. The direction begins at channel number `channels`. */
static inline size_t gs_vibration_at(const gs_fleet_config_t *form, uint32_t channel)
{
    return (size_t)channel * (1 + gs_vibration_bands(form));
}

/* Return the level of the loudest channel. */
static inline int32_t gs_vibration_level(const gs_fleet_config_t *form, const uint8_t *features)
{
    int32_t level = 0;
    for (uint32_t channel = 0; channel < form->channels; ++channel) {
        const int32_t other = features[gs_vibration_at(form, channel)];
        level = other > level ? other : level;
    }
    return level;
}

/* Return whether gravity has turned by more than 30 degrees. A sensor that shows no gravity never turns. */
static inline bool gs_vibration_has_turned(const gs_fleet_config_t *form, const uint8_t *before, const uint8_t *now)
{
    const size_t first = gs_vibration_at(form, form->channels);
    const int64_t least = GS_VIBRATION_UNIT * GS_VIBRATION_UNIT / 4;
    int64_t square_before = 0;
    int64_t square_now = 0;
    int64_t product = 0;
    for (size_t at = first; at < first + form->channels; ++at) {
        const int64_t a = before[at] - 128;
        const int64_t b = now[at] - 128;
        square_before += a * a;
        square_now += b * b;
        product += a * b;
    }
    return square_before >= least && square_now >= least &&
           (product < 0 || 4 * product * product < 3 * square_before * square_now);
}

static inline uint32_t gs_vibration_sum(const gs_fleet_config_t *form, const uint8_t *samples, uint32_t count,
                                        size_t at)
{
    uint32_t sum = 0;
    for (size_t place = 0; place < count; ++place) {
        sum += samples[place * form->features + at];
    }
    return sum;
}

/* Return whether the mean spectrum of the samples is that of white noise, which may fall towards the wide bands. */
static inline bool gs_vibration_is_white(const gs_fleet_config_t *form, const uint8_t *samples, uint32_t count)
{
    for (uint32_t channel = 0; channel < form->channels; ++channel) {
        uint32_t least = UINT32_MAX;
        uint32_t greatest = 0;
        for (uint32_t band = 0; band < gs_vibration_bands(form); ++band) {
            const uint32_t sum = gs_vibration_sum(form, samples, count, gs_vibration_at(form, channel) + 1 + band);
            least = band < GS_FRONT_BANDS && sum < least ? sum : least;
            greatest = sum > greatest ? sum : greatest;
        }
        if (greatest - least > count * GS_VIBRATION_REST_EVEN) {
            return false;
        }
    }
    return true;
}

/* Return whether the samples show only the sensor's noise: weak, white, and steady in all but fewer than `strays`. */
static inline bool gs_vibration_is_rest(const gs_fleet_config_t *form, const uint8_t *samples, uint32_t count,
                                        uint32_t strays, int32_t lowest)
{
    uint32_t moving = 0;
    for (size_t place = 0; place < count; ++place) {
        const uint8_t *sample = samples + place * form->features;
        const int32_t level = gs_vibration_level(form, sample);
        moving +=
            level > lowest + GS_VIBRATION_REST_EVEN || level > sample[form->features - 1] - GS_VIBRATION_REST_BELOW;
    }
    return moving < strays && gs_vibration_is_white(form, samples, count);
}

/* Return the level of the quietest sample. */
static inline int32_t gs_vibration_lowest(const gs_fleet_config_t *form, const uint8_t *samples, uint32_t count)
{
    int32_t lowest = UINT8_MAX;
    for (size_t place = 0; place < count; ++place) {
        const int32_t level = gs_vibration_level(form, samples + place * form->features);
        lowest = level < lowest ? level : lowest;
    }
    return lowest;
}

#endif
