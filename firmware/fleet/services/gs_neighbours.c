/* Which of the other boards are present, and which are neighbours (SPEC.md 15.5). */
#include "gs_services.h"

uint32_t gs_fleet_count_peers(const gs_fleet_t *fleet)
{
    const uint32_t now_ms = gs_fleet_now(fleet);
    uint32_t peers = 0;
    for (uint32_t i = 0; i < fleet->around.count; ++i) {
        const gs_other_t *other = &fleet->around.others[i];
        peers += other->is_here && other->deaf_greetings == 0 && now_ms - other->heard_ms <= GS_GONE_MS;
    }
    return peers;
}

void gs_fleet_lose(gs_fleet_t *fleet, uint16_t id)
{
    gs_around_lose(&fleet->around, id);
}

uint32_t gs_fleet_neighbours(gs_fleet_t *fleet, uint16_t ids[GS_FLEET_PEERS_MAX])
{
    gs_around_lose_silent(&fleet->around, gs_fleet_now(fleet), GS_GONE_MS);
    gs_around_lose_silent_visitors(&fleet->around, gs_fleet_now(fleet),
                                   gs_gossip_stretch(fleet->gossip, GS_VISIT_GONE_MS));
    if (fleet->bridges) {
        return gs_bridges_choose(fleet->bridges, &fleet->around, fleet->fleet.peers, ids);
    }
    return fleet->fleet.links ? gs_fleet_config_linked(&fleet->fleet, fleet->id, ids)
                              : gs_around_choose(&fleet->around, fleet->id, fleet->fleet.peers, ids);
}

bool gs_fleet_is_neighbour(gs_fleet_t *fleet, uint16_t id)
{
    uint16_t ids[GS_FLEET_PEERS_MAX];
    uint32_t count = gs_fleet_neighbours(fleet, ids);
    while (count > 0 && ids[count - 1] != id) {
        --count;
    }
    return count > 0;
}
