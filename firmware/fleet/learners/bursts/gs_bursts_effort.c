/* How hard a round trains, if the fleet file leaves that to the boards (SPEC.md 16.14).

   The image has settings that are safe in any burst. A higher rate and more steps learn the present samples better, and a
   weight decay keeps wrong labels from being learned by heart. But each of the three wears away what only the weights
   remember. So they grow with the share of its samples that the least present class has in the burst. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define EFFORT_DECAY ((float)GS_BURST_DECAY_PERMILLE / 1000.0f)
#define EFFORT_DECAY_MAX ((float)GS_BURST_DECAY_PERMILLE_MAX / 1000.0f)
#define EFFORT_SHARE_MIN 0.5f   /* Up to this share, a round trains as the image says. */
#define EFFORT_SHARE_FULL 0.85f /* From this one on, it trains as if nothing were absent. */
#define EFFORT_DOUBLED \
    4u /* So many present samples of a class count twice, so that one absent lesson decides little. */

bool gs_effort_is_adaptive(const gs_fleet_t *fleet)
{
    return fleet->fleet.round_new == GS_BURST_ADAPTIVE && !fleet->config->bursts.has_means &&
           !fleet->config->model.batchwise;
}

static float effort_least_share(const gs_fleet_t *fleet)
{
    float least = 1.0f;
    for (uint32_t label = 0; label < fleet->config->model.classes; ++label) {
        const gs_sources_t *source = &gs_bursts_of(fleet)->sources[label];
        const uint32_t given = gs_growth_is_given_class(fleet, label) ? gs_trained_count(fleet->config, label) : 0;
        const float present = (float)(source->present + gs_min_u32(source->present, EFFORT_DOUBLED));
        const float all = present + (float)source->away + (float)given;
        least = all > 0.0f && present / all < least ? present / all : least;
    }
    return least;
}

/* Return how far the round trains like one from which nothing is absent, from 0 to 1. */
static float effort_level(const gs_fleet_t *fleet)
{
    if (!gs_effort_is_adaptive(fleet) || gs_bursts_of(fleet)->total.present == 0) {
        return 0.0f;
    }
    const float level = (effort_least_share(fleet) - EFFORT_SHARE_MIN) / (EFFORT_SHARE_FULL - EFFORT_SHARE_MIN);
    return level < 0.0f ? 0.0f : level < 1.0f ? level : 1.0f;
}

float gs_effort_hardness(const gs_fleet_t *fleet)
{
    return gs_bursts_of(fleet)->total.present > GS_BURST_SAMPLES_PER_SPLIT ? effort_level(fleet) : 0.0f;
}

/* Steps may fill half of the time for which the round waits for the radio anyway, so a slow chip adds none. A small network
   would overfit on all that fit, so the size of the messages limits them too. */
static uint32_t effort_steps(const gs_fleet_t *fleet)
{
    const uint32_t least = fleet->config->local_steps;
    const uint32_t fitting = least * (gs_timing_air_ms(fleet) / 2) / (gs_bursts_of(fleet)->speed.training_ms + 1u);
    const uint32_t useful = gs_timing_hops(fleet) * fleet->config->bursts.air_ms * GS_BURST_STEPS_PER_AIR_S / 1000;
    const uint32_t most = gs_min_u32(gs_min_u32(fitting, useful), GS_BURST_LOCAL_STEPS_MAX);
    return most > least ? most : least;
}

void gs_effort_plan(const gs_fleet_t *fleet, gs_plan_t *plan)
{
    const bool can_refine = gs_effort_is_adaptive(fleet) || fleet->config->init == GS_INIT_GIVEN;
    if (can_refine && gs_plan_has(plan, GS_PLAN_REHEARSES) && !gs_classes_rehearses_beside_new(fleet)) {
        plan->flags |= GS_PLAN_REFINES;
    }
    if (!gs_effort_is_adaptive(fleet)) {
        return;
    }
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const float hardness = gs_effort_hardness(fleet);
    const uint32_t least = fleet->config->local_steps;
    plan->local_steps = least + (uint32_t)(hardness * (float)(effort_steps(fleet) - least));
    /* The shortest burst has too few rounds to bring boards together again after a high rate. */
    plan->gain = bursts->split > 1 ? 1.0f + hardness * (float)(GS_BURST_GAIN - 1) : 1.0f;
    const float samples = (float)(bursts->total.present > 0 ? bursts->total.present : 1);
    const float decay = EFFORT_DECAY * (float)fleet->config->model.parameters / samples;
    plan->decay = effort_level(fleet) * (decay < EFFORT_DECAY_MAX ? decay : EFFORT_DECAY_MAX);
}
