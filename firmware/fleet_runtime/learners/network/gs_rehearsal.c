#include "gs_rehearsal.h"

#include "gs_loss.h"
#include "gs_node_internal.h"

#define REHEARSAL_CANDIDATES 3u /* for each stand-in, so that classes which few random rows have are rehearsed too */
#define REHEARSAL_NOISE 44      /* steps of a byte to either side, which gives 0.8 of a feature's spread */
#define REHEARSAL_NEARNESS_MAX 100u
#define REHEARSAL_LEEWAY 0.6f
#define REHEARSAL_ZERO 128 /* the byte of a feature at its mean */

static size_t rehearsal_target_bytes(const gs_config_t *config)
{
    return sizeof(float) * config->batch * config->model.classes;
}

size_t gs_rehearsal_bytes(const gs_config_t *config)
{
    if (!config->bursts.rounds || config->bursts.has_means || config->model.batchwise) {
        return 0;
    }
    return 2 * rehearsal_target_bytes(config) + ((size_t)config->batch + 1) * config->row_bytes + config->batch;
}

void gs_rehearsal_open(gs_rehearsal_t *rehearsal, const gs_config_t *config, void *memory)
{
    const size_t floats = rehearsal_target_bytes(config) / sizeof(float);
    rehearsal->targets = memory;
    rehearsal->outputs = rehearsal->targets + floats;
    rehearsal->features = (uint8_t *)(rehearsal->outputs + floats);
    rehearsal->labels = rehearsal->features + ((size_t)config->batch + 1) * config->row_bytes;
}

/* --- stand-ins -------------------------------------------------------------------------------------------------- */

typedef struct {
    gs_rng_t rng;
    uint32_t next;
} rehearsal_draws_t;

static uint32_t rehearsal_draw(rehearsal_draws_t *draws, uint32_t limit)
{
    return gs_rng_below(gs_rng_at(&draws->rng, draws->next++), limit);
}

/* The set is not empty. */
static uint32_t rehearsal_draw_class(rehearsal_draws_t *draws, const uint8_t *set, uint32_t classes)
{
    uint32_t before = rehearsal_draw(draws, gs_set_count(set));
    uint32_t label = 0;
    while (label + 1 < classes && (!gs_set_has(set, label) || before-- > 0)) {
        ++label;
    }
    return label;
}

/* Add noise to a point on the line through a real sample and the features' mean. A sample of a rehearsed class shows where
   such classes lie, which may be far from that mean if the scaling comes from ranges. Near any other sample, stand-ins would
   contradict the lesson, and the rehearsed classes tend to lie on the other side. */
static void rehearsal_draw_row(rehearsal_draws_t *draws, const uint8_t *sample, bool is_near, uint32_t width,
                               uint8_t *row)
{
    const int32_t nearness = is_near ? (int32_t)rehearsal_draw(draws, 256) /* in 256ths of the way to the sample */
                                     : (int32_t)rehearsal_draw(draws, 256 + REHEARSAL_NEARNESS_MAX) - 256;
    uint32_t bits = 0;
    for (uint32_t i = 0; i < width; ++i, bits >>= 8) {
        if (i % 4 == 0) {
            bits = gs_rng_at(&draws->rng, draws->next++);
        }
        const int32_t noise = (int32_t)(bits & 255) * (2 * REHEARSAL_NOISE + 1) / 256 - REHEARSAL_NOISE;
        const int32_t value = REHEARSAL_ZERO + (sample[i] - REHEARSAL_ZERO) * nearness / 256 + noise;
        row[i] = (uint8_t)(value < 0 ? 0 : gs_min_u32((uint32_t)value, UINT8_MAX));
    }
}

static const float *rehearsal_logits(gs_node_t *node, const float *weights, const uint8_t *row)
{
    gs_samples_t sample = node->samples;
    sample.features = row;
    return gs_nn_logits(&node->config.model, weights, &sample, node->scratch);
}

static void rehearsal_softmax(float *values, uint32_t classes)
{
    gs_losses_t losses = {0};
    gs_loss(values, 1, classes, 1, &losses);
    for (uint32_t label = 0; label < classes; ++label) {
        values[label] = values[label] / losses.sum[0];
    }
}

/* Write the former weights' probabilities of a row, among the rehearsed classes. Returns false if they answer with another
   class, since that answer may have been withdrawn. */
static bool rehearsal_ask(const gs_rehearsal_t *rehearsal, gs_node_t *node, const uint8_t *row, float *probabilities)
{
    const gs_model_t *model = &node->config.model;
    if (gs_plan_has(model->plan, GS_PLAN_PRESUMES)) {
        for (uint32_t label = 0; label < model->classes; ++label) {
            probabilities[label] = gs_set_has(model->plan->spared, label) ? 1.0f : 0.0f;
        }
        return true;
    }
    const float *logits = rehearsal_logits(node, rehearsal->former, row);
    uint32_t best = 0;
    for (uint32_t label = 0; label < model->classes; ++label) {
        best = logits[label] > logits[best] ? label : best;
        probabilities[label] = gs_set_has(model->plan->spared, label) ? logits[label] : -0x1p100f;
    }
    rehearsal_softmax(probabilities, model->classes);
    return gs_set_has(model->plan->spared, best);
}

/* The former weights rule a new class out everywhere, even where it truly lies. So the classes that are not rehearsed keep
   a part of the probability that the present weights give them. */
static void rehearsal_give_leeway(const gs_rehearsal_t *rehearsal, gs_node_t *node, const uint8_t *row, float *targets)
{
    const gs_model_t *model = &node->config.model;
    float *present = memcpy(rehearsal->outputs, rehearsal_logits(node, node->w, row), sizeof(float) * model->classes);
    float rest = 1.0f;
    rehearsal_softmax(present, model->classes);
    for (uint32_t label = 0; label < model->classes; ++label) {
        if (!gs_set_has(model->plan->spared, label)) {
            targets[label] = REHEARSAL_LEEWAY * present[label];
            rest = rest - targets[label];
        }
    }
    for (uint32_t label = 0; label < model->classes; ++label) {
        if (gs_set_has(model->plan->spared, label)) {
            targets[label] = targets[label] * rest;
        }
    }
}

/* Replace a sample of the batch by the candidate that is most like a random rehearsed class. If all candidates are of other
   classes, the sample stays. */
static void rehearsal_replace(const gs_rehearsal_t *rehearsal, gs_node_t *node, rehearsal_draws_t *draws,
                              const uint8_t *sample, uint32_t place)
{
    const gs_config_t *config = &node->config;
    const uint32_t classes = config->model.classes;
    const uint8_t *set = config->model.plan->spared;
    const uint32_t wanted = rehearsal_draw_class(draws, set, classes);
    uint8_t *candidate = rehearsal->features + (size_t)config->batch * config->row_bytes;
    uint8_t *row = rehearsal->features + (size_t)place * config->row_bytes;
    float *targets = rehearsal->targets + (size_t)place * classes;
    float *probabilities = rehearsal->outputs;
    float greatest = -1.0f;
    for (uint32_t tried = 0; tried < REHEARSAL_CANDIDATES; ++tried) {
        const bool is_near = tried > 0 && gs_set_has(set, rehearsal->labels[place]);
        rehearsal_draw_row(draws, sample, is_near, config->row_bytes, candidate);
        if (rehearsal_ask(rehearsal, node, candidate, probabilities) && probabilities[wanted] > greatest) {
            greatest = probabilities[wanted];
            memcpy(row, candidate, config->row_bytes);
            memcpy(targets, probabilities, sizeof(float) * classes);
        }
    }
    if (greatest < 0.0f) {
        return;
    }
    for (uint32_t label = 0; label < classes; ++label) { /* The label counts only for the reported loss. */
        if (targets[label] > targets[rehearsal->labels[place]]) {
            rehearsal->labels[place] = (uint8_t)label;
        }
    }
    if (gs_set_count(set) < classes) {
        rehearsal_give_leeway(rehearsal, node, row, targets);
    }
}

/* --- a step ----------------------------------------------------------------------------------------------------- */

/* Round the share at random, so that a few absent samples count too. One sample is always real. */
static uint32_t rehearsal_count_stand_ins(rehearsal_draws_t *draws, float attendance, uint32_t batch)
{
    const float dither = (float)rehearsal_draw(draws, 256) * 0x1p-8f;
    const uint32_t count = (uint32_t)((1.0f - attendance) * (float)batch + dither);
    return batch > 1 ? gs_min_u32(count, batch - 1) : gs_min_u32(count, rehearsal_draw(draws, 2));
}

float gs_rehearsal_gradient(const gs_rehearsal_t *rehearsal, gs_node_t *node, const gs_batch_t *batch)
{
    gs_config_t *config = &node->config;
    const gs_plan_t *plan = config->model.plan;
    const uint32_t classes = config->model.classes;
    const uint32_t draws_per_sample = 1 + REHEARSAL_CANDIDATES * (1 + (config->row_bytes + 3) / 4);
    rehearsal_draws_t draws = {.next = node->cursor * (2 + batch->count * draws_per_sample)};
    gs_rng_init(&draws.rng, config->seed, GS_STREAM_REHEARSAL, node->round, node->id);
    const uint32_t stand_ins = rehearsal_count_stand_ins(&draws, plan->attendance, batch->count);
    memset(rehearsal->targets, 0, rehearsal_target_bytes(config));
    for (uint32_t place = 0; place < batch->count; ++place) {
        const size_t row = gs_batch_row(batch, place);
        const uint8_t *sample = node->samples.features + row * config->row_bytes;
        memcpy(rehearsal->features + (size_t)place * config->row_bytes, sample, config->row_bytes);
        rehearsal->labels[place] = node->samples.labels[row];
        rehearsal->targets[place * classes + rehearsal->labels[place]] = 1.0f;
        if (place < stand_ins) {
            rehearsal_replace(rehearsal, node, &draws, sample, place);
        }
    }

    gs_samples_t samples = node->samples;
    samples.features = rehearsal->features;
    samples.labels = rehearsal->labels;
    const gs_soft_t soft = {.targets = rehearsal->targets, .outputs = rehearsal->outputs};
    const gs_batch_t mixed = {.samples = &samples, .count = batch->count, .soft = &soft};
    config->model.plan = NULL; /* With a plan, the loss would leave its spared classes out. */
    const float loss = gs_node_task_gradient(node, &mixed);
    config->model.plan = plan;
    return loss;
}
