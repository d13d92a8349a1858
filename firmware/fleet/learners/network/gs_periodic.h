/* The pacer of a network without bursts (SPEC.md 15.6). A round begins after some samples or some time, and a few extra
   rounds follow a new class, an undo or a newcomer's request.

   Neighbours tell each other how many hops away the nearest teacher of each class is. So an untaught board relays weights
   only away from their teachers, who would otherwise be held back by their own echo, and training spares the classes whose
   teachers have gone.

   gs_periodic.c plans the rounds, and gs_periodic_radio.c keeps the neighbours and has all messages. */
#ifndef GS_PERIODIC_H
#define GS_PERIODIC_H

#include "gs_learner_network.h"

#define GS_PERIODIC_SAVE_MS 600000u
#define GS_PERIODIC_EXTRA_MS 2000u   /* between extra rounds */
#define GS_PERIODIC_EXTRA_ROUNDS 16u /* for a new class or an undo, and to pass on a model in parts */
#define GS_PERIODIC_GONE 32u         /* hops: the class was taught, but no teacher of it is left */
#define GS_PERIODIC_NEVER 255u

typedef struct {
    uint8_t *hops; /* [classes] */
    uint16_t id;
    bool is_used;
    bool has_shared;
    bool has_told; /* It has sent TEACHERS. */
    bool knows;
    bool must_ask; /* The next TEACHERS to it asks for weights. */
    uint8_t owed;  /* rounds in which it gets weights because it asked */
} gs_periodic_neighbour_t;

/* The record of the classes that the fleet has ever been taught. */
typedef struct {
    uint32_t model;
    uint8_t classes[GS_CLASS_SET_BYTES];
} gs_periodic_taught_t;

typedef struct {
    gs_periodic_taught_t taught;
    gs_topic_t topic; /* It stays closed with the policy `local`. */
    gs_bridges_t bridges;
    uint32_t links;     /* the CRC of what this board's greeting says about them, */
    uint32_t linked_ms; /* which last changed at this time */
    uint8_t *hops;      /* [classes]: this board's own */
    uint8_t *frame;     /* [gs_fleet_frame_bytes]: the one that is being encrypted, or has been decrypted */
    uint32_t opened_ms;
    uint32_t checked_ms;
    uint32_t asked_ms;
    uint32_t ask_after_ms;
    uint32_t favours_ms;
    uint8_t favours;
    uint8_t extra_rounds;
    bool is_stale; /* `hops` must be computed again */
    bool restarts_rate;
    bool contests;
    bool tells_undo;
    bool has_unsaved_news;
    bool has_warned;                      /* of too many bridges */
    gs_periodic_neighbour_t neighbours[]; /* [peers_max]; all hops follow */
} gs_periodic_t;

static inline gs_periodic_t *gs_periodic_of(const gs_fleet_t *fleet)
{
    return gs_network_of(fleet)->pacer;
}

/* Given weights answer from the start, but they are not yet what the fleet has learned. */
static inline bool gs_periodic_knows(const gs_fleet_t *fleet)
{
    return fleet->learned.rounds > 0 && fleet->round > 0;
}

/* --- gs_periodic.c ---------------------------------------------------------------------------------------------- */

/* Raise the number of extra rounds to `rounds`. */
void gs_periodic_hurry(gs_periodic_t *pacer, uint8_t rounds);

/* A lesson was undone, here or elsewhere. */
void gs_periodic_see_undo(gs_periodic_t *pacer);

/* --- gs_periodic_radio.c ---------------------------------------------------------------------------------------- */

void gs_periodic_open_radio(gs_fleet_t *fleet);

/* Give each neighbour a slot, and tell the node about them if it is between rounds. */
void gs_periodic_list_neighbours(gs_fleet_t *fleet);

/* Return a neighbour's slot, or NULL. */
gs_periodic_neighbour_t *gs_periodic_find(const gs_fleet_t *fleet, uint16_t id);

/* These are as in gs_pacer_t and gs_learner_t. */
bool gs_periodic_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);
void gs_periodic_send(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);
void gs_periodic_meet(gs_fleet_t *fleet, uint16_t board);
bool gs_periodic_tend(gs_fleet_t *fleet);
size_t gs_periodic_greet(gs_fleet_t *fleet, uint8_t *out);
void gs_periodic_hear_greeting(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len);

#endif
