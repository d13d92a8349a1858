#include "gs_typed.h"

#include "gs_discriminant.h"
#include "gs_math.h"

#ifdef GS_PARTS /* a part of gs_answers.c */

#define ALIKE_ABOVE 0.35f /* the cosine between a lesson and a text that it may refine */
#define PROTOTYPE_LENGTH 127.0f
#define FARTHEST 2.0f

size_t gs_typed_bytes(const gs_given_t *given)
{
    return given->wordings * (given->features + sizeof(bool));
}

void gs_typed_open(gs_typed_t *typed, const gs_pool_t *pool, void *memory)
{
    int8_t *prototypes = memory;
    *typed = (gs_typed_t){.pool = pool, .prototypes = prototypes};
    typed->is_overruled = (bool *)(prototypes + pool->given.wordings * pool->given.features);
}

static uint8_t wording_label(const gs_typed_t *typed, uint32_t wording)
{
    return gs_given_wording(&typed->pool->given, wording)[0];
}

static float cosine_of_bytes(const uint8_t *a, const uint8_t *b, uint32_t count)
{
    int32_t both = 0;
    int32_t a_squared = 0;
    int32_t b_squared = 0;
    for (uint32_t i = 0; i < count; ++i) {
        const int32_t x = a[i] - 128;
        const int32_t y = b[i] - 128;
        both += x * y;
        a_squared += x * x;
        b_squared += y * y;
    }
    const float lengths = gs_sqrtf((float)a_squared * (float)b_squared);
    return lengths > 0.0f ? (float)both / lengths : 0.0f;
}

/* Return the cosine with the nearest text of a class, or -1 if it has none, and set *nearest to that wording. */
static float find_nearest_text(const gs_typed_t *typed, const uint8_t *features, uint8_t label, uint32_t *nearest)
{
    const gs_given_t *given = &typed->pool->given;
    float best = -1.0f;
    *nearest = given->wordings;
    for (uint32_t wording = 0; wording < given->wordings; ++wording) {
        const uint8_t *row = gs_given_wording(given, wording);
        const float cosine = row[0] == label ? cosine_of_bytes(features, row + 1, given->features) : -1.0f;
        if (cosine > best) {
            best = cosine;
            *nearest = wording;
        }
    }
    return best;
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

/* Add up the lessons that refine a wording. Returns whether most lessons of its class resemble none of its texts. */
static bool sum_lessons(const gs_typed_t *typed, uint32_t wording, float *sum)
{
    const gs_pool_t *pool = typed->pool;
    const uint8_t label = wording_label(typed, wording);
    int32_t unlike_lead = 0;
    memset(sum, 0, sizeof(float) * pool->given.features);
    for (uint32_t rank = 0; rank < pool->count; ++rank) {
        if (gs_pool_label(pool, rank) != label) {
            continue;
        }
        const uint8_t *features = gs_pool_features(pool, rank);
        uint32_t nearest;
        const bool is_alike = find_nearest_text(typed, features, label, &nearest) > ALIKE_ABOVE;
        unlike_lead += is_alike ? -1 : 1;
        for (uint32_t i = 0; is_alike && nearest == wording && i < pool->given.features; ++i) {
            sum[i] = sum[i] + (float)(features[i] - 128);
        }
    }
    return unlike_lead > 0;
}

void gs_typed_refine(gs_typed_t *typed, float *scratch)
{
    const gs_given_t *given = &typed->pool->given;
    typed->has_samples = typed->pool->count > 0;
    for (uint32_t wording = 0; wording < given->wordings; ++wording) {
        const uint8_t *text = gs_given_wording(given, wording) + 1;
        int32_t squares = 0;
        typed->is_overruled[wording] = sum_lessons(typed, wording, scratch);
        make_unit(scratch, given->features);
        for (uint32_t i = 0; i < given->features; ++i) {
            squares += (text[i] - 128) * (text[i] - 128);
        }
        const float length = gs_sqrtf((float)squares);
        for (uint32_t i = 0; i < given->features; ++i) {
            scratch[i] = scratch[i] * length + (float)(text[i] - 128);
        }
        make_unit(scratch, given->features);
        for (uint32_t i = 0; i < given->features; ++i) {
            typed->prototypes[wording * given->features + i] = (int8_t)gs_rintf(PROTOTYPE_LENGTH * scratch[i]);
        }
    }
}

static bool has_wording(const gs_typed_t *typed, uint8_t label, bool is_overruled)
{
    for (uint32_t wording = 0; wording < typed->pool->given.wordings; ++wording) {
        if (wording_label(typed, wording) == label) {
            return typed->is_overruled[wording] == is_overruled;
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
    const uint32_t count = typed->pool->given.features;
    return gs_cosine_distance(features, typed->prototypes + wording * count, count);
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
    uint32_t nearest;
    return find_nearest_text(typed, features, label, &nearest) >= find_nearest_text(typed, features, other, &nearest);
}

void gs_typed_guess(const gs_typed_t *typed, const uint8_t *features, gossamer_guess_t *guess)
{
    const bool has_taught_class = typed->has_samples && !gs_typed_is_in_use(typed, guess->label);
    uint8_t label = guess->label;
    float least = has_taught_class ? guess->distance : FARTHEST;
    float second = FARTHEST;
    for (uint32_t wording = 0; wording < typed->pool->given.wordings; ++wording) {
        const float distance = typed->is_overruled[wording] ? FARTHEST : wording_distance(typed, features, wording);
        const bool is_other = wording_label(typed, wording) != label;
        if (distance < least) {
            second = is_other ? least : second;
            least = distance;
            label = wording_label(typed, wording);
        } else if (is_other && distance < second) {
            second = distance;
        }
    }
    if (!has_taught_class || label != guess->label) {
        guess->label = label;
        guess->distance = least;
        guess->probability = second > 0.0f && least > 0.0f ? second / (least + second) : 1.0f;
    }
}

#endif
