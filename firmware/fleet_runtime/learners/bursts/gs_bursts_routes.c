/* How the weights of a burst reach a teacher that is out of reach (SPEC.md 16.8).

   Each greeting lists the teachers to which its sender knows a way, and the boards that it hears. A board takes a way only
   through one that hears it, so a link that works in one direction does no harm. The ways are found anew for each burst, whose
   number keeps old ones from going round in circles, as in DSDV (Perkins and Bhagwat, 1994).

   The boards on the way pass frames on unchanged. If they merged them instead, weights would only diffuse along a corridor,
   which takes far more rounds than a burst has. */
#include "gs_bursts.h"

#define ROUTES_HEAD_BYTES 8u /* in a greeting: the u64 roster of the boards that the sender hears */
#define ROUTES_ITEM_BYTES 4u /* u16 teacher, u16 hops */
#define ROUTES_HOPS_MAX 32u
#define ROUTES_OLDER GS_COORDINATOR /* A route to this number tells that the fleet has a board with older firmware. */

/* --- finding ways ----------------------------------------------------------------------------------------------- */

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

void gs_routes_meet_older(gs_fleet_t *fleet)
{
    gs_routes_t *routes = &gs_bursts_of(fleet)->routes;
    if (!routes->has_met_older) {
        routes->has_met_older = true;
        gs_gossip_restart_greetings(fleet->gossip);
    }
    routes->older_ms = gs_fleet_now(fleet);
}

static bool routes_is_beside_older(const gs_fleet_t *fleet)
{
    const gs_routes_t *routes = &gs_bursts_of(fleet)->routes;
    return routes->has_met_older && gs_fleet_since(fleet, routes->older_ms) < GS_GONE_MS;
}

/* The news of older firmware counts for one more burst, in which it comes again. */
bool gs_routes_has_older(const gs_fleet_t *fleet)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const gs_route_t *older = routes_find(&bursts->routes, ROUTES_OLDER);
    return routes_is_beside_older(fleet) || (older && older->burst + 1 >= bursts->call.number);
}

bool gs_routes_are_links(const gs_fleet_t *fleet)
{
    return fleet->fleet.links && (gs_routes_has_older(fleet) || gs_bursts_of(fleet)->routes.count == GS_ROUTES_MAX);
}

static size_t routes_write_item(uint8_t *out, uint16_t teacher, uint16_t hops)
{
    gs_store_u16(out, teacher);
    gs_store_u16(out + 2, hops);
    return ROUTES_ITEM_BYTES;
}

size_t gs_routes_greet(gs_fleet_t *fleet, uint8_t *out)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint64_t heard = gs_around_roster(&fleet->around);
    size_t len = ROUTES_HEAD_BYTES;
    memcpy(out, &heard, sizeof heard);
    if (bursts->samples > 0) {
        len += routes_write_item(out + len, fleet->id, 0);
    }
    bursts->routes.has_met_older = routes_is_beside_older(fleet); /* Otherwise it would return when the clock wraps. */
    if (bursts->routes.has_met_older) {
        len += routes_write_item(out + len, ROUTES_OLDER, 0);
    }
    for (const gs_route_t *route = bursts->routes.each; route < bursts->routes.each + bursts->routes.count; ++route) {
        if (route->burst == bursts->call.number) {
            len += routes_write_item(out + len, route->teacher, route->hops);
        }
    }
    return len;
}

static void routes_consider(gs_fleet_t *fleet, gs_route_t offer)
{
    gs_routes_t *routes = &gs_bursts_of(fleet)->routes;
    gs_route_t *route = routes_find(routes, offer.teacher);
    if (route && route->burst == offer.burst && route->hops <= offer.hops) {
        return;
    }
    route = route ? route : routes_find_place(routes, offer.burst);
    if (route) {
        *route = offer;
        gs_gossip_restart_greetings(fleet->gossip);
    }
}

void gs_routes_check_hearing(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len)
{
    uint64_t heard;
    if (len < ROUTES_HEAD_BYTES) {
        return;
    }
    memcpy(&heard, data, sizeof heard);
    if (gs_around_note_hearing(&fleet->around, from, heard & gs_roster_of(fleet->id))) {
        gs_owner_log(fleet,
                     "this board hears board #, but no board hears it; move it closer, check its antenna and supply, "
                     "or lower its transmit power",
                     from, 0);
    }
}

void gs_routes_hear_greeting(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len)
{
    const uint32_t burst = gs_bursts_of(fleet)->call.number;
    uint64_t heard;
    if (len < ROUTES_HEAD_BYTES) {
        return;
    }
    memcpy(&heard, data, sizeof heard);
    for (size_t at = ROUTES_HEAD_BYTES; heard & gs_roster_of(fleet->id) && at + ROUTES_ITEM_BYTES <= len;
         at += ROUTES_ITEM_BYTES) {
        const uint16_t teacher = gs_load_u16(data + at);
        const uint16_t hops = gs_load_u16(data + at + 2);
        const bool is_shunned = teacher == from && gs_bursts_of(fleet)->routes.shunned & gs_roster_of(from);
        if (teacher != fleet->id && hops < ROUTES_HOPS_MAX && !is_shunned) {
            routes_consider(fleet,
                            (gs_route_t){.burst = burst, .teacher = teacher, .via = from, .hops = (uint8_t)(hops + 1)});
        }
    }
}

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
    return route->teacher != ROUTES_OLDER &&
           (route->burst == bursts->call.number || members & gs_roster_of(route->teacher));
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

/* --- passing frames on ------------------------------------------------------------------------------------------ */

/* Send one part of a frame to the next board on its way. The part's round names the two ends. */
static size_t routes_send_part(gs_fleet_t *fleet, gs_frame_t part, uint8_t hops_left, const uint8_t *data, size_t len)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    uint8_t *payload = bursts->radio.heard;
    payload[0] = hops_left;
    memcpy(payload + 1, data, len);
    part.type = GS_MESSAGE_RELAYED;
    part.src = fleet->id;
    part.dst = gs_routes_next_hop(fleet, (uint16_t)(part.round >> 16));
    part.payload = payload;
    part.len = (uint32_t)(1 + len);
    const size_t bytes = gs_wire_pack(&part, &fleet->key, bursts->radio.sealed);
    fleet->port.send(fleet->port.ctx, bursts->radio.sealed, bytes);
    return bytes;
}

/* A long frame does not fit into another one, so its end goes ahead as a short part. That is sent twice, since losing it
   would waste the long one. */
size_t gs_routes_send(gs_fleet_t *fleet, const uint8_t *frame, size_t len)
{
    const uint16_t target = gs_load_u16(frame + 6);
    if (gs_routes_hops(fleet, target) == 1) {
        fleet->port.send(fleet->port.ctx, frame, len);
        return len;
    }
    const size_t room = fleet->config->mtu - GS_RELAY_BYTES;
    gs_frame_t part = {.round = fleet->id | (uint32_t)target << 16, .seq = ++fleet->published, .fragments = 1};
    size_t bytes = 0;
    if (len > room) {
        part.fragments = 2;
        part.fragment = 1;
        bytes += routes_send_part(fleet, part, ROUTES_HOPS_MAX, frame + room, len - room);
        bytes += routes_send_part(fleet, part, ROUTES_HOPS_MAX, frame + room, len - room);
        part.fragment = 0;
        len = room;
    }
    return bytes + routes_send_part(fleet, part, ROUTES_HOPS_MAX, frame, len);
}

static gs_tail_t *routes_find_tail(gs_routes_t *routes, const gs_frame_t *part)
{
    for (gs_tail_t *tail = routes->tails; tail < routes->tails + GS_ROUTES_TAILS; ++tail) {
        if (tail->len > 0 && tail->seq == part->seq && tail->origin == (uint16_t)part->round) {
            return tail;
        }
    }
    return NULL;
}

/* Take a part that has reached its target. Returns the bytes of the frame in `out` once that is whole, and otherwise 0. */
static size_t routes_assemble(gs_routes_t *routes, const gs_frame_t *part, uint8_t *out)
{
    const size_t len = part->len - 1;
    gs_tail_t *tail = routes_find_tail(routes, part);
    if (part->fragment > 0) {
        if (!tail && len <= GS_RELAY_BYTES) {
            tail = &routes->tails[routes->tails_taken++ % GS_ROUTES_TAILS];
            *tail = (gs_tail_t){.seq = part->seq, .origin = (uint16_t)part->round, .len = (uint8_t)len};
            memcpy(tail->bytes, part->payload + 1, len);
        }
        return 0;
    }
    memcpy(out, part->payload + 1, len);
    if (part->fragments == 1) {
        return len;
    }
    if (!tail) {
        return 0;
    }
    memcpy(out + len, tail->bytes, tail->len);
    return len + tail->len;
}

size_t gs_routes_hear_part(gs_fleet_t *fleet, const gs_frame_t *part)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    if (part->len < 2 || part->len - 1 > fleet->config->mtu - GS_RELAY_BYTES) {
        return 0;
    }
    if (part->round >> 16 == fleet->id) {
        return routes_assemble(&bursts->routes, part, bursts->radio.sealed);
    }
    const uint8_t hops_left = part->payload[0];
    if (hops_left > 0 && hops_left <= ROUTES_HOPS_MAX) {
        bursts->radio.sent_bytes +=
            (uint32_t)routes_send_part(fleet, *part, (uint8_t)(hops_left - 1), part->payload + 1, part->len - 1);
    }
    return 0;
}
