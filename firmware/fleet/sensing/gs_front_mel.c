/* The front end `mel`: each band's relative level, spread and change, in decibels (SPEC.md 15.2). */
#include "gs_front_sound.h"

#define MEL_DECIBELS 4.3429448f /* 10 / ln(10) */

uint32_t gs_mel_floats(const gs_fleet_config_t *fleet)
{
    return FLOATS_OF(mel_t) + gs_sound_steps(fleet) * FLOATS_OF(mel_sums_t);
}

void gs_mel_add_frame(mel_t *mel, const sound_t *sound, uint32_t frame, const float *bands)
{
    mel_sums_t *sums = &mel->steps[sound->place];
    const bool is_first = frame == 0 && !sound->has_begun;
    if (frame == 0) {
        memset(sums, 0, sizeof *sums);
    }
    for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
        const float level = bands[band] * MEL_DECIBELS;
        sums->level[band] = sums->level[band] + level;
        sums->square[band] = sums->square[band] + level * level;
        sums->change[band] = sums->change[band] + (is_first ? 0.0f : gs_absf(level - mel->last[band]));
        mel->last[band] = level;
    }
}

static void mel_add_window(mel_t *mel, uint32_t oldest, uint32_t steps)
{
    mel_sums_t *sums = memset(&mel->window, 0, sizeof *sums);
    for (uint32_t i = 0; i < steps; ++i) {
        const mel_sums_t *step = &mel->steps[(oldest + i) % steps];
        for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
            sums->level[band] = sums->level[band] + step->level[band];
            sums->square[band] = sums->square[band] + step->square[band];
            sums->change[band] = sums->change[band] + step->change[band];
        }
    }
}

void gs_mel_write(const gs_fleet_config_t *fleet, mel_t *mel, const sound_t *sound, uint8_t *features)
{
    mel_sums_t *sums = &mel->window;
    const float frames = (float)(fleet->window / SOUND_HOP);
    float all = 0.0f;
    mel_add_window(mel, sound->place, gs_sound_steps(fleet));
    for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
        sums->level[band] = sums->level[band] / frames;
        all = all + sums->level[band];
    }
    all = all / (float)SOUND_BANDS;
    for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
        const uint32_t level = fleet->features - MEL_FEATURES + band;
        const uint32_t spread = level + SOUND_BANDS;
        const uint32_t change = spread + SOUND_BANDS;
        const float variance = sums->square[band] / frames - sums->level[band] * sums->level[band];
        features[level] = gs_front_byte(fleet, level, sums->level[band] - all);
        features[spread] = gs_front_byte(fleet, spread, gs_sqrtf(variance > 0.0f ? variance : 0.0f));
        features[change] = gs_front_byte(fleet, change, sums->change[band] / frames);
    }
}

static gs_front_plan_t mel_plan(const gs_fleet_config_t *fleet)
{
    gs_front_plan_t plan = gs_sound_plan(fleet);
    plan.features = MEL_FEATURES;
    plan.room_floats = FLOATS_OF(sound_t) + gs_mel_floats(fleet);
    return plan;
}

static float mel_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                      uint8_t *features)
{
    sound_t *sound = (void *)room;
    mel_t *mel = (void *)(sound + 1);
    (void)oldest;
    for (uint32_t frame = 0; frame < fleet->step / SOUND_HOP; ++frame) {
        gs_mel_add_frame(mel, sound, frame, gs_sound_frame(fleet, sound, readings + frame * SOUND_HOP));
    }
    const float lively = gs_sound_end_step(fleet, sound);
    gs_mel_write(fleet, mel, sound, features);
    return lively;
}

const gs_front_t gs_front_end_mel = {mel_plan, mel_read};
