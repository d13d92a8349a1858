/* The front end `impact`: features of short events that do not depend on how the sensor is mounted (SPEC.md 15.2).
   Its tables are hann[window], cosine[window / 2] and sine[window / 2]. */
#include "gs_front.h"

#define IMPACT_PARTS 8u   /* The quietest of these parts of a window is taken for the steady noise. */
#define IMPACT_UNIT 32.0f /* This stands for a ratio of 1. */

/* Sums of squares over all axes, which a rotation of the sensor does not change. */
typedef struct {
    float energy;
    float parts[IMPACT_PARTS];
    float bands[GS_FRONT_BANDS];
} impact_sums_t;

static gs_front_plan_t impact_plan(const gs_fleet_config_t *fleet)
{
    const uint32_t window = fleet->window;
    return (gs_front_plan_t){
        .takes_window = window >= 2 * GS_FRONT_BANDS && (window & (window - 1)) == 0,
        .features = 1 + 2 * GS_FRONT_BANDS,
        .table_floats = 2 * window,
        .room_floats = 2 * window,
    };
}

/* Add the axis whose readings are in the first half of the room. Both halves are overwritten. */
static void impact_add_axis(const gs_fleet_config_t *fleet, float *room, impact_sums_t *sums)
{
    const uint32_t part_readings = fleet->window / IMPACT_PARTS;
    float *re = room + fleet->window;
    sums->energy = sums->energy + gs_front_remove_mean(room, fleet->window);
    for (uint32_t part = 0; part < IMPACT_PARTS; ++part) {
        float squares = 0.0f;
        for (uint32_t i = part * part_readings; i < (part + 1) * part_readings; ++i) {
            squares = squares + room[i] * room[i];
        }
        sums->parts[part] = sums->parts[part] + squares;
    }
    gs_front_spectrum(fleet, room, re);
    for (uint32_t band = 0; band < GS_FRONT_BANDS; ++band) {
        sums->bands[band] = sums->bands[band] + gs_front_band_power(fleet, re, room, band);
    }
}

/* Return the share of the energy that exceeds the steady noise, from 0 to IMPACT_UNIT. */
static float impact_burst(const impact_sums_t *sums, uint32_t window)
{
    float quietest = sums->parts[0];
    for (uint32_t part = 1; part < IMPACT_PARTS; ++part) {
        quietest = sums->parts[part] < quietest ? sums->parts[part] : quietest;
    }
    return IMPACT_UNIT * (sums->energy - quietest / (float)(window / IMPACT_PARTS)) / (sums->energy + 1.0f);
}

static float impact_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                         uint8_t *features)
{
    impact_sums_t sums = {0};
    for (uint32_t channel = 0; channel < fleet->channels; ++channel) {
        gs_front_channel(fleet, readings, oldest, channel, room);
        impact_add_axis(fleet, room, &sums);
    }
    const float burst = impact_burst(&sums, fleet->window);
    /* This is the power of all bands together if the energy is spread evenly over the window. */
    const float whole = (sums.energy + 1.0f) * (float)(3 * fleet->window * fleet->window / 16);
    float above = 0.0f;
    features[0] = gs_front_byte(fleet, 0, gs_logf(sums.energy + 1.0f));
    for (uint32_t band = GS_FRONT_BANDS; band-- > 0;) {
        const uint32_t level = 1 + band;
        const uint32_t share = level + GS_FRONT_BANDS;
        above = above + sums.bands[band];
        features[level] = gs_front_byte(fleet, level, gs_logf(sums.bands[band] + 1.0f));
        features[share] = gs_front_byte(fleet, share, burst * gs_sqrtf(above / whole));
    }
    return above;
}

const gs_front_t gs_front_end_impact = {impact_plan, impact_read};
