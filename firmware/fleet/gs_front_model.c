/* The front end `model`: the outputs of an int8 model of a picture or a window of readings (SPEC.md 15.2).
   Its tables are the factor and the offset that turn a reading into an input; pictures have none. */
#include "gs_front.h"

#ifdef GS_PARTS /* a part of gs_front.c */

static int8_t *model_begin(const gs_fleet_config_t *fleet)
{
    fleet->backbone->reset();
    return fleet->backbone->input();
}

static void model_end(const gs_fleet_config_t *fleet, uint8_t *features)
{
    const int8_t *outputs = fleet->backbone->run();
    for (uint32_t feature = 0; feature < fleet->features; ++feature) {
        features[feature] = gs_front_byte(fleet, feature, (float)outputs[feature]);
    }
}

static void model_look(const gs_fleet_config_t *fleet, const uint8_t *pixels, uint8_t *features)
{
    int8_t *input = model_begin(fleet);
    for (uint32_t i = 0, count = fleet->channels; i < count; ++i) {
        input[i] = (int8_t)(pixels[i] - 128);
    }
    model_end(fleet, features);
}

static gs_front_plan_t model_plan(const gs_fleet_config_t *fleet)
{
    const bool is_picture = fleet->table_floats == 0;
    return (gs_front_plan_t){
        .takes_window = !is_picture || (fleet->window == 1 && fleet->step == 1),
        .features = fleet->features,
        .backbone_inputs = fleet->window * fleet->channels,
        .table_floats = is_picture ? 0 : 2,
        .room_floats = fleet->window,
        .look = is_picture ? model_look : NULL,
    };
}

static float model_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                        uint8_t *features)
{
    int8_t *input = model_begin(fleet);
    float lively = 0.0f;
    for (uint32_t channel = 0; channel < fleet->channels; ++channel) {
        gs_front_channel(fleet, readings, oldest, channel, room);
        for (uint32_t i = 0; i < fleet->window; ++i) {
            input[i * fleet->channels + channel] = gs_front_int8(room[i] * fleet->tables[0] + fleet->tables[1]);
        }
        lively = lively + gs_front_remove_mean(room, fleet->window);
    }
    model_end(fleet, features);
    return lively;
}

static const gs_front_t front_model = {model_plan, model_read};

#endif
