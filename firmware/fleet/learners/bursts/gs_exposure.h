/* Which of a board's lessons the fleet can have learned from, and `forget` therefore removes (SPEC.md 16.9).

   Boards have no common clock, so a request to forget cannot say when it was made. But a neighbour's greeting without a request
   shows that the lessons which are stored by then are older than any request that this neighbour learns of later. Those lessons
   count as exposed once a neighbour also has the same tallies. That proves that it has received this board's tallies, and that it
   holds no forgotten ones, which act like a request. */
#ifndef GS_EXPOSURE_H
#define GS_EXPOSURE_H

#include "../network/gs_learner_network.h"

/* The flash holds this struct as it lies in memory. */
typedef struct {
    uint32_t first_unexposed; /* The number of a sample. 0: all are exposed, as in the flash of firmware up to 0.23. */
} gs_exposure_record_t;

typedef struct {
    gs_exposure_record_t stored;
    uint32_t cleared; /* the newest sample's number at the last greeting without a request */
} gs_exposure_t;

/* Call this before the sample of a wish is stored. */
void gs_exposure_see_wish(gs_fleet_t *fleet, const gs_wish_t *wish);

/* Call this after a greeting that would have listed an open request for this board, if its sender had one. */
void gs_exposure_hear_greeting(gs_fleet_t *fleet);

/* Call this when a neighbour has the same tallies as this board. */
void gs_exposure_hear_agreement(gs_fleet_t *fleet);

/* Count all stored samples as exposed. */
void gs_exposure_expose_all(gs_fleet_t *fleet);

/* Return the number of the newest sample that is exposed. */
uint32_t gs_exposure_newest(const gs_fleet_t *fleet);

#endif
