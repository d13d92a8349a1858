/* What the front ends for sound share: the bands of gs_front_sound.c, and the statistics of gs_front_mel.c. */
#ifndef GS_FRONT_SOUND_H
#define GS_FRONT_SOUND_H

#include "gs_front.h"

#define SOUND_RATE_HZ 8000u
#define SOUND_FRAME 200u /* samples */
#define SOUND_HOP 80u    /* from one frame to the next */
#define SOUND_BANDS 32u
#define SOUND_POINTS 256u /* of the Fourier transform */
#define SOUND_LINES (SOUND_POINTS / 2 + 1)
#define SOUND_STEPS_MAX 64u /* in a window */
#define FLOATS_OF(type) ((uint32_t)(sizeof(type) / sizeof(float)))

typedef struct {
    uint32_t place; /* of this step in rings that hold a window's steps */
    uint32_t has_begun;
    float power; /* of this step so far */
    float frame[SOUND_FRAME];
    float re[SOUND_POINTS];
    float im[SOUND_POINTS];
    float bands[1 + SOUND_BANDS + 1]; /* the outer two collect what belongs to no band */
    float loudness[SOUND_STEPS_MAX];
} sound_t;

#define MEL_FEATURES (3 * SOUND_BANDS)

typedef struct {
    float level[SOUND_BANDS];
    float square[SOUND_BANDS];
    float change[SOUND_BANDS];
} mel_sums_t;

typedef struct {
    float last[SOUND_BANDS]; /* the levels of the previous frame */
    mel_sums_t window;
    mel_sums_t steps[];
} mel_t;

uint32_t gs_sound_steps(const gs_fleet_config_t *fleet);

/* The plan that a front end for sound adds its features, tables and room to. */
gs_front_plan_t gs_sound_plan(const gs_fleet_config_t *fleet);

/* Take the next SOUND_HOP samples; returns the natural logarithms of the bands of the frame that ends with them. */
const float *gs_sound_frame(const gs_fleet_config_t *fleet, sound_t *sound, const int16_t *samples);

/* End a step, after which `place` is that of the window's oldest; returns how lively the window is. */
float gs_sound_end_step(const gs_fleet_config_t *fleet, sound_t *sound);

uint32_t gs_mel_floats(const gs_fleet_config_t *fleet);

/* Add the bands of a frame, which is number `frame` of its step. */
void gs_mel_add_frame(mel_t *mel, const sound_t *sound, uint32_t frame, const float *bands);

/* After gs_sound_end_step: write the window's statistics as the last MEL_FEATURES of the fleet's features. */
void gs_mel_write(const gs_fleet_config_t *fleet, mel_t *mel, const sound_t *sound, uint8_t *features);

#endif
