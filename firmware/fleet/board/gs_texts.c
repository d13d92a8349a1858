#include "gs_texts.h"

#include "gs_cosine.h"

float gs_texts_find_nearest(const gs_given_t *given, const uint8_t *features, uint8_t label, uint32_t *nearest)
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

float gs_texts_cosine(const gs_given_t *given, const uint8_t *features, uint8_t label)
{
    uint32_t nearest;
    return gs_texts_find_nearest(given, features, label, &nearest);
}

bool gs_texts_exist(const gs_given_t *given, uint8_t label)
{
    for (uint32_t wording = 0; wording < given->wordings; ++wording) {
        if (gs_given_wording(given, wording)[0] == label) {
            return true;
        }
    }
    return false;
}

bool gs_texts_are_unlike(const gs_given_t *given, const uint8_t *features, uint8_t label)
{
    return gs_texts_exist(given, label) && gs_texts_cosine(given, features, label) <= GS_TEXTS_ALIKE_ABOVE;
}
