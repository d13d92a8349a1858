/* Tasks: what a model is trained for (SPEC.md 3.5). docs/contributing/extending.md shows how to add one. */
#ifndef GS_TASK_H
#define GS_TASK_H

#include "../gs_model.h"
#include "../gs_samples.h"

#define GS_SUMS 4u /* the most numbers that a task adds up over samples for its score */

/* A model's outputs for samples first .. first + count - 1 of a batch; output i of the s-th is z[i * stride + s].
   The samples fill at most one vector. With two or more, each output has room for a whole one. */
struct gs_outputs {
    const gs_model_t *model;
    const gs_batch_t *batch;
    uint32_t first;
    uint32_t count;
    float *z;
    size_t stride;
};

typedef struct {
    /* Set model->target_bytes. Returns false if the model's outputs or its constants do not suit the task. */
    bool (*open)(gs_model_t *model);
    /* Tell whether a sample's stored target is valid. The functions below see no others. NULL: all are. */
    bool (*is_target)(const gs_model_t *model, const uint8_t *target);
    /* Add each sample's loss to *loss, in order, and replace z by the gradient of that loss, times `share`. */
    void (*gradient)(const gs_outputs_t *out, float share, float *loss);
    /* Add each sample's loss to *loss and its terms to the sums, in order. May overwrite z. */
    void (*evaluate)(const gs_outputs_t *out, float *loss, float sums[GS_SUMS]);
    /* Return the metric from the sums over some samples, at least one. */
    float (*score)(const float sums[GS_SUMS], float samples);
    bool is_fraction; /* whether the score goes from 0 to 1, the best */
} gs_task_t;

/* Each task is defined in its file gs_task_NAME.c. */
#define GS_DECLARE_TASK(NAME, name) extern const gs_task_t gs_task_##name;
GS_EACH_TASK(GS_DECLARE_TASK)
#undef GS_DECLARE_TASK

/* All tasks by their number, GS_TASK_... */
extern const gs_task_t *const gs_tasks[];
extern const uint32_t gs_task_count;

static inline const gs_task_t *gs_task_of(const gs_model_t *model)
{
    return gs_tasks[model->task];
}

/* Call the task's `gradient`, or the one that the batch brings along. */
static inline void gs_task_gradient(const gs_outputs_t *out, float share, float *loss)
{
    const gs_soft_t *soft = out->batch->soft;
    (soft && soft->gradient ? soft->gradient : gs_task_of(out->model)->gradient)(out, share, loss);
}

/* Tell whether the first `count` samples have valid targets. */
static inline bool gs_task_takes(const gs_model_t *model, const uint8_t *targets, uint32_t count)
{
    for (uint32_t i = 0; gs_task_of(model)->is_target && i < count; ++i) {
        if (!gs_task_of(model)->is_target(model, targets + (size_t)i * model->target_bytes)) {
            return false;
        }
    }
    return true;
}

/* The F1 score of the sums of true positives, and of false positives and negatives. */
static inline float gs_task_f1(const float sums[GS_SUMS], float samples)
{
    const float twice = sums[0] + sums[0];
    (void)samples;
    return twice > 0.0f ? twice / (twice + sums[1]) : 0.0f;
}

/* The number of the s-th sample among all samples. */
static inline size_t gs_outputs_row(const gs_outputs_t *out, uint32_t s)
{
    return gs_batch_row(out->batch, out->first + s);
}

/* The stored target of the s-th sample. */
static inline const uint8_t *gs_outputs_target(const gs_outputs_t *out, uint32_t s)
{
    return out->batch->samples->labels + gs_outputs_row(out, s) * out->model->target_bytes;
}

#endif
