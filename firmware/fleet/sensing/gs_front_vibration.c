/* The front end `vibration`: levels and bands in fixed steps of half a decibel, and the direction of gravity (SPEC.md 15.2).
   Its tables are hann[window], cosine[window / 2], sine[window / 2], and the last spectral line of each band. */
#include "gs_front.h"
#include "gs_vibration.h"

#define VIBRATION_BOOST 64.0f /* It keeps the noise of a coarse sensor well above the 1 that is added to each power. */

static bool vibration_has_bands(const gs_fleet_config_t *fleet)
{
    const uint64_t first = 2 * (uint64_t)fleet->window;
    if (fleet->table_floats < first + GS_FRONT_BANDS || fleet->table_floats > first + GS_VIBRATION_BANDS_MAX) {
        return false;
    }
    float below = 0.0f;
    for (uint64_t at = first; at < fleet->table_floats; below = fleet->tables[at++]) {
        if (!(fleet->tables[at] >= below + 1.0f && fleet->tables[at] <= (float)(fleet->window / 2))) {
            return false;
        }
    }
    return true;
}

static gs_front_plan_t vibration_plan(const gs_fleet_config_t *fleet)
{
    const uint32_t window = fleet->window;
    const uint32_t bands = vibration_has_bands(fleet) ? gs_vibration_bands(fleet) : 0;
    return (gs_front_plan_t){
        .takes_window = bands > 0 && (window & (window - 1)) == 0,
        .features = fleet->channels * (2 + bands) + 1,
        .table_floats = 2 * window + bands,
        .room_floats = 2 * window + fleet->channels,
        .checks_range = true,
    };
}

static void vibration_put(const gs_fleet_config_t *fleet, size_t feature, float power, uint8_t *features)
{
    features[feature] = gs_front_byte(fleet, (uint32_t)feature, gs_logf(power * VIBRATION_BOOST + 1.0f));
}

/* Write the mean power per spectral line of each band. The lines of a channel add up to its energy. */
static void vibration_bands(const gs_fleet_config_t *fleet, size_t feature, float *room, uint8_t *features)
{
    const uint32_t count = fleet->window;
    const float per_line = (float)(3 * count * count / 16);
    const float *re = room + count;
    const float *im = room;
    gs_front_spectrum(fleet, room, room + count);
    for (uint32_t band = 0; band < gs_vibration_bands(fleet); ++band) {
        const uint32_t below = gs_vibration_edge(fleet, band);
        const uint32_t last = gs_vibration_edge(fleet, band + 1);
        float power = 0.0f;
        for (uint32_t i = below + 1; i <= last; ++i) {
            power = power + (re[i] * re[i] + im[i] * im[i]);
        }
        vibration_put(fleet, feature + band, power / ((float)(last - below) * per_line), features);
    }
}

static float vibration_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                            uint8_t *features)
{
    float *means = room + 2 * (size_t)fleet->window;
    float lively = 0.0f;
    float steady = 0.0f;
    for (uint32_t channel = 0; channel < fleet->channels; ++channel) {
        gs_front_channel(fleet, readings, oldest, channel, room);
        means[channel] = gs_front_sum(room, fleet->window) / (float)fleet->window;
        steady = steady + means[channel] * means[channel];
        const float energy = gs_front_remove_mean(room, fleet->window);
        lively = lively + energy;
        vibration_put(fleet, gs_vibration_at(fleet, channel), energy, features);
        vibration_bands(fleet, gs_vibration_at(fleet, channel) + 1, room, features);
    }
    const float factor = (float)GS_VIBRATION_UNIT / gs_sqrtf(steady + lively + 1.0f);
    uint32_t feature = (uint32_t)gs_vibration_at(fleet, fleet->channels);
    for (uint32_t channel = 0; channel < fleet->channels; ++channel, ++feature) {
        features[feature] = gs_front_byte(fleet, feature, means[channel] * factor);
    }
    vibration_put(fleet, feature, steady + lively, features);
    return lively;
}

const gs_front_t gs_front_end_vibration = {vibration_plan, vibration_read};
