#include "gs_visit.h"

#include "gs_fleet_internal.h"

#define VISIT_SEARCH_MS 3000u      /* A visit that finds no host ends after this time, which is longer in a crowd. */
#define VISIT_SILENCE_MS 20000u    /* So does one whose hosts fall silent. */
#define VISIT_SEARCH_AGAIN_MS 300u /* between greetings until a host is found */
#define VISIT_GREET_AGAIN_MS 2000u /* and afterwards */

bool gs_visit_is_possible(const gs_fleet_t *fleet)
{
    return fleet->learner->has_pending && gs_gossip_digest(fleet->gossip, GS_TOPIC_LEARNER) != 0;
}

void gs_visit_begin(gs_fleet_t *fleet)
{
    const uint32_t now_ms = gs_fleet_now(fleet);
    fleet->visit = (gs_visit_t){.is_on = true, .heard_ms = now_ms, .greeted_ms = now_ms};
    gs_fleet_greet(fleet);
}

void gs_visit_end(gs_fleet_t *fleet)
{
    fleet->visit = (gs_visit_t){0};
    for (uint32_t i = 0; i < fleet->around.count; ++i) {
        gs_fleet_lose(fleet, fleet->around.others[i].id);
    }
}

/* A host with older firmware may lack the second topic. */
static bool visit_agrees(const gs_fleet_t *fleet)
{
    for (uint32_t topic = 0; topic < GS_TOPICS; ++topic) {
        const uint32_t ours = gs_gossip_digest(fleet->gossip, topic);
        const uint32_t theirs = fleet->visit.digests[topic];
        if (ours != theirs && (topic == GS_TOPIC_LEARNER || (ours != 0 && theirs != 0))) {
            return false;
        }
    }
    return true;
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
    return is_done;
}
