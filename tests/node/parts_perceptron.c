/* Call a perceptron as a node does, whether the build has vectors or not. */
#include <stdlib.h>

#include "gs_nn.h"
#include "gs_optimizer.h"

void parts_logits(const gs_model_t *model, const float *w, const gs_samples_t *samples, uint32_t count, float *logits,
                  float *scratch);
bool parts_descend(const gs_model_t *model, float *w, const gs_batch_t *first, uint32_t steps,
                   const gs_optimizer_t *optimizer, float rate, float *state, float *start, float *loss, float *g,
                   float *scratch);

#if GS_LANES > 1
static float *parts_transposed_room(const gs_model_t *model, const gs_optimizer_t *optimizer)
{
    const size_t bytes = gs_perceptron_transposed_floats(model, optimizer) * sizeof(float);
    return memset(malloc(bytes), 0xff, bytes);
}
#endif

/* Write the logits of the first `count` samples. */
void parts_logits(const gs_model_t *model, const float *w, const gs_samples_t *samples, uint32_t count, float *logits,
                  float *scratch)
{
#if GS_LANES > 1
    float unused[1 + GS_SUMS] = {0};
    float *room = parts_transposed_room(model, &(gs_optimizer_t){.kind = GS_OPTIMIZER_SGD});
    const gs_soft_t soft = {.outputs = logits};
    gs_perceptron_measure(model, w, &(gs_batch_t){samples, NULL, 0, count, &soft}, unused, unused + 1, scratch, room);
    free(room);
#else
    for (uint32_t s = 0; s < count; ++s, logits += model->classes) {
        const float *z = gs_perceptron_forward(model, w, &(gs_batch_t){samples, NULL, s, 1, NULL}, scratch);
        memcpy(logits, z, model->classes * sizeof *z);
    }
#endif
}

static const uint16_t *parts_next_rows(void *ctx)
{
    gs_batch_t *batch = ctx;
    batch->rows += batch->count;
    return batch->rows - batch->count;
}

/* Take steps as gs_perceptron_descend does. The rows of further batches follow those of the first. */
bool parts_descend(const gs_model_t *model, float *w, const gs_batch_t *first, uint32_t steps,
                   const gs_optimizer_t *optimizer, float rate, float *state, float *start, float *loss, float *g,
                   float *scratch)
{
    gs_batch_t next = *first;
#if GS_LANES > 1
    const gs_descent_t descent = {next.samples, parts_next_rows, &next, next.count, steps, optimizer,
                                  rate,         state,           g,     start};
    float *room = parts_transposed_room(model, optimizer);
    const bool is_finite = gs_perceptron_descend(model, w, &descent, loss, scratch, room);
    free(room);
    return is_finite;
#else
    memcpy(start, w, model->parameters * sizeof *w);
    for (uint32_t step = 0; step < steps; ++step) {
        const gs_batch_t batch = {next.samples, parts_next_rows(&next), 0, next.count, NULL};
        *loss = *loss + gs_nn_gradient(model, w, &batch, NULL, 0, g, scratch);
        gs_optimizer_step(optimizer, model->parameters, rate, w, g, state);
    }
    return false;
#endif
}
