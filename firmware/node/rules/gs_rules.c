#include "../exchange/gs_pull.h"
#include "gs_rules_internal.h"

void gs_rules_names(const gs_rules_t *rules, char *text, size_t len)
{
    const char *const parts[] = {rules->policy.name, rules->policy.name && rules->schedule.name ? ", " : NULL,
                                 rules->schedule.name, rules->hash ? NULL : "none"};
    size_t at = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; ++i) {
        for (const char *from = parts[i]; from && *from && at + 1 < len; ++from) {
            text[at++] = *from;
        }
    }
    text[at] = '\0';
}

/* --- memory ----------------------------------------------------------------------------------------------------- */

size_t gs_rules_kept_bytes(const gs_config_t *config)
{
    return room_for(config->rules.kept[0]) + room_for(config->rules.kept[1]);
}

size_t gs_rules_scratch_bytes(const gs_config_t *config)
{
    const gs_rules_config_t *rules = &config->rules;
    return gs_rules_exist(config)
               ? rules_aligned(sizeof(round_t)) + room_for(rules->scratch[0]) + room_for(rules->scratch[1])
               : 0;
}

/* Note the sender of the message that is about to wait. In a full FIFO it takes the place of the oldest. */
static void note_sender(const gs_node_t *node, uint32_t place)
{
    if (senders_bytes(node, 0)) {
        *sender_of(node, node->state->fifo_count) = node->peers[place].id;
    }
}

/* --- calls ------------------------------------------------------------------------------------------------------ */

/* What rules make of the rate: any NaN is the same one, as its bits are told. */
static void take_rate(gs_node_t *node, const gs_rules_node_t *view)
{
    const float rate = view->rate;
    node->state->rate.lr = rate == rate ? rate : gs_float_of(GS_CANONICAL_NAN);
}

/* Take the steps that rules chose at `where`, unless that is NULL. They have the bounds of the image's (SPEC.md 3.4, 14.6). */
static void take_steps(gs_node_t *node, gs_rules_node_t *view, const char *where)
{
    const uint32_t steps = view->local_steps;
    if (where &&
        (steps > GS_LOCAL_STEPS_MAX || (uint64_t)steps * view->batch * node->config.model.dropped > 1ull << 32)) {
        gs_rules_fail(view, GS_RULES_FAULT_LOCAL_STEPS, where);
    } else {
        node->local_steps = steps;
    }
}

static bool choose_samples(const gs_rules_t *rules)
{
    return rules->policy.lower_samples || rules->schedule.lower_samples;
}

static bool choose_steps(const gs_rules_t *rules)
{
    return rules->policy.sets_steps_at || rules->schedule.sets_steps_at || choose_samples(rules);
}

/* Whether the lists of samples change from round to round. A board of a fleet has no shard to restore them from. */
static bool cuts_shard(const gs_node_t *node)
{
    return gs_rules_exist(&node->config) && choose_samples(node->port.rules) && node->shard_total;
}

/* List only the training samples that come first in the shard. They keep their order (SPEC.md 4.2). */
void gs_rules_lower_samples(gs_rules_node_t *view)
{
    gs_node_t *node = view->node;
    if (!cuts_shard(node) || view->samples >= node->n_train) {
        return;
    }
    uint16_t *training = node->lists + node->n_val;
    uint16_t *is_held_out = node->lists + node->config.shard_max; /* The deck is free until the first step. */
    memset(is_held_out, 0, node->config.shard_max * sizeof *is_held_out);
    for (uint32_t i = 0; i < node->n_val; ++i) {
        is_held_out[node->lists[i]] = 1;
    }
    uint32_t end = 0;
    for (uint32_t found = 0; found < view->samples; ++end) {
        found += !is_held_out[end];
    }
    for (uint32_t i = 0, listed = 0; i < node->n_train; ++i) {
        if (training[i] < end) {
            training[listed++] = training[i];
        }
    }
    node->n_train = view->samples;
    const gs_rules_t *rules = node->port.rules;
    if (!rules->schedule.sets_steps_at && (is_schedule(view) || !rules->policy.sets_steps_at)) {
        node->local_steps = gs_round_planned_steps(node);
    }
}

/* The rules of the schedule come first, then those of the policy. */
#define FOR_EACH_CLASS(number) for (uint32_t number = CLASSES; gs_rules_exist(&node->config) && number-- > 0;)

bool gs_rules_fit(const gs_node_t *node)
{
    const gs_rules_config_t *wanted = &node->config.rules;
    const gs_rules_t *rules = node->port.rules;
    if (!gs_rules_exist(&node->config)) {
        return !wanted->hash;
    }
    size_t array_bytes;
    if (!rules || rules->hash != wanted->hash ||
        (gs_config_block(&node->config, GS_BLOCK_ARRAYS, &array_bytes) && !rules->policy.merge) ||
        (node->config.policy == GS_POLICY_RULES) != (rules->policy.name != NULL) ||
        (node->config.lr_policy == GS_LR_RULES) != (rules->schedule.name != NULL) ||
        (rules->schedule.see_gradient && (!node->gradient || !node->start)) ||
        rules->policy.option_words + rules->schedule.option_words > GS_RULES_OPTIONS_MAX ||
        rules->policy.metric_count + rules->schedule.metric_count + choose_steps(rules) >
            2 * (GS_LAYERS_ROOM - trained_layers(&node->config.model))) { /* they take the room of CRCs */
        return false;
    }
    FOR_EACH_CLASS(number)
    {
        const gs_rules_node_t view = seen(node, number);
        const gs_rules_class_t *own = class_of(node, number);
        if (own->needs_targets && !own->write_targets) {
            return false;
        }
        if (own->name && (own->kept_bytes(&view) + senders_bytes(node, number) != wanted->kept[number] ||
                          own->scratch_bytes(&view) + targets_bytes(node, number) != wanted->scratch[number])) {
            return false;
        }
    }
    return true;
}

bool gs_rules_failed(const gs_node_t *node)
{
    return gs_rules_exist(&node->config) && round_of(node)->failed_at;
}

const char *gs_rules_failed_at(const gs_node_t *node, const char **what)
{
    switch (round_of(node)->fault) {
#define FAULT_CASE(name, number, text) \
    case GS_RULES_FAULT_##name: \
        *what = text; \
        break;
        GS_RULES_FAULTS(FAULT_CASE)
#undef FAULT_CASE
    default:
        *what = "the rules failed";
        break;
    }
    return round_of(node)->failed_at;
}

void gs_rules_start_anew(gs_node_t *node)
{
    if (gs_rules_exist(&node->config)) { /* free nodes hear messages ahead of their first round */
        memset(round_of(node), 0, gs_rules_scratch_bytes(&node->config));
    }
    FOR_EACH_CLASS(number)
    {
        if (class_of(node, number)->start) {
            gs_rules_node_t view = seen(node, number);
            class_of(node, number)->start(&view);
        }
    }
}

void gs_rules_forget_peers(gs_node_t *node)
{
    FOR_EACH_CLASS(number)
    {
        if (class_of(node, number)->forget_peers) {
            gs_rules_node_t view = seen(node, number);
            class_of(node, number)->forget_peers(&view);
        }
    }
}

void gs_rules_begin_round(gs_node_t *node)
{
    FOR_EACH_CLASS(number)
    {
        if (class_of(node, number)->begin_round) {
            gs_rules_node_t view = seen(node, number);
            const char *writes_at = class_of(node, number)->begin_round_writes_at;
            class_of(node, number)->begin_round(&view);
            check_weights(&view, writes_at);
            if (writes_at) {
                memcpy(node->start, node->w, view.parameters * sizeof(float));
            }
            take_rate(node, &view);
            take_steps(node, &view, class_of(node, number)->sets_steps_at);
            if (class_of(node, number)->lower_samples) {
                class_of(node, number)->lower_samples(&view);
            }
            keep(node, number, &view);
        }
    }
    if (cuts_shard(node) && node->n_train == 0) { /* It is now like a node with an empty shard. */
        node->listens = true;
        node->n_val = 0;
    }
}

void gs_rules_restore_samples(gs_node_t *node)
{
    if (cuts_shard(node)) {
        gs_node_split(node);
    }
}

void gs_rules_see_loss(gs_node_t *node)
{
    FOR_EACH_CLASS(number)
    {
        if (class_of(node, number)->see_loss) {
            gs_rules_node_t view = seen(node, number);
            class_of(node, number)->see_loss(&view, node->train_loss);
            take_rate(node, &view);
            keep(node, number, &view);
        }
    }
}

uint8_t *gs_rules_report(const gs_node_t *node, uint8_t *out)
{
    for (uint32_t number = 0; gs_rules_exist(&node->config) && number < CLASSES; ++number) {
        const gs_rules_class_t *own = class_of(node, number);
        for (uint32_t i = 0; i < own->metric_count; ++i, out += 4) {
            memcpy(out, kept_of(node, number) + 4 * (size_t)own->metrics[i], 4);
        }
    }
    if (gs_rules_exist(&node->config) && choose_steps(node->port.rules)) {
        gs_store_u32(out, node->local_steps);
        out += 4;
    }
    return out;
}

void gs_rules_share(gs_node_t *node)
{
    const gs_rules_class_t *rules = class_of(node, 0);
    if (rules->share) {
        gs_rules_node_t view = seen(node, 0);
        memset(node->gradient, 0, node->config.model.parameters * sizeof(float));
        rules->share(&view);
        check_weights(&view, rules->share_writes_at);
        keep(node, 0, &view);
    }
    forget_part(node); /* questions take its place */
    if (node->config.rules.asks && !gs_rules_failed(node)) {
        gs_pull_send(node);
    }
}

void gs_rules_answer(gs_node_t *node)
{
    const gs_rules_class_t *rules = class_of(node, 0);
    if (rules->answer && gs_pull_is_any(node)) {
        gs_rules_node_t view = seen(node, 0);
        rules->answer(&view);
        keep(node, 0, &view);
    }
    gs_pull_forget(node);
    forget_part(node);
}

void gs_rules_hear(gs_node_t *node, uint32_t place, float field)
{
    if (!gs_rules_are_policy(&node->config)) {
        return;
    }
    note_sender(node, place);
    if (node->port.rules->policy.heard && gs_is_finite(field)) {
        gs_rules_node_t view = seen(node, 0);
        node->port.rules->policy.heard(&view, place, field);
        keep(node, 0, &view);
    }
}

/* Only what is above 0 and finite can weigh anything. */
static float sound(float weight)
{
    return weight > 0.0f && gs_is_finite(weight) ? weight : 0.0f;
}

float gs_rules_message_weight(const gs_node_t *node, float field)
{
    if (!node->port.rules->policy.message_weight) {
        return 1.0f;
    }
    gs_rules_node_t view = seen(node, 0);
    const float weight = node->port.rules->policy.message_weight(&view, field);
    keep(node, 0, &view);
    return sound(weight);
}

float gs_rules_own_weight(const gs_node_t *node, float others)
{
    if (!node->port.rules->policy.own_weight) {
        return 1.0f;
    }
    gs_rules_node_t view = seen(node, 0);
    const float weight = node->port.rules->policy.own_weight(&view, others);
    keep(node, 0, &view);
    return sound(weight);
}

/* --- what rules can do ------------------------------------------------------------------------------------------ */

void gs_rules_fail(gs_rules_node_t *view, uint32_t fault, const char *where)
{
    if (!view->failed_at) {
        view->fault = fault;
        view->failed_at = where;
    }
    view->steps = 0;
}

void gs_rules_rank(gs_rules_node_t *view)
{
    gs_node_t *node = view->node;
    const uint32_t units = node->config.model.parameters;
    if (view->failed_at) {
        return;
    }
    for (uint32_t u = 0; u < units; ++u) {
        view->importance[u] = view->importance[u] > 0.0f ? view->importance[u] : 0.0f;
    }
    gs_rank(node);
    forget_part(node); /* it was in that room */
}

/* Whether there is a peer at a place of the list. */
static bool is_place(gs_rules_node_t *view, uint32_t place, const char *where)
{
    if (!view->failed_at && place >= view->peers) {
        gs_rules_fail(view, GS_RULES_FAULT_PLACE, where);
    }
    return !view->failed_at;
}

uint32_t gs_rules_peer(gs_rules_node_t *view, uint32_t place, const char *where)
{
    const gs_node_t *node = view->node;
    return place < gs_node_places(node) || is_place(view, place, where) ? node->peers[place].id : 0;
}

void gs_rules_send(gs_rules_node_t *view, uint32_t place, uint32_t number, const char *where)
{
    gs_node_t *node = view->node;
    if (!is_place(view, place, where) || number == 0) {
        return;
    }
    const round_t *round = round_of(node);
    const bool is_last = number == GS_RULES_LAST ? round->has_packed : round->packed_bytes && number == round->packed;
    if (!is_last) {
        gs_rules_fail(view, GS_RULES_FAULT_PART, where);
    } else {
        gs_segment_send(node, place, round->packed_bytes);
    }
}

/* Whether a peer may be asked for a part, or may have asked. */
static bool is_question(gs_rules_node_t *view, uint32_t place, uint32_t number, const char *where)
{
    if (is_place(view, place, where) && number >= ((const gs_node_t *)view->node)->config.rules.parts) {
        gs_rules_fail(view, GS_RULES_FAULT_PARTS, where);
    }
    return !view->failed_at;
}

void gs_rules_ask(gs_rules_node_t *view, uint32_t place, uint32_t number, const char *where)
{
    if (is_question(view, place, number, where)) {
        gs_pull_want(view->node, place, number);
    }
}

bool gs_rules_asked(gs_rules_node_t *view, uint32_t place, uint32_t number, const char *where)
{
    return is_question(view, place, number, where) && gs_pull_is_asked(view->node, place, number);
}
