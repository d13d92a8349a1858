/* One class per sample: softmax and cross-entropy, scored by accuracy (SPEC.md 3.5). */
#include "../gs_loss.h"
#include "gs_task.h"

static bool classification_open(gs_model_t *model)
{
    model->target_bytes = 1;
    return model->classes <= GS_CLASSES_MAX && model->constant_count == 0;
}

static bool classification_is_target(const gs_model_t *model, const uint8_t *target)
{
    return *target < model->classes;
}

static inline void classification_labels(const gs_outputs_t *out, gs_losses_t *losses)
{
    for (uint32_t s = 0; s < GS_LANES; ++s) {
        losses->label[s] = s < out->count ? out->batch->samples->labels[gs_outputs_row(out, s)] : 0;
    }
}

/* The losses are those of the labels, and the gradient is that of the batch's soft targets. */
static void classification_soft_gradient(const gs_outputs_t *out, float share, gs_losses_t *losses)
{
    const uint32_t classes = out->model->classes;
    const gs_soft_t *soft = out->batch->soft;
    gs_loss(out->z, out->stride, classes, out->count, losses);
    for (uint32_t s = 0; s < out->count; ++s) {
        for (size_t i = 0, at = (size_t)(out->first + s) * classes; i < classes; ++i, ++at) {
            float *z = out->z + i * out->stride + s;
            soft->outputs[at] = *z / losses->sum[s];
            *z = (soft->outputs[at] - soft->targets[at]) * share;
        }
    }
}

/* Take the spared classes out of the softmax, so that they get no gradient (SPEC.md 4.5). */
static void classification_spare(const gs_outputs_t *out, const gs_losses_t *losses)
{
    const gs_plan_t *plan = out->model->plan;
    for (uint32_t i = 0; i < out->model->classes; ++i) {
        for (uint32_t s = 0; gs_set_has(plan->spared, i) && s < out->count; ++s) {
            float *z = out->z + i * out->stride + s;
            const bool is_rival =
                gs_plan_has(plan, GS_PLAN_CONTESTS) && *z > out->z[losses->label[s] * out->stride + s];
            if (i != losses->label[s] && !is_rival) {
                *z = -0x1p100f;
            }
        }
    }
}

static void classification_gradient(const gs_outputs_t *out, float share, float *loss)
{
    gs_losses_t losses;
    classification_labels(out, &losses);
    if (out->model->plan) {
        classification_spare(out, &losses);
    }
    if (out->batch->soft) {
        classification_soft_gradient(out, share, &losses);
    } else {
        gs_loss_gradient(out->z, out->stride, out->model->classes, out->count, share, &losses);
    }
    for (uint32_t s = 0; s < out->count; ++s) {
        *loss = *loss + losses.loss[s];
    }
}

static void classification_evaluate(const gs_outputs_t *out, float *loss, float sums[GS_SUMS])
{
#if GS_LANES > 1
    if (out->batch->soft) { /* The simulator asks for the outputs themselves, and gives no labels. */
        const size_t classes = out->model->classes;
        for (size_t s = 0; s < out->count; ++s) {
            for (size_t i = 0; i < classes; ++i) {
                out->batch->soft->outputs[(out->first + s) * classes + i] = out->z[i * out->stride + s];
            }
        }
        return;
    }
#endif
    gs_losses_t losses;
    uint32_t correct = 0;
    classification_labels(out, &losses);
    gs_loss(out->z, out->stride, out->model->classes, out->count, &losses);
    for (uint32_t s = 0; s < out->count; ++s) {
        *loss = *loss + losses.loss[s];
        correct += losses.best[s] == losses.label[s];
    }
    sums[0] = sums[0] + (float)correct; /* exact: there are at most 2^24 samples */
}

static float classification_score(const float sums[GS_SUMS], float samples)
{
    return sums[0] / samples;
}

const gs_task_t gs_task_classification = {
    .open = classification_open,
    .is_target = classification_is_target,
    .gradient = classification_gradient,
    .evaluate = classification_evaluate,
    .score = classification_score,
    .is_fraction = true,
};
