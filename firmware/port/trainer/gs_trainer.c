#include "gs_trainer.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "../native/gs_aligned.h"
#include "gs_loss.h"
#include "gs_nn.h"

#define LINE_FLOATS 16u /* arrays begin at a cache line, and vector loads may read one line past their end */
#define BETA1 0.9f
#define BETA2 0.999f
#define EPSILON 1e-7f
#define NEGLIGIBLE 1e-12f

typedef struct {
    gs_model_t model;
    gs_batch_t batch; /* of samples that were copied side by side, as the core numbers only 65,536 rows */
    float *scratch;
    float *gradient;
    float *logits; /* [shards][batch][classes] */
    float *errors; /* [batch][classes]: the gradient of the loss by the sum of the logits */
    float *targets;
    float *outputs;
} trainer_t;

static size_t padded(size_t floats)
{
    return (floats / LINE_FLOATS + 2) * LINE_FLOATS;
}

static float *allocate(size_t floats)
{
    float *memory = gs_aligned_new(padded(floats) * sizeof(float));
    return memory ? memset(memory, 0, padded(floats) * sizeof(float)) : NULL;
}

static size_t row_bytes(const gs_model_t *model, uint32_t type)
{
    return model->inputs * (type == GS_FEATURE_F32 ? sizeof(float) : 1);
}

static size_t scratch_floats(const gs_model_t *model, uint32_t batch)
{
    return gs_nn_scratch_floats(model, batch) + model->values;
}

static void run(const gs_model_t *model, const float *w, gs_samples_t samples, uint32_t count, float *logits,
                float *ranges, float *scratch)
{
    for (uint32_t s = 0; s < count; ++s, logits += model->classes) {
        gs_nn_widen(model, w, &samples, ranges, scratch);
        memcpy(logits, scratch + model->layer[model->layers - 1].value, model->classes * sizeof *logits);
        samples.features += row_bytes(model, samples.type);
    }
}

bool gs_trainer_run(const gs_trainer_data_t *data, const float *w, float *logits, float *ranges)
{
    gs_model_t model;
    if (gs_model_read(&model, data->words, false) != GS_CFG_WORDS) {
        return false;
    }
    float *scratch = allocate(scratch_floats(&model, 1));
    if (!scratch) {
        return false;
    }
    const gs_samples_t samples = {data->features, data->labels, data->type, data->scale, data->offset};
    run(&model, w, samples, data->count, logits, ranges, scratch);
    gs_aligned_free(scratch);
    return true;
}

/* Replace the logits of a batch by their softmax. */
static void softmax(const trainer_t *trainer, float *z)
{
    const uint32_t classes = trainer->model.classes;
    for (uint32_t s = 0; s < trainer->batch.count; ++s, z += classes) {
        gs_losses_t losses = {.label = {0}};
        gs_loss(z, 1, classes, 1, &losses);
        for (uint32_t c = 0; c < classes; ++c) {
            z[c] = z[c] / losses.sum[0];
        }
    }
}

/* Compute the logits of the shards that are present, and the errors of their sum. */
static void add_shards(const trainer_t *trainer, const float *w, uint32_t shards, const uint8_t *present)
{
    const gs_model_t *model = &trainer->model;
    const gs_batch_t *batch = &trainer->batch;
    const size_t numbers = (size_t)batch->count * model->classes;
    float ranges[2 * GS_LAYERS_MAX] = {0};
    memset(trainer->errors, 0, numbers * sizeof(float));
    for (size_t shard = 0; shard < shards; ++shard) {
        if (present[shard]) {
            float *logits = trainer->logits + shard * numbers;
            run(model, w + shard * model->parameters, *batch->samples, batch->count, logits, ranges, trainer->scratch);
            for (size_t i = 0; i < numbers; ++i) {
                trainer->errors[i] += logits[i];
            }
        }
    }
    softmax(trainer, trainer->errors);
    for (size_t s = 0; s < batch->count; ++s) {
        trainer->errors[s * model->classes + batch->samples->labels[s]] -= 1.0f;
    }
}

/* The core propagates "own softmax less the targets", so these targets make it propagate the errors of the sum. */
static void set_targets(const trainer_t *trainer, size_t shard)
{
    const size_t numbers = (size_t)trainer->batch.count * trainer->model.classes;
    float *own = trainer->logits + shard * numbers;
    softmax(trainer, own);
    for (size_t i = 0; i < numbers; ++i) {
        trainer->targets[i] = own[i] - trainer->errors[i];
    }
}

static float flushed(float x)
{
    return fabsf(x) < NEGLIGIBLE ? 0.0f : x;
}

/* Take a step of Adam; `state` holds 1 - BETA1^t, 1 - BETA2^t, m and v, and begins as zeros. The core's own step would take
   most of the time here, because the moments of unused weights decay into subnormal numbers. */
static void step_adam(size_t parameters, float rate, float weight_decay, float *restrict w, const float *restrict g,
                      float *restrict state)
{
    state[0] = BETA1 * state[0] + (1.0f - BETA1);
    state[1] = BETA2 * state[1] + (1.0f - BETA2);
    const float size = rate / state[0];
    const float correction = 1.0f / state[1];
    float *restrict m = state + 2;
    float *restrict v = m + parameters;
    for (size_t p = 0; p < parameters; ++p) {
        const float slope = flushed(g[p] + weight_decay * w[p]);
        m[p] = flushed(BETA1 * m[p] + (1.0f - BETA1) * slope);
        v[p] = BETA2 * v[p] + (1.0f - BETA2) * (slope * slope + NEGLIGIBLE * NEGLIGIBLE);
        w[p] -= size * m[p] / (sqrtf(v[p] * correction) + EPSILON);
    }
}

/* Copy the samples of a step side by side, less the centre. */
static void gather(const gs_trainer_data_t *data, const gs_trainer_plan_t *plan, size_t step, uint32_t inputs,
                   float *features, uint8_t *labels)
{
    const gs_samples_t samples = {data->features, data->labels, data->type, data->scale, data->offset};
    for (size_t s = 0; s < plan->batch; ++s, features += inputs) {
        const size_t row = plan->rows[step * plan->batch + s];
        gs_samples_read(&samples, row * inputs, inputs, features);
        for (size_t i = 0; i < inputs; ++i) {
            features[i] -= plan->centre[i];
        }
        labels[s] = data->labels[row];
    }
}

static float *take(float **memory, size_t floats)
{
    float *taken = *memory;
    *memory += padded(floats);
    return taken;
}

bool gs_trainer_train(const gs_trainer_data_t *data, const gs_trainer_plan_t *plan, float *w)
{
    trainer_t trainer;
    const gs_model_t *model = &trainer.model;
    if (gs_model_read(&trainer.model, data->words, false) != GS_CFG_WORDS) {
        return false;
    }
    const uint32_t parameters = model->parameters;
    const size_t numbers = (size_t)plan->batch * model->classes;
    const size_t state_floats = 2 + 2 * (size_t)parameters;
    const size_t sample_floats = (size_t)plan->batch * (model->inputs + 1);
    float *const memory =
        allocate(padded(scratch_floats(model, plan->batch)) + padded(parameters) + padded(plan->shards * numbers) +
                 3 * padded(numbers) + padded(sample_floats) + padded(plan->shards * state_floats));
    if (!memory) {
        return false;
    }
    float *rest = memory;
    trainer.scratch = take(&rest, scratch_floats(model, plan->batch));
    trainer.gradient = take(&rest, parameters);
    trainer.logits = take(&rest, plan->shards * numbers);
    trainer.errors = take(&rest, numbers);
    trainer.targets = take(&rest, numbers);
    trainer.outputs = take(&rest, numbers);
    float *features = take(&rest, sample_floats);
    uint8_t *labels = (uint8_t *)(features + (size_t)plan->batch * model->inputs);
    float *states = take(&rest, plan->shards * state_floats);

    const bool is_sharded = plan->shards > 1;
    const gs_samples_t samples = {(const uint8_t *)features, labels, GS_FEATURE_F32, 1.0f, 0.0f};
    const gs_soft_t soft = {.targets = trainer.targets, .outputs = trainer.outputs};
    trainer.batch = (gs_batch_t){&samples, NULL, 0, plan->batch, is_sharded ? &soft : NULL};
    for (size_t step = 0; step < plan->steps; ++step) {
        const uint8_t *present = plan->present + step * plan->shards;
        gather(data, plan, step, model->inputs, features, labels);
        if (is_sharded) {
            add_shards(&trainer, w, plan->shards, present);
        }
        for (size_t shard = 0; shard < plan->shards; ++shard) {
            if (is_sharded && !present[shard]) {
                continue;
            }
            if (is_sharded) {
                set_targets(&trainer, shard);
            }
            float *own = w + shard * parameters;
            (void)gs_nn_gradient(model, own, &trainer.batch, NULL, 0, trainer.gradient, trainer.scratch);
            step_adam(parameters, plan->rates[step], plan->weight_decay, own, trainer.gradient,
                      states + shard * state_floats);
        }
    }
    gs_aligned_free(memory);
    return true;
}
