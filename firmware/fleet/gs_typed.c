#include "gs_typed.h"

#include "gs_cosine.h"
#include "gs_discriminant.h"
#include "gs_math.h"

#ifdef GS_PARTS /* a part of gs_answers.c */

#define CLOSE_ABOVE 0.5f    /* Two texts with a greater cosine usually share a word. */
#define PLAIN_LENGTH 256.0f /* A text of this length leaves its distances as they are. */
#define EQUAL_LESSONS 3u    /* From so many on, the lessons weigh as much as the text. */
#define PROTOTYPE_LENGTH 127.0f
#define FARTHEST 2.0f

enum {
    WORDING_UNTAUGHT,
    WORDING_TAUGHT,
    WORDING_OVERRULED /* The lessons of its class sound nothing like the text, and decide alone. */
};

size_t gs_typed_bytes(const gs_given_t *given)
{
    return given->wordings * (given->features + sizeof(uint8_t));
}

void gs_typed_open(gs_typed_t *typed, const gs_pool_t *pool, void *memory)
{
    int8_t *prototypes = memory;
    *typed = (gs_typed_t){.pool = pool, .prototypes = prototypes};
    typed->states = (uint8_t *)(prototypes + pool->given.wordings * pool->given.features);
}

static uint8_t wording_label(const gs_typed_t *typed, uint32_t wording)
{
    return gs_given_wording(&typed->pool->given, wording)[0];
}

static const uint8_t *wording_text(const gs_typed_t *typed, uint32_t wording)
{
    return gs_given_wording(&typed->pool->given, wording) + 1;
}

static int8_t *wording_prototype(const gs_typed_t *typed, uint32_t wording)
{
    return typed->prototypes + wording * typed->pool->given.features;
}

/* Return the cosine with the nearest text of a class, or -1 if it has none, and set *nearest to that wording. */
static float find_nearest_text(const gs_given_t *given, const uint8_t *features, uint8_t label, uint32_t *nearest)
{
    float best = -1.0f;
    *nearest = given->wordings;
    for (uint32_t wording = 0; wording < given->wordings; ++wording) {
        const uint8_t *row = gs_given_wording(given, wording);
        const float cosine = row[0] == label ? gs_cosine_of_bytes(features, row + 1, given->features) : -1.0f;
        if (cosine > best) {
            best = cosine;
            *nearest = wording;
        }
    }
    return best;
}

float gs_typed_text_cosine(const gs_given_t *given, const uint8_t *features, uint8_t label)
{
    uint32_t nearest;
    return find_nearest_text(given, features, label, &nearest);
}

/* Scale a vector to the length 1, unless it is 0. */
static void make_unit(float *vector, uint32_t count)
{
    float squares = 0.0f;
    for (uint32_t i = 0; i < count; ++i) {
        squares = squares + vector[i] * vector[i];
    }
    const float length = gs_sqrtf(squares);
    for (uint32_t i = 0; length > 0.0f && i < count; ++i) {
        vector[i] = vector[i] / length;
    }
}

static float text_length(const gs_typed_t *typed, uint32_t wording)
{
    const uint8_t *text = wording_text(typed, wording);
    int32_t squares = 0;
    for (uint32_t i = 0; i < typed->pool->given.features; ++i) {
        squares += (text[i] - 128) * (text[i] - 128);
    }
    return gs_sqrtf((float)squares);
}

/* Add a text to a vector, with the length `weight`. */
static void add_text(const gs_typed_t *typed, uint32_t wording, float weight, float *vector)
{
    const uint8_t *text = wording_text(typed, wording);
    const uint32_t count = typed->pool->given.features;
    const float length = text_length(typed, wording);
    const float factor = length > 0.0f ? weight / length : 0.0f;
    for (uint32_t i = 0; i < count; ++i) {
        vector[i] = vector[i] + factor * (float)(text[i] - 128);
    }
}

static void set_prototype(gs_typed_t *typed, uint32_t wording, float *vector)
{
    int8_t *prototype = wording_prototype(typed, wording);
    make_unit(vector, typed->pool->given.features);
    for (uint32_t i = 0; i < typed->pool->given.features; ++i) {
        prototype[i] = (int8_t)gs_rintf(PROTOTYPE_LENGTH * vector[i]);
    }
}

/* Set a wording's state, and mix its text with the lessons that are nearest to it. Those never outweigh the text, because
   they may all be in one voice. */
static void mix_with_lessons(gs_typed_t *typed, uint32_t wording, float *sum)
{
    const gs_pool_t *pool = typed->pool;
    const uint8_t label = wording_label(typed, wording);
    int32_t unlike_lead = 0;
    uint32_t lessons = 0;
    memset(sum, 0, sizeof(float) * pool->given.features);
    for (uint32_t rank = 0; rank < pool->count; ++rank) {
        if (gs_pool_label(pool, rank) != label) {
            continue;
        }
        const uint8_t *features = gs_pool_features(pool, rank);
        uint32_t nearest;
        const bool is_alike = find_nearest_text(&pool->given, features, label, &nearest) > GS_TYPED_ALIKE_ABOVE;
        unlike_lead += is_alike ? -1 : 1;
        if (is_alike && nearest == wording) {
            ++lessons;
            for (uint32_t i = 0; i < pool->given.features; ++i) {
                sum[i] = sum[i] + (float)(features[i] - 128);
            }
        }
    }
    typed->states[wording] = unlike_lead > 0 ? WORDING_OVERRULED : lessons > 0 ? WORDING_TAUGHT : WORDING_UNTAUGHT;
    make_unit(sum, pool->given.features);
    const bool has_few = lessons > 0 && lessons < EQUAL_LESSONS;
    add_text(typed, wording, has_few ? (float)(EQUAL_LESSONS + 1) / (float)(lessons + 1) : 1.0f, sum);
    set_prototype(typed, wording, sum);
}

/* Move an untaught wording as the lessons have moved the closest taught one. If only "lights on" were moved towards the
   teacher's voice, it would attract the teacher's "lights off" too. This way, the two still differ as their texts do. */
static void follow_closest(gs_typed_t *typed, uint32_t wording, float *vector)
{
    const gs_given_t *given = &typed->pool->given;
    float greatest = CLOSE_ABOVE;
    uint32_t closest = wording;
    for (uint32_t other = 0; other < given->wordings; ++other) {
        if (typed->states[other] != WORDING_TAUGHT) {
            continue;
        }
        const float cosine =
            gs_cosine_of_bytes(wording_text(typed, wording), wording_text(typed, other), given->features);
        if (cosine > greatest) {
            greatest = cosine;
            closest = other;
        }
    }
    if (closest == wording) {
        return;
    }
    for (uint32_t i = 0; i < given->features; ++i) {
        vector[i] = greatest / PROTOTYPE_LENGTH * (float)wording_prototype(typed, closest)[i];
    }
    add_text(typed, closest, -greatest, vector);
    add_text(typed, wording, 1.0f, vector);
    set_prototype(typed, wording, vector);
}

void gs_typed_refine(gs_typed_t *typed, float *scratch)
{
    const uint32_t wordings = typed->pool->given.wordings;
    typed->has_samples = typed->pool->count > 0;
    for (uint32_t wording = 0; wording < wordings; ++wording) {
        mix_with_lessons(typed, wording, scratch);
    }
    for (uint32_t wording = 0; wording < wordings; ++wording) {
        if (typed->states[wording] == WORDING_UNTAUGHT) {
            follow_closest(typed, wording, scratch);
        }
    }
}

static bool has_wording(const gs_typed_t *typed, uint8_t label, bool is_overruled)
{
    for (uint32_t wording = 0; wording < typed->pool->given.wordings; ++wording) {
        if (wording_label(typed, wording) == label) {
            return (typed->states[wording] == WORDING_OVERRULED) == is_overruled;
        }
    }
    return false;
}

bool gs_typed_is_in_use(const gs_typed_t *typed, uint8_t label)
{
    return has_wording(typed, label, false);
}

bool gs_typed_is_overruled(const gs_typed_t *typed, uint8_t label)
{
    return has_wording(typed, label, true);
}

static float wording_distance(const gs_typed_t *typed, const uint8_t *features, uint32_t wording)
{
    return gs_cosine_distance(features, wording_prototype(typed, wording), typed->pool->given.features);
}

/* A wording's distances from the windows that count. */
typedef struct {
    float mean;
    float greatest;
} wording_fit_t;

static wording_fit_t fit_wording(const gs_typed_t *typed, const gs_typed_heard_t *heard, uint32_t wording)
{
    const gs_recent_t *recent = heard->recent;
    float sum = wording_distance(typed, heard->features, wording);
    float greatest = sum;
    for (uint32_t age = 1; age <= heard->earlier; ++age) {
        const gs_recent_window_t *window = &recent->windows[(recent->count - 1 - age) % recent->places];
        const float distance = wording_distance(typed, gs_recent_features(recent, window), wording);
        sum = sum + distance;
        greatest = distance > greatest ? distance : greatest;
    }
    return (wording_fit_t){sum / (float)(heard->earlier + 1), greatest};
}

float gs_typed_distance(const gs_typed_t *typed, const uint8_t *features, uint8_t label)
{
    float least = FARTHEST;
    for (uint32_t wording = 0; wording < typed->pool->given.wordings; ++wording) {
        const float distance =
            wording_label(typed, wording) == label ? wording_distance(typed, features, wording) : least;
        least = distance < least ? distance : least;
    }
    return least;
}

bool gs_typed_prefers(const gs_typed_t *typed, const uint8_t *features, uint8_t label, uint8_t other)
{
    const gs_given_t *given = &typed->pool->given;
    return gs_typed_text_cosine(given, features, label) >= gs_typed_text_cosine(given, features, other);
}

/* The mean distance chooses among the wordings, since close commands differ only a little in each window. It is not scaled,
   or else the longer of two close commands would be favoured.

   The greatest distance says whether the winner was said at all. A command that is said by itself fits every window that
   contains it, whereas running talk, or a first word whose second is still to come, fits only for a moment. */
void gs_typed_guess(const gs_typed_t *typed, const gs_typed_heard_t *heard, gossamer_guess_t *guess)
{
    const uint32_t wordings = typed->pool->given.wordings;
    uint32_t best = wordings;
    wording_fit_t best_fit = {FARTHEST, FARTHEST};
    float second = FARTHEST;
    for (uint32_t wording = 0; wording < wordings; ++wording) {
        if (typed->states[wording] == WORDING_OVERRULED) {
            continue;
        }
        const wording_fit_t fit = fit_wording(typed, heard, wording);
        const bool is_first = best == wordings;
        const bool is_rival = !is_first && wording_label(typed, wording) != wording_label(typed, best);
        if (is_first || fit.mean < best_fit.mean) {
            second = is_rival ? best_fit.mean : second;
            best_fit = fit;
            best = wording;
        } else if (is_rival && fit.mean < second) {
            second = fit.mean;
        }
    }
    if (best == wordings) {
        return;
    }
    const float scale = heard->earlier > 0 ? text_length(typed, best) / PLAIN_LENGTH : 1.0f;
    const float distance = scale * best_fit.greatest;
    const float least = scale * best_fit.mean;
    second = scale * second;
    if (typed->has_samples && !gs_typed_is_in_use(typed, guess->label)) {
        if (guess->distance <= distance) {
            return;
        }
        second = guess->distance < second ? guess->distance : second;
    }
    guess->label = wording_label(typed, best);
    guess->distance = distance;
    guess->probability = second > 0.0f && least > 0.0f ? second / (least + second) : 1.0f;
}

#endif
