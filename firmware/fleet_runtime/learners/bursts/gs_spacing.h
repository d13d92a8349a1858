/* What lets a program teach a fleet for years (SPEC.md 16.10): its bursts become rare.

   Each burst adds to a board's strain, which wears off slowly. The first bursts may follow each other at once. Further ones
   wait, and the wait doubles with every second burst, until the flash is written at a pace that it can keep up. */
#ifndef GS_SPACING_H
#define GS_SPACING_H

#include "../../gs_fleet.h"

typedef struct {
    uint32_t strain;
    uint32_t relaxed_ms; /* when the strain last fell, or was 0 */
    uint32_t number;     /* of the newest burst, which this board heard of at `heard_ms` */
    uint32_t heard_ms;
    uint32_t withdrawals; /* of the census at that time */
    uint32_t joined;      /* the last burst that this board took part in */
    uint32_t samples;     /* in its store */
    bool has_undone;      /* since that burst */
    bool has_logged;      /* that bursts wait, since the strain was 0 */
} gs_spacing_t;

/* Follow the bursts and the store. Call it between rounds, before the next function. */
void gs_spacing_watch(gs_fleet_t *fleet);

/* Return whether this board may call a burst now. A new class and a withdrawal never wait. */
bool gs_spacing_allows(gs_fleet_t *fleet);

#endif
