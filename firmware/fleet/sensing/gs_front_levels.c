/* The front end `levels`: the logarithm of each channel's mean over the later half of the window, and over all of it
   (SPEC.md 15.2). A motor's 60 W are then as far from a standby's 1 W as they are from a heater's 2,000 W. */
#include "gs_front.h"

static gs_front_plan_t levels_plan(const gs_fleet_config_t *fleet)
{
    return (gs_front_plan_t){
        .takes_window = fleet->window >= 2, .features = 2 * fleet->channels, .room_floats = fleet->window};
}

/* Of the last `count` of the window's values. It keeps the sign, so a current clamp works either way round. */
static float levels_of(const gs_fleet_config_t *fleet, const float *values, uint32_t count)
{
    int32_t sum = 0; /* at most 1,024 readings of 16 bits */
    for (uint32_t i = fleet->window - count; i < fleet->window; ++i) {
        sum += (int32_t)values[i];
    }
    const float level = gs_logf((float)(sum < 0 ? -sum : sum) / (float)count + 1.0f);
    return sum < 0 ? -level : level;
}

static float levels_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                         uint8_t *features)
{
    for (uint32_t channel = 0, feature = 0; channel < fleet->channels; ++channel, feature += 2) {
        gs_front_channel(fleet, readings, oldest, channel, room);
        features[feature] = gs_front_byte(fleet, feature, levels_of(fleet, room, fleet->window / 2));
        features[feature + 1] = gs_front_byte(fleet, feature + 1, levels_of(fleet, room, fleet->window));
    }
    return 0.0f;
}

const gs_front_t gs_front_end_levels = {levels_plan, levels_read};
