/* What a board knows at its first start: the block GIVEN (SPEC.md 15.21).

   Its rows stay in the image. They never enter the ledger, so they are neither sent nor dropped, and boards with different
   rows still share their lessons. */
#ifndef GS_GIVEN_H
#define GS_GIVEN_H

#include <string.h>

#include "../outputs/gs_commands.h"
#include "../store/gs_ledger.h"
#include "gs_bytes.h"

#define GS_GIVEN_HEAD_BYTES 8u

/* Each row is a label and its features. */
typedef struct {
    const uint8_t *rows;
    uint32_t features;
    uint32_t examples; /* The first rows count as lessons. They are sorted as the ledger's entries are. */
    uint32_t wordings; /* The other rows are the prototypes of typed commands, sorted by label. */
    gs_commands_t commands;
} gs_given_t;

static inline const uint8_t *gs_given_example(const gs_given_t *given, uint32_t number)
{
    return given->rows + number * (1 + (size_t)given->features);
}

static inline const uint8_t *gs_given_wording(const gs_given_t *given, uint32_t number)
{
    return gs_given_example(given, given->examples + number);
}

/* Returns false if the image has the block GIVEN or COMMANDS, and it is not valid. */
static inline bool gs_given_load(gs_given_t *given, const gs_config_t *config)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_GIVEN, &bytes);
    *given = (gs_given_t){.features = config->row_bytes};
    if (!gs_commands_load(&given->commands, config)) {
        return false;
    }
    if (bytes < GS_GIVEN_HEAD_BYTES) {
        return !block;
    }
    given->rows = block + GS_GIVEN_HEAD_BYTES;
    given->examples = gs_load_u32(block);
    given->wordings = gs_load_u32(block + 4);
    const size_t row_bytes = 1 + (size_t)given->features;
    const uint32_t rows = given->examples + given->wordings;
    if (given->examples > GS_EXAMPLES_MAX || given->wordings > GS_WORDINGS_MAX ||
        bytes - GS_GIVEN_HEAD_BYTES != (rows * row_bytes + 3) / 4 * 4) {
        return false;
    }
    for (uint32_t number = 0; number < rows; ++number) {
        const uint8_t *row = gs_given_example(given, number);
        const bool is_first = number == 0 || number == given->examples;
        const size_t sorted_bytes = number < given->examples ? row_bytes : 1;
        if (row[0] >= config->model.classes || (!is_first && memcmp(row - row_bytes, row, sorted_bytes) > 0)) {
            return false;
        }
    }
    return true;
}

/* All samples that a board learns from: the ledger's and the given examples, sorted by label and then by their bytes. */
typedef struct {
    const gs_ledger_t *ledger;
    gs_given_t given;
    uint16_t *order; /* places in the ledger, or GS_POOL_GIVEN plus a number; only used if there are given examples */
    uint32_t count;
} gs_pool_t;

#define GS_POOL_GIVEN 0x8000u

/* The most samples of a pool. */
static inline uint32_t gs_pool_most(const gs_config_t *config, const gs_given_t *given)
{
    return config->shard_max + given->examples;
}

/* The bytes of `order`. A ledger holds one entry more than it keeps while it makes room. */
static inline size_t gs_pool_bytes(const gs_config_t *config, const gs_given_t *given)
{
    return given->examples ? sizeof(uint16_t) * (gs_pool_most(config, given) + 1) : 0;
}

static inline uint32_t gs_pool_place(const gs_pool_t *pool, uint32_t rank)
{
    return pool->given.examples ? pool->order[rank] : pool->ledger->order[rank];
}

static inline uint8_t gs_pool_label(const gs_pool_t *pool, uint32_t rank)
{
    const uint32_t place = gs_pool_place(pool, rank);
    return place < GS_POOL_GIVEN ? pool->ledger->entries[place].label
                                 : gs_given_example(&pool->given, place - GS_POOL_GIVEN)[0];
}

static inline const uint8_t *gs_pool_features(const gs_pool_t *pool, uint32_t rank)
{
    const uint32_t place = gs_pool_place(pool, rank);
    return place < GS_POOL_GIVEN ? gs_ledger_features(pool->ledger, place)
                                 : gs_given_example(&pool->given, place - GS_POOL_GIVEN) + 1;
}

static inline bool gs_pool_is_given_first(const gs_pool_t *pool, uint32_t example, uint32_t place)
{
    const uint8_t *row = gs_given_example(&pool->given, example);
    const uint8_t label = pool->ledger->entries[place].label;
    return row[0] != label ? row[0] < label
                           : memcmp(row + 1, gs_ledger_features(pool->ledger, place), pool->given.features) < 0;
}

/* Merge the two sorted lists. The pool is valid until the ledger's entries change. */
static inline void gs_pool_sort(gs_pool_t *pool)
{
    const gs_ledger_t *ledger = pool->ledger;
    const uint32_t examples = pool->given.examples;
    pool->count = ledger->count + examples;
    for (uint32_t rank = 0, example = 0; examples > 0 && rank + example < pool->count;) {
        uint16_t *next = &pool->order[rank + example];
        if (rank == ledger->count ||
            (example < examples && gs_pool_is_given_first(pool, example, ledger->order[rank]))) {
            *next = (uint16_t)(GS_POOL_GIVEN + example++);
        } else {
            *next = ledger->order[rank++];
        }
    }
}

#endif
