/* What lets a program teach a fleet for years (SPEC.md 16.10): a steady pace of bursts.

   Each burst costs the time in which the flash may be worn as much as that burst has worn it. A board adds these costs to a
   debt, which its running time pays off. It calls no burst while the debt exceeds the cost of a few dozen, so people never
   wait. The debt is in the flash, because a restart must not cancel it. */
#ifndef GS_SPACING_H
#define GS_SPACING_H

#include "../../gs_fleet.h"

/* The flash holds this struct as it lies in memory. */
typedef struct {
    uint32_t debt_ms;
    uint32_t cost_ms; /* the greatest of any burst */
} gs_spacing_record_t;

typedef struct {
    gs_spacing_record_t stored;
    uint32_t stored_ms;   /* when the debt had that value */
    uint32_t number;      /* of the newest burst */
    uint32_t withdrawals; /* of the census, when this board heard of that burst */
    uint32_t joined;      /* the last burst that this board took part in */
    uint32_t samples;     /* in its store */
    bool is_paid;         /* It keeps the debt at 0 when the clock wraps around. */
    bool has_undone;      /* since that burst */
    bool has_logged;      /* that bursts wait */
} gs_spacing_t;

/* Start, once the records have been read. */
void gs_spacing_open(gs_fleet_t *fleet);

/* A result is being stored. Charge what was written for it, unless it only replaces one of the same burst. */
void gs_spacing_charge(gs_fleet_t *fleet, bool is_new_burst);

/* Follow the bursts and the store. Call it between rounds, before the next function. */
void gs_spacing_watch(gs_fleet_t *fleet);

/* Return whether this board may call a burst now. A new class and a withdrawal never wait. */
bool gs_spacing_allows(gs_fleet_t *fleet);

#endif
