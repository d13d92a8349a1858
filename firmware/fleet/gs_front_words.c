/* The front end `words`: the mean of the last outputs of a streaming speech embedding (SPEC.md 15.2).
   After the tables of sound come the factor and the offset that turn a band's logarithm into the backbone's input. */
#include "gs_front.h"

#ifdef GS_PARTS /* a part of gs_front.c */

#define WORDS_FRAMES 8u /* that the backbone takes at a time */
#define WORDS_POOLED 7u

typedef struct {
    sound_t sound;
    uint32_t place;   /* of the next output */
    int8_t outputs[]; /* the last WORDS_POOLED */
} words_t;

static gs_front_plan_t words_plan(const gs_fleet_config_t *fleet)
{
    gs_front_plan_t plan = sound_plan(fleet);
    plan.takes_window = plan.takes_window && fleet->step == WORDS_FRAMES * SOUND_HOP;
    plan.features = fleet->features;
    plan.backbone_inputs = WORDS_FRAMES * SOUND_BANDS;
    plan.table_floats += 2;
    plan.room_floats = FLOATS_OF(words_t) + (WORDS_POOLED * fleet->features + 3) / 4;
    return plan;
}

static float words_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                        uint8_t *features)
{
    words_t *words = (void *)room;
    const float factor = fleet->tables[fleet->table_floats - 2];
    const float offset = fleet->tables[fleet->table_floats - 1];
    (void)oldest;
    if (!words->sound.has_begun) {
        fleet->backbone->reset();
    }
    int8_t *input = fleet->backbone->input();
    for (uint32_t frame = 0; frame < WORDS_FRAMES; ++frame) {
        const float *bands = sound_frame(fleet, &words->sound, readings + frame * SOUND_HOP);
        for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
            *input++ = gs_front_int8(bands[band] * factor + offset);
        }
    }
    memcpy(words->outputs + words->place * fleet->features, fleet->backbone->run(), fleet->features);
    words->place = (words->place + 1) % WORDS_POOLED;
    for (uint32_t feature = 0; feature < fleet->features; ++feature) {
        int32_t sum = 0;
        for (uint32_t i = 0; i < WORDS_POOLED; ++i) {
            sum += words->outputs[i * fleet->features + feature];
        }
        features[feature] = gs_front_byte(fleet, feature, (float)sum / (float)WORDS_POOLED);
    }
    return sound_end_step(fleet, &words->sound);
}

static const gs_front_t front_words = {words_plan, words_read};

#endif
