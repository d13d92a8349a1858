/* How long a burst trains, and when its rounds begin (SPEC.md 16.5).

   A burst has a fixed number of steps, whose period the caller chooses. Each member splits a step into as many rounds as the
   fleet's samples need and the period has time for. So no message states a burst's length, and members that count different
   samples still keep pace. */
#include "gs_bursts.h"
#include "gs_node_internal.h"

#define TIMING_LEAD_MS 2000u   /* from the call to the first round */
#define TIMING_HOPS_PLANNED 2u /* Further ones overlap in time, and a broadcast leaves part of its planned airtime. */
#define TIMING_HOPS_FAR 6u     /* Beyond so many, much is lost and late. */
#define TIMING_NEW_CLASS_SAMPLES 256u     /* A few lessons of a new class count at least as so many. */
#define TIMING_WHOLE 1024u                /* the unit of shares */
#define TIMING_OTHER_MESSAGES 2u          /* Other policies than Gist get the time for so many different messages. */
#define TIMING_UNACKNOWLEDGED_PERCENT 90u /* of a packet's airtime */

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
   lessons get only part of each batch, so given weights need more rounds, and a new class takes all that it can get. */
static uint32_t timing_wanted_split(const gs_fleet_t *fleet, uint32_t limit)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t given = fleet->config->init == GS_INIT_GIVEN ? GS_BURST_GIVEN_SAMPLES : 0;
    const bool is_hard = bursts->is_substitute ? gs_bursts_has_lessons(fleet) : gs_classes_rehearses_beside_new(fleet);
    const uint32_t samples = is_hard ? gs_min_u32(timing_at_least(limit, TIMING_NEW_CLASS_SAMPLES), UINT16_MAX)
                                     : gs_min_u32(bursts->tallies.census.samples + given, limit);
    uint16_t others[GS_AROUND_MAX];
    const uint32_t teachers = 1 + gs_routes_list_teachers(fleet, others);
    const uint32_t turns = gs_turns_speakers(fleet, teachers) * fleet->config->bursts.rounds;
    const uint32_t wanted = timing_at_least((samples + GS_BURST_SAMPLES_PER_SPLIT - 1) / GS_BURST_SAMPLES_PER_SPLIT,
                                            (GS_BURST_TURNS_MIN * teachers + turns - 1) / turns);
    return gs_timing_can_split(fleet) && wanted > 1 ? gs_min_u32(wanted, GS_BURST_SPLIT_MAX) : 1;
}

/* Return the airtime of one teacher's turn. The image's is for addressed messages, of which a broadcast saves the copies
   and the acknowledgements. Gist's draws are taken to be uniform, which gives the most different segments. */
static uint32_t timing_broadcast_ms(const gs_fleet_t *fleet)
{
    const gs_config_t *config = fleet->config;
    uint32_t addressed =
        config->policy == GS_POLICY_EPIDEMIC ? gs_min_u32(config->fanout, config->peers_max) : config->peers_max;
    uint32_t different = TIMING_WHOLE * gs_min_u32(addressed, TIMING_OTHER_MESSAGES);
    if (config->policy == GS_POLICY_GIST) {
        const uint32_t heads = config->head > 0.0f;
        const uint32_t drawn = timing_at_least(config->segments - heads, 1);
        uint32_t undrawn = TIMING_WHOLE;
        for (uint32_t draw = 0; draw < config->sends && undrawn > 0; ++draw) {
            undrawn = undrawn * (drawn - 1) / drawn;
        }
        addressed = config->sends + heads * config->peers_max;
        different = gs_min_u32(TIMING_WHOLE * heads + drawn * (TIMING_WHOLE - undrawn), TIMING_WHOLE * addressed);
    } else if (config->policy == GS_POLICY_RULES && !gs_turns_sends_to_all(fleet)) {
        different = TIMING_WHOLE * addressed;
    }
    const uint32_t share = different / timing_at_least(addressed, 1) * TIMING_UNACKNOWLEDGED_PERCENT / 100;
    return (config->bursts.air_ms * share + TIMING_WHOLE - 1) / TIMING_WHOLE;
}

/* The speakers of a round send their messages over one radio channel, once for each hop. */
uint32_t gs_timing_hops(const gs_fleet_t *fleet)
{
    uint16_t teachers[GS_AROUND_MAX];
    const uint32_t others = gs_routes_list_teachers(fleet, teachers);
    if (others == 0 || gs_bursts_of(fleet)->is_substitute) {
        return 0;
    }
    if (gs_turns_are_broadcast(fleet, 1 + others)) {
        return gs_turns_speakers(fleet, 1 + others) * gs_min_u32(gs_routes_farthest(fleet), TIMING_HOPS_PLANNED);
    }
    uint32_t hops = 0;
    for (uint32_t i = 0; i < others; ++i) {
        hops += gs_routes_hops(fleet, teachers[i]);
    }
    return hops + hops / others;
}

/* A slow chip needs the time that broadcasts save for its training, and a crowd needs it for the tallies that some of its
   boards have missed. */
uint32_t gs_timing_air_ms(const gs_fleet_t *fleet)
{
    uint16_t teachers[GS_AROUND_MAX];
    const uint32_t count = 1 + gs_routes_list_teachers(fleet, teachers);
    const bool saves_time =
        gs_turns_are_broadcast(fleet, count) && !gs_speed_is_slow(fleet) && count <= GS_BURST_CROWD_TEACHERS;
    const uint32_t each_ms = saves_time ? timing_broadcast_ms(fleet) : fleet->config->bursts.air_ms;
    return gs_min_u32(gs_timing_hops(fleet) * timing_at_least(each_ms, 1), GS_BURST_PERIOD_MS_MAX);
}

static uint32_t timing_round_ms(const gs_fleet_t *fleet)
{
    return timing_at_least(gs_timing_air_ms(fleet), gs_speed_planned_ms(fleet->config));
}

static uint32_t timing_steps(const gs_fleet_t *fleet)
{
    return fleet->config->bursts.rounds + GS_BURST_SHARING_ROUNDS;
}

/* Return the most rounds that a step may have. The period is short if that gives each teacher enough turns. It may take
   twice the long one along a far way, or if a teacher would otherwise get less than half of its fewest turns. */
static uint32_t timing_split_max(const gs_fleet_t *fleet)
{
    uint16_t others[GS_AROUND_MAX];
    const uint32_t teachers = 1 + gs_routes_list_teachers(fleet, others);
    const uint32_t speakers = gs_turns_speakers(fleet, teachers);
    const uint32_t round_ms = timing_round_ms(fleet);
    const uint32_t turns = speakers * fleet->config->bursts.rounds; /* of all teachers, for each round of a step */
    const bool is_short =
        speakers < teachers && 2 * turns * (GS_BURST_SPLIT_MS_MAX / round_ms) < GS_BURST_TURNS_MIN * teachers;
    const bool is_far = gs_routes_allow_broadcasts(fleet) && gs_routes_farthest(fleet) > TIMING_HOPS_FAR;
    const uint32_t longest = (is_short || is_far ? 2 : 1) * GS_BURST_SPLIT_MS_MAX / round_ms;
    const uint32_t enough = gs_speed_is_slow(fleet) ? longest : (GS_BURST_TURNS_ENOUGH * teachers + turns - 1) / turns;
    return timing_at_least(GS_BURST_SPLIT_MS / round_ms, gs_min_u32(enough, longest));
}

/* Return the period for a caller that has no deadline. */
static uint32_t timing_free_period_ms(const gs_fleet_t *fleet)
{
    const uint32_t news = gs_bursts_of(fleet)->tallies.changed;
    const uint32_t air_ms = gs_timing_air_ms(fleet);
    const uint32_t split = gs_min_u32(timing_wanted_split(fleet, GS_BURST_NEWS_FACTOR * news), timing_split_max(fleet));
    return timing_at_least(split > 1 ? split * timing_round_ms(fleet) : air_ms,
                           air_ms ? GS_BURST_PERIOD_MS : GS_BURST_SOLO_MS);
}

uint16_t gs_timing_period_ms(const gs_fleet_t *fleet)
{
    const uint32_t time_ms = timing_at_least(gs_visits_time_ms(fleet), TIMING_LEAD_MS) - TIMING_LEAD_MS;
    return (uint16_t)gs_min_u32(timing_free_period_ms(fleet),
                                timing_at_least(time_ms / timing_steps(fleet), GS_BURST_SOLO_MS));
}

/* Each step needs the time for one round. Beside other teachers, a slow board can instead skip some of a step's rounds. */
uint32_t gs_timing_shortest_ms(const gs_fleet_t *fleet)
{
    const uint32_t air_ms = gs_timing_air_ms(fleet);
    const uint32_t free_ms = timing_free_period_ms(fleet);
    const bool can_skip = air_ms > 0 && gs_timing_can_split(fleet) && free_ms >= 2 * timing_round_ms(fleet);
    const uint32_t own_ms = gs_min_u32(gs_speed_own_ms(fleet), can_skip ? free_ms : UINT32_MAX);
    return TIMING_LEAD_MS + timing_steps(fleet) * timing_at_least(timing_at_least(air_ms, own_ms), GS_BURST_SOLO_MS);
}

/* A board that trains alone skips no rounds, so a visitor plans only as many as it has the time for. */
uint32_t gs_timing_split(const gs_fleet_t *fleet)
{
    uint32_t fitting = gs_bursts_of(fleet)->call.period_ms / timing_round_ms(fleet);
    if (gs_timing_air_ms(fleet) == 0) {
        fitting = gs_min_u32(fitting, gs_visits_time_ms(fleet) / timing_steps(fleet) / gs_speed_own_ms(fleet));
    }
    return gs_min_u32(timing_wanted_split(fleet, UINT32_MAX), timing_at_least(fitting, 1));
}

uint32_t gs_timing_rounds(const gs_fleet_t *fleet)
{
    return timing_steps(fleet) * gs_bursts_of(fleet)->split;
}

uint32_t gs_timing_training_rounds(const gs_fleet_t *fleet)
{
    return gs_burst_plan_training_rounds(fleet->config, gs_bursts_of(fleet)->split);
}

uint32_t gs_timing_length_ms(const gs_fleet_t *fleet)
{
    return TIMING_LEAD_MS + timing_steps(fleet) * gs_bursts_of(fleet)->call.period_ms;
}

uint32_t gs_timing_remaining_ms(const gs_fleet_t *fleet)
{
    const uint32_t length_ms = gs_timing_length_ms(fleet);
    return length_ms - gs_min_u32(length_ms, gs_fleet_since(fleet, gs_bursts_of(fleet)->call.called_ms));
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

bool gs_timing_has_run_for(const gs_fleet_t *fleet, uint32_t ms)
{
    const gs_burst_state_t *bursts = gs_bursts_of(fleet);
    const uint32_t due_ms = TIMING_LEAD_MS + (bursts->round - 1) * bursts->call.period_ms / bursts->split;
    return !bursts->call.is_on || gs_fleet_since(fleet, bursts->call.called_ms) >= due_ms + ms;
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
    const bool is_waiting = timing_follows_messages(fleet) && expects_messages && fleet->node.state->fifo_count == 0 &&
                            gs_visits_time_ms(fleet) > 0;
    return gs_timing_has_reached_round(fleet, is_waiting ? bursts->round + bursts->split - 1 : bursts->round);
}

uint32_t gs_timing_rounds_overdue(const gs_fleet_t *fleet)
{
    const uint32_t round = gs_bursts_of(fleet)->round;
    const uint32_t last = gs_timing_rounds(fleet) - GS_BURST_SHARING_ROUNDS;
    uint32_t overdue = 0;
    while (round > 0 && round + overdue < last &&
           (gs_visits_time_ms(fleet) == 0 || (gs_timing_has_reached_round(fleet, round + overdue + 1) &&
                                              (timing_follows_messages(fleet) || gs_turns_can_keep_slot(fleet))))) {
        ++overdue;
    }
    return overdue;
}
