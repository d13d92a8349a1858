/* The option `nearest` of the learner `examples`: a window gets the class of the nearest sample (SPEC.md 15.13). The ledger
   changes outside the lock, so answers come from a copy of its samples. */
#ifndef GS_NEAREST_H
#define GS_NEAREST_H

#include <string.h>

#include "../../board/gs_given.h"
#include "gossamer.h"
#include "gs_math.h"

typedef struct {
    uint8_t *rows; /* in the pool's order, each a label and its features; NULL: the option is not set */
    uint32_t count;
    uint32_t features;
} gs_nearest_t;

static inline size_t gs_nearest_bytes(const gs_config_t *config, const gs_given_t *given)
{
    return (gs_pool_most(config, given) + 1) * (1 + (size_t)config->row_bytes);
}

static inline void gs_nearest_copy(gs_nearest_t *nearest, const gs_pool_t *pool)
{
    nearest->count = pool->count;
    nearest->features = pool->given.features;
    uint8_t *row = nearest->rows;
    for (uint32_t rank = 0; rank < pool->count; ++rank, row += 1 + nearest->features) {
        row[0] = gs_pool_label(pool, rank);
        memcpy(row + 1, gs_pool_features(pool, rank), nearest->features);
    }
}

/* How near a class is. Of two that are equally near, the one with more samples there wins, so that a wrong lesson can be
   outvoted by repeating the right one. */
typedef struct {
    uint32_t squares; /* the least squared distance of its samples: at most 2,048 * 255 * 255 */
    uint32_t votes;   /* how many of them have it */
    uint8_t label;
} gs_nearness_t;

/* Measure the class whose samples begin at *rank, and move that on to the next class. */
static inline gs_nearness_t gs_nearest_class(const gs_nearest_t *nearest, const uint8_t *features, uint32_t *rank)
{
    const uint8_t *row = nearest->rows + *rank * (1 + (size_t)nearest->features);
    gs_nearness_t own = {.squares = UINT32_MAX, .label = row[0]};
    for (; *rank < nearest->count && row[0] == own.label; ++*rank, row += 1 + nearest->features) {
        uint32_t squares = 0;
        for (uint32_t i = 0; i < nearest->features; ++i) {
            const int32_t apart = features[i] - row[1 + i];
            squares += (uint32_t)(apart * apart);
        }
        own.votes = squares < own.squares ? 1 : own.votes + (squares == own.squares);
        own.squares = squares < own.squares ? squares : own.squares;
    }
    return own;
}

/* Fill in label, probability and distance. There is at least one sample. */
static inline void gs_nearest_guess(const gs_nearest_t *nearest, const uint8_t *features, gossamer_guess_t *guess)
{
    gs_nearness_t best = {.squares = UINT32_MAX};
    uint32_t second = UINT32_MAX;
    for (uint32_t rank = 0; rank < nearest->count;) {
        const gs_nearness_t own = gs_nearest_class(nearest, features, &rank);
        const bool wins = own.squares < best.squares || (own.squares == best.squares && own.votes > best.votes);
        const uint32_t loser = wins ? best.squares : own.squares;
        second = loser < second ? loser : second;
        best = wins ? own : best;
    }
    const float to_best = gs_sqrtf((float)best.squares);
    const float to_second = gs_sqrtf((float)second);
    guess->label = best.label;
    guess->probability = second == UINT32_MAX ? 1.0f : second == 0 ? 0.5f : to_second / (to_best + to_second);
    guess->distance = to_best / (32.0f * gs_sqrtf((float)nearest->features));
}

#endif
