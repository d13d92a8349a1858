/* How long a burst trains, and when its rounds begin (SPEC.md 16.5).

   A burst has a fixed number of steps, whose period the caller chooses. Each member splits a step into as many rounds as the
   fleet's samples need and the period has time for. So no message states a burst's length, and a board with older firmware
   keeps pace with one round per step. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define TIMING_LEAD_MS 2000u   /* from the call to the first round */
#define TIMING_HOPS_PLANNED 2u /* Further ones overlap in time, and a broadcast leaves part of its planned airtime. */
#define TIMING_HOPS_FAR 6u     /* Beyond so many, much is lost and late. */

bool gs_timing_counts_rounds(const gs_fleet_t *fleet)
{
    size_t bytes;
    return gs_config_block(fleet->config, GS_BLOCK_SPLITS, &bytes) != NULL;
}

/* A file that states its rounds keeps them. AdaLoss and rules need their options for each length of a burst. */
bool gs_timing_can_split(const gs_fleet_t *fleet)
{
    const gs_config_t *config = fleet->config;
    const bool needs_options = config->lr_policy & GS_LR_ADALOSS || config->rules.hash != 0;
    return config->bursts.rounds == GS_BURST_DEFAULT_STEPS && fleet->fleet.round_new != GS_BURST_STATED_ROUNDS &&
           !config->bursts.has_means && (!needs_options || gs_timing_counts_rounds(fleet));
}

static uint32_t timing_at_least(uint32_t value, uint32_t least)
{
    return value > least ? value : least;
}

/* Return the rounds that a step should have for the fleet's samples, of which at most `limit` count. Beside stand-ins,
   lessons get only part of each batch, so given weights need more rounds, and a new class needs the most. */
static uint32_t timing_wanted_split(const gs_fleet_t *fleet, uint32_t limit)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t given = fleet->config->init == GS_INIT_GIVEN ? GS_BURST_GIVEN_SAMPLES : 0;
    const bool is_hard = bursts->is_substitute ? gs_bursts_has_lessons(fleet) : gs_classes_rehearses_beside_new(fleet);
    const uint32_t samples = is_hard ? UINT16_MAX : gs_min_u32(bursts->tallies.census.samples + given, limit);
    uint16_t others[GS_AROUND_MAX];
    const uint32_t teachers = 1 + gs_routes_list_teachers(fleet, others);
    const uint32_t turns = gs_turns_speakers(fleet, teachers) * fleet->config->bursts.rounds;
    const uint32_t wanted = timing_at_least((samples + GS_BURST_SAMPLES_PER_SPLIT - 1) / GS_BURST_SAMPLES_PER_SPLIT,
                                            (GS_BURST_TURNS_MIN * teachers + turns - 1) / turns);
    return gs_timing_can_split(fleet) && wanted > 1 ? gs_min_u32(wanted, GS_BURST_SPLIT_MAX) : 1;
}

static uint32_t timing_training_ms(const gs_config_t *config)
{
    const uint64_t products = gs_network_products(&config->model);
    const uint64_t ms = products * gs_min_u32(config->batch * config->local_steps, 1u << 20) / GS_BURST_PRODUCTS_PER_MS;
    return ms < GS_BURST_PERIOD_MS_MAX ? timing_at_least((uint32_t)ms, GS_BURST_ROUND_MS_MIN) : GS_BURST_PERIOD_MS_MAX;
}

/* The speakers of a round send their messages over one radio channel, once for each hop. */
uint32_t gs_timing_air_ms(const gs_fleet_t *fleet)
{
    uint16_t teachers[GS_AROUND_MAX];
    const uint32_t others = gs_routes_list_teachers(fleet, teachers);
    if (others == 0 || gs_bursts_of(fleet)->is_substitute) {
        return 0;
    }
    uint32_t hops = 0;
    if (gs_turns_are_broadcast(fleet, 1 + others)) {
        hops = gs_turns_speakers(fleet, 1 + others) * gs_min_u32(gs_routes_farthest(fleet), TIMING_HOPS_PLANNED);
    } else {
        for (uint32_t i = 0; i < others; ++i) {
            hops += gs_routes_hops(fleet, teachers[i]);
        }
        hops += hops / others;
    }
    return gs_min_u32(hops * timing_at_least(fleet->config->bursts.air_ms, 1), GS_BURST_PERIOD_MS_MAX);
}

/* A burst gets twice the time along a far way, or if a teacher would otherwise get less than half of its turns. */
static uint32_t timing_longest_ms(const gs_fleet_t *fleet, uint32_t round_ms)
{
    uint16_t others[GS_AROUND_MAX];
    const uint32_t teachers = 1 + gs_routes_list_teachers(fleet, others);
    const uint32_t speakers = gs_turns_speakers(fleet, teachers);
    const uint32_t turns = speakers * fleet->config->bursts.rounds * (GS_BURST_SPLIT_MS_MAX / round_ms);
    const bool is_short = speakers < teachers && 2 * turns < GS_BURST_TURNS_MIN * teachers;
    const bool is_far = gs_routes_allow_broadcasts(fleet) && gs_routes_farthest(fleet) > TIMING_HOPS_FAR;
    return (is_short || is_far ? 2 : 1) * GS_BURST_SPLIT_MS_MAX;
}

uint16_t gs_timing_period_ms(const gs_fleet_t *fleet)
{
    const uint32_t news = gs_bursts_of(fleet)->tallies.changed;
    const uint32_t air_ms = gs_timing_air_ms(fleet);
    const uint32_t round_ms = timing_at_least(air_ms, timing_training_ms(fleet->config));
    const uint32_t split = gs_min_u32(timing_wanted_split(fleet, GS_BURST_NEWS_FACTOR * news),
                                      timing_longest_ms(fleet, round_ms) / round_ms);
    return (uint16_t)timing_at_least(split > 1 ? split * round_ms : air_ms,
                                     air_ms ? GS_BURST_PERIOD_MS : GS_BURST_SOLO_MS);
}

uint32_t gs_timing_split(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t round_ms = timing_at_least(gs_timing_air_ms(fleet), timing_training_ms(fleet->config));
    const uint32_t fitting = timing_at_least(bursts->call.period_ms / round_ms, 1);
    return gs_min_u32(timing_wanted_split(fleet, UINT32_MAX), fitting);
}

uint32_t gs_timing_rounds(const gs_fleet_t *fleet)
{
    return (fleet->config->bursts.rounds + GS_BURST_SHARING_ROUNDS) * gs_bursts_of(fleet)->split;
}

uint32_t gs_timing_training_rounds(const gs_fleet_t *fleet)
{
    return gs_burst_plan_training_rounds(fleet->config, gs_bursts_of(fleet)->split);
}

uint32_t gs_timing_length_ms(const gs_fleet_t *fleet)
{
    const uint32_t steps = fleet->config->bursts.rounds + GS_BURST_SHARING_ROUNDS;
    return TIMING_LEAD_MS + steps * gs_bursts_of(fleet)->call.period_ms;
}

static bool timing_has_reached(const gs_fleet_t *fleet, uint32_t round, uint32_t split)
{
    const gs_call_t *call = &gs_bursts_of(fleet)->call;
    return !call->is_on || gs_fleet_since(fleet, call->called_ms) >= TIMING_LEAD_MS + round * call->period_ms / split;
}

bool gs_timing_has_reached_step(const gs_fleet_t *fleet, uint32_t step)
{
    return timing_has_reached(fleet, step, 1);
}

bool gs_timing_has_reached_round(const gs_fleet_t *fleet, uint32_t round)
{
    return timing_has_reached(fleet, round, gs_bursts_of(fleet)->split);
}

/* Short rounds follow the messages, and not only the clock. If a radio or a flash holds those up, a board would otherwise
   train on alone for many rounds, and drift towards its own classes. */
static bool timing_follows_messages(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    return bursts->split > 1 && bursts->call.roster & ~gs_attendance_missed(fleet) & ~gs_roster_of(fleet->id);
}

bool gs_timing_may_merge(const gs_fleet_t *fleet)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    /* With turns, or with rules that choose when and to whom they send, a round may well bring no message. */
    const bool expects_messages = !bursts->turns.are_taken && fleet->config->policy != GS_POLICY_RULES;
    const bool is_waiting = timing_follows_messages(fleet) && expects_messages && fleet->node.state->fifo_count == 0;
    return gs_timing_has_reached_round(fleet, is_waiting ? bursts->round + bursts->split - 1 : bursts->round);
}

uint32_t gs_timing_rounds_overdue(const gs_fleet_t *fleet)
{
    const uint32_t round = gs_bursts_of(fleet)->round;
    const uint32_t last = gs_timing_rounds(fleet) - GS_BURST_SHARING_ROUNDS;
    uint32_t overdue = 0;
    while (round > 0 && round + overdue < last && timing_follows_messages(fleet) &&
           gs_timing_has_reached_round(fleet, round + overdue + 1)) {
        ++overdue;
    }
    return overdue;
}
