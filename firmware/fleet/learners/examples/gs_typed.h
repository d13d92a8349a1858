/* Typed commands: the prototype of each wording, refined by the lessons that sound like it (SPEC.md 15.22).

   Lessons that are unlike their texts never replace them. Those that agree with each other become a *further wording*. */
#ifndef GS_TYPED_H
#define GS_TYPED_H

#include "../../board/gs_texts.h"
#include "../../sensing/gs_recent.h"
#include "gossamer.h"

typedef struct {
    const gs_pool_t *pool;
    int8_t *prototypes;      /* [2 * wordings][features]: those of the texts, and then those of the further wordings */
    int8_t *rivals;          /* [rivals + wake_words][features]: the prototypes of the texts in the block COMMANDS */
    bool *is_taught;         /* [wordings] */
    uint8_t *further_labels; /* [wordings] */
    uint32_t further_count;
    bool has_samples; /* The pool had some when the prototypes were computed. */
} gs_typed_t;

size_t gs_typed_bytes(const gs_given_t *given);

/* `memory` has gs_typed_bytes, zeroed. */
void gs_typed_open(gs_typed_t *typed, const gs_pool_t *pool, void *memory);

/* Compute the prototypes from a sorted pool. `scratch` has one float per feature. Nobody may use them meanwhile. */
void gs_typed_refine(gs_typed_t *typed, float *scratch);

/* Whether a class has a further wording with which the features agree. */
bool gs_typed_has_further(const gs_typed_t *typed, const uint8_t *features, uint8_t label);

/* The distance from a window's features to the nearest wording of a class that has a text. */
float gs_typed_distance(const gs_typed_t *typed, const uint8_t *features, uint8_t label);

/* Whether the features fit a text of class `label` at least as well as any text of class `other`, without lessons. */
bool gs_typed_prefers(const gs_typed_t *typed, const uint8_t *features, uint8_t label, uint8_t other);

/* The windows that a guess depends on. */
typedef struct {
    const uint8_t *features; /* The window to answer. */
    const gs_recent_t *recent;
    uint32_t earlier; /* A command must also fit so many windows before the newest one in `recent`. */
} gs_typed_heard_t;

/* Correct the discriminant's guess, in which `label`, `probability` and `distance` are set, and give it a verdict. */
void gs_typed_guess(const gs_typed_t *typed, const gs_typed_heard_t *heard, gossamer_guess_t *guess);

#endif
