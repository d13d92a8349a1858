/* What the front ends for sound share: log-mel bands of 25 ms, every 10 ms (SPEC.md 15.2). */
#include "gs_front_sound.h"

typedef struct {
    float taper[SOUND_FRAME];
    float cosine[SOUND_POINTS / 2];
    float sine[SOUND_POINTS / 2];
    float below[SOUND_LINES];   /* the last edge of a triangle below a line */
    float falling[SOUND_LINES]; /* the line's weight in the triangle on that edge */
    float rising[SOUND_LINES];  /* and in the next */
    float weights[];            /* of the loudness of each step of a window */
} sound_tables_t;

uint32_t gs_sound_steps(const gs_fleet_config_t *fleet)
{
    return fleet->step ? fleet->window / fleet->step : 0;
}

gs_front_plan_t gs_sound_plan(const gs_fleet_config_t *fleet)
{
    const uint32_t steps = gs_sound_steps(fleet);
    return (gs_front_plan_t){
        .takes_window = fleet->channels == 1 && fleet->rate_hz == SOUND_RATE_HZ && fleet->step % SOUND_HOP == 0 &&
                        steps <= SOUND_STEPS_MAX && steps * fleet->step == fleet->window,
        .streams = true,
        .is_sound = true,
        .table_floats = FLOATS_OF(sound_tables_t) + steps,
    };
}

static void sound_transform(const sound_tables_t *tables, sound_t *sound)
{
    float sum = 0.0f; /* of whole numbers, and below 2^24: it is exact */
    for (uint32_t i = 0; i < SOUND_FRAME; ++i) {
        sum = sum + sound->frame[i];
    }
    const float mean = sum / (float)SOUND_FRAME; /* microphones have an offset, which would leak into the lowest band */
    memset(sound->re, 0, sizeof sound->re);
    memset(sound->im, 0, sizeof sound->im);
    for (uint32_t i = 0, place = 0; i < SOUND_FRAME; ++i, place = gs_front_next_place(place, SOUND_POINTS)) {
        sound->re[place] = (sound->frame[i] - mean) * tables->taper[i];
    }
    gs_front_transform(tables->cosine, tables->sine, SOUND_POINTS, sound->re, sound->im);
}

const float *gs_sound_frame(const gs_fleet_config_t *fleet, sound_t *sound, const int16_t *samples)
{
    const sound_tables_t *tables = (const void *)fleet->tables;
    memmove(sound->frame, sound->frame + SOUND_HOP, (SOUND_FRAME - SOUND_HOP) * sizeof(float));
    for (uint32_t i = 0; i < SOUND_HOP; ++i) {
        sound->frame[SOUND_FRAME - SOUND_HOP + i] = (float)samples[i];
    }
    sound_transform(tables, sound);
    memset(sound->bands, 0, sizeof sound->bands);
    for (uint32_t i = 0; i < SOUND_LINES; ++i) {
        const float line = sound->re[i] * sound->re[i] + sound->im[i] * sound->im[i];
        const float below = tables->below[i];
        float *bands = sound->bands + (below > 0.0f && below <= (float)SOUND_BANDS ? (uint32_t)below : 0);
        bands[0] = bands[0] + tables->falling[i] * line;
        bands[1] = bands[1] + tables->rising[i] * line;
    }
    float power = 0.0f;
    for (uint32_t band = 1; band <= SOUND_BANDS; ++band) {
        power = power + sound->bands[band];
        sound->bands[band] = gs_logf(sound->bands[band] + 0.01f);
    }
    sound->power = sound->power + power;
    return sound->bands + 1;
}

float gs_sound_end_step(const gs_fleet_config_t *fleet, sound_t *sound)
{
    const sound_tables_t *tables = (const void *)fleet->tables;
    const uint32_t steps = gs_sound_steps(fleet);
    float lively = 0.0f;
    sound->loudness[sound->place] = gs_sqrtf(sound->power);
    sound->power = 0.0f;
    sound->place = sound->place + 1 < steps ? sound->place + 1 : 0;
    sound->has_begun = true;
    for (uint32_t i = 0; i < steps; ++i) {
        lively = lively + sound->loudness[(sound->place + i) % steps] * tables->weights[i];
    }
    return lively;
}
