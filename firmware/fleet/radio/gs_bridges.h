/* The links that hold a house together (SPEC.md 15.5).

   A periodic network exchanges weights only between boards that have chosen each other as neighbours. The ring guarantees that
   only if all boards hear each other: it may leave out the one link between two floors, or only one end may choose it.

   So each board tells whom it hears, and finds the minimum spanning tree of the links that it then knows, as in LMST (Li, Hou
   and Sha, 2003). Its own links in that tree are its bridges, which it prefers to the ring. A link of the whole house's tree is
   also in the tree of any part, so both ends choose it. The shortest links are those along the ring, so where all boards hear
   each other, nothing changes.

   Greetings list boards as rosters, by their numbers modulo 64. If all numbers in sight are below 64, a roster also shows the
   boards that are two hops away, and the tree includes them. Otherwise it has only the boards in reach. A link is then mistaken
   only if both of its ends hear another board with the other end's bit. */
#ifndef GS_BRIDGES_H
#define GS_BRIDGES_H

#include "gs_around.h"

#define GS_BRIDGES_BOARDS 64u /* in a tree */

/* Zeros are the state at a start. */
typedef struct {
    uint64_t offers[GS_BRIDGES_BOARDS];  /* the roster of the boards with which each one would link */
    uint16_t tellers[GS_BRIDGES_BOARDS]; /* whose offers those are */
    uint32_t told;                       /* how many there are */
    uint32_t house;                      /* a hash of the boards that were present when the bridges were last found */
    uint64_t present;                    /* and their roster */
    uint64_t bridges;                    /* a bit for each place in `tellers` */
    /* The roster of those that would be bridges too. There is no room for them, and they can be reached in another way. */
    uint64_t declined;
    bool is_stale;
} gs_bridges_t;

static inline uint64_t gs_bridges_bit(uint32_t board)
{
    return (uint64_t)1 << board % GS_BRIDGES_BOARDS;
}

static inline uint64_t gs_bridges_set_of(const uint16_t *ids, uint32_t count)
{
    uint64_t set = 0;
    for (uint32_t i = 0; i < count; ++i) {
        set |= gs_bridges_bit(ids[i]);
    }
    return set;
}

/* Whether this board and all that are present have numbers below 64. */
bool gs_bridges_has_small_numbers(const gs_around_t *around);

/* Return the offers of this board, and take those of another one. */
uint64_t gs_bridges_offers(const gs_bridges_t *bridges);
void gs_bridges_hear(gs_bridges_t *bridges, const gs_around_t *around, uint16_t board, uint64_t offers);

/* A board has greeted without offers. While it is present, this board has no bridges, since they could displace it. */
void gs_bridges_exclude(gs_bridges_t *bridges, uint16_t board);

/* Do what gs_around_choose does, but choose the bridges first. `most` is at least 2. */
uint32_t gs_bridges_choose(gs_bridges_t *bridges, const gs_around_t *around, uint32_t most, uint16_t *ids);

/* Return how many neighbours the bridges needed at the last choice. */
uint32_t gs_bridges_count(const gs_bridges_t *bridges);

#endif
