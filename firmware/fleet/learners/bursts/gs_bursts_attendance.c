/* With whom a member of a burst exchanges weights, and whose weights it has gone without (SPEC.md 16.5). */
#include "gs_bursts.h"
#include "gs_node_internal.h"
#include "gs_own_rules.h"

#define ATTENDANCE_SILENCE_MIN 3u  /* rounds without a peer's weights, before it can count as missed */
#define ATTENDANCE_TURNS_MIN 3u    /* likewise its turns if teachers take turns, and one for each hop */
#define ATTENDANCE_MISSED_SHARE 8u /* A board that has missed one member in so many doubts the leader's result too. */

/* Tell the node its peers. Returns the boards with which this one can exchange weights, directly or through those peers. */
static uint64_t attendance_choose_peers(gs_fleet_t *fleet)
{
    uint16_t ids[GS_FLEET_PEERS_MAX];
    if (gs_routes_are_links(fleet)) {
        gs_fleet_set_peers(fleet, ids, gs_fleet_neighbours(fleet, ids));
        return UINT64_MAX;
    }
    uint16_t teachers[GS_AROUND_MAX];
    const uint32_t count = gs_bursts_of(fleet)->is_substitute ? 0 : gs_routes_list_teachers(fleet, teachers);
    gs_fleet_set_peers(fleet, ids, gs_around_choose_among(teachers, count, fleet->id, fleet->fleet.peers, ids));
    uint64_t reached = gs_roster_of(fleet->id);
    for (uint32_t i = 0; i < count; ++i) {
        reached |= gs_roster_of(teachers[i]);
    }
    return reached;
}

/* Whether the last round sent weights to some of its peers, but not to all. */
static bool attendance_has_skipped_peer(const gs_fleet_t *fleet)
{
    const uint64_t served = gs_bursts_of(fleet)->attendance.served;
    for (uint32_t place = 0; served && place < fleet->peers_count; ++place) {
        if (!(served & gs_roster_of(fleet->peers[1 + place]))) {
            return true;
        }
    }
    return false;
}

/* A member is missed if this board goes without its weights for a third of a burst. Only the rounds count in which it was
   sent some or was out of all reach, since a policy need not serve each peer in each round. */
static void attendance_count_silences(gs_fleet_t *fleet, uint64_t reached, uint32_t rounds)
{
    gs_burst_state_t *bursts = gs_bursts_of(fleet);
    gs_attendance_t *attendance = &bursts->attendance;
    const uint32_t third = gs_min_u32((gs_timing_rounds(fleet) + 2) / 3, UINT8_MAX);
    const uint32_t turns_min = ATTENDANCE_TURNS_MIN + gs_routes_farthest(fleet); /* Each hop loses frames. */
    const bool can_catch_up = bursts->turns.are_taken && 2 * bursts->round <= gs_timing_rounds(fleet);
    const bool is_terse = fleet->config->policy != GS_POLICY_GIST; /* A turn may be a single message. */
    const uint64_t unreached = bursts->call.roster & ~reached;
    const uint64_t served = bursts->turns.are_broadcast ? reached & ~gs_roster_of(fleet->id) : attendance->served;
    const uint64_t awaited = served | unreached;
    for (uint16_t board = 0; board < 64; ++board) {
        if (!(awaited & gs_roster_of(board))) {
            continue;
        }
        if (can_catch_up && attendance->silences[board] == 0) {
            attendance->missed &= ~gs_roster_of(board);
        }
        attendance->silences[board] = (uint8_t)gs_min_u32(attendance->silences[board] + rounds, UINT8_MAX);
        const bool had_turns =
            !bursts->turns.are_taken || unreached & gs_roster_of(board) ||
            attendance->turns[board] >= (is_terse && attendance->heard & gs_roster_of(board) ? 2 : 1) * turns_min;
        if (had_turns && attendance->silences[board] >= third &&
            attendance->silences[board] >= ATTENDANCE_SILENCE_MIN) {
            attendance->missed |= gs_roster_of(board);
        }
    }
    attendance->served = 0;
}

/* Rules that choose their receivers need never choose this board. Then only a peer's other messages show that it is there. */
static bool attendance_may_be_passed_over(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return gs_rules_are_policy(fleet->config) && bursts->attendance.is_sparse && !bursts->turns.are_broadcast;
}

/* Ask the peers that are halfway to being missed for a notice. */
static void attendance_ask_silent_peers(gs_fleet_t *fleet, uint64_t served)
{
    for (uint32_t place = 0; served && place < fleet->peers_count; ++place) {
        const uint16_t peer = fleet->peers[1 + place];
        if (served & gs_roster_of(peer) &&
            6u * gs_bursts_of(fleet)->attendance.silences[peer % 64] >= gs_timing_rounds(fleet)) {
            gs_gossip_pay(fleet->gossip, gs_bursts_ask_for_notice(fleet, peer));
        }
    }
}

void gs_attendance_begin_round(gs_fleet_t *fleet, uint32_t rounds)
{
    gs_attendance_t *attendance = &gs_bursts_of(fleet)->attendance;
    const uint64_t served = attendance->served;
    attendance->is_sparse |= attendance_has_skipped_peer(fleet);
    attendance_count_silences(fleet, attendance_choose_peers(fleet), rounds);
    if (attendance_may_be_passed_over(fleet)) {
        attendance_ask_silent_peers(fleet, served);
    }
}

void gs_attendance_hear_message(gs_fleet_t *fleet, uint16_t from)
{
    if (attendance_may_be_passed_over(fleet)) {
        gs_bursts_of(fleet)->attendance.silences[from % 64] = 0;
    }
}

void gs_attendance_count_turns(gs_attendance_t *attendance, uint64_t speakers)
{
    for (uint16_t board = 0; board < 64; ++board) {
        if (speakers & gs_roster_of(board) && attendance->turns[board] < UINT8_MAX) {
            ++attendance->turns[board];
        }
    }
}

/* Under a sparse policy, a peer can be silent for long by chance. Once it has been heard, any other one speaks for it. */
void gs_attendance_count_present(gs_attendance_t *attendance, uint16_t from)
{
    attendance->heard |= gs_roster_of(from);
    const uint64_t present = attendance->is_sparse ? attendance->heard : gs_roster_of(from);
    for (uint16_t board = 0; board < 64; ++board) {
        if (present & gs_roster_of(board)) {
            attendance->silences[board] = 0;
            attendance->turns[board] = 0;
        }
    }
}

uint64_t gs_attendance_missed(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->attendance.missed & bursts->call.roster;
}

/* In a crowd, some pair of teachers always has a bad link. Only the leader's weights become the result, so the others ask
   for a repeat only if they were cut off from many. */
bool gs_attendance_wants_repeat(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint64_t missed = gs_attendance_missed(fleet);
    return missed && (!bursts->turns.are_taken || bursts->rank == bursts->call.leader ||
                      ATTENDANCE_MISSED_SHARE * gs_roster_count(missed) >= gs_roster_count(bursts->call.roster));
}

/* A teacher whose bit of the roster another one shares must also have been heard of during this burst. */
bool gs_attendance_has_holder(const gs_fleet_t *fleet, const gs_tally_t *tally, uint64_t members)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint64_t bit = gs_roster_of(tally->board);
    if (tally->board == fleet->id) {
        return tally->is_local;
    }
    return tally->mark != GS_TALLY_INHERITED && members & bit &&
           (!(bursts->tallies.census.shared & bit) || gs_routes_has_fresh(fleet, tally->board) ||
            gs_broadcasts_has_heard(fleet, tally->board));
}
