#include "../gs_perceptron.h"
#include "../tasks/gs_task.h"
#include "gs_sparse.h"
#include "gs_terms.h"

#if GS_TUNED

#define FEATURES 32u    /* that are converted at a time */
#define DENSITY_MOST 12 /* sixteenths of the features; above that, whole batches are faster */

/* A sample on its way. The scratch holds one vector, then a list per layer of its inputs, and last that of the logits'
   gradients. On the way back, the terms of a list take the gradients by their inputs: ReLU passes no others. */
typedef struct {
    const gs_model_t *model;
    const float *w;
    const gs_samples_t *samples;
    float *vector;
    gs_term_t *room;
    uint32_t room_terms;
    gs_terms_t inputs[GS_LAYERS_ROOM + 1];
} sample_t;

/* List the features of a sample. Returns false if they may not fit. */
static bool list_features(sample_t *sample, uint32_t row)
{
    const uint32_t inputs = sample->model->inputs;
    gs_term_t *end = sample->room;
    for (uint32_t first = 0; first < inputs; first += FEATURES) {
        const uint32_t count = gs_panel_next(inputs, first, FEATURES);
        if ((uint32_t)(end - sample->room) + count > sample->room_terms) {
            return false;
        }
        gs_loop_read(sample->samples, (size_t)row * inputs + first, count, sample->vector);
        end = gs_loop_list(end, sample->vector, count, first * GS_FLOAT_BYTES, GS_FLOAT_BYTES);
    }
    sample->inputs[0] = (gs_terms_t){sample->room, (uint32_t)(end - sample->room)};
    return true;
}

/* Lay out the scratch. Returns false if the model or the batch's first sample does not suit. */
static bool begin_sample(sample_t *sample, const gs_model_t *model, const float *w, const gs_batch_t *batch,
                         float *scratch)
{
    const size_t floats = gs_perceptron_scratch_floats(model, batch->count);
    const size_t vector = gs_perceptron_rows(model, 0, FEATURES);
    size_t outputs = 0;
    for (uint32_t l = 0; l < model->layers; ++l) {
        outputs += model->layer[l].outputs;
        if (l + 1 < model->layers && !model->layer[l].relu) {
            return false;
        }
    }
    if (batch->count == 0 || floats < vector + 2 * outputs) {
        return false;
    }
    sample->model = model;
    sample->w = w;
    sample->samples = batch->samples;
    sample->vector = scratch;
    sample->room = (gs_term_t *)(void *)(scratch + vector);
    sample->room_terms = (uint32_t)((floats - vector) / 2 - outputs);
    if (!list_features(sample, gs_batch_row(batch, 0))) {
        return false;
    }
    /* A later sample that does not fit wastes the work on the batch so far, so the first must leave a margin. */
    const uint32_t listed = sample->inputs[0].count;
    const bool has_room = sample->room_terms >= model->inputs || sample->room_terms >= listed + listed / 4 + FEATURES;
    if (!has_room || 16 * listed > DENSITY_MOST * model->inputs) {
        return false;
    }
    for (uint32_t l = 0; l < model->layers; ++l) {
        if (!gs_terms_may_skip(&model->layer[l], w + model->layer[l].at)) {
            return false;
        }
    }
    return true;
}

/* List the vector as the outputs of layer l. */
GS_INLINE void list_outputs(sample_t *sample, uint32_t l)
{
    gs_term_t *room = sample->inputs[l].first + sample->inputs[l].count;
    sample->inputs[l + 1] = gs_terms_of(room, sample->vector, 0, sample->model->layer[l].outputs);
}

/* Compute a sample's logits in the vector. Returns false if its features do not fit. */
static bool forward_sample(sample_t *sample, uint32_t row)
{
    if (!list_features(sample, row)) {
        return false;
    }
    for (uint32_t l = 0; l < sample->model->layers; ++l) {
        const gs_layer_t *layer = &sample->model->layer[l];
        const float *w = sample->w + layer->at;
        const size_t row_bytes = (size_t)gs_layer_inputs(layer) * GS_FLOAT_BYTES;
        const gs_terms_sums_t sums = {w + layer->weights, w, sample->vector, row_bytes, layer->outputs, layer->relu, 0};
        gs_terms_sum(&sums, sample->inputs[l]);
        if (layer->relu) {
            list_outputs(sample, l);
        }
    }
    return true;
}

/* Replace the factors of a layer's inputs by the gradients by them. The last group repeats its last input. */
static void pass_down(const float *w, uint32_t width, gs_terms_t slopes, gs_terms_t inputs)
{
    for (uint32_t first = 0; first < inputs.count; first += GS_LOOP_ROWS) {
        const float *column[GS_LOOP_ROWS];
        gs_term_t *term[GS_LOOP_ROWS];
        float sum[GS_LOOP_ROWS] = {0.0f};
        GS_UNROLL for (uint32_t i = 0; i < GS_LOOP_ROWS; ++i)
        {
            term[i] = inputs.first + (first + i < inputs.count - 1 ? first + i : inputs.count - 1);
            column[i] = gs_loop_from(w, term[i]->at_bytes);
        }
        gs_loop_dot_columns(sum, column, width, slopes.first, slopes.count);
        GS_UNROLL for (uint32_t i = 0; i < GS_LOOP_ROWS; ++i)
        {
            term[i]->factor = sum[i];
        }
    }
}

/* Add a sample's share to g, from the gradient by its logits in the vector. Returns false if an input is not finite. */
static bool backward_sample(sample_t *sample, float *g)
{
    list_outputs(sample, sample->model->layers - 1);
    for (uint32_t l = sample->model->layers; l-- > 0;) {
        const gs_layer_t *layer = &sample->model->layer[l];
        const uint32_t width = gs_layer_inputs(layer);
        const gs_terms_t slopes = sample->inputs[l + 1];
        const gs_terms_t inputs = sample->inputs[l];
        if (!gs_is_finite(gs_loop_sum_terms(inputs.first, inputs.count))) {
            return false;
        }
        gs_terms_outer(g + layer->at, width, slopes, inputs);
        gs_loop_scatter(g + layer->at + layer->weights, slopes.first, slopes.count);
        if (l > 0) {
            pass_down(sample->w + layer->at, width, slopes, inputs);
        }
    }
    return true;
}

bool gs_sparse_gradient(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, float *g,
                        float *scratch)
{
    sample_t sample;
    if (!begin_sample(&sample, model, w, batch, scratch)) {
        return false;
    }
    const float share = 1.0f / (float)batch->count;
    float sum = *loss;
    gs_loop_clear(g, model->parameters);
    for (uint32_t s = 0; s < batch->count; ++s) {
        if (!forward_sample(&sample, gs_batch_row(batch, s))) {
            return false;
        }
        gs_task_gradient(&(gs_outputs_t){model, batch, s, 1, sample.vector, 1}, share, &sum);
        if (!backward_sample(&sample, g)) {
            return false;
        }
    }
    /* Every gradient by an output is a term of its bias's gradient, which is finite only if they all were. */
    for (uint32_t l = 0; l < model->layers; ++l) {
        const gs_layer_t *layer = &model->layer[l];
        if (!gs_loop_are_finite(g + layer->at + layer->weights, layer->outputs)) {
            return false;
        }
    }
    *loss = sum;
    return true;
}

bool gs_sparse_evaluate(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss,
                        float sums[GS_SUMS], float *scratch)
{
    sample_t sample;
    if (!begin_sample(&sample, model, w, batch, scratch)) {
        return false;
    }
    float sum = *loss;
    float so_far[GS_SUMS];
    memcpy(so_far, sums, sizeof so_far);
    for (uint32_t s = 0; s < batch->count; ++s) {
        if (!forward_sample(&sample, gs_batch_row(batch, s))) {
            return false;
        }
        gs_task_of(model)->evaluate(&(gs_outputs_t){model, batch, s, 1, sample.vector, 1}, &sum, so_far);
    }
    *loss = sum;
    memcpy(sums, so_far, sizeof so_far);
    return true;
}

#endif
