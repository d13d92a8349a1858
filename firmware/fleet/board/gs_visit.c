#include "gs_visit.h"

#include "gs_fleet_board.h"

#define VISIT_SEARCH_MS 3000u      /* A visit that finds no host ends after this time, which is longer in a crowd. */
#define VISIT_SILENCE_MS 20000u    /* So does one whose hosts fall silent. */
#define VISIT_SEARCH_AGAIN_MS 300u /* between greetings until a host is found */
#define VISIT_GREET_AGAIN_MS 2000u /* and afterwards */
#define VISIT_SPARE_MS 3000u       /* The advised limit allows for a next visit that catches up more slowly. */

bool gs_visit_is_possible(const gs_fleet_t *fleet)
{
    return fleet->learner->has_pending && gs_gossip_digest(fleet->gossip, GS_TOPIC_LEARNER) != 0;
}

void gs_visit_begin(gs_fleet_t *fleet, uint32_t limit_ms)
{
    const uint32_t now_ms = gs_fleet_now(fleet);
    fleet->visit =
        (gs_visit_t){.is_on = true, .heard_ms = now_ms, .greeted_ms = now_ms, .began_ms = now_ms, .limit_ms = limit_ms};
    gs_fleet_greet(fleet);
}

uint32_t gs_visit_left_ms(const gs_fleet_t *fleet)
{
    const uint32_t spent_ms = gs_fleet_now(fleet) - fleet->visit.began_ms;
    return spent_ms < fleet->visit.limit_ms ? fleet->visit.limit_ms - spent_ms : 0;
}

/* Whether the host's greeting has this board's digests, with `offset` added to the learner's. A host with another image may
   lack the second topic. */
static bool visit_matches(const gs_fleet_t *fleet, uint32_t offset)
{
    for (uint32_t topic = 0; topic < GS_TOPICS; ++topic) {
        const uint32_t ours = gs_gossip_digest(fleet->gossip, topic);
        const uint32_t theirs = fleet->visit.digests[topic];
        if (topic == GS_TOPIC_LEARNER ? ours + offset != theirs : ours != theirs && ours != 0 && theirs != 0) {
            return false;
        }
    }
    return true;
}

static bool visit_agrees(const gs_fleet_t *fleet)
{
    return visit_matches(fleet, 0);
}

/* Whether nothing is left to fetch or to hand over, although the host may be about to learn more. */
static bool visit_has_caught_up(const gs_fleet_t *fleet)
{
    return visit_agrees(fleet) || visit_matches(fleet, GS_VISIT_PENDING);
}

void gs_visit_end(gs_fleet_t *fleet)
{
    if (fleet->learner->end_visit) {
        fleet->learner->end_visit(fleet, fleet->visit.has_host && visit_has_caught_up(fleet));
    }
    fleet->visit = (gs_visit_t){0};
    for (uint32_t i = 0; i < fleet->around.count; ++i) {
        gs_fleet_lose(fleet, fleet->around.others[i].id);
    }
}

/* One host that agrees is enough, since the hosts pass news on to each other. */
void gs_visit_hear_host(gs_fleet_t *fleet, uint16_t host, const uint32_t digests[GS_TOPICS])
{
    gs_visit_t *visit = &fleet->visit;
    visit->heard_ms = gs_fleet_now(fleet);
    if (visit->is_on && (host == visit->host || !visit_agrees(fleet))) {
        visit->has_host = true;
        visit->host = host;
        memcpy(visit->digests, digests, sizeof visit->digests);
    }
}

/* Return whether the visit has got all that it can within its limit, and log the limit that would have sufficed. */
static bool visit_is_too_short(gs_fleet_t *fleet)
{
    const uint32_t needed_ms =
        fleet->learner->needs_ms && visit_has_caught_up(fleet) ? fleet->learner->needs_ms(fleet) : 0;
    if (needed_ms <= gs_visit_left_ms(fleet)) {
        return false;
    }
    gs_owner_log(
        fleet,
        "this sync has only fetched the weights, because new lessons cannot be learned in time; raise its limit to # s",
        (gs_fleet_now(fleet) - fleet->visit.began_ms + needed_ms + VISIT_SPARE_MS) / 1000, 0);
    return true;
}

bool gs_visit_work(gs_fleet_t *fleet, bool is_busy, gossamer_sync_t *end)
{
    gs_visit_t *visit = &fleet->visit;
    const uint32_t now_ms = gs_fleet_now(fleet);
    const uint32_t pause_ms = visit->has_host ? VISIT_GREET_AGAIN_MS : VISIT_SEARCH_AGAIN_MS;
    if (now_ms - visit->greeted_ms >= gs_gossip_stretch(fleet->gossip, pause_ms)) {
        visit->greeted_ms = now_ms;
        gs_fleet_greet(fleet);
    }
    const uint32_t patience_ms = visit->has_host ? VISIT_SILENCE_MS : VISIT_SEARCH_MS;
    const bool gives_up = now_ms - visit->heard_ms >= gs_gossip_stretch(fleet->gossip, patience_ms);
    if (gives_up || !visit->has_host) {
        *end = GOSSAMER_SYNC_NO_PEER;
        return gives_up;
    }
    const gs_learner_t *learner = fleet->learner;
    const bool is_done = !is_busy && !learner->has_pending(fleet) &&
                         (!learner->is_finished || learner->is_finished(fleet)) && visit_agrees(fleet);
    *end = is_done ? GOSSAMER_SYNC_DONE : GOSSAMER_SYNC_TIMEOUT;
    return is_done || (!is_busy && visit_is_too_short(fleet));
}
