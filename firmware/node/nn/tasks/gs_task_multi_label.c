/* Any number of labels per sample: binary cross-entropy of logits, scored by the micro-averaged F1 (SPEC.md 3.5).
   The one constant is the option `positive_weight`. */
#include "../gs_squash.h"
#include "gs_task.h"

static bool multi_label_open(gs_model_t *model)
{
    model->target_bytes = model->classes;
    return model->constant_count == 1;
}

static bool multi_label_is_target(const gs_model_t *model, const uint8_t *target)
{
    uint32_t all = 0;
    for (uint32_t i = 0; i < model->classes; ++i) {
        all |= target[i];
    }
    return all <= 1;
}

/* Replace the outputs of a sample by their gradient; returns its loss. */
static float multi_label_sample(const gs_outputs_t *out, uint32_t s, float share)
{
    const uint32_t outputs = out->model->classes;
    const uint8_t *target = gs_outputs_target(out, s);
    const float each = share / (float)outputs;
    float loss = 0.0f;
    for (uint32_t i = 0; i < outputs; ++i) {
        float *z = out->z + i * out->stride + s;
        const float wrong = target[i] ? -*z : *z; /* the logit of the wrong answer */
        const float weight = target[i] ? out->model->constants[0] : 1.0f;
        loss = loss + weight * ((wrong > 0.0f ? wrong : 0.0f) + gs_logf(1.0f + gs_expf(-gs_absf(wrong))));
        *z = ((target[i] ? -weight : weight) * gs_sigmoid(wrong)) * each;
    }
    return loss / (float)outputs;
}

static void multi_label_gradient(const gs_outputs_t *out, float share, float *loss)
{
    for (uint32_t s = 0; s < out->count; ++s) {
        *loss = *loss + multi_label_sample(out, s, share);
    }
}

static void multi_label_evaluate(const gs_outputs_t *out, float *loss, float sums[GS_SUMS])
{
    for (uint32_t s = 0; s < out->count; ++s) {
        const uint8_t *target = gs_outputs_target(out, s);
        uint32_t found = 0;
        uint32_t errors = 0;
        for (uint32_t i = 0; i < out->model->classes; ++i) {
            const uint32_t predicted = out->z[i * out->stride + s] > 0.0f;
            found += predicted & target[i];
            errors += predicted ^ target[i];
        }
        sums[0] = sums[0] + (float)found;
        sums[1] = sums[1] + (float)errors;
        *loss = *loss + multi_label_sample(out, s, 1.0f);
    }
}

const gs_task_t gs_task_multi_label = {
    .open = multi_label_open,
    .is_target = multi_label_is_target,
    .gradient = multi_label_gradient,
    .evaluate = multi_label_evaluate,
    .score = gs_task_f1,
    .is_fraction = true,
};
