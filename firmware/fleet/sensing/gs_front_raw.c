/* The front end `raw`: the readings themselves, channel by channel (SPEC.md 15.2). */
#include "gs_front.h"

static gs_front_plan_t raw_plan(const gs_fleet_config_t *fleet)
{
    return (gs_front_plan_t){
        .takes_window = true, .features = fleet->channels * fleet->window, .room_floats = 2 * fleet->window};
}

static float raw_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                      uint8_t *features)
{
    float lively = 0.0f;
    for (uint32_t channel = 0, feature = 0; channel < fleet->channels; ++channel) {
        gs_front_channel(fleet, readings, oldest, channel, room);
        for (uint32_t i = 0; i < fleet->window; ++i, ++feature) {
            features[feature] = gs_front_byte(fleet, feature, room[i]);
        }
        lively = lively + gs_front_remove_mean(room, fleet->window);
    }
    return lively;
}

const gs_front_t gs_front_end_raw = {raw_plan, raw_read};
