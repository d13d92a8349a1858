#include "gs_bridges.h"

#include <string.h>

uint64_t gs_bridges_offers(const gs_bridges_t *bridges)
{
    return bridges->present & ~bridges->declined;
}

void gs_bridges_hear(gs_bridges_t *bridges, uint16_t board, uint64_t offers)
{
    if (board < GS_BRIDGES_BOARDS) {
        bridges->is_stale |= bridges->offers[board] != offers || !(bridges->told & gs_bridges_bit(board));
        bridges->offers[board] = offers;
        bridges->told |= gs_bridges_bit(board);
    }
}

void gs_bridges_exclude(gs_bridges_t *bridges, uint16_t board)
{
    bridges->is_stale |= (bridges->told & gs_bridges_bit(board)) != 0;
    bridges->told &= ~gs_bridges_bit(board);
}

uint32_t gs_bridges_count(const gs_bridges_t *bridges)
{
    uint32_t count = 0;
    for (uint64_t rest = bridges->bridges; rest; rest &= rest - 1) {
        ++count;
    }
    return count;
}

/* --- the tree --------------------------------------------------------------------------------------------------- */

/* What a board knows of the house. */
typedef struct {
    const gs_bridges_t *bridges;
    uint16_t own;
    uint32_t places[GS_BRIDGES_BOARDS]; /* on the ring */
} bridges_view_t;

/* Whether a board links with another one, as far as this board knows. One that is out of reach is taken to be willing. */
static bool bridges_is_willing(const bridges_view_t *view, uint32_t board, uint32_t other)
{
    if (board == view->own) {
        return gs_bridges_offers(view->bridges) & gs_bridges_bit(other);
    }
    const uint64_t present = view->bridges->present;
    return (present & gs_bridges_bit(board) ? view->bridges->offers[board] : present) & gs_bridges_bit(other);
}

/* Return the distance of two boards on the ring, followed by their numbers so that no two links are equal. Without a link,
   it is UINT64_MAX. */
static uint64_t bridges_length(const bridges_view_t *view, uint32_t a, uint32_t b)
{
    if (!bridges_is_willing(view, a, b) || !bridges_is_willing(view, b, a)) {
        return UINT64_MAX;
    }
    const uint32_t ahead = view->places[a] - view->places[b];
    const uint64_t distance = ahead <= INT32_MAX ? ahead : 0u - ahead;
    return distance << 16 | (a < b ? a << 8 | b : b << 8 | a);
}

typedef struct {
    uint64_t reached;
    uint64_t bridges;
} bridges_tree_t;

/* Grow the tree from this board, by Prim's algorithm. */
static bridges_tree_t bridges_grow_tree(const bridges_view_t *view)
{
    bridges_tree_t tree = {0};
    uint64_t shortest[GS_BRIDGES_BOARDS]; /* of the links from the tree to each board */
    memset(shortest, 0xFF, sizeof shortest);
    for (uint32_t added = view->own; added < GS_BRIDGES_BOARDS;) {
        uint32_t next = GS_BRIDGES_BOARDS;
        uint64_t least = UINT64_MAX;
        tree.reached |= gs_bridges_bit(added);
        for (uint32_t board = 0; board < GS_BRIDGES_BOARDS; ++board) {
            if (tree.reached & gs_bridges_bit(board)) {
                continue;
            }
            const uint64_t length = bridges_length(view, added, board);
            shortest[board] = length < shortest[board] ? length : shortest[board];
            if (shortest[board] < least) {
                least = shortest[board];
                next = board;
            }
        }
        if (next < GS_BRIDGES_BOARDS && least == bridges_length(view, view->own, next)) {
            tree.bridges |= gs_bridges_bit(next);
        }
        added = next;
    }
    return tree;
}

/* If the bridges are too many, decline some whose boards stay reachable. The others then find a tree without those links. */
static void bridges_find(gs_bridges_t *bridges, uint16_t own, uint32_t most)
{
    bridges_view_t view = {.bridges = bridges, .own = own};
    for (uint16_t board = 0; board < GS_BRIDGES_BOARDS; ++board) {
        view.places[board] = gs_around_place_of(board);
    }
    const bridges_tree_t whole = bridges_grow_tree(&view);
    bridges->bridges = whole.bridges;
    for (uint64_t tried = 0; gs_bridges_count(bridges) > most && bridges->bridges & ~tried;) {
        const uint64_t untried = bridges->bridges & ~tried;
        const uint64_t lowest = untried & ~(untried - 1);
        tried |= lowest;
        bridges->declined |= lowest;
        const bridges_tree_t without = bridges_grow_tree(&view);
        if (without.reached == whole.reached) {
            bridges->bridges = without.bridges;
        } else {
            bridges->declined &= ~lowest;
        }
    }
}

/* --- choosing --------------------------------------------------------------------------------------------------- */

static bool bridges_do_all_take_part(const gs_bridges_t *bridges, const gs_around_t *around)
{
    for (const gs_other_t *other = around->others; other < around->others + around->count; ++other) {
        if (other->is_here && !(bridges->told & gs_bridges_bit(other->id))) {
            return false;
        }
    }
    return around->own < GS_BRIDGES_BOARDS;
}

static void bridges_update(gs_bridges_t *bridges, const gs_around_t *around, uint32_t most)
{
    const uint64_t present = gs_around_roster(around);
    const bool do_all_take_part = bridges_do_all_take_part(bridges, around);
    if (bridges->is_stale || present != bridges->present || !do_all_take_part) {
        bridges->is_stale = !do_all_take_part;
        bridges->present = present;
        bridges->bridges = 0;
        bridges->declined = 0;
        if (do_all_take_part) {
            bridges_find(bridges, around->own, most);
        }
    }
}

/* Add boards to a set until it has `most`, and return its new size. */
static uint32_t bridges_fill(uint64_t *chosen, uint32_t count, uint32_t most, uint64_t boards)
{
    for (uint64_t rest = boards & ~*chosen; rest && count < most; rest &= rest - 1, ++count) {
        *chosen |= rest & ~(rest - 1);
    }
    return count;
}

uint32_t gs_bridges_choose(gs_bridges_t *bridges, const gs_around_t *around, uint32_t most, uint16_t *ids)
{
    bridges_update(bridges, around, most);
    uint32_t count = gs_around_choose(around, around->own, most, ids);
    const uint64_t ring = gs_bridges_set_of(ids, count);
    if (!(bridges->bridges & ~ring)) {
        return count;
    }
    const uint64_t nearest = gs_bridges_set_of(ids, gs_around_choose(around, around->own, 2, ids));
    uint64_t chosen = 0;
    count = bridges_fill(&chosen, 0, most, bridges->bridges);
    count = bridges_fill(&chosen, count, most, nearest);
    (void)bridges_fill(&chosen, count, most, ring);
    count = 0;
    for (uint16_t board = 0; board < GS_BRIDGES_BOARDS; ++board) {
        if (chosen & gs_bridges_bit(board)) {
            ids[count++] = board;
        }
    }
    return count;
}
