/* One round: train, validate, share, answer, merge, evaluate (SPEC.md 4.3). */
#include "base/gs_crc.h"
#include "exchange/gs_frugal.h"
#include "exchange/gs_segment.h"
#include "gs_lender.h"
#include "methods/gs_policy.h"
#include "methods/gs_samplewise.h"
#include "rules/gs_own_rules.h"

/* Whether the node's round is committed. */
bool gs_round_is_committed(const gs_node_t *node)
{
    return node->state->rounds_done > 0 && node->state->rounds_done - 1 == node->round;
}

/* Whether the round ends with a test. */
static bool is_tested(const gs_node_t *node)
{
    return (node->round + 1) % node->config.eval_every == 0 || node->round + 1 == node->config.rounds;
}

static const float *tested_model(const gs_node_t *node)
{
    return gs_rules_exist(&node->config) ? gs_rules_model(node) : node->w;
}

/* The word of METRICS for some samples: how many were classified correctly or, of other tasks, the score as bits. */
static uint32_t score_word(const gs_model_t *model, const float sums[GS_SUMS], uint32_t samples)
{
    if (model->task == GS_TASK_CLASSIFICATION) {
        return gs_nn_correct(model, sums);
    }
    const float score = samples ? gs_task_of(model)->score(sums, (float)samples) : 0.0f;
    return samples && gs_is_finite(score) ? gs_bits_of(score) : GS_CANONICAL_NAN;
}

/* Fill node->report and begin to count anew. */
static void make_report(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    uint32_t *words = node->counters;
    uint8_t *out = node->report;
    const struct {
        uint32_t word;
        float loss;
    } losses[] = {{GS_METRIC_TRAIN_LOSS, node->train_loss},
                  {GS_METRIC_VAL_LOSS, node->val_loss},
                  {GS_METRIC_TEST_LOSS, node->test_loss}};
    for (size_t i = 0; i < sizeof losses / sizeof *losses; ++i) {
        words[losses[i].word] = gs_is_finite(losses[i].loss) ? gs_bits_of(losses[i].loss) : GS_CANONICAL_NAN;
    }
    words[GS_METRIC_ROUND] = node->round;
    gs_lender_t *lender = gs_node_is_lender(node) ? gs_lender_of(node) : NULL;
    if (lender) {
        lender->finish_crcs(lender);
    }
    const float *tested = tested_model(node);
    words[GS_METRIC_WEIGHTS_CRC] = lender && tested == node->w
                                       ? lender->weights_crc
                                       : gs_crc32(0, tested, config->model.parameters * sizeof(float));
    words[GS_METRIC_VAL_CORRECT] = score_word(&config->model, node->val_sums, node->n_val);
    words[GS_METRIC_VAL_COUNT] = node->n_val;
    words[GS_METRIC_TEST_COUNT] = is_tested(node) ? config->test_count : 0;
    words[GS_METRIC_TEST_CORRECT] = score_word(&config->model, node->test_sums, words[GS_METRIC_TEST_COUNT]);
    for (uint32_t i = 0; i < GS_METRIC_WORDS; ++i, out += 4) {
        gs_store_u32(out, words[i]);
    }
    for (uint32_t l = 0, tensor = 0; l < config->model.layers; ++l) {
        const gs_layer_t *layer = &config->model.layer[l];
        if (gs_layer_learns(layer)) {
            const float *weights = node->w + layer->at;
            gs_store_u32(out,
                         lender ? lender->tensor_crcs[tensor++] : gs_crc32(0, weights, layer->weights * sizeof(float)));
            gs_store_u32(out + 4, lender
                                      ? lender->tensor_crcs[tensor++]
                                      : gs_crc32(0, weights + layer->weights, gs_layer_biases(layer) * sizeof(float)));
            out += 8;
        }
    }
    out = gs_rules_report(node, out);
    gs_node_end_ticks(node, GS_PHASE_EVALUATE);
    if (node->samplewise && node->samplewise->gradient) {
        node->ticks[GS_PHASE_TRAIN] = 0; /* The time of private steps depends on the samples, and has no noise. */
    }
    for (uint32_t i = 0; i < GS_PHASE_WORDS; ++i, out += 4) {
        gs_store_u32(out, node->ticks[i]);
    }
    node->report_bytes = (uint32_t)(out - node->report);
    memset(node->counters, 0, sizeof node->counters);
    memset(node->ticks, 0, sizeof node->ticks);
    node->reported = true;
}

void gs_round_tell_metrics(gs_node_t *node)
{
    gs_node_tell(node, GS_MESSAGE_METRICS, node->report, node->report_bytes);
}

static void tell_done(gs_node_t *node, uint32_t phase)
{
    uint8_t done[12];
    gs_store_u32(done, phase);
    gs_store_u32(done + 4, node->counters[GS_METRIC_FRAMES_SENT]);
    gs_store_u32(done + 8, node->counters[GS_METRIC_FRAMES_RECEIVED]);
    gs_node_tell(node, GS_MESSAGE_DONE, done, sizeof done);
}

/* --- a round (SPEC.md 4.3) -------------------------------------------------------------------------------------- */

const gs_foreign_t *gs_node_foreign(const gs_node_t *node)
{
    return gs_node_is_lender(node) ? ((const gs_lender_t *)(const void *)node)->foreign : NULL;
}

bool gs_round_only_descends(const gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    return !node->objective && !config->model.plan && !gs_rules_see_gradient(node) &&
           !(node->samplewise && node->samplewise->gradient) && gs_score_of(config).source != GS_FROM_STEPS;
}

/* Whether the node is a simulated perceptron with vectors, and nothing but the optimizer needs its gradient. */
static bool descends_directly(const gs_node_t *node)
{
    return GS_LANES > 1 && node->transposed && gs_round_only_descends(node) && !gs_node_is_foreign(node);
}

/* Whether the weights of the round's start serve only to recover from divergence, and the descent saves them if need be. */
static bool saves_start_late(const gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    return descends_directly(node) && config->policy != GS_POLICY_GIST && !gs_rules_exist(config);
}

gs_err_t gs_round_begin(gs_node_t *node, uint32_t round)
{
    if (round == node->round && (node->sharing_done || gs_round_is_committed(node))) {
        tell_done(node, 0);
        return GS_OK;
    }
    if (node->phase != GS_PHASE_IDLE || node->sharing_done) {
        return round == node->round && node->phase < GS_PHASE_STOPPED ? GS_OK : GS_ERR_STATE;
    }
    if (!node->welcomed || !node->provisioned || round < node->state->rounds_done || round >= node->config.rounds) {
        return GS_ERR_STATE;
    }
    gs_rules_restore_samples(node); /* The last round may have been abandoned. */
    memset(node->policy, 0, node->facts.memory_bytes);
    node->round = round;
    node->sharing_done = false;
    if (node->config.planned_rounds) {
        gs_plan_t *plan = (gs_plan_t *)(void *)(node->fifo_weights + node->config.fifo);
        gs_burst_plan_fill(&node->config, node->id, round, plan);
        node->config.model.plan = plan;
    }
    gs_lr_begin_round(&node->state->rate, &node->config, gs_node_schedule_round(node));
    if (gs_config_is_frugal(&node->config)) {
        gs_frugal_begin_mean(node, !node->listens);
    } else if (!saves_start_late(node)) {
        memcpy(node->start, node->w, node->config.model.parameters * sizeof(float));
    }
    if (node->average) {
        memset(node->average, 0, node->config.model.parameters * sizeof(float));
    }
    node->local_steps = gs_round_planned_steps(node);
    node->train_loss = 0.0f;
    node->val_loss = 0.0f;
    memset(node->val_sums, 0, sizeof node->val_sums);
    node->test_loss = 0.0f;
    memset(node->test_sums, 0, sizeof node->test_sums);
    node->success = 0.0f;
    node->cursor = 0;
    gs_rules_begin_round(node);
    node->phase = node->listens ? GS_PHASE_SHARE : GS_PHASE_TRAIN;
    if (gs_rules_failed(node)) {
        node->phase = GS_PHASE_FAILED;
        return GS_ERR_RULES_FAULT;
    }
    if (node->listens) {
        node->local_steps = 0;
        if (node->shard_total) { /* A board of a fleet has no shard, and its journals hold losses of 0. */
            node->train_loss = gs_float_of(GS_CANONICAL_NAN);
            node->val_loss = node->train_loss;
        }
    } else if (node->local_steps == 0 || gs_plan_has(node->config.model.plan, GS_PLAN_ONLY_SHARES)) {
        node->local_steps = 0;
        node->train_loss = gs_float_of(GS_CANONICAL_NAN);
        node->phase = GS_PHASE_VALIDATE;
    }
    node->counters[GS_METRIC_LR] = gs_bits_of(node->state->rate.lr);
    return GS_OK;
}

/* Take the next mini-batch of the round's endless stream (SPEC.md 4.2). */
static const uint16_t *next_batch(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const uint16_t *training = node->lists + node->n_val;
    uint16_t *deck = node->lists + config->shard_max;
    uint16_t *rows = deck + config->shard_max;
    gs_rng_t rng;
    const uint32_t first_draw = node->cursor * config->batch;
    uint32_t t = first_draw % node->n_train;
    gs_rng_init(&rng, config->seed, GS_STREAM_BATCH, node->round, node->id);
    for (uint32_t s = 0; s < config->batch; ++s, t = t + 1 < node->n_train ? t + 1 : 0) {
        if (t == 0) {
            memcpy(deck, training, node->n_train * sizeof *deck);
        }
        const uint32_t j = t + gs_rng_below(gs_rng_at(&rng, first_draw + s), node->n_train - t);
        rows[s] = deck[j];
        deck[j] = deck[t];
        deck[t] = rows[s];
    }
    return rows;
}

/* Move a score that is an average over the steps by this step's gradient (SPEC.md 6.3). */
static void add_score(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const gs_score_t score = gs_score_of(config);
    const float beta = config->score_ema;
    const float rest = 1.0f - beta;
    if (score.source != GS_FROM_STEPS) {
        return;
    }
    for (uint32_t p = 0; p < config->model.parameters; ++p) {
        node->average[p] = beta * node->average[p] + rest * gs_score_term(score, node->gradient[p], node->w[p]);
    }
}

static bool are_finite(const float *numbers, uint32_t count)
{
    const uint32_t some = GS_LANES > 1 ? 256 : 1; /* without a branch between them, they are looked at side by side */
    uint32_t finite = 0;
    for (uint32_t from = 0; finite == from && from < count; from += some) {
        const uint32_t end = gs_min_u32(count, from + some);
        for (uint32_t i = from; i < end; ++i) {
            finite += gs_is_finite(numbers[i]);
        }
    }
    return finite == count;
}

/* Replace weights that diverged. A frugal node has no copy to go back to, so it takes those of its neighbours. */
static void recover(gs_node_t *node)
{
    if (!gs_config_is_frugal(&node->config)) {
        memcpy(node->w, node->start, node->config.model.parameters * sizeof(float));
        return;
    }
    gs_frugal_guard(node, true);
    gs_memory_first_weights(node);
    gs_frugal_guard(node, false);
    gs_frugal_begin_mean(node, false);
}

static void end_training(gs_node_t *node, bool is_surely_finite)
{
    const gs_config_t *config = &node->config;
    const size_t bytes = config->model.parameters * sizeof(float);
    node->train_loss = node->train_loss / (float)node->local_steps;
    if (!is_surely_finite && !are_finite(node->w, config->model.parameters)) {
        recover(node);
        gs_optimizer_reset(&config->optimizer, gs_model_trained(&config->model), node->optimizer);
        if (node->average) {
            memset(node->average, 0, bytes);
        }
        node->counters[GS_METRIC_DIVERGED] = 1;
    }
}

static void learn_batch(gs_node_t *node, const gs_batch_t *batch)
{
    const gs_config_t *config = &node->config;
    const gs_model_t *model = &config->model;
    const float loss = gs_rules_exist(config) ? gs_rules_gradient(node, batch) : gs_node_first_gradient(node, batch);
    node->train_loss = node->train_loss + loss;
    if (model->plan && model->plan->gain > 0.0f) {
        gs_burst_plan_adapt(model->plan, node->w, model->parameters, node->gradient);
    }
    if (node->average) {
        add_score(node);
    }
    gs_frugal_guard(node, true);
    gs_nn_save_statistics(model, node->w, node->scratch); /* weight decay and rules' gradients must not move them */
    gs_optimizer_step(&config->optimizer, gs_model_trained(model), node->state->rate.lr * (1.0f - node->damping),
                      node->w + model->followed, node->gradient, node->optimizer);
    gs_nn_load_statistics(model, node->w, node->scratch);
    gs_frugal_guard(node, false);
}

#if GS_LANES > 1
static const uint16_t *take_batch(void *ctx)
{
    gs_node_t *node = ctx;
    const uint16_t *rows = next_batch(node);
    ++node->cursor;
    return rows;
}

/* A simulated node takes all its steps at once, since it has no messages to attend to between them. */
static void descend_directly(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const gs_descent_t descent = {.samples = &node->samples,
                                  .next_rows = take_batch,
                                  .ctx = node,
                                  .batch = config->batch,
                                  .steps = node->local_steps,
                                  .optimizer = &config->optimizer,
                                  .rate = node->state->rate.lr,
                                  .state = node->optimizer,
                                  .gradient = node->gradient,
                                  .start = saves_start_late(node) ? node->start : NULL};
    gs_frugal_guard(node, true);
    const bool is_surely_finite =
        gs_perceptron_descend(&config->model, node->w, &descent, &node->train_loss, node->scratch, node->transposed);
    gs_frugal_guard(node, false);
    end_training(node, is_surely_finite);
}

void gs_round_list_batches(gs_node_t *node, uint16_t *rows)
{
    for (const uint32_t batch = node->config.batch; node->cursor < node->local_steps; rows += batch) {
        memcpy(rows, take_batch(node), batch * sizeof *rows);
    }
    node->cursor = 0; /* The first draw renews the deck, so the steps will draw the same batches. */
}

void gs_round_end_descent(gs_node_t *node, float loss)
{
    const bool scores = node->samplewise && node->samplewise->score_batch;
    node->train_loss = loss;
    end_training(node, false);
    node->cursor = scores ? node->local_steps : 0;
    node->phase = scores ? GS_PHASE_TRAIN : GS_PHASE_VALIDATE;
}
#endif

static void train_step(gs_node_t *node)
{
#if GS_LANES > 1
    if (descends_directly(node)) {
        descend_directly(node);
        return;
    }
#endif
    const gs_config_t *config = &node->config;
    const gs_batch_t batch = {&node->samples, next_batch(node), 0, config->batch, NULL};
    bool is_surely_finite = false;
    if (node->gradient) {
        learn_batch(node, &batch);
    } else {
        gs_frugal_guard(node, true);
        is_surely_finite = node->lean->descend(node, &batch);
        gs_frugal_guard(node, false);
    }
    if (++node->cursor == node->local_steps) {
        end_training(node, is_surely_finite);
    }
}

/* Take the next local step or, once they are done, score the next batch of samples. The cursor counts both. */
static void train_some(gs_node_t *node)
{
    const bool scores = node->samplewise && node->samplewise->score_batch;
    bool is_done;
    if (scores && node->cursor >= node->local_steps) {
        is_done = node->samplewise->score_batch(node, node->cursor++ - node->local_steps);
    } else {
        train_step(node);
        is_done = !scores && node->cursor == node->local_steps;
    }
    if (is_done) {
        node->cursor = 0;
        node->phase = GS_PHASE_VALIDATE;
    }
}

static void share(gs_node_t *node)
{
    const gs_policy_t *policy = gs_policy_get(node->config.policy);
    const gs_plan_t *plan = node->config.model.plan;
    if (node->listens && !gs_plan_has(plan, GS_PLAN_RELAYS)) {
        node->success = 0.0f;
    } else {
        node->success = node->n_val && !node->listens ? gs_node_success(node, node->val_loss, node->val_sums) : 1.0f;
        if (plan) {
            node->success = node->success * plan->evidence;
        }
        if (node->local_steps) {
            gs_lr_see_loss(&node->state->rate, &node->config, node->train_loss);
            gs_rules_see_loss(node);
        }
        const bool has_lost_weights = gs_config_is_frugal(&node->config) && node->counters[GS_METRIC_DIVERGED];
        const bool is_silent = has_lost_weights || gs_plan_has(plan, GS_PLAN_SILENT);
        if (policy->share && node->state->peers && !is_silent && !gs_rules_failed(node)) {
            if (gs_plan_has(plan, GS_PLAN_BROADCASTS)) {
                node->cursor = 0; /* Nothing has been broadcast yet. */
            }
            policy->share(node);
        }
    }
    if (gs_rules_failed(node)) {
        return;
    }
    node->sharing_done = true;
    node->phase = GS_PHASE_IDLE;
    tell_done(node, 0);
}

static void answer(gs_node_t *node)
{
    const gs_policy_t *policy = gs_policy_get(node->config.policy);
    if (policy->answer) {
        policy->answer(node);
    }
    if (gs_rules_failed(node)) {
        return;
    }
    node->phase = GS_PHASE_IDLE;
    tell_done(node, 1);
}

void gs_round_count_reassembly(gs_node_t *node)
{
    node->counters[GS_METRIC_DROPPED_REASSEMBLY] += node->reassembly.dropped;
    node->reassembly.dropped = 0;
}

static void merge(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    gs_merge_commit(node);
    if (gs_rules_failed(node)) {
        return;
    }
    if (config->pace == GS_PACE_LOCKSTEP) {
        gs_reassembly_close(&node->reassembly);
        if (gs_config_is_frugal(config)) {
            gs_frugal_close(node);
        }
    }
    gs_round_count_reassembly(node);
    gs_segment_count_broadcasts(node);
    node->cursor = is_tested(node) ? 0 : config->test_count;
    node->phase = GS_PHASE_EVALUATE;
}

static void evaluate_some(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    if (gs_rules_exist(config) && (node->cursor == 0 || !is_tested(node))) { /* This is the phase's first step. */
        gs_rules_finish_model(node, next_batch);
        if (gs_rules_failed(node)) {
            return;
        }
    }
    const uint32_t count = gs_node_measured_at_once(node, config->test_count - node->cursor);
    if (count) {
        const gs_batch_t batch = {&config->test, NULL, node->cursor, count, NULL};
        gs_node_measure(node, tested_model(node), &batch, &node->test_loss, node->test_sums);
        node->cursor += count;
        if (node->cursor < config->test_count) {
            return;
        }
        node->test_loss = node->test_loss / (float)config->test_count;
    }
    node->state->rounds_done = node->round + 1;
    node->sharing_done = false;
    node->phase = GS_PHASE_IDLE;
    if (!node->skips_save) {
        gs_memory_save(node);
    }
    make_report(node);
    gs_rules_restore_samples(node);
    gs_round_tell_metrics(node);
}

static void work(gs_node_t *node)
{
    switch (node->phase) {
    case GS_PHASE_TRAIN:
        train_some(node);
        break;
    case GS_PHASE_VALIDATE:
        if (gs_node_validate_some(node, &node->cursor, &node->val_loss, node->val_sums)) {
            node->phase = GS_PHASE_SHARE;
        }
        break;
    case GS_PHASE_SHARE:
        share(node);
        break;
    case GS_PHASE_ANSWER:
        answer(node);
        break;
    case GS_PHASE_MERGE:
        merge(node);
        break;
    case GS_PHASE_EVALUATE:
        evaluate_some(node);
        break;
    default:
        break;
    }
}

static bool is_at_work(const gs_node_t *node)
{
    return node->phase != GS_PHASE_IDLE && node->phase < GS_PHASE_STOPPED;
}

bool gs_node_step(gs_node_t *node)
{
    const uint8_t phase = node->phase;
    if (is_at_work(node)) {
        gs_node_begin_ticks(node);
        work(node);
        if (gs_rules_failed(node)) {
            node->phase = GS_PHASE_FAILED;
            gs_node_tell_error(node, GS_ERR_RULES_FAULT);
        }
        gs_node_end_ticks(node, phase);
    }
    return is_at_work(node);
}
