#include "gs_coach.h"

#include "../../sensing/gs_quantity.h"
#include "gs_math.h"
#include "gs_node_internal.h"
#include "gs_own_rules.h"

#define COACH_PRIOR 50.0f       /* made-up samples, as in gs_discriminant.c */
#define COACH_STEP 0x1p-5f      /* of a feature's byte, in spreads */
#define COACH_ZERO 128          /* the byte of a feature at its mean */
#define COACH_SHRINK 0.8f       /* as a weight decay of about 0.01 would in a burst */
#define COACH_MARGIN 32.0f      /* by which a class without samples loses */
#define COACH_GRADIENT_MAX 4.0f /* the length of a squared error's gradient, in the target's spreads */
#define COACH_NOISE 3000.0f     /* With the fewest samples and a loss of 1, it adds 30 times the plan's decay. */

size_t gs_coach_noted_bytes(const gs_config_t *config)
{
    return config->bursts.has_means ? config->model.classes * (sizeof(uint32_t) + config->row_bytes) : 0;
}

static size_t coach_rows_bytes(const gs_config_t *config)
{
    return config->bursts.rounds ? (sizeof(uint16_t) * config->batch + 3) / 4 * 4 : 0;
}

size_t gs_coach_bytes(const gs_config_t *config)
{
    return config->bursts.has_means ? 2 * sizeof(float) * config->row_bytes + gs_coach_noted_bytes(config)
                                    : coach_rows_bytes(config) + gs_rehearsal_bytes(config);
}

void gs_coach_open(gs_coach_t *coach, const gs_config_t *config, void *memory)
{
    *coach = (gs_coach_t){.config = config, .counts = memory};
    if (config->bursts.has_means) {
        coach->centre = memory;
        coach->residual = coach->centre + config->row_bytes;
        coach->counts = (uint32_t *)(void *)(coach->residual + config->row_bytes);
        coach->means = (uint8_t *)(coach->counts + config->model.classes);
    } else if (config->bursts.rounds) {
        coach->rows = memory;
    }
    if (gs_rehearsal_bytes(config)) {
        gs_rehearsal_open(&coach->rehearsal, config, (uint8_t *)memory + coach_rows_bytes(config));
    }
}

/* --- the discriminant ------------------------------------------------------------------------------------------- */

static float coach_samples(const gs_coach_t *coach)
{
    uint32_t samples = 0;
    for (uint32_t label = 0; label < coach->config->model.classes; ++label) {
        samples += coach->counts[label];
    }
    return samples ? (float)samples : 1.0f;
}

static void coach_find_centre(const gs_coach_t *coach)
{
    const uint32_t width = coach->config->row_bytes;
    const float samples = coach_samples(coach);
    for (uint32_t i = 0; i < width; ++i) {
        float sum = 0.0f;
        for (uint32_t label = 0; label < coach->config->model.classes; ++label) {
            sum = sum + (float)coach->counts[label] * (float)coach->means[label * width + i];
        }
        coach->centre[i] = sum / samples;
    }
}

/* One weight of the classifier that chooses the nearest mean. */
static float coach_anchor(const gs_coach_t *coach, uint32_t label, uint32_t i)
{
    const float mean = (float)coach->means[label * coach->config->row_bytes + i];
    return coach->counts[label] ? (mean - coach->centre[i]) * COACH_STEP : 0.0f;
}

/* Fill in a sample less the mean of its class; returns the squared length of that. */
static float coach_find_residual(const gs_coach_t *coach, const gs_samples_t *samples, size_t row)
{
    const uint32_t width = coach->config->row_bytes;
    const uint8_t label = samples->labels[row];
    const uint8_t *const means = coach->means + label * width;
    float *const residual = coach->residual;
    float squares = 0.0f;
    if (!coach->counts[label]) {
        memset(residual, 0, sizeof(float) * width);
        return squares;
    }
    gs_samples_read(samples, row * width, width, residual);
    for (uint32_t i = 0; i < width; ++i) {
        residual[i] = residual[i] - (float)(means[i] - COACH_ZERO) * COACH_STEP;
    }
    for (uint32_t i = 0; i < width; ++i) {
        squares = squares + residual[i] * residual[i];
    }
    return squares;
}

/* Each row w minimizes mean((w . r)^2) + prior * |w - anchor|^2, where r is a residual. Over the samples of all boards, the
   minimum is the discriminant of the learner `examples`. No board's term favours its own classes. The gradient is divided by
   a bound of the batch's curvature, so any learning rate below 2 is stable, whatever the features are. */
static float coach_objective(const gs_plan_t *plan, const float *w, const gs_batch_t *batch, float *gradient)
{
    const gs_coach_t *coach = (const gs_coach_t *)(const void *)plan;
    const gs_model_t *model = &coach->config->model;
    const uint32_t width = model->inputs;
    const float prior = COACH_PRIOR * (float)batch->count / coach_samples(coach);
    const float *const residual = coach->residual;
    float curvature = prior;
    float loss = 0.0f;
    memset(gradient, 0, sizeof(float) * model->parameters);
    for (uint32_t s = 0; s < batch->count; ++s) {
        curvature = curvature + coach_find_residual(coach, batch->samples, gs_batch_row(batch, s));
        for (uint32_t at = 0; at < model->classes * width; at += width) {
            float score = 0.0f;
            for (size_t i = 0; i < width; ++i) {
                score = score + w[at + i] * residual[i];
            }
            for (size_t i = 0; i < width; ++i) {
                gradient[at + i] = gradient[at + i] + score * residual[i];
            }
            loss = loss + score * score;
        }
    }
    const float factor = plan->attendance / curvature;
    for (uint32_t label = 0, at = 0; label < model->classes; ++label) {
        for (uint32_t i = 0; i < width; ++i, ++at) {
            const float apart = w[at] - coach_anchor(coach, label, i);
            gradient[at] = (gradient[at] + prior * apart) * factor;
            loss = loss + prior * apart * apart;
        }
    }
    return loss / (float)(batch->count * model->classes * width);
}

/* A class without samples scores a margin below one that has some, so it never wins. */
static void coach_rule_out_absent(const gs_coach_t *coach, uint32_t present, float *layer)
{
    const gs_model_t *model = &coach->config->model;
    float *biases = layer + model->classes * model->inputs;
    for (uint32_t label = 0; label < model->classes; ++label) {
        if (!coach->counts[label] && label != present) {
            memcpy(layer + label * model->inputs, layer + present * model->inputs, sizeof(float) * model->inputs);
            biases[label] = biases[present] - COACH_MARGIN;
        }
    }
}

void gs_coach_classifier(const gs_coach_t *coach, const float *rows, float *layer)
{
    const gs_model_t *model = &coach->config->model;
    const float scale = (coach_samples(coach) + COACH_PRIOR) / COACH_PRIOR;
    uint32_t present = 0;
    coach_find_centre(coach);
    for (uint32_t label = 0, at = 0; label < model->classes; ++label) {
        float sum = 0.0f;
        for (uint32_t i = 0; i < model->inputs; ++i, ++at) {
            layer[at] = rows ? scale * rows[at] : coach_anchor(coach, label, i);
            /* The bias makes the score 0 halfway between the class's mean and the centre. Both are bytes that stand for 0
               at COACH_ZERO, so twice that point is their sum less two such offsets. */
            const float twice_midpoint = (float)(coach->means[at] - 2 * COACH_ZERO) + coach->centre[i];
            sum = sum + layer[at] * twice_midpoint;
        }
        layer[model->classes * model->inputs + label] = -0.5f * COACH_STEP * sum;
        present = coach->counts[label] ? label : present;
    }
    coach_rule_out_absent(coach, present, layer);
}

/* --- numeric targets -------------------------------------------------------------------------------------------- */

/* Only output 0 answers. With weights and targets of 0, the others have no error, and so do not move the hidden layers. */
static void coach_silence_outputs(gs_node_t *node)
{
    const gs_layer_t *last = &node->config.model.layer[node->config.model.layers - 1];
    if (gs_layer_learns(last)) {
        const uint32_t inputs = gs_layer_inputs(last);
        memset(node->w + last->at + inputs, 0, sizeof(float) * (last->weights - inputs));
        memset(node->w + last->at + last->weights + 1, 0, sizeof(float) * (last->outputs - 1));
    }
}

/* Unlike a cross-entropy's, this gradient grows with the error, so one wild lesson or a wide row could make training
   diverge. It is therefore shortened where necessary. */
static void coach_scale_gradient(gs_node_t *node, float factor)
{
    const uint32_t count = gs_model_trained(&node->config.model);
    float squares = 0.0f;
    for (uint32_t i = 0; i < count; ++i) {
        squares = squares + node->gradient[i] * node->gradient[i];
    }
    const float length = gs_sqrtf(squares);
    factor = length * factor > COACH_GRADIENT_MAX ? COACH_GRADIENT_MAX / length : factor;
    for (uint32_t i = 0; i < count; ++i) {
        node->gradient[i] = node->gradient[i] * factor;
    }
}

/* An error that remains on a few samples is mostly noise, which a network would learn by heart. So a further weight decay
   grows with the loss, and leaves a precise target alone. The plan's decay is squared, so that more samples soon end it. */
static void coach_decay_with_loss(gs_node_t *node, float planned, float loss)
{
    const float decay = COACH_NOISE * planned * planned * (loss < 1.0f ? loss : 1.0f);
    for (uint32_t i = 0; decay > 0.0f && i < node->config.model.parameters; ++i) {
        node->gradient[i] = node->gradient[i] + decay * node->w[i];
    }
}

/* Weights that fit well need short steps, whatever rate trained them. So limit a step to the one that would cancel the
   batch's error, which is twice Polyak's step. Adam moves each weight by about the rate, however small its gradient is. */
static float coach_damping(const gs_node_t *node, float gain, float loss)
{
    const gs_optimizer_t *optimizer = &node->config.optimizer;
    const bool is_adam = optimizer->kind == GS_OPTIMIZER_ADAM;
    float slope = 0.0f;
    for (uint32_t i = 0; i < gs_model_trained(&node->config.model); ++i) {
        slope = slope + (is_adam ? gs_absf(node->gradient[i]) : node->gradient[i] * node->gradient[i]);
    }
    const float factor = is_adam ? 1.0f : (gain > 0.0f ? gain : 1.0f) / (1.0f - optimizer->momentum);
    const float descent = node->state->rate.lr * factor * slope;
    const float most = 2.0f * loss;
    return descent > most ? 1.0f - most / descent : loss > 0.0f ? 0.0f : 1.0f;
}

/* The node takes the task `regression` for one step. That averages over all outputs, which the factor undoes. */
static float coach_quantity_gradient(const gs_plan_t *plan, const float *w, const gs_batch_t *drawn, float *gradient)
{
    static const float unscaled[1 + 2 * GS_QUANTITY_RANGES] = {0, 0, 0, 0, 0, 1, 1, 1, 1};
    const gs_coach_t *coach = (const gs_coach_t *)(const void *)plan;
    gs_model_t *model = &coach->node->config.model;
    (void)w;
    (void)gradient;
    const gs_samples_t samples = gs_rehearsal_fill_quantities(&coach->rehearsal, coach->node, drawn);
    model->task = GS_TASK_REGRESSION;
    model->target_bytes = sizeof(float) * GS_QUANTITY_RANGES;
    model->constants = unscaled;
    const float loss = gs_node_task_gradient(coach->node, &(gs_batch_t){.samples = &samples, .count = drawn->count});
    model->task = GS_TASK_CLASSIFICATION;
    model->target_bytes = 1;
    coach_scale_gradient(coach->node, GS_QUANTITY_RANGES);
    if (gs_plan_has(plan, GS_PLAN_COUNTS_ROWS)) {
        coach->node->damping = coach_damping(coach->node, plan->gain, loss * GS_QUANTITY_RANGES);
    }
    coach_decay_with_loss(coach->node, plan->decay, loss * GS_QUANTITY_RANGES);
    return loss * GS_QUANTITY_RANGES;
}

/* --- rounds ----------------------------------------------------------------------------------------------------- */

/* The biases stay 0 in the node. Their size would spoil the scale of a quantized message. */
static void coach_start_from_means(const gs_coach_t *coach, float *w)
{
    const gs_model_t *model = &coach->config->model;
    for (uint32_t label = 0; label < model->classes; ++label) {
        for (uint32_t i = 0; i < model->inputs; ++i) {
            *w++ = coach_anchor(coach, label, i);
        }
    }
    memset(w, 0, sizeof(float) * model->classes);
}

/* All that the optimizer, the policy and the rules keep lies between the weights and the FIFO. */
static void coach_start_run(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    uint8_t *kept = (uint8_t *)(node->w + config->model.parameters);
    memset(kept, 0, (size_t)((uint8_t *)node->fifo_lens - kept));
    node->state->fifo_count = 0;
    gs_optimizer_reset(&config->optimizer, gs_model_trained(&config->model), node->optimizer);
    if (node->reference) {
        memcpy(node->reference, node->w, sizeof(float) * config->model.parameters);
    }
    gs_rules_start_anew(node);
}

/* Return the correction that has the same features as a sample, or else that sample. */
static uint16_t coach_overrule(const gs_coach_t *coach, uint16_t row)
{
    const uint8_t *features = coach->node->samples.features;
    const size_t width = coach->config->row_bytes;
    for (uint32_t i = 0; i < coach->plan.corrections; ++i) {
        if (memcmp(features + row * width, features + coach->plan.corrected[i] * width, width) == 0) {
            return coach->plan.corrected[i];
        }
    }
    return row;
}

/* Return a batch with the plan's corrections. Stand-ins take the first places, so a pressed one takes the last. Rules that
   set their own targets have done so for the samples that were drawn, so their batches stay. */
static gs_batch_t coach_correct_batch(const gs_coach_t *coach, const gs_batch_t *drawn)
{
    const gs_plan_t *plan = &coach->plan;
    gs_batch_t batch = *drawn;
    if (plan->corrections == 0 || drawn->soft) {
        return batch;
    }
    for (uint32_t s = 0; s < batch.count; ++s) {
        coach->rows[s] = coach_overrule(coach, (uint16_t)gs_batch_row(drawn, s));
    }
    const uint32_t interval = batch.count > 1 ? 1 : 2; /* Batches of one must leave room for the other samples. */
    const uint32_t step = coach->node->cursor;
    if (plan->pressed > 0 && step % interval == 0) {
        coach->rows[batch.count - 1] = plan->corrected[(coach->node->round + step / interval) % plan->pressed];
    }
    batch.rows = coach->rows;
    return batch;
}

/* The node passes its own weights and gradient. */
static float coach_planned_gradient(const gs_plan_t *plan, const float *w, const gs_batch_t *drawn, float *gradient)
{
    const gs_coach_t *coach = (const gs_coach_t *)(const void *)plan;
    const gs_batch_t batch = coach_correct_batch(coach, drawn);
    (void)w;
    (void)gradient;
    return gs_rehearsal_is_planned(plan) ? gs_rehearsal_gradient(&coach->rehearsal, coach->node, &batch)
                                         : gs_node_task_gradient(coach->node, &batch);
}

void gs_coach_prepare(gs_coach_t *coach, gs_node_t *node, const gs_plan_t *plan)
{
    coach->plan = *plan;
    coach->node = node;
    node->damping = 0.0f;
    node->config.model.plan = &coach->plan;
    const bool changes_steps = gs_rehearsal_is_planned(plan) || plan->corrections > 0;
    node->objective = changes_steps ? coach_planned_gradient : NULL;
    if (gs_plan_has(plan, GS_PLAN_REHEARSES) && gs_plan_has(plan, GS_PLAN_TEACHES) && plan->attendance <= 0.0f) {
        gs_rehearsal_borrow_sample(&coach->rehearsal, node);
    }
    node->listens = !gs_plan_has(plan, GS_PLAN_TEACHES) || node->n_train == 0;
    if (node->config.bursts.has_means) {
        node->objective = coach_objective;
        coach_find_centre(coach);
        if (gs_plan_has(plan, GS_PLAN_FROM_MEANS)) {
            coach_start_from_means(coach, node->w);
        }
    }
    if (gs_plan_has(plan, GS_PLAN_FROM_GIVEN)) {
        gs_memory_first_weights(node);
    }
    if (coach->rehearsal.absent && gs_has_quantity(&node->config)) {
        node->objective = coach_quantity_gradient;
        coach_silence_outputs(node);
    }
    if (gs_plan_has(plan, GS_PLAN_SHRINKS)) {
        for (uint32_t i = 0; i < node->config.model.parameters; ++i) {
            node->w[i] = node->w[i] * COACH_SHRINK;
        }
    }
    if (gs_plan_has(plan, GS_PLAN_NEW_RATE)) {
        gs_lr_init(&node->state->rate, &node->config);
    }
    if (gs_plan_has(plan, GS_PLAN_NEW_RUN)) {
        coach_start_run(node);
    }
}

void gs_coach_adopt(gs_node_t *node, const void *weights)
{
    memcpy(node->w, weights, sizeof(float) * node->config.model.parameters);
    node->round = node->state->rounds_done;
    node->train_loss = gs_float_of(GS_CANONICAL_NAN);
    node->val_loss = node->train_loss;
    node->n_val = 0;
    memset(node->val_sums, 0, sizeof node->val_sums);
    node->counters[GS_METRIC_LR] = GS_CANONICAL_NAN;
    node->cursor = node->config.test_count;
    node->phase = GS_PHASE_EVALUATE;
    (void)gs_node_step(node);
}
