/* Pictures in any light: the option `low_light` of the front end `model` (SPEC.md 15.2). All arithmetic is in integers. */
#ifndef GS_LIGHT_H
#define GS_LIGHT_H

#include <stdbool.h>
#include <stdint.h>

#include "gs_spec.h"

#define GS_LIGHT_SIDE_MIN 8u /* of a picture */

/* A picture has sides of at least GS_LIGHT_SIDE_MIN, 1 or 3 colours, and at most 2^18 bytes. */
typedef struct {
    uint32_t height;
    uint32_t width;
    uint32_t colours;
} gs_light_shape_t;

/* The mean of each colour, in sixteenths of a pixel's step. A grey picture has three equal ones. */
void gs_light_means(gs_light_shape_t shape, const uint8_t *pixels, uint32_t means[3]);

/* Likewise the mean of all bytes of one of grid x grid cells. No side of the picture is shorter than `grid`. */
uint32_t gs_light_cell(gs_light_shape_t shape, const uint8_t *pixels, uint32_t grid, uint32_t row, uint32_t column);

/* Whether a picture shows nothing: it is black, or as dim and featureless as that of a covered lens. */
bool gs_light_is_dark(gs_light_shape_t shape, const uint8_t *pixels);

/* Write copy 0 or 1 of a picture: shifted and noisy, at half the light or in grey at a quarter. The two must not overlap. */
void gs_light_darken(gs_light_shape_t shape, const uint8_t *pixels, uint32_t copy, uint8_t *darker);

/* Write a backbone's input: the picture with its mean brightness in the middle of the range. It may replace the pixels. */
void gs_light_level(gs_light_shape_t shape, const uint8_t *pixels, int8_t *input);

#endif
