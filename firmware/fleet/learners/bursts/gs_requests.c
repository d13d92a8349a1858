#include "gs_bursts.h"
#include "gs_node_internal.h"

#define REQUESTS_FRAME_BYTES \
    128u /* of a frame for each further request in a greeting, so that routes fit beside them */

static gs_requests_t *requests_of(const gs_fleet_t *fleet)
{
    return &gs_bursts_of(fleet)->requests;
}

static bool requests_is_open(gs_request_t request)
{
    return request.step % 2 == 1;
}

static bool requests_is_later(gs_request_t request, gs_request_t other)
{
    const uint32_t ahead = (GS_REQUESTS_STEPS + request.step - other.step) % GS_REQUESTS_STEPS;
    return other.step == 0 || (ahead > 0 && ahead < GS_REQUESTS_STEPS / 2);
}

/* Return the place of a board's request, or else the first free one, or else GS_REQUESTS_MAX. */
static uint32_t requests_find(const gs_fleet_t *fleet, uint16_t board)
{
    const gs_request_t *each = requests_of(fleet)->stored.each;
    uint32_t place = 0;
    while (place < GS_REQUESTS_MAX && each[place].step > 0 && each[place].board != board) {
        ++place;
    }
    return place;
}

/* Return a board's request, which has the step 0 if there is none. */
static gs_request_t requests_get(const gs_fleet_t *fleet, uint16_t board)
{
    const uint32_t place = requests_find(fleet, board);
    return place < GS_REQUESTS_MAX ? requests_of(fleet)->stored.each[place] : (gs_request_t){.board = board};
}

/* Return the place that gives way in a full list, or GS_REQUESTS_MAX. Closed requests do not displace each other, which
   would never end. A board keeps its own, since an open copy may still be about. */
static uint32_t requests_choose_leaving(const gs_fleet_t *fleet, gs_request_t request)
{
    const gs_request_t *each = requests_of(fleet)->stored.each;
    const bool is_own = request.board == fleet->id;
    for (uint32_t place = 0; (is_own || requests_is_open(request)) && place < GS_REQUESTS_MAX; ++place) {
        if (!requests_is_open(each[place]) && each[place].board != fleet->id) {
            return place;
        }
    }
    return is_own ? 0 : GS_REQUESTS_MAX;
}

static void requests_tell_soon(gs_fleet_t *fleet, uint32_t place)
{
    requests_of(fleet)->next_listed = (uint8_t)place;
    gs_gossip_greet_within(fleet->gossip, GS_BURST_TRIP_MS);
}

/* Returns whether the list had room. */
static bool requests_store(gs_fleet_t *fleet, gs_request_t request)
{
    gs_request_list_t list = requests_of(fleet)->stored;
    uint32_t place = requests_find(fleet, request.board);
    if (place == GS_REQUESTS_MAX) {
        place = requests_choose_leaving(fleet, request);
    }
    if (place == GS_REQUESTS_MAX) {
        return false;
    }
    list.each[place] = request;
    gs_network_store(fleet, GS_RECORD_REQUESTS, &requests_of(fleet)->stored, &list, sizeof list);
    gs_gossip_restart_greetings(fleet->gossip);
    requests_tell_soon(fleet, place);
    return true;
}

static bool requests_advance(gs_fleet_t *fleet, uint16_t board)
{
    const uint32_t step = requests_get(fleet, board).step % GS_REQUESTS_STEPS + 1;
    return requests_store(fleet, (gs_request_t){.board = board, .step = (uint16_t)step});
}

bool gs_requests_is_open(const gs_fleet_t *fleet, uint16_t board)
{
    return requests_is_open(requests_get(fleet, board));
}

bool gs_requests_open(gs_fleet_t *fleet, uint16_t board)
{
    return gs_requests_is_open(fleet, board) || requests_advance(fleet, board);
}

void gs_requests_close(gs_fleet_t *fleet, uint16_t board)
{
    if (gs_requests_is_open(fleet, board)) {
        (void)requests_advance(fleet, board);
    }
}

/* --- greetings -------------------------------------------------------------------------------------------------- */

uint32_t gs_requests_per_greeting(const gs_fleet_t *fleet)
{
    return gs_min_u32(1 + fleet->config->mtu / REQUESTS_FRAME_BYTES, GS_REQUESTS_LISTED_MAX);
}

/* A board that is present takes a greeting without its request as proof that there is none. */
static bool requests_is_urgent(const gs_fleet_t *fleet, gs_request_t request)
{
    return requests_is_open(request) && gs_around_has(&fleet->around, request.board);
}

uint32_t gs_requests_list(gs_fleet_t *fleet, gs_request_t listed[GS_REQUESTS_LISTED_MAX])
{
    gs_requests_t *requests = requests_of(fleet);
    const uint32_t most = gs_requests_per_greeting(fleet);
    uint32_t count = 0;
    for (uint32_t looked = 0; looked < GS_REQUESTS_MAX && count < most; ++looked) {
        listed[count] = requests->stored.each[(requests->next_listed + looked) % GS_REQUESTS_MAX];
        count += requests_is_urgent(fleet, listed[count]);
    }
    for (uint32_t looked = 0; looked < GS_REQUESTS_MAX && count < most; ++looked) {
        listed[count] = requests->stored.each[requests->next_listed];
        count += listed[count].step > 0 && !requests_is_urgent(fleet, listed[count]);
        requests->next_listed = (uint8_t)((requests->next_listed + 1u) % GS_REQUESTS_MAX);
    }
    return count;
}

void gs_requests_hear(gs_fleet_t *fleet, gs_request_t heard)
{
    const gs_request_t held = requests_get(fleet, heard.board);
    if (requests_is_later(heard, held)) {
        (void)requests_store(fleet, heard);
        gs_bursts_of(fleet)->must_count |= heard.board == fleet->id;
    } else if (requests_is_later(held, heard)) {
        requests_tell_soon(fleet, requests_find(fleet, heard.board));
    }
}

void gs_requests_meet(gs_fleet_t *fleet, uint16_t board)
{
    if (gs_requests_is_open(fleet, board)) {
        requests_tell_soon(fleet, requests_find(fleet, board));
    }
}
