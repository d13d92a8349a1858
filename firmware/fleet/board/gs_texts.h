/* How much a window sounds like the typed texts of a class (SPEC.md 15.22). This needs only the image, and no lessons. */
#ifndef GS_TEXTS_H
#define GS_TEXTS_H

#include "gs_given.h"

#define GS_TEXTS_ALIKE_ABOVE 0.5f /* A lesson may refine a text with which it has a greater cosine. */

/* Return the cosine with the nearest text of a class, or -1 if it has none, and set *nearest to that wording. */
float gs_texts_find_nearest(const gs_given_t *given, const uint8_t *features, uint8_t label, uint32_t *nearest);

/* The cosine between a window's features and the nearest text of a class, or -1 if the class has no wording. */
float gs_texts_cosine(const gs_given_t *given, const uint8_t *features, uint8_t label);

bool gs_texts_exist(const gs_given_t *given, uint8_t label);

/* Whether a class has texts, and a lesson's features sound like none of them. */
bool gs_texts_are_unlike(const gs_given_t *given, const uint8_t *features, uint8_t label);

#endif
