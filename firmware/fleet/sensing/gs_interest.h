/* The option `region` of the front end `model`: the part of a camera's frame that a picture shows (SPEC.md 15.2). */
#ifndef GS_INTEREST_H
#define GS_INTEREST_H

#include <stdint.h>

#define GS_REGION_UNITS 10000u

/* Convert left, top, width and height from 1 / GS_REGION_UNITS of a frame's sides to all the pixels that they touch. */
static inline void gs_interest_pixels(const uint32_t region[4], uint16_t width, uint16_t height, uint32_t pixels[4])
{
    const uint32_t sides[2] = {width, height};
    for (uint32_t axis = 0; axis < 2; ++axis) {
        const uint32_t end = ((region[axis] + region[2 + axis]) * sides[axis] + GS_REGION_UNITS - 1) / GS_REGION_UNITS;
        pixels[axis] = region[axis] * sides[axis] / GS_REGION_UNITS;
        pixels[2 + axis] = end - pixels[axis];
    }
}

#endif
