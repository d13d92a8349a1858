/* The front end `mel`: each band's relative level, spread and change, in decibels (SPEC.md 15.2). */
#include "gs_front.h"

#ifdef GS_PARTS /* a part of gs_front.c */

#define MEL_DECIBELS 4.3429448f /* 10 / ln(10) */

typedef struct {
    float level[SOUND_BANDS];
    float square[SOUND_BANDS];
    float change[SOUND_BANDS];
} mel_sums_t;

typedef struct {
    sound_t sound;
    float last[SOUND_BANDS]; /* the levels of the previous frame */
    mel_sums_t window;
    mel_sums_t steps[];
} mel_t;

static gs_front_plan_t mel_plan(const gs_fleet_config_t *fleet)
{
    gs_front_plan_t plan = sound_plan(fleet);
    plan.features = 3 * SOUND_BANDS;
    plan.room_floats = FLOATS_OF(mel_t) + sound_steps(fleet) * FLOATS_OF(mel_sums_t);
    return plan;
}

static void mel_add_step(const gs_fleet_config_t *fleet, mel_t *mel, const int16_t *samples)
{
    mel_sums_t *sums = memset(&mel->steps[mel->sound.place], 0, sizeof *sums);
    for (uint32_t at = 0; at < fleet->step; at += SOUND_HOP) {
        const float *bands = sound_frame(fleet, &mel->sound, samples + at);
        const bool is_first = at == 0 && !mel->sound.has_begun;
        for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
            const float level = bands[band] * MEL_DECIBELS;
            sums->level[band] = sums->level[band] + level;
            sums->square[band] = sums->square[band] + level * level;
            sums->change[band] = sums->change[band] + (is_first ? 0.0f : gs_absf(level - mel->last[band]));
            mel->last[band] = level;
        }
    }
}

static void mel_add_window(mel_t *mel, uint32_t steps)
{
    mel_sums_t *sums = memset(&mel->window, 0, sizeof *sums);
    for (uint32_t i = 0; i < steps; ++i) {
        const mel_sums_t *step = &mel->steps[(mel->sound.place + i) % steps];
        for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
            sums->level[band] = sums->level[band] + step->level[band];
            sums->square[band] = sums->square[band] + step->square[band];
            sums->change[band] = sums->change[band] + step->change[band];
        }
    }
}

static float mel_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                      uint8_t *features)
{
    mel_t *mel = (void *)room;
    mel_sums_t *sums = &mel->window;
    const float frames = (float)(fleet->window / SOUND_HOP);
    float all = 0.0f;
    (void)oldest;
    mel_add_step(fleet, mel, readings);
    const float lively = sound_end_step(fleet, &mel->sound);
    mel_add_window(mel, sound_steps(fleet));
    for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
        sums->level[band] = sums->level[band] / frames;
        all = all + sums->level[band];
    }
    all = all / (float)SOUND_BANDS;
    for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
        const uint32_t spread = SOUND_BANDS + band;
        const uint32_t change = 2 * SOUND_BANDS + band;
        const float variance = sums->square[band] / frames - sums->level[band] * sums->level[band];
        features[band] = gs_front_byte(fleet, band, sums->level[band] - all);
        features[spread] = gs_front_byte(fleet, spread, gs_sqrtf(variance > 0.0f ? variance : 0.0f));
        features[change] = gs_front_byte(fleet, change, sums->change[band] / frames);
    }
    return lively;
}

static const gs_front_t front_mel = {mel_plan, mel_read};

#endif
