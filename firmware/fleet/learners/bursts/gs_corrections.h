/* Corrections: the lessons of this board that the fleet's result gets wrong (SPEC.md 16.16).

   One row among hundreds hardly moves a network. So a board checks its corrections before each round, and presses those of
   which its weights are not sure: they join every batch, and its messages count for more. That ends as soon as the weights
   are sure, so a correction changes no more than it has to, and it begins again if a later burst wears the correction away.

   Older samples that equal a correction stay in the store, and are trained with its label. An undo thus restores theirs, and
   a table that a sketch teaches at each start remains a repeat. */
#ifndef GS_CORRECTIONS_H
#define GS_CORRECTIONS_H

#include "../network/gs_learner_network.h"

#define GS_CORRECTIONS_RUN_MAX 8u /* lessons without a pause; more are a table */
#define GS_CORRECTIONS_PLACES (GS_PLAN_CORRECTIONS_MAX + GS_CORRECTIONS_RUN_MAX)

typedef struct {
    uint32_t number;   /* of its sample; 0: this entry and all later ones are free */
    uint16_t failures; /* bursts in a row that did not learn it */
    uint16_t is_fresh; /* No result has obeyed it yet. */
} gs_correction_t;

/* The record in flash, oldest first. It has spare entries, so that the first rows of a table push none out. */
typedef struct {
    gs_correction_t each[GS_CORRECTIONS_PLACES];
} gs_correction_list_t;

_Static_assert(sizeof(gs_correction_list_t) == 192, "the record of corrections has the layout of SPEC.md 16.16");

typedef struct {
    gs_correction_list_t stored;

    /* The run: the lessons since the last pause. */
    uint32_t run_lessons; /* 0: it has ended */
    uint32_t run_after;   /* the newest sample before it */
    uint32_t taught_ms;
    uint8_t lesson; /* the mark of its last one, as gs_wish_t has it */

    uint8_t reports; /* of failures, since the lessons last paused for long */
    bool is_pending;
    bool awaits_verdict; /* This board has finished a burst, whose result it has not checked yet. */
    uint32_t trained;    /* the newest sample at the start of that burst */
} gs_corrections_t;

/* Start, once the board answers with its stored result. */
void gs_corrections_open(gs_fleet_t *fleet);

/* Note a wish before its samples are stored. Returns whether it is a correction, which must not be held out. */
bool gs_corrections_see_wish(gs_fleet_t *fleet, const gs_wish_t *wish, const uint8_t *features);

/* This is called between rounds. */
void gs_corrections_watch(gs_fleet_t *fleet);

/* Add the corrections to a round's plan, which is otherwise complete. */
void gs_corrections_plan(gs_fleet_t *fleet, gs_plan_t *plan);

/* Whether this board has corrections that the fleet has yet to learn. It then gets more turns. */
bool gs_corrections_are_pending(const gs_fleet_t *fleet);

/* The board answers with a new result, which it has trained to the end itself if `has_finished`. */
void gs_corrections_see_result(gs_fleet_t *fleet, bool has_finished);

#endif
