/* gs_perceptron.h for processors with vectors: the order of the layers, and their memory. */
#include "../../base/gs_math.h"
#include "../tasks/gs_task.h"
#include "gs_dense_lanes.h"
#include "gs_lanes.h"

#if GS_LANES > 1 /* Otherwise gs_perceptron.c is used, which needs less memory. */

/* Where the parts of the scratch begin, in floats. The panel comes first. */
typedef struct {
    size_t masks;
    size_t by_output;
    size_t slopes[2]; /* of a layer's outputs and inputs, in turns */
    size_t values;    /* the inputs of each layer */
    size_t table;     /* what each byte of a sample stands for */
    size_t end;
} layout_t;

static layout_t layout_for(const gs_model_t *model, uint32_t count)
{
    const uint32_t most = gs_perceptron_rows(model, 0, 0);
    const size_t samples = gs_perceptron_row(count);
    const size_t outputs = samples * gs_perceptron_row(most);
    const uint32_t width = most > model->inputs ? most : model->inputs;
    layout_t at = {.masks = gs_dense_panel_floats(width)};
    at.by_output = at.masks + gs_dense_mask_count(width, count) * sizeof(uint64_t) / sizeof(float);
    at.slopes[0] = at.by_output + outputs;
    at.slopes[1] = at.slopes[0] + outputs;
    at.table = at.values = at.slopes[1] + outputs;
    for (uint32_t l = 0; l < model->layers; ++l) {
        at.table += samples * gs_perceptron_row(gs_layer_inputs(&model->layer[l]));
    }
    at.end = at.table + 256;
    return at;
}

size_t gs_perceptron_scratch_floats(const gs_model_t *model, uint32_t count)
{
    const size_t end = layout_for(model, count).end;
    return GS_LANES + end + GS_MASKED_TERMS; /* for alignment, and for masks that read past a row */
}

/* A batch on its way through the layers. Only the first layer may have its weights transposed. */
typedef struct {
    const gs_model_t *model;
    const float *w;
    layout_t at;
    size_t room; /* for samples in each part */
    gs_dense_t first;
} batch_pass_t;

static batch_pass_t begin_pass(const gs_model_t *model, const float *w, uint32_t count, float *scratch)
{
    const layout_t at = layout_for(model, count);
    scratch = gs_lanes_aligned(scratch);
    const gs_dense_t first = {.samples = count,
                              .x = {scratch + at.values, model->inputs, false, NULL},
                              .outputs = model->layer->outputs,
                              .w = w,
                              .by_output = scratch + at.by_output,
                              .panel = scratch,
                              .masks = (uint64_t *)(void *)(scratch + at.masks)};
    return (batch_pass_t){model, w, at, gs_perceptron_row(count), first};
}

static size_t floats_of(const batch_pass_t *pass, uint32_t width)
{
    return pass->first.samples * gs_perceptron_row(width);
}

/* Where the outputs of a hidden layer lie, which are the inputs of the next. */
static float *outputs_of(const batch_pass_t *pass, const gs_dense_t *dense)
{
    return dense->x.at + pass->room * gs_perceptron_row(dense->x.width);
}

GS_INLINE gs_dense_t later_layer(const batch_pass_t *pass, uint32_t l, float *inputs)
{
    const gs_layer_t *layer = &pass->model->layer[l];
    return (gs_dense_t){.samples = pass->first.samples,
                        .x = {inputs, layer[-1].outputs, false, NULL},
                        .outputs = layer->outputs,
                        .w = pass->w + layer->at,
                        .by_output = pass->first.by_output,
                        .panel = pass->first.panel,
                        .masks = pass->first.masks};
}

static float *inputs_of(const batch_pass_t *pass, uint32_t l)
{
    float *inputs = pass->first.x.at;
    for (uint32_t below = 0; below < l; ++below) {
        inputs += pass->room * gs_perceptron_row(gs_layer_inputs(&pass->model->layer[below]));
    }
    return inputs;
}

/* Read `count` samples of a batch from number `first` on. */
static void read_samples(const batch_pass_t *pass, const gs_batch_t *batch, uint32_t first, uint32_t count)
{
    const gs_dense_rows_t *x = &pass->first.x;
    const size_t row = gs_perceptron_row(x->width);
    for (uint32_t s = 0; s < count; ++s) {
        const size_t at = (size_t)gs_batch_row(batch, first + s) * x->width;
        if (x->table) {
            memcpy((uint8_t *)x->at + s * row, batch->samples->features + at, x->width);
        } else {
            gs_lanes_put(x->at + (s + 1) * row - GS_LANES, &(gs_lanes_t){0}, GS_LANES);
            gs_samples_read(batch->samples, at, x->width, x->at + s * row);
        }
    }
}

static bool has_moderate_samples(const batch_pass_t *pass, const gs_samples_t *samples)
{
    const float extremes[2] = {samples->offset, 255.0f * samples->scale + samples->offset};
    return samples->type == GS_FEATURE_U8 ? gs_are_moderate(extremes, 2)
                                          : gs_are_moderate(pass->first.x.at, floats_of(pass, pass->first.x.width));
}

/* Keep the values where the gate is positive: a ReLU, or its gradient. */
static void apply_gate(float *values, const float *gate, size_t count)
{
    for (size_t i = 0; i < count; i += GS_LANES) {
        const gs_lanes_t passed = GS_LANES_GATE(gs_lanes_load(gate + i), gs_lanes_load(values + i));
        gs_lanes_put(values + i, &passed, GS_LANES);
    }
}

static float *pass_forward(batch_pass_t *pass)
{
    gs_dense_t later;
    gs_dense_t *dense = &pass->first;
    for (uint32_t l = 1; l < pass->model->layers; ++l) {
        float *z = outputs_of(pass, dense);
        gs_dense_outputs(dense, z, false);
        if (pass->model->layer[l - 1].relu) {
            apply_gate(z, z, floats_of(pass, dense->outputs));
        }
        later = later_layer(pass, l, z);
        dense = &later;
    }
    gs_dense_outputs(dense, dense->panel + pass->at.slopes[0], true);
    return dense->by_output;
}

/* Go back through all layers but the first, and return the slopes by its outputs. `target` and `rate` are those of
   gs_dense_update_t, for the whole model. */
static gs_dense_rows_t pass_backward(batch_pass_t *pass, const gs_samples_t *samples, float *target, const float *rate)
{
    const gs_model_t *model = pass->model;
    float *const scratch = pass->first.panel;
    pass->first.x.is_moderate = has_moderate_samples(pass, samples);
    for (uint32_t l = model->layers - 1;; --l) {
        gs_dense_t dense = l > 0 ? later_layer(pass, l, inputs_of(pass, l)) : pass->first;
        gs_dense_rows_t dz = {scratch + pass->at.slopes[l % 2], dense.outputs, false, NULL};
        if (l == model->layers - 1) {
            gs_dense_rows_of_outputs(&dense, dz.at);
        }
        dz.is_moderate = gs_are_moderate(dz.at, floats_of(pass, dz.width));
        if (l == 0) {
            return dz;
        }
        float *dx = scratch + pass->at.slopes[1 - l % 2];
        const size_t count = floats_of(pass, dense.x.width);
        dense.x.is_moderate = gs_are_moderate(dense.x.at, count);
        gs_dense_input_slopes(&dense, &dz, dx);
        if (model->layer[l - 1].relu) {
            apply_gate(dx, dense.x.at, count);
        }
        gs_dense_gradient(&dense, &dz, &(gs_dense_update_t){.target = target + model->layer[l].at, .rate = rate});
    }
}

/* Keep the first layer transposed for so many batches like this one, if that pays. Bytes then need no conversion. */
static void prepare_for(batch_pass_t *pass, const gs_batch_t *batch, uint32_t batches, uint32_t arrays, float *room)
{
    gs_dense_t *first = &pass->first;
    const gs_samples_t *samples = batch->samples;
    read_samples(pass, batch, 0, first->samples < GS_DENSE_PROBED ? first->samples : GS_DENSE_PROBED);
    if (!gs_dense_gains_by_transposing(first, batches, arrays)) {
        return;
    }
    gs_dense_transpose(first, gs_lanes_aligned(room));
    if (samples->type == GS_FEATURE_U8 && samples->offset == 0.0f && gs_is_finite(samples->scale)) {
        float *table = first->panel + pass->at.table;
        for (int byte = 0; byte < 256; ++byte) {
            table[byte] = (float)byte * samples->scale + samples->offset;
        }
        first->x.table = table;
    }
}

float *gs_perceptron_forward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *scratch)
{
    batch_pass_t pass = begin_pass(model, w, batch->count, scratch);
    read_samples(&pass, batch, 0, batch->count);
    return pass_forward(&pass);
}

const float *gs_perceptron_hidden(const gs_model_t *model, const gs_batch_t *batch, float *scratch, uint32_t l,
                                  uint32_t s, size_t *stride)
{
    const batch_pass_t pass = begin_pass(model, NULL, batch->count, scratch);
    *stride = 1;
    return inputs_of(&pass, l + 1) + s * gs_perceptron_row(model->layer[l].outputs);
}

void gs_perceptron_backward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *g, float *scratch)
{
    batch_pass_t pass = begin_pass(model, w, batch->count, scratch);
    const gs_dense_rows_t dz = pass_backward(&pass, batch->samples, g, NULL);
    gs_dense_gradient(&pass.first, &dz, &(gs_dense_update_t){.target = g});
}

/* The logits of up to GS_LANES samples from number s of the pass on, which began at number `first` of the batch. */
static gs_outputs_t logits_from(const batch_pass_t *pass, const gs_batch_t *batch, uint32_t first, uint32_t s)
{
    const uint32_t left = pass->first.samples - s;
    return (gs_outputs_t){pass->model,
                          batch,
                          first + s,
                          left < GS_LANES ? left : GS_LANES,
                          pass->first.by_output + s,
                          gs_perceptron_row(pass->first.samples)};
}

void gs_perceptron_measure(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, float *sums,
                           float *scratch, float *transposed)
{
    batch_pass_t pass = begin_pass(model, w, gs_panel_next(batch->count, 0, GS_PERCEPTRON_MEASURED), scratch);
    for (uint32_t first = 0; first < batch->count; first += GS_PERCEPTRON_MEASURED) {
        pass.first.samples = gs_panel_next(batch->count, first, GS_PERCEPTRON_MEASURED);
        if (first == 0 && transposed) {
            prepare_for(&pass, batch, (batch->count - 1) / GS_PERCEPTRON_MEASURED + 1, 0, transposed);
        }
        read_samples(&pass, batch, first, pass.first.samples);
        (void)pass_forward(&pass);
        for (uint32_t s = 0; s < pass.first.samples; s += GS_LANES) {
            const gs_outputs_t out = logits_from(&pass, batch, first, s);
            gs_task_of(model)->evaluate(&out, loss, sums);
        }
    }
}

/* --- several steps of training ---------------------------------------------------------------------------------- */

typedef struct {
    batch_pass_t pass;
    const gs_descent_t *descent;
    float *w;
    float *start; /* NULL once the first layer's former weights are there, or if nobody wants them */
    uint32_t moments;
    bool is_finite; /* all weights, after the last step */
} descending_t;

/* The first layer with one of its moments in the place of W. */
static gs_dense_t moment_of(const descending_t *it, uint32_t number)
{
    const gs_descent_t *descent = it->descent;
    gs_dense_t dense = it->pass.first;
    dense.w = gs_optimizer_moment(descent->optimizer, it->pass.model->parameters, descent->state, number);
    dense.transposed += (1 + number) * (dense.x.width * gs_perceptron_row(dense.outputs));
    return dense;
}

static void move_transposed(void *ctx, size_t at, const float *gradient, uint32_t count)
{
    descending_t *it = ctx;
    gs_optimizer_part_t part = {count, it->pass.first.transposed + at, gradient, {NULL, NULL}};
    for (uint32_t m = 0; m < it->moments; ++m) {
        part.moments[m] = moment_of(it, m).transposed + at;
    }
    gs_optimizer_step_part(it->descent->optimizer, it->descent->rate, it->descent->state, &part, at == 0);
    it->pass.first.is_finite &= gs_are_moderate(part.w, count);
}

/* Let the optimizer move the parameters that are not transposed. */
static void move_others(const descending_t *it)
{
    const gs_descent_t *descent = it->descent;
    const uint32_t parameters = it->pass.model->parameters;
    const uint32_t first = it->pass.first.transposed ? it->pass.model->layer->weights : 0;
    gs_optimizer_part_t part = {parameters - first, it->w + first, descent->gradient + first, {NULL, NULL}};
    for (uint32_t m = 0; m < it->moments; ++m) {
        part.moments[m] = gs_optimizer_moment(descent->optimizer, parameters, descent->state, m) + first;
    }
    gs_optimizer_step_part(descent->optimizer, descent->rate, descent->state, &part, first == 0);
}

/* The first layer's weights in w are about to be overwritten. They are most of a model, so they are saved only if the
   training may still diverge. `ends_finite` says that they will then have their final, finite values. */
static void before_overwriting(descending_t *it, bool ends_finite)
{
    const uint32_t weights = it->pass.model->layer->weights;
    it->is_finite = ends_finite && gs_are_moderate(it->w + weights, it->pass.model->parameters - weights);
    if (it->start && !it->is_finite) {
        memcpy(it->start, it->w, weights * sizeof *it->w);
        it->start = NULL;
    }
}

/* Go back and move the weights. Plain SGD needs no stored gradient, if its rate leaves a zero gradient without effect. */
static void descend_backward(descending_t *it, bool is_last)
{
    const gs_descent_t *descent = it->descent;
    gs_dense_t *first = &it->pass.first;
    const bool is_plain = it->moments == 0 && descent->optimizer->weight_decay == 0.0f &&
                          gs_are_moderate(&descent->rate, 1) && gs_bits_of(descent->rate) >> 31 == 0;
    const gs_dense_update_t update = {is_plain ? it->w : descent->gradient, is_plain ? &descent->rate : NULL,
                                      move_transposed, it};
    const gs_dense_rows_t dz = pass_backward(&it->pass, descent->samples, update.target, update.rate);
    first->is_finite &= !is_plain || (first->x.is_moderate && dz.is_moderate);
    if (!first->transposed) {
        before_overwriting(it, is_last && is_plain && first->is_finite);
    }
    gs_dense_gradient(first, &dz, &update);
    if (!is_plain) {
        move_others(it);
    }
}

bool gs_perceptron_descend(const gs_model_t *model, float *w, const gs_descent_t *descent, float *loss, float *scratch,
                           float *transposed)
{
    const uint32_t weights = model->layer->weights;
    const uint32_t moments = gs_optimizer_moments(descent->optimizer);
    descending_t it = {begin_pass(model, w, descent->batch, scratch), descent, w, descent->start, moments, false};
    const gs_dense_t *first = &it.pass.first;
    gs_batch_t batch = {descent->samples, descent->next_rows(descent->ctx), 0, descent->batch, NULL};
    if (it.start) {
        memcpy(it.start + weights, w + weights, (model->parameters - weights) * sizeof *w);
    }
    prepare_for(&it.pass, &batch, descent->steps, 1 + moments, transposed);
    for (uint32_t m = 0; first->transposed && m < moments; ++m) {
        gs_dense_t moment = moment_of(&it, m);
        gs_dense_transpose(&moment, moment.transposed);
    }
    for (uint32_t step = 0; step < descent->steps; ++step) {
        float sum = 0.0f;
        batch.rows = step > 0 ? descent->next_rows(descent->ctx) : batch.rows;
        read_samples(&it.pass, &batch, 0, batch.count);
        (void)pass_forward(&it.pass);
        for (uint32_t s = 0; s < batch.count; s += GS_LANES) {
            const gs_outputs_t out = logits_from(&it.pass, &batch, 0, s);
            gs_task_gradient(&out, 1.0f / (float)batch.count, &sum);
        }
        *loss = *loss + sum / (float)batch.count;
        descend_backward(&it, step + 1 == descent->steps);
    }
    if (first->transposed) {
        before_overwriting(&it, first->is_finite);
        gs_dense_transpose_back(first, w);
        for (uint32_t m = 0; m < moments; ++m) {
            const gs_dense_t moment = moment_of(&it, m);
            gs_dense_transpose_back(&moment,
                                    gs_optimizer_moment(descent->optimizer, model->parameters, descent->state, m));
        }
    }
    return it.is_finite;
}

#endif
