/* The target is the model's own input: mean squared error, scored by its root (SPEC.md 3.5). */
#include "../../base/gs_math.h"
#include "gs_task.h"

static bool autoencoder_open(gs_model_t *model)
{
    model->target_bytes = 0;
    return model->classes == model->inputs && model->constant_count == 0;
}

/* Replace the outputs of a sample by their gradient; returns its loss. */
static float autoencoder_sample(const gs_outputs_t *out, uint32_t s, float share)
{
    const uint32_t outputs = out->model->classes;
    const size_t first = gs_outputs_row(out, s) * outputs;
    const float each = share / (float)outputs;
    float loss = 0.0f;
    for (uint32_t i = 0; i < outputs; ++i) {
        float *z = out->z + i * out->stride + s;
        float x;
        gs_samples_read(out->batch->samples, first + i, 1, &x);
        const float error = *z - x;
        loss = loss + error * error;
        *z = (error + error) * each;
    }
    return loss / (float)outputs;
}

static void autoencoder_gradient(const gs_outputs_t *out, float share, float *loss)
{
    for (uint32_t s = 0; s < out->count; ++s) {
        *loss = *loss + autoencoder_sample(out, s, share);
    }
}

static void autoencoder_evaluate(const gs_outputs_t *out, float *loss, float sums[GS_SUMS])
{
    for (uint32_t s = 0; s < out->count; ++s) {
        const float own = autoencoder_sample(out, s, 1.0f);
        *loss = *loss + own;
        sums[0] = sums[0] + own;
    }
}

static float autoencoder_score(const float sums[GS_SUMS], float samples)
{
    return gs_sqrtf(sums[0] / samples);
}

const gs_task_t gs_task_autoencoder = {
    .open = autoencoder_open,
    .gradient = autoencoder_gradient,
    .evaluate = autoencoder_evaluate,
    .score = autoencoder_score,
};
