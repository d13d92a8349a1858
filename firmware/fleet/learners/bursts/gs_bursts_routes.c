/* How the weights of a burst reach a teacher that is out of reach (SPEC.md 16.8).

   Each greeting lists the teachers to which its sender knows a way, and the boards that it hears. A board takes a way only
   through one that hears it, so a link that works in one direction does no harm. The ways are found anew for each burst, whose
   number keeps old ones from going round in circles, as in DSDV (Perkins and Bhagwat, 1994).

   A teacher that does not hear another one asks the next board on the way to repeat that one's broadcasts, and so does a
   board that was asked. This builds a tree for each teacher, as reverse-path multicast does, and in one room nothing is
   repeated. If the boards on the way merged frames instead, weights would only diffuse along a corridor, which takes far more
   rounds than a burst has. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define ROUTES_HEAD_BYTES 8u /* in a greeting: the u64 roster of the boards that the sender hears */
#define ROUTES_ITEM_BYTES 4u /* u16 teacher, u16 hops and further bits */
#define ROUTES_HOPS_BITS 6u  /* The other bits are the item's tag. */
#define ROUTES_HOPS_MASK ((1u << ROUTES_HOPS_BITS) - 1)
#define ROUTES_TAGS (UINT16_MAX >> ROUTES_HOPS_BITS)
#define ROUTES_ASK_MS 3000u              /* between two requests for repeats, during a burst */
#define ROUTES_NONE ROUTES_HOPS_MASK     /* as hops */
#define ROUTES_REQUEST (ROUTES_NONE - 1) /* as hops: the item is a request, and no route */
#define ROUTES_FORMAT 2u                 /* as the tag of the first item */
#define ROUTES_MAX_ALONG_LINKS 31u /* With so many routes, boards with links merge along them. All must agree on it. */

_Static_assert(GS_REQUESTS_STEPS == ROUTES_TAGS + 1, "a tag holds the step of a request");

/* --- the table -------------------------------------------------------------------------------------------------- */

static gs_route_t *routes_find(gs_routes_t *routes, uint16_t teacher)
{
    for (uint32_t i = 0; i < routes->count; ++i) {
        if (routes->each[i].teacher == teacher) {
            return &routes->each[i];
        }
    }
    return NULL;
}

/* Return a free place, or that of a route from an earlier burst, or NULL. */
static gs_route_t *routes_find_place(gs_routes_t *routes, uint32_t burst)
{
    if (routes->count < GS_ROUTES_MAX) {
        return &routes->each[routes->count++];
    }
    gs_route_t *oldest = NULL;
    for (gs_route_t *route = routes->each; route < routes->each + routes->count; ++route) {
        oldest = route->burst < (oldest ? oldest->burst : burst) ? route : oldest;
    }
    return oldest;
}

/* A visitor that has left is not counted on, and not passed on. Otherwise the next burst would be planned for it. */
static bool routes_has_left(const gs_fleet_t *fleet, const gs_route_t *route)
{
    return route->hops == 1 && gs_around_is_visitor_away(&fleet->around, route->teacher);
}

/* Among ways of equal length, all boards prefer the same one, so that few have to repeat. */
static bool routes_is_better(const gs_route_t *route, uint32_t burst, uint16_t via, uint32_t hops)
{
    if (route->burst != burst || route->hops != hops) {
        return route->burst != burst || hops < route->hops;
    }
    return gs_around_place_of(via) > gs_around_place_of(route->via);
}

static void routes_consider(gs_fleet_t *fleet, uint16_t teacher, uint16_t via, uint32_t hops)
{
    gs_routes_t *routes = &gs_bursts_of(fleet)->routes;
    const uint32_t burst = gs_bursts_of(fleet)->call.number;
    gs_route_t *route = routes_find(routes, teacher);
    if (route && !routes_is_better(route, burst, via, hops)) {
        return;
    }
    if (!route) {
        route = routes_find_place(routes, burst);
        if (!route) {
            return;
        }
        *route = (gs_route_t){.teacher = teacher};
    }
    route->burst = burst;
    route->via = via;
    route->hops = (uint8_t)hops;
    gs_gossip_restart_greetings(fleet->gossip);
}

/* --- confined boards -------------------------------------------------------------------------------------------- */

/* A board whose image has links or no peers is confined: it takes no broadcasts. While an update gives such an image to
   only some boards, the others must address their frames too. A route to GS_EVERYBODY tells them of the nearest one. */

static void routes_meet_confined(gs_fleet_t *fleet)
{
    gs_routes_t *routes = &gs_bursts_of(fleet)->routes;
    routes->confined_heard_ms = gs_fleet_now(fleet);
    if (!routes->has_met_confined) {
        routes->has_met_confined = true;
        gs_gossip_restart_greetings(fleet->gossip);
    }
}

static bool routes_hears_confined(const gs_fleet_t *fleet)
{
    const gs_routes_t *routes = &gs_bursts_of(fleet)->routes;
    return routes->has_met_confined && gs_fleet_since(fleet, routes->confined_heard_ms) < GS_GONE_MS;
}

bool gs_routes_allow_broadcasts(const gs_fleet_t *fleet)
{
    if (fleet->gossip->host.is_confined || routes_hears_confined(fleet)) {
        return false;
    }
    /* The route counts for one more burst, in which it comes again. */
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_route_t *to_confined = routes_find(&bursts->routes, GS_EVERYBODY);
    return !to_confined || to_confined->burst + 1 < bursts->call.number;
}

bool gs_routes_are_links(const gs_fleet_t *fleet)
{
    return fleet->fleet.links && gs_bursts_of(fleet)->routes.count >= ROUTES_MAX_ALONG_LINKS;
}

/* --- repeating broadcasts --------------------------------------------------------------------------------------- */

void gs_routes_hear_directly(gs_fleet_t *fleet, uint16_t board)
{
    gs_route_t *route = routes_find(&gs_bursts_of(fleet)->routes, board);
    if (route) {
        route->was_heard = true;
        route->heard_ms = gs_fleet_now(fleet);
    }
}

/* Whether a teacher's broadcasts come only if they are repeated. In a crowd, many routes have two hops merely because a
   greeting was lost. */
static bool routes_is_distant(const gs_fleet_t *fleet, const gs_route_t *route)
{
    const bool is_heard = gs_around_has(&fleet->around, route->teacher) ||
                          (route->was_heard && gs_fleet_since(fleet, route->heard_ms) < GS_GONE_MS);
    return route->hops > 1 && route->teacher <= GS_NODE_ID_MAX &&
           (!is_heard || gs_bursts_of(fleet)->routes.shunned & gs_roster_of(route->teacher));
}

static uint32_t routes_count_askers(const gs_fleet_t *fleet, const gs_route_t *route)
{
    return route->asked_burst + 1 >= gs_bursts_of(fleet)->call.number ? route->askers_count : 0;
}

/* An item names the board that it asks by this hash, which is not 0. */
static uint32_t routes_tag_of(uint16_t board)
{
    return 1 + board % ROUTES_TAGS;
}

/* Note whether a neighbour asks for a teacher's broadcasts. A third one is left out, since it overhears them. */
static void routes_note_asker(gs_fleet_t *fleet, gs_route_t *route, uint16_t board, bool asks)
{
    const uint32_t before = routes_count_askers(fleet, route);
    route->askers_count = 0;
    for (uint32_t i = 0; i < before; ++i) {
        if (route->askers[i] != board) {
            route->askers[route->askers_count++] = route->askers[i];
        }
    }
    if (asks) {
        route->asked_burst = gs_bursts_of(fleet)->call.number;
        if (route->askers_count < GS_ROUTES_ASKERS) {
            route->askers[route->askers_count++] = board;
        }
    }
    if ((before == 0) != (route->askers_count == 0) && routes_is_distant(fleet, route)) {
        gs_gossip_restart_greetings(fleet->gossip);
    }
}

bool gs_routes_find_asker(const gs_fleet_t *fleet, uint16_t teacher, uint16_t *to)
{
    const gs_route_t *route = routes_find(&gs_bursts_of(fleet)->routes, teacher);
    const uint32_t askers = route ? routes_count_askers(fleet, route) : 0;
    *to = askers == 1 ? route->askers[0] : GS_EVERYBODY;
    return askers > 0;
}

/* --- greetings -------------------------------------------------------------------------------------------------- */

static size_t routes_write_item(uint8_t *out, uint16_t teacher, uint32_t hops, uint32_t tag)
{
    gs_store_u16(out, teacher);
    gs_store_u16(out + 2, (uint16_t)(hops | tag << ROUTES_HOPS_BITS));
    return ROUTES_ITEM_BYTES;
}

/* The first item has the format, and tells whether this board is confined, or else how far the nearest such board is. */
static size_t routes_write_first_item(gs_fleet_t *fleet, uint8_t *out)
{
    if (fleet->gossip->host.is_confined) {
        return routes_write_item(out, GS_COORDINATOR, ROUTES_NONE, ROUTES_FORMAT);
    }
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_routes_t *routes = &bursts->routes;
    routes->has_met_confined = routes_hears_confined(fleet); /* Otherwise it would return when the clock wraps. */
    const gs_route_t *route = routes_find(routes, GS_EVERYBODY);
    const uint32_t hops = route && route->burst == bursts->call.number ? route->hops : ROUTES_NONE;
    return routes_write_item(out, GS_EVERYBODY, routes->has_met_confined ? 0 : hops, ROUTES_FORMAT);
}

/* An item has a request's board xor this, so that an item which is wrong in any part names no board of the fleet. */
static uint16_t routes_request_mask(uint32_t step)
{
    return (uint16_t)(step * GS_GOLDEN_RATIO >> 16);
}

static size_t routes_write_requests(gs_fleet_t *fleet, uint8_t *out)
{
    gs_request_t listed[GS_REQUESTS_LISTED_MAX];
    const uint32_t count = gs_requests_list(fleet, listed);
    size_t len = 0;
    for (uint32_t i = 0; i < count; ++i) {
        len += routes_write_item(out + len, listed[i].board ^ routes_request_mask(listed[i].step), ROUTES_REQUEST,
                                 listed[i].step - 1u);
    }
    return len;
}

/* If the routes do not all fit, the next greeting goes on where this one ends. */
size_t gs_routes_greet(gs_fleet_t *fleet, uint8_t *out)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_routes_t *routes = &bursts->routes;
    const uint64_t heard = gs_around_roster(&fleet->around);
    const bool may_ask = gs_routes_allow_broadcasts(fleet);
    bool has_asked = false;
    memcpy(out, &heard, sizeof heard);
    size_t len = ROUTES_HEAD_BYTES + routes_write_first_item(fleet, out + ROUTES_HEAD_BYTES);
    len += routes_write_requests(fleet, out + len);
    if (bursts->samples > 0) {
        len += routes_write_item(out + len, fleet->id, 0, 0);
    }
    for (uint32_t i = 0; i < routes->count && len < GS_ROUTES_GREETING_BYTES; ++i) {
        const gs_route_t *route = &routes->each[routes->next_listed++ % routes->count];
        if (route->burst == bursts->call.number && route->teacher != GS_EVERYBODY && !routes_has_left(fleet, route)) {
            const bool needs = bursts->samples > 0 || routes_count_askers(fleet, route) > 0;
            const bool asks = may_ask && needs && routes_is_distant(fleet, route);
            len += routes_write_item(out + len, route->teacher, route->hops, asks ? routes_tag_of(route->via) : 0);
            has_asked |= asks;
        }
    }
    if (has_asked && bursts->call.is_on) { /* Nothing confirms a request, and hidden senders spoil many greetings. */
        gs_gossip_greet_within(fleet->gossip, ROUTES_ASK_MS);
    }
    return len;
}

bool gs_routes_have_known_format(const uint8_t *data, size_t len)
{
    if (len < ROUTES_HEAD_BYTES + ROUTES_ITEM_BYTES) {
        return false;
    }
    const uint8_t *first = data + ROUTES_HEAD_BYTES;
    return gs_load_u16(first) > GS_NODE_ID_MAX && gs_load_u16(first + 2) >> ROUTES_HOPS_BITS == ROUTES_FORMAT;
}

void gs_routes_check_hearing(gs_fleet_t *fleet, uint16_t from, const uint8_t *data)
{
    uint64_t heard;
    memcpy(&heard, data, sizeof heard);
    if (gs_load_u16(data + ROUTES_HEAD_BYTES) != GS_EVERYBODY && !fleet->gossip->host.is_confined) {
        routes_meet_confined(fleet);
    }
    if (gs_around_note_hearing(&fleet->around, from, heard & gs_roster_of(fleet->id))) {
        gs_owner_log(fleet,
                     "this board hears board #, but no board hears it; move it closer, check its antenna and supply, "
                     "or lower its transmit power",
                     from, 0);
    }
}

bool gs_routes_hear_requests(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len)
{
    uint32_t listed = 0;
    for (size_t at = ROUTES_HEAD_BYTES + ROUTES_ITEM_BYTES; at + ROUTES_ITEM_BYTES <= len; at += ROUTES_ITEM_BYTES) {
        const uint16_t number = gs_load_u16(data + at);
        const uint32_t word = gs_load_u16(data + at + 2);
        const uint32_t tag = word >> ROUTES_HOPS_BITS;
        if ((word & ROUTES_HOPS_MASK) == ROUTES_REQUEST) {
            gs_requests_hear(fleet, (gs_request_t){number ^ routes_request_mask(tag + 1), (uint16_t)(tag + 1)});
            ++listed;
        }
    }
    gs_requests_meet(fleet, from);
    uint64_t heard;
    memcpy(&heard, data, sizeof heard);
    return listed < gs_requests_per_greeting(fleet) || heard & gs_roster_of(fleet->id);
}

void gs_routes_hear_greeting(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len)
{
    gs_routes_t *routes = &gs_bursts_of(fleet)->routes;
    uint64_t heard;
    memcpy(&heard, data, sizeof heard);
    for (size_t at = ROUTES_HEAD_BYTES; heard & gs_roster_of(fleet->id) && at + ROUTES_ITEM_BYTES <= len;
         at += ROUTES_ITEM_BYTES) {
        const uint16_t teacher = gs_load_u16(data + at);
        const uint32_t word = gs_load_u16(data + at + 2);
        const uint32_t hops = word & ROUTES_HOPS_MASK;
        const bool asks = word >> ROUTES_HOPS_BITS == routes_tag_of(fleet->id);
        const bool is_shunned = teacher == from && routes->shunned & gs_roster_of(from);
        if (teacher != fleet->id && hops < GS_ROUTES_HOPS_MAX && !is_shunned) {
            routes_consider(fleet, teacher, from, hops + 1);
        }
        gs_route_t *route = teacher <= GS_NODE_ID_MAX && hops != ROUTES_REQUEST ? routes_find(routes, teacher) : NULL;
        if (route) {
            routes_note_asker(fleet, route, from, asks);
        }
    }
    gs_routes_hear_directly(fleet, from);
}

/* --- the other teachers ----------------------------------------------------------------------------------------- */

uint32_t gs_routes_hops(const gs_fleet_t *fleet, uint16_t teacher)
{
    const gs_route_t *route = routes_find(&gs_bursts_of(fleet)->routes, teacher);
    return route && !gs_routes_are_links(fleet) ? route->hops : 1;
}

uint16_t gs_routes_next_hop(const gs_fleet_t *fleet, uint16_t teacher)
{
    const gs_route_t *route = routes_find(&gs_bursts_of(fleet)->routes, teacher);
    return route ? route->via : teacher;
}

bool gs_routes_has_fresh(const gs_fleet_t *fleet, uint16_t teacher)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_route_t *route = routes_find(&bursts->routes, teacher);
    return route && route->burst == bursts->call.number;
}

/* A route shows a teacher even if the tallies have no room for it. */
static bool routes_is_to_teacher(const gs_burst_state_t *bursts, const gs_route_t *route)
{
    const uint64_t members = bursts->call.roster & ~bursts->tallies.census.shared;
    return route->teacher <= GS_NODE_ID_MAX &&
           (route->burst == bursts->call.number || members & gs_roster_of(route->teacher));
}

uint32_t gs_routes_farthest(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint32_t hops = 1;
    for (const gs_route_t *route = bursts->routes.each; route < bursts->routes.each + bursts->routes.count; ++route) {
        if (route->hops > hops && routes_is_to_teacher(bursts, route) && !routes_has_left(fleet, route) &&
            routes_is_distant(fleet, route)) {
            hops = route->hops;
        }
    }
    return hops;
}

/* Whether a board takes part in bursts, and can be sent frames even without a route. */
static bool routes_is_teacher_in_reach(const gs_fleet_t *fleet, uint16_t board)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (fleet->fleet.links) {
        return gs_routes_are_links(fleet) && gs_around_has(&fleet->around, board);
    }
    /* A roster's bit may stand for an untaught board too, so it needs a route, or a number that no teacher can share. */
    const bool is_member = bursts->call.roster & gs_roster_of(board) &&
                           (routes_find(&gs_bursts_of(fleet)->routes, board) ||
                            (board < 64 && !(bursts->tallies.census.boards & gs_roster_of(board))));
    return gs_around_has(&fleet->around, board) && (is_member || gs_tallies_is_teacher(&bursts->tallies, board));
}

uint32_t gs_routes_list_teachers(const gs_fleet_t *fleet, uint16_t ids[GS_AROUND_MAX])
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint32_t count = 0;
    for (uint32_t i = 0; i < fleet->around.count; ++i) {
        if (routes_is_teacher_in_reach(fleet, fleet->around.others[i].id)) {
            ids[count++] = fleet->around.others[i].id;
        }
    }
    for (const gs_route_t *route = bursts->routes.each; route < bursts->routes.each + bursts->routes.count; ++route) {
        if (count < GS_AROUND_MAX && routes_is_to_teacher(bursts, route) &&
            !routes_is_teacher_in_reach(fleet, route->teacher)) {
            ids[count++] = route->teacher;
        }
    }
    return count;
}
