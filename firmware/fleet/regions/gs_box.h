/* Boxes around rows, in a coarse space whose size does not depend on the number of features (SPEC.md 15.25).

   A sample's bytes cannot serve for this: they are clipped at four standard deviations, so all far rows look alike. */
#ifndef GS_BOX_H
#define GS_BOX_H

#include "../sensing/gs_fleet_config.h"

#define GS_BOX_AXES 16u
#define GS_BOX_STEPS_PER_DEVIATION 32.0f /* in the byte of a feature */

/* Near the tables' mean, a unit is one standard deviation. Axes beyond the number of features are 0. */
typedef struct {
    int8_t at[GS_BOX_AXES];
} gs_point_t;

typedef struct {
    gs_point_t low;
    gs_point_t high;
} gs_box_t;

/* Return a value's distance from the tables' mean, in standard deviations. */
static inline float gs_box_deviations(const gs_fleet_config_t *form, uint32_t feature, float value)
{
    return (value - form->mean[feature]) * form->gain[feature] / GS_BOX_STEPS_PER_DEVIATION;
}

static inline uint32_t gs_box_axes(const gs_fleet_config_t *form)
{
    return gs_fleet_row_values(form) < GS_BOX_AXES ? gs_fleet_row_values(form) : GS_BOX_AXES;
}

/* Return the point of a row of finite values. */
gs_point_t gs_box_locate(const gs_fleet_config_t *form, const float *row);

/* Return the squared distance between the nearest points of two boxes. */
uint32_t gs_box_gap(const gs_box_t *box, const gs_box_t *other);

/* Grow a box until it contains the other one. */
void gs_box_enclose(gs_box_t *box, const gs_box_t *other);

#endif
