#include "gs_bridges.h"

#include <string.h>

/* --- offers ----------------------------------------------------------------------------------------------------- */

/* Return the place of a board's offers, or `told` if they are not known. */
static uint32_t bridges_place_of(const gs_bridges_t *bridges, uint16_t board)
{
    uint32_t place = 0;
    while (place < bridges->told && bridges->tellers[place] != board) {
        ++place;
    }
    return place;
}

bool gs_bridges_has_small_numbers(const gs_around_t *around)
{
    for (const gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        if (other->is_here && other->id >= GS_BRIDGES_BOARDS) {
            return false;
        }
    }
    return around->own < GS_BRIDGES_BOARDS;
}

uint64_t gs_bridges_offers(const gs_bridges_t *bridges)
{
    return bridges->present & ~bridges->declined;
}

void gs_bridges_hear(gs_bridges_t *bridges, const gs_around_t *around, uint16_t board, uint64_t offers)
{
    uint32_t place = bridges_place_of(bridges, board);
    if (place == GS_BRIDGES_BOARDS) { /* A board that has left gives way. */
        place = 0;
        while (place < GS_BRIDGES_BOARDS && gs_around_has(around, bridges->tellers[place])) {
            ++place;
        }
    }
    if (place < GS_BRIDGES_BOARDS && gs_around_has(around, board)) {
        bridges->is_stale |=
            place == bridges->told || bridges->tellers[place] != board || bridges->offers[place] != offers;
        bridges->told += place == bridges->told;
        bridges->tellers[place] = board;
        bridges->offers[place] = offers;
    }
}

void gs_bridges_exclude(gs_bridges_t *bridges, uint16_t board)
{
    const uint32_t place = bridges_place_of(bridges, board);
    if (place < bridges->told) {
        --bridges->told;
        bridges->tellers[place] = bridges->tellers[bridges->told];
        bridges->offers[place] = bridges->offers[bridges->told];
        bridges->is_stale = true;
    }
}

static uint32_t bridges_count_bits(uint64_t set)
{
    uint32_t count = 0;
    for (uint64_t rest = set; rest; rest &= rest - 1) {
        ++count;
    }
    return count;
}

uint32_t gs_bridges_count(const gs_bridges_t *bridges)
{
    return bridges_count_bits(bridges->bridges);
}

/* --- the tree --------------------------------------------------------------------------------------------------- */

#define BRIDGES_FAR UINT8_MAX

/* What a board knows of the house. The tree's vertices are in the order of their numbers. */
typedef struct {
    const gs_bridges_t *bridges;
    uint32_t count;
    uint32_t root; /* this board */
    uint16_t ids[GS_BRIDGES_BOARDS];
    uint8_t places[GS_BRIDGES_BOARDS]; /* of their offers; BRIDGES_FAR for a board that is out of reach */
    uint32_t ring[GS_BRIDGES_BOARDS];
} bridges_view_t;

static void bridges_add_vertex(bridges_view_t *view, const gs_around_t *around, uint16_t id)
{
    view->root = id == around->own ? view->count : view->root;
    view->ids[view->count] = id;
    view->places[view->count] = gs_around_has(around, id) ? (uint8_t)bridges_place_of(view->bridges, id) : BRIDGES_FAR;
    view->ring[view->count++] = gs_around_place_of(id);
}

/* Fewer than GS_BRIDGES_BOARDS boards are present. */
static void bridges_look(bridges_view_t *view, const gs_around_t *around)
{
    if (gs_bridges_has_small_numbers(around)) {
        for (uint16_t id = 0; id < GS_BRIDGES_BOARDS; ++id) {
            bridges_add_vertex(view, around, id);
        }
        return;
    }
    bool has_root = false;
    for (uint32_t i = 0; i <= around->count; ++i) {
        if (!has_root && (i == around->count || around->others[i].id > around->own)) {
            bridges_add_vertex(view, around, around->own);
            has_root = true;
        }
        if (i < around->count && around->others[i].is_here) {
            bridges_add_vertex(view, around, around->others[i].id);
        }
    }
}

/* Whether a vertex links with another one, as far as this board knows. One that is out of reach is taken to be willing. */
static bool bridges_is_willing(const bridges_view_t *view, uint32_t vertex, uint32_t other)
{
    const gs_bridges_t *bridges = view->bridges;
    const uint64_t bit = gs_bridges_bit(view->ids[other]);
    if (vertex == view->root) {
        return gs_bridges_offers(bridges) & bit;
    }
    return (view->places[vertex] == BRIDGES_FAR ? bridges->present : bridges->offers[view->places[vertex]]) & bit;
}

/* Return the distance of two vertices on the ring, followed by their numbers so that no two links are equal. Without a link,
   it is UINT64_MAX. */
static uint64_t bridges_length(const bridges_view_t *view, uint32_t a, uint32_t b)
{
    if (!bridges_is_willing(view, a, b) || !bridges_is_willing(view, b, a)) {
        return UINT64_MAX;
    }
    const uint32_t ahead = view->ring[a] - view->ring[b];
    const uint64_t distance = ahead <= INT32_MAX ? ahead : 0u - ahead;
    return distance << 32 | (uint32_t)view->ids[a < b ? a : b] << 16 | view->ids[a < b ? b : a];
}

/* Both have a bit for each vertex. */
typedef struct {
    uint64_t reached;
    uint64_t bridges;
} bridges_tree_t;

/* Grow the tree from this board, by Prim's algorithm. */
static bridges_tree_t bridges_grow_tree(const bridges_view_t *view)
{
    bridges_tree_t tree = {0};
    uint64_t shortest[GS_BRIDGES_BOARDS]; /* of the links from the tree to each vertex */
    memset(shortest, 0xFF, sizeof shortest);
    for (uint32_t added = view->root; added < view->count;) {
        uint32_t next = view->count;
        uint64_t least = UINT64_MAX;
        tree.reached |= gs_bridges_bit(added);
        for (uint32_t vertex = 0; vertex < view->count; ++vertex) {
            if (tree.reached & gs_bridges_bit(vertex)) {
                continue;
            }
            const uint64_t length = bridges_length(view, added, vertex);
            shortest[vertex] = length < shortest[vertex] ? length : shortest[vertex];
            if (shortest[vertex] < least) {
                least = shortest[vertex];
                next = vertex;
            }
        }
        if (next < view->count && least == bridges_length(view, view->root, next)) {
            tree.bridges |= gs_bridges_bit(next);
        }
        added = next;
    }
    return tree;
}

/* If the bridges are too many, decline some whose boards stay reachable. The others then find a tree without those links. */
static void bridges_find(gs_bridges_t *bridges, const gs_around_t *around, uint32_t most)
{
    bridges_view_t view = {.bridges = bridges};
    bridges_look(&view, around);
    const bridges_tree_t whole = bridges_grow_tree(&view);
    uint64_t chosen = whole.bridges;
    for (uint64_t tried = 0; bridges_count_bits(chosen) > most && chosen & ~tried;) {
        uint32_t lowest = 0;
        while (!(chosen & ~tried & gs_bridges_bit(lowest))) {
            ++lowest;
        }
        const uint64_t declined = bridges->declined;
        tried |= gs_bridges_bit(lowest);
        bridges->declined |= gs_bridges_bit(view.ids[lowest]);
        const bridges_tree_t without = bridges_grow_tree(&view);
        if (without.reached == whole.reached) {
            chosen = without.bridges;
        } else {
            bridges->declined = declined;
        }
    }
    for (uint32_t vertex = 0; vertex < view.count; ++vertex) {
        bridges->bridges |= chosen & gs_bridges_bit(vertex) ? gs_bridges_bit(view.places[vertex]) : 0;
    }
}

/* --- choosing --------------------------------------------------------------------------------------------------- */

static void bridges_update(gs_bridges_t *bridges, const gs_around_t *around, uint32_t most)
{
    bool do_all_take_part = gs_around_count_present(around) < GS_BRIDGES_BOARDS;
    uint32_t house = 0;
    for (const gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        if (other->is_here) {
            do_all_take_part &= bridges_place_of(bridges, other->id) < bridges->told;
            house += gs_around_place_of(other->id) | 1;
        }
    }
    if (bridges->is_stale || house != bridges->house || !do_all_take_part) {
        bridges->is_stale = !do_all_take_part;
        bridges->house = house;
        bridges->present = gs_around_roster(around);
        bridges->bridges = 0;
        bridges->declined = 0;
        if (do_all_take_part) {
            bridges_find(bridges, around, most);
        }
    }
}

/* Return the places of some boards that are present. */
static uint64_t bridges_places_of(const gs_bridges_t *bridges, const uint16_t *ids, uint32_t count)
{
    uint64_t places = 0;
    for (uint32_t i = 0; i < count; ++i) {
        places |= gs_bridges_bit(bridges_place_of(bridges, ids[i]));
    }
    return places;
}

/* Add places to a set until it has `most`, the lowest numbers first. */
static uint64_t bridges_fill(const gs_bridges_t *bridges, const gs_around_t *around, uint64_t chosen, uint32_t most,
                             uint64_t places)
{
    for (uint32_t i = 0; i < around->count && bridges_count_bits(chosen) < most; ++i) {
        if (around->others[i].is_here) {
            chosen |= places & bridges_places_of(bridges, &around->others[i].id, 1);
        }
    }
    return chosen;
}

uint32_t gs_bridges_choose(gs_bridges_t *bridges, const gs_around_t *around, uint32_t most, uint16_t *ids)
{
    bridges_update(bridges, around, most);
    uint32_t count = gs_around_choose(around, around->own, most, ids);
    const uint64_t ring = bridges_places_of(bridges, ids, count);
    if (!(bridges->bridges & ~ring)) {
        return count;
    }
    const uint64_t nearest = bridges_places_of(bridges, ids, gs_around_choose(around, around->own, 2, ids));
    uint64_t chosen = bridges_fill(bridges, around, 0, most, bridges->bridges);
    chosen = bridges_fill(bridges, around, chosen, most, nearest);
    chosen = bridges_fill(bridges, around, chosen, most, ring);
    count = 0;
    for (const gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        if (other->is_here && chosen & bridges_places_of(bridges, &other->id, 1)) {
            ids[count++] = other->id;
        }
    }
    return count;
}
