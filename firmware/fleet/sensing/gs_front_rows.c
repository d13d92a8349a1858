/* The front end `rows`: features that the application has computed (SPEC.md 15.2). Where a table is played in its place,
   a reading is one row, and each float fills two channels with its low half first. A numeric target follows the
   row, once for each of its bytes. */
#include "gs_front.h"
#include "gs_quantity.h"

static gs_front_plan_t rows_plan(const gs_fleet_config_t *fleet)
{
    return (gs_front_plan_t){.takes_window = fleet->window == 1 && fleet->channels % 2 == 0,
                             .features = fleet->channels / 2,
                             .room_floats = fleet->channels / 2,
                             .is_rows = true};
}

void gs_front_add_fine_bytes(const gs_fleet_config_t *fleet, const float *row, uint8_t *features)
{
    for (uint32_t i = 0; i < fleet->fine_bytes; ++i) {
        const float rest = (row[i] - fleet->mean[i]) * fleet->gain[i] - (float)(features[i] - GS_QUANTITY_BYTE_ZERO);
        features[fleet->features + i] = gs_front_round(rest * (float)GS_QUANTITY_FINE_CODES);
    }
}

static float rows_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                       uint8_t *features)
{
    (void)oldest;
    for (uint32_t feature = 0; feature < fleet->features; ++feature) {
        const uint32_t bits = (uint16_t)readings[2 * feature] | (uint32_t)(uint16_t)readings[2 * feature + 1] << 16;
        room[feature] = gs_float_of(bits);
        features[feature] = gs_front_byte(fleet, feature, room[feature]);
    }
    if (fleet->has_quantity) {
        const uint32_t at = gs_fleet_row_values(fleet);
        gs_front_add_fine_bytes(fleet, room, features);
        (void)gs_quantity_store(features + at,
                                (room[at] - fleet->mean[at]) * fleet->gain[at]); /* The PC has checked it. */
    }
    return 0.0f;
}

const gs_front_t gs_front_end_rows = {rows_plan, rows_read};
