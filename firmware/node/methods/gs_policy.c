#include "gs_policy.h"

#include "../exchange/gs_slice.h"
#include "../rules/gs_own_rules.h"
#include "gs_gist.h"
#include "gs_policies.h"
#include "gs_samplewise.h"

static float one(const gs_node_t *node, float field)
{
    (void)node;
    (void)field;
    return 1.0f;
}

static void segmented_ask(gs_node_t *node)
{
    segmented_share(node);
    gs_pull_send(node);
}

static void segmented_reply(gs_node_t *node)
{
    segmented_answer(node);
    gs_pull_forget(node);
}

static float choco_message_weight(const gs_node_t *node, float field)
{
    (void)field;
    return node->facts.copy_share;
}

/* --- what they say of themselves -------------------------------------------------------------------------------- */

/* Parameters of gist's longest message. */
static uint32_t gist_values_max(const gs_config_t *config, uint32_t units)
{
    /* The units of a segment begin within its share of the parameters; the last may reach beyond. */
    const uint32_t parameters = config->model.parameters;
    const uint32_t largest = gs_units_largest(&config->model, config->unit);
    const uint32_t segments = config->head > 0.0f ? config->segments - 1 : config->segments;
    uint64_t values = (parameters + segments - 1) / segments + largest - 1;
    if (config->head > 0.0f) {
        const uint64_t head = (uint64_t)((uint32_t)(config->head * (float)units) + 1) * largest; /* SPEC.md 6.4 f */
        values = head > values ? head : values;
    }
    return values < parameters ? (uint32_t)values : parameters;
}

static void gist_facts(const gs_config_t *config, gs_facts_t *facts)
{
    const uint32_t units = gs_units_count(&config->model, config->unit);
    facts->parts = config->segments;
    facts->values = gist_values_max(config, units);
    facts->index_bytes = gs_index_bytes_max(units);
    facts->memory_bytes = gs_gist_bytes(config);
    facts->keeps_average = gs_score_of(config).source != GS_FROM_WEIGHTS;
    facts->keeps_reference = config->score == GS_SCORE_PENDING;
    facts->verifies = config->success == GS_SUCCESS_VERIFIED;
}

static void segmented_facts(const gs_config_t *config, gs_facts_t *facts)
{
    facts->parts = config->segments;
    facts->values = (config->model.parameters + config->segments - 1) / config->segments;
    facts->pull_bytes = 2 + 2 * (size_t)config->segments;
    facts->memory_bytes = segmented_bytes(config);
}

static void rules_facts(const gs_config_t *config, gs_facts_t *facts)
{
    const gs_rules_config_t *rules = &config->rules;
    facts->coding = rules->indexed ? GS_CODING_BITMAP : GS_CODING_RANGE;
    facts->parts = rules->parts;
    facts->values = rules->values;
    facts->index_bytes = rules->indexed ? gs_index_bytes_max(config->model.parameters) : 0;
    facts->pull_bytes = rules->asks ? 2 + 2 * (size_t)rules->parts : 0;
    size_t bytes;
    const uint8_t *arrays = gs_config_block(config, GS_BLOCK_ARRAYS, &bytes);
    facts->message_bytes = arrays ? gs_load_u32(arrays) : 0;
}

static void epidemic_facts(const gs_config_t *config, gs_facts_t *facts)
{
    facts->memory_bytes = epidemic_bytes(config);
}

static void topk_facts(const gs_config_t *config, gs_facts_t *facts)
{
    const uint32_t parameters = config->model.parameters;
    facts->values = config->top;
    facts->keeps_reference = true;
    if (config->top < parameters) {
        facts->index_bytes = gs_index_bytes_max(parameters);
    } else {
        facts->coding = GS_CODING_RANGE;
    }
}

static void local_facts(const gs_config_t *config, gs_facts_t *facts)
{
    (void)config;
    facts->values = 0;
}

static void choco_facts(const gs_config_t *config, gs_facts_t *facts)
{
    topk_facts(config, facts);
    facts->keeps_gap = true;
    facts->copy_share = 1.0f / (1.0f + (float)config->peers_max);
}

/* In a build for one experiment the compiler drops what the others share, and all that only they call. */
#ifdef GS_ONLY_POLICY
#define FOR(policy, function) (GS_ONLY_POLICY == GS_POLICY_##policy ? (function) : NULL)
#else
#define FOR(policy, function) (function)
#endif

static const gs_policy_t policies[] = {
    [GS_POLICY_GIST] = {FOR(GIST, gs_gist_share), NULL, FOR(GIST, gs_gist_message_weight),
                        FOR(GIST, gs_gist_own_weight), GS_CODING_BITMAP, FOR(GIST, gist_facts)},
    [GS_POLICY_SEGMENTED_GOSSIP] = {FOR(SEGMENTED_GOSSIP, segmented_ask), FOR(SEGMENTED_GOSSIP, segmented_reply),
                                    segmented_message_weight, segmented_own_weight, GS_CODING_RANGE,
                                    FOR(SEGMENTED_GOSSIP, segmented_facts)},
    [GS_POLICY_GOSSIPFL] = {FOR(GOSSIPFL, gossipfl_share), NULL, one, one, GS_CODING_MASK, NULL},
    [GS_POLICY_DPSGD] = {FOR(DPSGD, dpsgd_share), NULL, dpsgd_message_weight, dpsgd_own_weight, GS_CODING_RANGE, NULL},
    [GS_POLICY_EPIDEMIC] = {FOR(EPIDEMIC, epidemic_share), NULL, one, one, GS_CODING_RANGE,
                            FOR(EPIDEMIC, epidemic_facts)},
    [GS_POLICY_TOPK] = {FOR(TOPK, topk_share), NULL, one, one, GS_CODING_BITMAP, FOR(TOPK, topk_facts)},
    [GS_POLICY_FEDAVG] = {FOR(FEDAVG, fedavg_share), NULL, one, fedavg_own_weight, GS_CODING_RANGE, NULL},
    [GS_POLICY_LOCAL] = {NULL, NULL, one, one, GS_CODING_RANGE, local_facts},
    [GS_POLICY_CHOCO] = {FOR(CHOCO, topk_share), NULL, choco_message_weight, one, GS_CODING_BITMAP,
                         FOR(CHOCO, choco_facts)},
    [GS_POLICY_RULES] = {FOR(RULES, gs_rules_share), FOR(RULES, gs_rules_answer), FOR(RULES, gs_rules_message_weight),
                         FOR(RULES, gs_rules_own_weight), GS_CODING_RANGE, FOR(RULES, rules_facts)},
};

const gs_policy_t *gs_policy_get(uint32_t kind)
{
    return &policies[kind];
}

gs_facts_t gs_policy_facts(const gs_config_t *config)
{
    const gs_policy_t *policy = gs_policy_get(config->policy);
    gs_facts_t facts = {.coding = policy->coding, .parts = 1, .values = config->model.parameters};
    if (policy->facts) {
        policy->facts(config, &facts);
    }
    const size_t segment = gs_config_has_slices(config) ? gs_slice_message_bytes(config, &facts)
                                                        : GS_SEGMENT_HEADER_BYTES + facts.index_bytes +
                                                              gs_quant_bytes(facts.values, config->bits);
    const size_t other = facts.message_bytes > facts.pull_bytes ? facts.message_bytes : facts.pull_bytes;
    facts.message_bytes = segment > other ? segment : other;
    const size_t noted_bytes = facts.pull_bytes ? gs_pull_bytes(config, facts.parts) : 0;
    facts.rules_at = (facts.memory_bytes + noted_bytes + 7) / 8 * 8;
    facts.memory_bytes = facts.rules_at + gs_rules_scratch_bytes(config);
    return facts;
}
