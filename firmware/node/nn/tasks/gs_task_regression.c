/* Real targets: the mean squared error of standardized targets, scored by the RMSE in their own units (SPEC.md 3.5).
   The constants are the option `standardize`, then each target's mean, then each one's deviation. */
#include "../../base/gs_math.h"
#include "gs_task.h"

static bool regression_open(gs_model_t *model)
{
    model->target_bytes = 4 * model->classes;
    return model->constant_count == 1 + 2 * model->classes;
}

static bool regression_is_target(const gs_model_t *model, const uint8_t *target)
{
    bool is_finite = true;
    for (uint32_t at = 0; at < model->target_bytes; at += 4) {
        is_finite = is_finite && gs_is_finite(gs_load_f32(target + at));
    }
    return is_finite;
}

/* Replace the outputs of a sample by their gradient. Returns its loss, and sets its squared error in the targets' units. */
static float regression_sample(const gs_outputs_t *out, uint32_t s, float share, float *squared)
{
    const uint32_t outputs = out->model->classes;
    const float *mean = out->model->constants + 1;
    const float *deviation = mean + outputs;
    const uint8_t *target = gs_outputs_target(out, s);
    const float each = share / (float)outputs;
    float loss = 0.0f;
    float sum = 0.0f;
    for (uint32_t i = 0; i < outputs; ++i, target += 4) {
        float *z = out->z + i * out->stride + s;
        const float error = *z - (gs_load_f32(target) - mean[i]) / deviation[i];
        const float own = error * deviation[i];
        loss = loss + error * error;
        sum = sum + own * own;
        *z = (error + error) * each;
    }
    *squared = sum / (float)outputs;
    return loss / (float)outputs;
}

static void regression_gradient(const gs_outputs_t *out, float share, float *loss)
{
    for (uint32_t s = 0; s < out->count; ++s) {
        float squared;
        *loss = *loss + regression_sample(out, s, share, &squared);
    }
}

static void regression_evaluate(const gs_outputs_t *out, float *loss, float sums[GS_SUMS])
{
    for (uint32_t s = 0; s < out->count; ++s) {
        float squared;
        *loss = *loss + regression_sample(out, s, 1.0f, &squared);
        sums[0] = sums[0] + squared;
    }
}

static float regression_score(const float sums[GS_SUMS], float samples)
{
    return gs_sqrtf(sums[0] / samples);
}

const gs_task_t gs_task_regression = {
    .open = regression_open,
    .is_target = regression_is_target,
    .gradient = regression_gradient,
    .evaluate = regression_evaluate,
    .score = regression_score,
};
