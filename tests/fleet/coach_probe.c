/* Run the arithmetic of gs_coach.c on the standard input, for test_means_reference.py.

   It reads a head_t, the note MEANS, the weights, and a batch's features and labels. It writes the loss, the gradient, the
   weights that start from the means, the classifier of the given weights, and that of the nearest mean. */
#include <stdio.h>
#include <stdlib.h>

#define GS_PARTS
#include "gs_coach.c"

typedef struct {
    uint32_t classes;
    uint32_t features;
    uint32_t samples;
    float attendance;
} head_t;

static void *take(void *into, size_t bytes)
{
    if (fread(into, 1, bytes, stdin) != bytes) {
        exit(1);
    }
    return into;
}

int main(void)
{
    static float memory[4096], weights[4096], features[4096], result[4096];
    static uint8_t labels[256];
    static gs_config_t config;
    gs_coach_t coach;
    head_t head;
    (void)take(&head, sizeof head);
    config.bursts.has_means = true;
    config.row_bytes = head.features;
    config.model.inputs = head.features;
    config.model.classes = head.classes;
    config.model.parameters = head.classes * (head.features + 1);
    const size_t bytes = sizeof(float) * config.model.parameters;
    gs_coach_open(&coach, &config, memory);
    (void)take(coach.counts, gs_coach_noted_bytes(&config));
    (void)take(weights, bytes);
    (void)take(features, sizeof(float) * head.samples * head.features);
    const gs_samples_t samples = {(const uint8_t *)features, take(labels, head.samples), GS_FEATURE_F32, 1.0f, 0.0f};
    coach.plan.attendance = head.attendance;
    coach_find_centre(&coach);
    const float loss =
        coach_objective(&coach.plan, weights, &(gs_batch_t){.samples = &samples, .count = head.samples}, result);
    fwrite(&loss, sizeof loss, 1, stdout);
    fwrite(result, 1, bytes, stdout);
    coach_start_from_means(&coach, result);
    fwrite(result, 1, bytes, stdout);
    gs_coach_classifier(&coach, weights, result);
    fwrite(result, 1, bytes, stdout);
    gs_coach_classifier(&coach, NULL, result);
    fwrite(result, 1, bytes, stdout);
    return 0;
}
