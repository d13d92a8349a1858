/* The front end `words`: the mean of the last outputs of a streaming speech embedding (SPEC.md 15.2).
   After the tables of sound come the factor and the offset that turn a band's logarithm into the backbone's input. With
   the option `mel` a 1 follows them, and the features of `mel` follow those of the embedding. If another number of
   outputs than WORDS_POOLED is averaged, that number comes last, and the place of `mel` is always there. */
#include "gs_front_sound.h"

#define WORDS_FRAMES 8u /* that the backbone takes at a time */
#define WORDS_POOLED 7u /* at most */

enum { WORDS_FACTOR, WORDS_OFFSET, WORDS_HAS_MEL, WORDS_OWN_POOLED };

typedef struct {
    sound_t sound;
    uint32_t place;   /* of the next output */
    int8_t outputs[]; /* the last ones, which are averaged */
} words_t;

/* One of the floats above; `otherwise` if the image ends before it. */
static float words_option(const gs_fleet_config_t *fleet, uint32_t which, float otherwise)
{
    const uint32_t at = gs_sound_plan(fleet).table_floats + which;
    return at < fleet->table_floats ? fleet->tables[at] : otherwise;
}

/* An invalid number counts as none, so that the image is refused for its length. */
static uint32_t words_pooled(const gs_fleet_config_t *fleet)
{
    const float stated = words_option(fleet, WORDS_OWN_POOLED, 0.0f);
    uint32_t pooled = 1;
    while (pooled < WORDS_POOLED && stated != (float)pooled) {
        ++pooled;
    }
    return pooled;
}

static bool words_has_mel(const gs_fleet_config_t *fleet)
{
    return words_option(fleet, WORDS_HAS_MEL, 0.0f) == 1.0f && fleet->features > MEL_FEATURES;
}

static uint32_t words_outputs(const gs_fleet_config_t *fleet)
{
    return fleet->features - (words_has_mel(fleet) ? MEL_FEATURES : 0);
}

/* With the option `mel`, its mel_t follows these floats in the room. */
static uint32_t words_floats(const gs_fleet_config_t *fleet)
{
    return FLOATS_OF(words_t) + (words_pooled(fleet) * words_outputs(fleet) + 3) / 4;
}

static gs_front_plan_t words_plan(const gs_fleet_config_t *fleet)
{
    const bool has_mel = words_has_mel(fleet);
    gs_front_plan_t plan = gs_sound_plan(fleet);
    plan.takes_window = plan.takes_window && fleet->step == WORDS_FRAMES * SOUND_HOP;
    plan.is_speech = !has_mel;
    plan.features = fleet->features;
    plan.backbone_inputs = WORDS_FRAMES * SOUND_BANDS;
    plan.other_features = has_mel ? MEL_FEATURES : 0;
    plan.table_floats += words_pooled(fleet) < WORDS_POOLED ? 4 : has_mel ? 3 : 2;
    plan.room_floats = words_floats(fleet) + (has_mel ? gs_mel_floats(fleet) : 0);
    return plan;
}

static float words_read(const gs_fleet_config_t *fleet, const int16_t *readings, uint32_t oldest, float *room,
                        uint8_t *features)
{
    words_t *words = (void *)room;
    mel_t *mel = words_has_mel(fleet) ? (void *)(room + words_floats(fleet)) : NULL;
    const uint32_t outputs = words_outputs(fleet);
    const uint32_t pooled = words_pooled(fleet);
    const float factor = words_option(fleet, WORDS_FACTOR, 0.0f);
    const float offset = words_option(fleet, WORDS_OFFSET, 0.0f);
    (void)oldest;
    if (!words->sound.has_begun) {
        fleet->backbone->reset();
    }
    int8_t *input = fleet->backbone->input();
    for (uint32_t frame = 0; frame < WORDS_FRAMES; ++frame) {
        const float *bands = gs_sound_frame(fleet, &words->sound, readings + frame * SOUND_HOP);
        for (uint32_t band = 0; band < SOUND_BANDS; ++band) {
            *input++ = gs_front_int8(bands[band] * factor + offset);
        }
        if (mel) {
            gs_mel_add_frame(mel, &words->sound, frame, bands);
        }
    }
    memcpy(words->outputs + words->place * outputs, fleet->backbone->run(), outputs);
    words->place = (words->place + 1) % pooled;
    for (uint32_t feature = 0; feature < outputs; ++feature) {
        int32_t sum = 0;
        for (uint32_t i = 0; i < pooled; ++i) {
            sum += words->outputs[i * outputs + feature];
        }
        features[feature] = gs_front_byte(fleet, feature, (float)sum / (float)pooled);
    }
    const float lively = gs_sound_end_step(fleet, &words->sound);
    if (mel) {
        gs_mel_write(fleet, mel, &words->sound, features);
    }
    return lively;
}

const gs_front_t gs_front_end_words = {words_plan, words_read};
