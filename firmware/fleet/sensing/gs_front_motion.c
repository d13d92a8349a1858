/* The front end `motion`: each channel's energy and the bands of its spectrum (SPEC.md 15.2).
   Its tables are hann[window], cosine[window / 2] and sine[window / 2], then `pose` and `shape` if either is set. */
#include "gs_front.h"

#define MOTION_PARTS 16u  /* of a window, for `shape` */
#define MOTION_UNIT 32.0f /* a ratio of 1 */

enum { MOTION_POSE, MOTION_SHAPE, MOTION_OPTIONS };

static bool motion_has(const gs_fleet_config_t *fleet, uint32_t option)
{
    return fleet->table_floats == 2 * (uint64_t)fleet->window + MOTION_OPTIONS &&
           fleet->tables[2 * fleet->window + option] != 0.0f;
}

static gs_front_plan_t motion_plan(const gs_fleet_config_t *fleet)
{
    const uint32_t window = fleet->window;
    const uint32_t channels = fleet->channels;
    const bool pose = motion_has(fleet, MOTION_POSE);
    const bool shape = motion_has(fleet, MOTION_SHAPE);
    return (gs_front_plan_t){
        .takes_window = window >= 2 * GS_FRONT_BANDS && (window & (window - 1)) == 0,
        .features =
            channels * (1 + GS_FRONT_BANDS + (shape ? MOTION_PARTS : 0)) + (pose ? channels * (channels + 1) / 2 : 0),
        .table_floats = 2 * window + (pose || shape ? MOTION_OPTIONS : 0),
        .room_floats = 2 * window,
    };
}

/* Copy a channel less its mean to `values`; returns its energy. */
static float motion_centre(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, uint32_t channel,
                           float *values)
{
    gs_front_channel(fleet, readings, oldest, channel, values);
    return gs_front_remove_mean(values, fleet->window);
}

static void motion_bands(const gs_fleet_config_t *fleet, uint32_t feature, float *centred, float *re, uint8_t *features)
{
    const float *im = centred;
    gs_front_spectrum(fleet, centred, re);
    for (uint32_t band = 0; band < GS_FRONT_BANDS; ++band, ++feature) {
        features[feature] = gs_front_byte(fleet, feature, gs_logf(gs_front_band_power(fleet, re, im, band) + 1.0f));
    }
}

/* Write the mean of each channel and the correlation of each pair from `feature` on; returns the next feature. */
static uint32_t motion_pose(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                            uint32_t feature, uint8_t *features)
{
    const uint32_t count = fleet->window;
    float *other = room + count;
    for (uint32_t channel = 0; channel < fleet->channels; ++channel, ++feature) {
        gs_front_channel(fleet, readings, oldest, channel, room);
        features[feature] = gs_front_byte(fleet, feature, gs_front_sum(room, count) / (float)count);
    }
    for (uint32_t first = 0; first + 1 < fleet->channels; ++first) {
        const float spread = gs_sqrtf(motion_centre(fleet, readings, oldest, first, room) + 1.0f);
        for (uint32_t second = first + 1; second < fleet->channels; ++second, ++feature) {
            const float both = spread * gs_sqrtf(motion_centre(fleet, readings, oldest, second, other) + 1.0f);
            float sum = 0.0f;
            for (uint32_t i = 0; i < count; ++i) {
                sum = sum + room[i] * other[i];
            }
            features[feature] = gs_front_byte(fleet, feature, sum / (float)count * MOTION_UNIT / both);
        }
    }
    return feature;
}

/* Write each channel's course in time; `energy` is that of all channels. Returns it weighted towards the middle. */
static float motion_shape(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                          float energy, uint32_t feature, uint8_t *features)
{
    const uint32_t wide = fleet->window / MOTION_PARTS;
    const float factor = MOTION_UNIT / (gs_sqrtf(energy / (float)fleet->channels + 1.0f) * (float)wide);
    float lively = 0.0f;
    for (uint32_t channel = 0; channel < fleet->channels; ++channel) {
        float weighted = 0.0f;
        (void)motion_centre(fleet, readings, oldest, channel, room);
        for (uint32_t part = 0; part < MOTION_PARTS; ++part, ++feature) {
            features[feature] = gs_front_byte(fleet, feature, gs_front_sum(room + part * wide, wide) * factor);
        }
        for (uint32_t i = 0; i < fleet->window; ++i) {
            weighted = weighted + room[i] * room[i] * fleet->tables[i];
        }
        lively = lively + weighted;
    }
    return lively;
}

static float motion_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                         uint8_t *features)
{
    float lively = 0.0f;
    uint32_t feature = 0;
    for (uint32_t channel = 0; channel < fleet->channels; ++channel, feature += 1 + GS_FRONT_BANDS) {
        const float energy = motion_centre(fleet, readings, oldest, channel, room);
        lively = lively + energy;
        features[feature] = gs_front_byte(fleet, feature, gs_logf(energy + 1.0f));
        motion_bands(fleet, feature + 1, room, room + fleet->window, features);
    }
    if (motion_has(fleet, MOTION_POSE)) {
        feature = motion_pose(fleet, readings, oldest, room, feature, features);
    }
    return motion_has(fleet, MOTION_SHAPE) ? motion_shape(fleet, readings, oldest, room, lively, feature, features)
                                           : lively;
}

const gs_front_t gs_front_end_motion = {motion_plan, motion_read};
