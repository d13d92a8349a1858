#include "gs_box.h"

#include "gs_math.h"

#define BOX_LINEAR_MAX 16.0f
#define BOX_UNITS_PER_DOUBLING 8.0f
#define BOX_UNITS_MAX 127.0f

static float box_clamp(float units)
{
    return units < -BOX_UNITS_MAX ? -BOX_UNITS_MAX : units < BOX_UNITS_MAX ? units : BOX_UNITS_MAX;
}

/* Far out, the scale is logarithmic, because readings that are much larger usually also vary more. */
static float box_compress(float deviations)
{
    float rest = gs_absf(deviations);
    float units = 0.0f;
    while (rest > BOX_LINEAR_MAX && units < BOX_UNITS_MAX) {
        rest = 0.5f * rest;
        units = units + BOX_UNITS_PER_DOUBLING;
    }
    return box_clamp(deviations < 0.0f ? -(units + rest) : units + rest);
}

/* Wide rows are folded onto the axes with pseudo-random signs, as in a count sketch. That preserves the mean square of a
   difference in expectation. */
gs_point_t gs_box_locate(const gs_fleet_config_t *form, const float *row)
{
    gs_point_t point = {{0}};
    uint32_t random = 0;
    for (uint32_t axis = 0; axis < gs_box_axes(form); ++axis) {
        float sum = 0.0f;
        uint32_t terms = 0;
        for (uint32_t feature = axis; feature < gs_fleet_row_values(form); feature += GS_BOX_AXES) {
            const float units = box_compress(gs_box_deviations(form, feature, row[feature]));
            random = random * 1664525u + 1013904223u;
            sum = terms > 0 && random >> 31 ? sum - units : sum + units;
            ++terms;
        }
        point.at[axis] = (int8_t)gs_rintf(box_clamp(sum / gs_sqrtf((float)terms)));
    }
    return point;
}

uint32_t gs_box_gap(const gs_box_t *box, const gs_box_t *other)
{
    uint32_t squares = 0;
    for (uint32_t axis = 0; axis < GS_BOX_AXES; ++axis) {
        const int32_t above = other->low.at[axis] - box->high.at[axis];
        const int32_t below = box->low.at[axis] - other->high.at[axis];
        const int32_t gap = above > below ? above : below;
        if (gap > 0) {
            squares += (uint32_t)(gap * gap);
        }
    }
    return squares;
}

void gs_box_enclose(gs_box_t *box, const gs_box_t *other)
{
    for (uint32_t axis = 0; axis < GS_BOX_AXES; ++axis) {
        if (other->low.at[axis] < box->low.at[axis]) {
            box->low.at[axis] = other->low.at[axis];
        }
        if (other->high.at[axis] > box->high.at[axis]) {
            box->high.at[axis] = other->high.at[axis];
        }
    }
}
