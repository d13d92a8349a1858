/* Corrections: the lessons of this board that the fleet's result gets wrong (SPEC.md 16.16). */
#ifndef GS_CORRECTIONS_H
#define GS_CORRECTIONS_H

#include "../network/gs_learner_network.h"

typedef struct {
    uint32_t count;
} gs_corrections_t;

/* Start, once the board answers with its stored result. */
void gs_corrections_open(gs_fleet_t *fleet);

/* This is called between rounds. */
void gs_corrections_watch(gs_fleet_t *fleet);

/* Add the corrections to a round's plan, which is otherwise complete. */
void gs_corrections_plan(gs_fleet_t *fleet, gs_plan_t *plan);

/* Whether this board has corrections that the fleet has yet to learn. It then gets more turns. */
bool gs_corrections_are_pending(const gs_fleet_t *fleet);

/* The board answers with a new result, which it has trained to the end itself if `has_finished`. */
void gs_corrections_see_result(gs_fleet_t *fleet, bool has_finished);

#endif
