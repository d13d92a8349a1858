/* The front end `model`: the outputs of an int8 model of a picture or a window of readings (SPEC.md 15.2).
   Its tables are the factor and the offset that turn a reading into an input. Pictures have none, or with
   `low_light` their height, width and colours. With `check_view` or `region`, the options and the region follow. */
#include "gs_front.h"
#include "gs_interest.h"
#include "gs_signature.h"

#define SHAPE_FLOATS 3u
#define OPTIONS_AT 3u
#define REGION_AT 4u
#define PICTURE_FLOATS 8u

static int8_t *model_begin(const gs_fleet_config_t *fleet)
{
    fleet->backbone->reset();
    return fleet->backbone->input();
}

static void model_end(const gs_fleet_config_t *fleet, uint8_t *features)
{
    const int8_t *outputs = fleet->backbone->run();
    for (uint32_t feature = 0; feature < fleet->backbone->outputs; ++feature) {
        features[feature] = gs_front_byte(fleet, feature, (float)outputs[feature]);
    }
}

/* A size that no picture has, or NaN, becomes 0. */
static uint32_t model_size(const gs_fleet_config_t *fleet, uint32_t at)
{
    const float size = fleet->tables[at];
    return size >= 1.0f && size <= 65535.0f ? (uint32_t)size : 0;
}

static gs_light_shape_t model_shape(const gs_fleet_config_t *fleet)
{
    return (gs_light_shape_t){model_size(fleet, 0), model_size(fleet, 1), model_size(fleet, 2)};
}

static bool model_is_dark(const gs_fleet_config_t *fleet, const uint8_t *pixels)
{
    return gs_light_is_dark(model_shape(fleet), pixels);
}

/* A label comes when the pixels are gone, so every picture gets its copies. They are made in the backbone's input. */
static void model_look_levelled(const gs_fleet_config_t *fleet, const uint8_t *pixels, uint8_t *features)
{
    const gs_light_shape_t shape = model_shape(fleet);
    gs_light_level(shape, pixels, model_begin(fleet));
    model_end(fleet, features);
    for (uint32_t copy = 0; copy < fleet->copies; ++copy) {
        int8_t *input = model_begin(fleet);
        gs_light_darken(shape, pixels, copy, (uint8_t *)input);
        gs_light_level(shape, (const uint8_t *)input, input);
        model_end(fleet, features + (1 + copy) * fleet->features);
    }
}

static void model_look_plain(const gs_fleet_config_t *fleet, const uint8_t *pixels, uint8_t *features)
{
    int8_t *input = model_begin(fleet);
    for (uint32_t i = 0, count = fleet->channels; i < count; ++i) {
        input[i] = (int8_t)(pixels[i] - 128);
    }
    model_end(fleet, features);
}

/* GS_PICTURE_OPTION_... of a fleet whose readings are pictures. */
static uint32_t model_options(const gs_fleet_config_t *fleet)
{
    if (fleet->table_floats == PICTURE_FLOATS) {
        return model_size(fleet, OPTIONS_AT);
    }
    return fleet->table_floats == SHAPE_FLOATS ? GS_PICTURE_OPTION_LOW_LIGHT : 0;
}

/* The copies get the signature of their picture, because nobody has taught the light that they imitate. */
static void model_sign(const gs_fleet_config_t *fleet, const uint8_t *pixels, uint8_t *features)
{
    uint8_t signature[GS_SIGNATURE_BYTES];
    const uint32_t first = fleet->features - GS_SIGNATURE_BYTES;
    gs_signature_make(model_shape(fleet), pixels, signature);
    for (uint32_t row = 0; row <= fleet->copies; ++row, features += fleet->features) {
        for (uint32_t i = 0; i < GS_SIGNATURE_BYTES; ++i) {
            features[first + i] = gs_front_byte(fleet, first + i, (float)signature[i]);
        }
    }
}

static void model_look(const gs_fleet_config_t *fleet, const uint8_t *pixels, uint8_t *features)
{
    if (model_options(fleet) & GS_PICTURE_OPTION_LOW_LIGHT) {
        model_look_levelled(fleet, pixels, features);
    } else {
        model_look_plain(fleet, pixels, features);
    }
    if (model_options(fleet) & GS_PICTURE_OPTION_CHECK_VIEW) {
        model_sign(fleet, pixels, features);
    }
}

/* Read the region, if the tables have one; returns whether it lies in the frame. */
static bool model_read_region(const gs_fleet_config_t *fleet, uint32_t region[4])
{
    for (uint32_t i = 0; fleet->table_floats == PICTURE_FLOATS && i < 4; ++i) {
        region[i] = model_size(fleet, REGION_AT + i);
    }
    return region[0] + region[2] <= GS_REGION_UNITS && region[1] + region[3] <= GS_REGION_UNITS &&
           (region[2] == 0) == (region[3] == 0);
}

static gs_front_plan_t model_plan_with_options(const gs_fleet_config_t *fleet)
{
    const gs_light_shape_t shape = model_shape(fleet);
    const uint32_t options = model_options(fleet);
    const bool is_levelled = options & GS_PICTURE_OPTION_LOW_LIGHT;
    const bool is_signed = options & GS_PICTURE_OPTION_CHECK_VIEW;
    const uint32_t side_min = is_signed ? GS_SIGNATURE_SIDE_MIN : GS_LIGHT_SIDE_MIN;
    const bool is_picture = shape.height >= side_min && shape.width >= side_min &&
                            (shape.colours == 1 || shape.colours == 3) &&
                            (uint64_t)shape.height * shape.width * shape.colours == fleet->channels;
    gs_front_plan_t plan = {
        .features = fleet->features,
        .backbone_inputs = fleet->channels,
        .other_features = is_signed ? GS_SIGNATURE_BYTES : 0,
        .table_floats = fleet->table_floats,
        .look = model_look,
        .copies = is_levelled ? GS_PICTURE_COPIES : 0,
        .is_dark = is_levelled ? model_is_dark : NULL,
        .has_signature = is_signed,
    };
    plan.takes_window = model_read_region(fleet, plan.region) && is_picture && fleet->window == 1 && fleet->step == 1 &&
                        options <= (GS_PICTURE_OPTION_LOW_LIGHT | GS_PICTURE_OPTION_CHECK_VIEW) &&
                        fleet->features > plan.other_features;
    return plan;
}

static gs_front_plan_t model_plan(const gs_fleet_config_t *fleet)
{
    if (fleet->table_floats == SHAPE_FLOATS || fleet->table_floats == PICTURE_FLOATS) {
        return model_plan_with_options(fleet);
    }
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

const gs_front_t gs_front_end_model = {model_plan, model_read};
