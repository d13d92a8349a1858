/* Requests that a board forget its lessons (SPEC.md 16.9).

   A class has room for the tallies of only so many boards, so no tally may show what a board was taught. Every board
   therefore keeps a list of the requests, and repeats it in its greetings. A request is open until its board has obeyed. */
#ifndef GS_REQUESTS_H
#define GS_REQUESTS_H

#include "../network/gs_learner_network.h"

#define GS_REQUESTS_MAX GS_BURST_TEACHERS_MAX
#define GS_REQUESTS_LISTED_MAX 4u /* in one greeting */
#define GS_REQUESTS_STEPS 1024u   /* After this step comes the first again. */

typedef struct {
    uint16_t board;
    uint16_t step; /* It is odd while the request is open. 0: this place and all later ones are free. */
} gs_request_t;

/* The record in flash. */
typedef struct {
    gs_request_t each[GS_REQUESTS_MAX];
} gs_request_list_t;

_Static_assert(sizeof(gs_request_list_t) == 256, "the record of requests has the layout of SPEC.md 16.9");

typedef struct {
    gs_request_list_t stored;
    uint8_t next_listed; /* The next greeting begins at this place. */
} gs_requests_t;

bool gs_requests_is_open(const gs_fleet_t *fleet, uint16_t board);

/* Make a request, unless one is open. Returns false if the list is full of open ones. This board's own always has room. */
bool gs_requests_open(gs_fleet_t *fleet, uint16_t board);

/* End a board's request, if it is open. */
void gs_requests_close(gs_fleet_t *fleet, uint16_t board);

/* Return how many requests fit a greeting. */
uint32_t gs_requests_per_greeting(const gs_fleet_t *fleet);

/* Write the requests for the next greeting, and return how many. The open ones of boards that are present come first. */
uint32_t gs_requests_list(gs_fleet_t *fleet, gs_request_t listed[GS_REQUESTS_LISTED_MAX]);

/* Take a request from another board's greeting. */
void gs_requests_hear(gs_fleet_t *fleet, gs_request_t heard);

/* Call this after the requests of a greeting. If its sender's request is open, it is repeated soon. */
void gs_requests_meet(gs_fleet_t *fleet, uint16_t board);

#endif
