/* The arithmetic of gs_coach.c, for test_coach.py. */
#include "../../../firmware/fleet/learners/network/gs_coach.c"
#include "../../../firmware/fleet/learners/network/gs_rehearsal.c"

/* `shape` has the classes, the features and the samples of the batch. `memory` has room for two floats per feature. */
float coach_run(const uint32_t shape[3], uint32_t *counts, uint8_t *means, const float *x, const uint8_t *labels,
                float attendance, const float *rows, float *memory, float *gradient, float *trained, float *nearest)
{
    gs_config_t config = {.row_bytes = shape[1]};
    config.model.classes = shape[0];
    config.model.inputs = shape[1];
    config.model.parameters = shape[0] * (shape[1] + 1);
    const gs_coach_t coach = {.plan.attendance = attendance,
                              .config = &config,
                              .centre = memory,
                              .residual = memory + shape[1],
                              .counts = counts,
                              .means = means};
    const gs_samples_t samples = {.features = (const uint8_t *)x, .labels = labels, .type = GS_FEATURE_F32};
    gs_coach_classifier(&coach, rows, trained);
    gs_coach_classifier(&coach, NULL, nearest);
    return coach_objective(&coach.plan, rows, &(gs_batch_t){.samples = &samples, .count = shape[2]}, gradient);
}

void coach_adapt(float gain, float decay, const float *w, uint32_t parameters, float *gradient)
{
    gs_burst_plan_adapt(&(gs_plan_t){.gain = gain, .decay = decay}, w, parameters, gradient);
}
