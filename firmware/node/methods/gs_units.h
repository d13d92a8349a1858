/* Units of parameters, their importance and order (SPEC.md 6.2 to 6.4), and walks over coordinates. */
#ifndef GS_UNITS_H
#define GS_UNITS_H

#include <stdbool.h>

#include "../base/gs_rng.h"
#include "../nn/gs_model.h"
#include "../nn/gs_product.h"
#include "../wire/gs_index.h"

/* One unit: `count` parameters from `first`, `stride` apart, then `extra` unless it is UINT32_MAX. */
typedef struct {
    uint32_t first;
    uint32_t stride;
    uint32_t count;
    uint32_t extra;
} gs_unit_t;

uint32_t gs_units_count(const gs_model_t *model, uint32_t kind);
uint32_t gs_units_largest(const gs_model_t *model, uint32_t kind);
gs_unit_t gs_units_get(const gs_model_t *model, uint32_t kind, uint32_t number);

static inline uint32_t gs_unit_size(const gs_unit_t *unit)
{
    return unit->count + (unit->extra != UINT32_MAX);
}

/* Importance of a unit from the scores[P] of its parameters; `reduce` is GS_REDUCE_... */
float gs_units_importance(const gs_unit_t *unit, const float *scores, uint32_t reduce);

/* Sort numbers[count] by keys[number], not negative, greatest first, ties lower number first; ascending without keys. `room`
   has a bit a unit, in whole words. Processors with vectors use gs_rank_lanes.h instead. */
void gs_units_sort(uint32_t *numbers, uint32_t count, const float *keys, uint32_t *room);

/* A walk over the coordinates of a part, in the order of its values. */
typedef struct {
    const gs_model_t *model;
    uint32_t kind; /* of units */
    uint32_t source;
    gs_unit_t unit; /* what is left of the current one */
    uint32_t next;
    uint32_t end;
    const uint32_t *list;
    gs_index_t index;
    gs_rng_t rng;
    uint32_t ratio24;
} gs_walk_t;

/* Coordinates first <= c < end. */
void gs_walk_range(gs_walk_t *walk, uint32_t first, uint32_t end);

/* Leave of a walk over a range or a mask what is from `first` up to `end`; returns how many coordinates stood before that. */
uint32_t gs_walk_within(gs_walk_t *walk, uint32_t first, uint32_t end);

/* Coordinates below `end` whose draw is under `ratio24`; `rng` is at stream MASK. */
void gs_walk_mask(gs_walk_t *walk, uint32_t end, const gs_rng_t *rng, uint32_t ratio24);

/* The parameters of the units in list[count]. */
void gs_walk_list(gs_walk_t *walk, const gs_model_t *model, uint32_t kind, const uint32_t *list, uint32_t count);

/* The parameters of the units in an encoded index. After the walk, gs_walk_ok tells whether it was well formed. */
void gs_walk_index(gs_walk_t *walk, const gs_model_t *model, uint32_t kind, uint8_t coding, const uint8_t *data,
                   size_t len);

/* The same for an index that has been opened. */
void gs_walk_units(gs_walk_t *walk, const gs_model_t *model, uint32_t kind, const gs_index_t *index);

/* Leave out the first `count` parameters of a new walk over units. Its first unit has more than that. */
void gs_walk_skip(gs_walk_t *walk, uint32_t count);

bool gs_walk_next(gs_walk_t *walk, uint32_t *coordinate);

bool gs_walk_ok(const gs_walk_t *walk);

/* As many of a walk's coordinates as are taken at a time. */
#define GS_RUN (GS_LANES > 1 ? 128u : 16u)

typedef struct {
    uint32_t count;
    bool adjacent; /* they are c[0], c[0] + 1, ...; only c[0] is set */
    uint32_t c[GS_RUN];
} gs_run_t;

/* Take the next coordinates; returns false where none are left. */
bool gs_walk_run(gs_walk_t *walk, gs_run_t *run);

/* Where a run lies in numbers[P], and its coordinate i from there. Loops over adjacent ones become vectors where `adjacent`
   is a constant. */
static inline size_t gs_run_start(const gs_run_t *run, const bool adjacent)
{
    return adjacent ? run->c[0] : 0;
}

static inline size_t gs_run_at(const gs_run_t *run, const bool adjacent, uint32_t i)
{
    return adjacent ? i : run->c[i];
}

static inline uint32_t gs_run_coordinate(const gs_run_t *run, uint32_t i)
{
    return run->adjacent ? run->c[0] + i : run->c[i];
}

#endif
