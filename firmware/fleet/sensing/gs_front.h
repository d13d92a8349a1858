/* Front ends: what a window of sensor readings becomes (SPEC.md 15.2). To add one: docs/contributing/extending.md.
   They read the image and their arguments and know nothing else of a board, so a board calls them without its lock. */
#ifndef GS_FRONT_H
#define GS_FRONT_H

#include <string.h>

#include "gs_fleet_config.h"
#include "gs_math.h"

/* What a front end makes of a fleet's `window` and `channels`. */
typedef struct {
    bool takes_window;
    uint32_t features;
    uint32_t table_floats; /* that it expects at fleet->tables */
    uint32_t room_floats;  /* that `read` works in */
    /* `read` gets each `step` readings once, from row 0 on, and keeps what it needs of them in its room, which is zeros at
       the start and after a gap. Its features are used once it has seen `window` readings, a multiple of `step`. */
    bool streams;
    bool is_sound;            /* it streams one channel, whose level the board watches */
    bool is_speech;           /* its features tell words from noise, however loud that is */
    uint32_t backbone_inputs; /* of fleet->backbone; 0: it needs none */
    uint32_t other_features;  /* how many of the features are not outputs of that backbone */
    /* Set if a reading is a picture of `channels` bytes: called in place of `read`. It writes gs_fleet_window_bytes. */
    void (*look)(const gs_fleet_config_t *fleet, const uint8_t *pixels, uint8_t *features);
    uint32_t copies; /* of a picture, that `look` can make for a learner to be taught beside it */
    /* May be set beside `look`: whether a picture shows nothing, and so gives no window. */
    bool (*is_dark)(const gs_fleet_config_t *fleet, const uint8_t *pixels);
    bool has_signature; /* The features of a picture end with those of gs_signature.h. */
    /* The part of a camera's frame that a picture shows: left, top, width and height, in 1 / GS_REGION_UNITS of the frame's
       sides. The width is 0 if the image names no such part. */
    uint32_t region[4];
    bool checks_range; /* The board notices readings that saturate or stick (gs_readings.h). */
    bool is_rows;      /* The application computes the features, and the board has no sensor (gs_row.h). */
} gs_front_plan_t;

typedef struct {
    /* Also called on an image that is not yet accepted: `window` and `channels` may be anything, 0 included, and only
       fleet->table_floats floats may be read at fleet->tables. */
    gs_front_plan_t (*plan)(const gs_fleet_config_t *fleet);
    /* As gs_front_read. */
    float (*read)(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                  uint8_t *features);
} gs_front_t;

/* gs_front_NAME.c defines the table gs_front_end_NAME, for each member of `Front` in gossamer/spec/constants.py. */
#define GS_DECLARE_FRONT(NAME, name) extern const gs_front_t gs_front_end_##name;
GS_EACH_FRONT(GS_DECLARE_FRONT)

/* The front end with a number, GS_FRONT_...; NULL if there is none. */
const gs_front_t *gs_front_get(uint32_t number);

/* NULL if a program with this backbone, or with NULL, can run the fleet; otherwise why not, and the fix. */
const char *gs_front_refusal(const gs_fleet_config_t *fleet, const gs_backbone_t *backbone);

/* Floats of room that gs_front_read works in. */
uint32_t gs_front_room(const gs_fleet_config_t *fleet);

/* Write the features of a window, scaled to bytes as the image has samples, and return how lively it was. `readings` is a
   ring of `window` rows of int16, a column a channel; its oldest row is number `oldest`. */
float gs_front_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                    uint8_t *features);

/* --- for front ends --------------------------------------------------------------------------------------------- */

/* Copy one channel of the ring to values[window], the oldest reading first. */
static inline void gs_front_channel(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest,
                                    uint32_t channel, float *values)
{
    const uint32_t count = fleet->window;
    for (uint32_t i = 0; i < count; ++i) {
        const uint32_t row = oldest + i < count ? oldest + i : oldest + i - count;
        values[i] = (float)readings[row * fleet->channels + channel];
    }
}

/* The sum in order from +0. */
float gs_front_sum(const float *values, uint32_t count);

/* Subtract their mean from the values; returns the mean of their squares after that. */
float gs_front_remove_mean(float *values, uint32_t count);

/* The Fourier transform in place, of a power of two of numbers, with half a wave's cosine and negative sine. Number 0 starts
   at place 0, and each other at gs_front_next_place of the one before. */
void gs_front_transform(const float *cosine, const float *sine, uint32_t count, float *re, float *im);

/* Count up with the bits read backwards. */
static inline uint32_t gs_front_next_place(uint32_t place, uint32_t count)
{
    uint32_t bit = count / 2;
    for (; place & bit; bit /= 2) {
        place ^= bit;
    }
    return place | bit;
}

/* Transform a window after multiplying it by the table hann, which the two waves follow. `values` becomes the imaginary part. */
static inline void gs_front_spectrum(const gs_fleet_config_t *fleet, float *values, float *re)
{
    const uint32_t count = fleet->window;
    const float *hann = fleet->tables;
    for (uint32_t i = 0, place = 0; i < count; ++i, place = gs_front_next_place(place, count)) {
        re[place] = values[i] * hann[i];
    }
    memset(values, 0, count * sizeof *values);
    gs_front_transform(hann + count, hann + count + count / 2, count, re, values);
}

/* Return the power in one of GS_FRONT_BANDS equal bands of such a spectrum. */
static inline float gs_front_band_power(const gs_fleet_config_t *fleet, const float *re, const float *im, uint32_t band)
{
    const uint32_t wide = fleet->window / 2 / GS_FRONT_BANDS;
    float power = 0.0f;
    for (uint32_t i = 1 + band * wide; i < 1 + (band + 1) * wide; ++i) {
        power = power + (re[i] * re[i] + im[i] * im[i]);
    }
    return power;
}

/* Round to an input of a backbone. */
static inline int8_t gs_front_int8(float x)
{
    return (int8_t)gs_rintf(x > -128.0f ? x < 127.0f ? x : 127.0f : -128.0f);
}

/* Return the byte that lies so many steps from 128, or the nearest one. */
static inline uint8_t gs_front_round(float steps)
{
    const float x = steps + 128.0f;
    return (uint8_t)gs_rintf(x > 0.0f ? x < 255.0f ? x : 255.0f : 0.0f);
}

/* The byte that stores the value of a feature. */
static inline uint8_t gs_front_byte(const gs_fleet_config_t *fleet, uint32_t feature, float value)
{
    return gs_front_round((value - fleet->mean[feature]) * fleet->gain[feature]);
}

/* Given the first byte of each value of a row, append the second ones, if the image has the block FINE. */
void gs_front_add_fine_bytes(const gs_fleet_config_t *fleet, const float *row, uint8_t *features);

#endif
