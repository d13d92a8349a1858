/* The ways between teachers that are out of each other's reach, and the frames that travel along them (SPEC.md 16.9). */
#ifndef GS_BURSTS_ROUTES_H
#define GS_BURSTS_ROUTES_H

#include "../network/gs_learner_network.h"

#define GS_ROUTES_MAX (GS_BURST_TEACHERS_MAX + 1u) /* One leads to a board that takes no broadcasts. */
#define GS_ROUTES_ITEMS_MAX 33u                    /* in a greeting, which then fits one ESP-NOW packet */
#define GS_ROUTES_GREETING_BYTES (8u + 4u * GS_ROUTES_ITEMS_MAX)
#define GS_ROUTES_HOPS_MAX 32u
#define GS_ROUTES_ASKERS 2u
#define GS_ROUTES_TAILS 4u
#define GS_RELAY_BYTES (GS_HEADER_BYTES + 1u + GS_TAG_BYTES) /* that a frame gains when it is passed on */

/* The way to a teacher. */
typedef struct {
    uint32_t burst; /* for which it was found */
    uint16_t teacher;
    uint16_t via;                      /* the next board */
    uint16_t askers[GS_ROUTES_ASKERS]; /* Neighbours have asked this board to repeat its broadcasts: these, */
    uint32_t asked_burst;              /* last in this burst, */
    uint8_t askers_count;              /* and so many. */
    uint8_t hops;
    bool was_heard;    /* The teacher itself was heard, */
    uint32_t heard_ms; /* and last at this time. */
} gs_route_t;

/* The end of a long frame that was passed on, which waits for the rest. */
typedef struct {
    uint32_t seq;
    uint16_t origin;
    uint8_t len;
    uint8_t bytes[GS_RELAY_BYTES];
} gs_tail_t;

typedef struct {
    gs_route_t each[GS_ROUTES_MAX];
    uint32_t count;
    gs_tail_t tails[GS_ROUTES_TAILS];
    uint32_t tails_taken;
    uint32_t next_listed; /* The next greeting begins with this route. */
    uint64_t shunned; /* The last burst missed these teachers, so the next one tries another way than the direct one. */
    uint32_t confined_heard_ms; /* when a board that takes no broadcasts last greeted */
    bool has_met_confined;      /* That time is valid. */
} gs_routes_t;

/* --- gs_bursts_routes.c ----------------------------------------------------------------------------------------- */

/* Write the routes for a greeting, and return their bytes. Take those of a board that knows of the same burst. */
size_t gs_routes_greet(gs_fleet_t *fleet, uint8_t *out);
void gs_routes_hear_greeting(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len);

/* Whether the routes of a greeting have this firmware's format. The functions that read routes take only such ones. */
bool gs_routes_have_known_format(const uint8_t *data, size_t len);

/* Note from the routes of any burst whether their sender hears this board, and log it if no board does. */
void gs_routes_check_hearing(gs_fleet_t *fleet, uint16_t from, const uint8_t *data);

/* Take the requests of gs_requests.h, which travel among the routes of any burst. Returns whether the greeting would have
   listed an open one for this board. */
bool gs_routes_hear_requests(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len);

/* Whether all boards take broadcasts, and may hear every board in their reach. */
bool gs_routes_allow_broadcasts(const gs_fleet_t *fleet);

/* A frame has come from a board itself. */
void gs_routes_hear_directly(gs_fleet_t *fleet, uint16_t board);

/* Whether a neighbour needs a teacher's broadcasts repeated. If so, `to` is that one, or GS_EVERYBODY for several. */
bool gs_routes_find_asker(const gs_fleet_t *fleet, uint16_t teacher, uint16_t *to);

/* Return the most transmissions that a teacher's broadcast needs to come here. */
uint32_t gs_routes_farthest(const gs_fleet_t *fleet);

/* Whether the peers of a burst are the linked boards, so that untaught ones relay by merging. That is so if there are links,
   and the routes do not fit a greeting. */
bool gs_routes_are_links(const gs_fleet_t *fleet);

/* Write the other teachers that are present or to which there is a way; returns how many. */
uint32_t gs_routes_list_teachers(const gs_fleet_t *fleet, uint16_t ids[GS_AROUND_MAX]);

/* Whether a teacher has been heard of since the newest call. */
bool gs_routes_has_fresh(const gs_fleet_t *fleet, uint16_t teacher);

/* Return the length of the way to a teacher. Without one, frames go to it directly. */
uint32_t gs_routes_hops(const gs_fleet_t *fleet, uint16_t teacher);

/* Return the next board on the way to a teacher, which without a route is the teacher itself. */
uint16_t gs_routes_next_hop(const gs_fleet_t *fleet, uint16_t teacher);

/* --- gs_bursts_relays.c ----------------------------------------------------------------------------------------- */

/* Send a frame along its way, and return the bytes that this took. It overwrites the radio's `sealed` and `heard`. */
size_t gs_routes_send(gs_fleet_t *fleet, const uint8_t *frame, size_t len);

/* Take a frame of the type RELAYED. If it completes a frame for this board, that is in the radio's `sealed`, and this returns
   its bytes. Otherwise it returns 0. */
size_t gs_routes_hear_part(gs_fleet_t *fleet, const gs_frame_t *part);

#endif
