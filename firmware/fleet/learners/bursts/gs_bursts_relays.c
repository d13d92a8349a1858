/* How an addressed frame reaches a teacher that is out of reach (SPEC.md 16.8). The boards on its way pass it on unchanged. */
#include "gs_bursts.h"

/* Send one part of a frame to the next board on its way. The part's round names the two ends. */
static size_t relays_send_part(gs_fleet_t *fleet, gs_frame_t part, uint8_t hops_left, const uint8_t *data, size_t len)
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
        bytes += relays_send_part(fleet, part, GS_ROUTES_HOPS_MAX, frame + room, len - room);
        bytes += relays_send_part(fleet, part, GS_ROUTES_HOPS_MAX, frame + room, len - room);
        part.fragment = 0;
        len = room;
    }
    return bytes + relays_send_part(fleet, part, GS_ROUTES_HOPS_MAX, frame, len);
}

static gs_tail_t *relays_find_tail(gs_routes_t *routes, const gs_frame_t *part)
{
    for (gs_tail_t *tail = routes->tails; tail < routes->tails + GS_ROUTES_TAILS; ++tail) {
        if (tail->len > 0 && tail->seq == part->seq && tail->origin == (uint16_t)part->round) {
            return tail;
        }
    }
    return NULL;
}

/* Take a part that has reached its target. Returns the bytes of the frame in `out` once that is whole, and otherwise 0. */
static size_t relays_assemble(gs_routes_t *routes, const gs_frame_t *part, uint8_t *out)
{
    const size_t len = part->len - 1;
    gs_tail_t *tail = relays_find_tail(routes, part);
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
        return relays_assemble(&bursts->routes, part, bursts->radio.sealed);
    }
    const uint8_t hops_left = part->payload[0];
    if (hops_left > 0 && hops_left <= GS_ROUTES_HOPS_MAX) {
        bursts->radio.sent_bytes +=
            (uint32_t)relays_send_part(fleet, *part, (uint8_t)(hops_left - 1), part->payload + 1, part->len - 1);
    }
    return 0;
}
