/* Visits: how a board whose radio is usually off catches up with its fleet (SPEC.md 15.26).

   Such a board is a *visitor*, and one that stays on is a *host*. A visit uses the ordinary messages. The visitor only marks
   its greetings, so that hosts answer them, and stops when a host's greeting has the same digests as its own.
   Only the learning task may call. */
#ifndef GS_VISIT_H
#define GS_VISIT_H

#include "../learners/gs_learner.h"
#include "../radio/gs_gossip.h"

#define GS_VISIT_PENDING 2u /* A host adds this to its digest while its lessons are pending, so that visitors wait. */
#define GS_VISIT_ANSWER_MS 500u /* A host answers a visitor's greeting within this time. */
#define GS_VISIT_GONE_MS 15000u /* A visitor that is silent for this long has left. Both are longer in a crowd. */

typedef struct {
    bool is_on;
    bool has_host;
    uint16_t host;
    uint32_t digests[GS_TOPICS]; /* from that host's last greeting */
    uint32_t heard_ms;           /* when any host last greeted, or else when the visit began */
    uint32_t greeted_ms;
    uint32_t began_ms;
    uint32_t limit_ms;
} gs_visit_t;

/* Whether the fleet's learner has a state on which boards come to agree. */
bool gs_visit_is_possible(const gs_fleet_t *fleet);

/* Call these after the radio has started, and before it stops. */
void gs_visit_begin(gs_fleet_t *fleet, uint32_t limit_ms);
void gs_visit_end(gs_fleet_t *fleet);

/* Return the time until the present visit's limit. */
uint32_t gs_visit_left_ms(const gs_fleet_t *fleet);

/* Take the digests from a host's greeting. */
void gs_visit_hear_host(gs_fleet_t *fleet, uint16_t host, const uint32_t digests[GS_TOPICS]);

/* Call this after each gs_fleet_work, with its result. Returns whether the visit has reached an end, or cannot reach
   one in time. *end is how it would end if its time were up. */
bool gs_visit_work(gs_fleet_t *fleet, bool is_busy, gossamer_sync_t *end);

#endif
