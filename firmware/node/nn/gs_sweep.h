/* Several samples through one layer after the other. Batch normalization needs this order (SPEC.md 3.11). Where there are
   vectors it is also faster, because small layers then prepare their weights once for several samples. Every sum gets its
   terms in the same order as in gs_pass.h. Only gs_nn.c includes this. */
#ifndef GS_SWEEP_H
#define GS_SWEEP_H

#include "gs_panel.h"
#include "gs_pass.h"

/* Channels of the layers before `end` that keep running statistics. */
static size_t tracked_channels(const gs_model_t *model, uint32_t end)
{
    size_t channels = 0;
    for (uint32_t l = 0; l < end; ++l) {
        channels += gs_layer_tracks(&model->layer[l]) ? model->layer[l].channels : 0;
    }
    return channels;
}

/* In batchwise training, the scratch begins with the next running statistics, a gs_normal_t for each layer that keeps some,
   and the values of each sample. This is where the gs_normal_t of layer l lies or, behind the last, the first sample. */
static size_t normal_at(const gs_model_t *model, uint32_t l)
{
    return 2 * tracked_channels(model, model->layers) + GS_NORMAL_ROWS * tracked_channels(model, l);
}

/* The distance between samples, in whole vectors. */
static size_t sample_floats(const gs_model_t *model)
{
    return (shared_at(model) + GS_LANES - 1) / GS_LANES * GS_LANES;
}

typedef struct {
    pass_t pass;
    gs_spacing_t spacing;
    float *memory;       /* see normal_at; NULL: the running statistics normalize */
    float *values;       /* of the sweep's first sample */
    uint32_t first;      /* that sample's number in the batch */
    uint32_t first_draw; /* of the batch */
} sweep_t;

static const pass_t *turn_to(sweep_t *sweep, uint32_t s)
{
    sweep->pass.values = sweep->values + s * sweep->spacing.stride;
    if (sweep->pass.drops) {
        sweep->pass.drops->first = sweep->first_draw + (sweep->first + s) * sweep->pass.model->dropped;
    }
    return &sweep->pass;
}

static void normalize_batch(sweep_t *sweep, uint32_t l)
{
    const pass_t *pass = turn_to(sweep, 0);
    const gs_layer_t *layer = &pass->model->layer[l];
    const float *w = parameters_of(pass, layer);
    const gs_normal_t normal = gs_normal_at(layer, sweep->memory + normal_at(pass->model, l));
    float *running = sweep->memory + 2 * tracked_channels(pass->model, l);
    gs_batch_norm_measure(layer, w, sweep->spacing, input_of(pass, l), normal, running);
    for (uint32_t s = 0; s < sweep->spacing.count; ++s) {
        pass = turn_to(sweep, s);
        gs_batch_norm_apply(layer, w, normal, input_of(pass, l), input_of(pass, l + 1));
    }
}

static void normalize_batch_backward(sweep_t *sweep, uint32_t l, float *g, const readers_t readers)
{
    const pass_t *pass = turn_to(sweep, 0);
    const gs_layer_t *layer = &pass->model->layer[l];
    const gs_normal_t normal = gs_normal_at(layer, sweep->memory + normal_at(pass->model, l));
    gs_batch_norm_gradient(layer, normal, sweep->spacing, input_of(pass, l + 1), input_of(pass, l), g + layer->at,
                           pass->scratch);
    for (uint32_t s = 0; l > pass->model->lowest && s < sweep->spacing.count; ++s) {
        pass = turn_to(sweep, s);
        const gs_below_t below = below_of(pass, l, readers);
        gs_batch_norm_pass_down(layer, normal, input_of(pass, l + 1), &below, pass->scratch);
    }
}

#if GS_LANES > 1

#define CACHED_FLOATS 8192u /* about what the fastest cache holds */

static bool has_products(const gs_layer_t *layer)
{
    return layer->kind == GS_KIND_CONV || layer->kind == GS_KIND_DENSE;
}

/* A DENSE layer has the sums of a CONV with one position. */
static gs_layer_t as_conv(const gs_layer_t *layer)
{
    gs_layer_t conv = *layer;
    if (layer->kind == GS_KIND_DENSE) {
        conv.channels = gs_layer_inputs(layer);
        conv.y = conv.x = (gs_axis_t){.in = 1, .out = 1, .kernel = 1, .stride = 1};
        conv.option = 1;
    }
    return conv;
}

/* How many of the samples that are left a layer takes at once. Their values are read many times, and should stay in the
   cache, unless the weights are what is expensive to read. */
static uint32_t at_once(const gs_layer_t *layer, uint32_t left)
{
    const size_t floats = (size_t)gs_layer_inputs(layer) + gs_layer_outputs(layer);
    const size_t most = (CACHED_FLOATS + 4 * (size_t)layer->weights) / floats + 1;
    return most < left ? (uint32_t)most : left;
}

/* The scratch that the layers share in a sweep of `count` samples. */
static size_t sweep_floats(const gs_model_t *model, uint32_t count)
{
    size_t most = shared_floats(model);
    for (const gs_layer_t *layer = model->layer; layer < model->layer + model->layers; ++layer) {
        const gs_layer_t conv = as_conv(layer);
        const size_t floats = has_products(layer) ? gs_conv_samples_floats(&conv, at_once(layer, count)) : 0;
        most = floats > most ? floats : most;
    }
    return most;
}

/* forward_layer for some samples from s on. Returns how many. */
static uint32_t forward_some(sweep_t *sweep, uint32_t s, uint32_t l)
{
    const pass_t *pass = turn_to(sweep, s);
    const gs_layer_t *layer = &pass->model->layer[l];
    if (!has_products(layer)) {
        forward_layer(pass, l);
        return 1;
    }
    const gs_layer_t conv = as_conv(layer);
    const gs_spacing_t some = {at_once(layer, sweep->spacing.count - s), sweep->spacing.stride};
    float *z = input_of(pass, l + 1);
    gs_conv_samples_forward(&conv, some, parameters_of(pass, layer), input_of(pass, l), z, pass->scratch);
    for (uint32_t i = 0; layer->relu && i < some.count; ++i) {
        gs_loop_gate(z + i * some.stride, z + i * some.stride, gs_layer_outputs(layer));
    }
    return some.count;
}

/* The same of backward_layer. */
static uint32_t backward_some(sweep_t *sweep, uint32_t s, uint32_t l, float *g, const readers_t readers)
{
    const pass_t *pass = turn_to(sweep, s);
    const gs_layer_t *layer = &pass->model->layer[l];
    if (!has_products(layer)) {
        backward_layer(pass, l, g, readers);
        return 1;
    }
    const gs_layer_t conv = as_conv(layer);
    const gs_spacing_t some = {at_once(layer, sweep->spacing.count - s), sweep->spacing.stride};
    const gs_below_t below = below_of(pass, l, readers);
    gs_conv_samples_backward(&conv, some, parameters_of(pass, layer), input_of(pass, l + 1), input_of(pass, l),
                             gradient_of(pass, layer, g), l > pass->model->lowest ? &below : NULL, pass->scratch);
    return some.count;
}

#else

static size_t sweep_floats(const gs_model_t *model, uint32_t count)
{
    (void)count;
    return shared_floats(model);
}

static uint32_t forward_some(sweep_t *sweep, uint32_t s, uint32_t l)
{
    forward_layer(turn_to(sweep, s), l);
    return 1;
}

static uint32_t backward_some(sweep_t *sweep, uint32_t s, uint32_t l, float *g, const readers_t readers)
{
    backward_layer(turn_to(sweep, s), l, g, readers);
    return 1;
}

#endif

static void sweep_forward(sweep_t *sweep, const gs_batch_t *batch)
{
    const gs_model_t *model = sweep->pass.model;
    for (uint32_t s = 0; s < sweep->spacing.count; ++s) {
        read_sample(turn_to(sweep, s), batch->samples, gs_batch_row(batch, sweep->first + s));
    }
    for (uint32_t l = 0; l < model->layers; ++l) {
        if (sweep->memory && gs_layer_tracks(&model->layer[l])) {
            normalize_batch(sweep, l);
            continue;
        }
        for (uint32_t s = 0; s < sweep->spacing.count;) {
            s += forward_some(sweep, s, l);
        }
    }
}

/* Add the share of the sweep's samples to the gradient, and their losses to *loss. */
static void sweep_gradient(sweep_t *sweep, const gs_batch_t *batch, float *g, float *loss)
{
    const gs_model_t *model = sweep->pass.model;
    readers_t readers = {0};
    sweep_forward(sweep, batch);
    for (uint32_t s = 0; s < sweep->spacing.count; ++s) {
        begin_backward(turn_to(sweep, s), batch, sweep->first + s, 1.0f / (float)batch->count, loss, readers);
    }
    for (uint32_t l = model->layers; l-- > model->lowest;) {
        if (gs_layer_tracks(&model->layer[l])) {
            normalize_batch_backward(sweep, l, g, readers);
            continue;
        }
        for (uint32_t s = 0; s < sweep->spacing.count;) {
            s += backward_some(sweep, s, l, g, readers);
        }
        note_reader(model, readers, l);
    }
}

/* Lay out the values of `count` samples from `values` on, and the shared scratch behind them. */
static sweep_t sweep_at(pass_t pass, float *values, uint32_t count)
{
    gs_spacing_t spacing = {count, sample_floats(pass.model)};
#if GS_TUNED
    const size_t gap = (0 - spacing.stride) % 4; /* aligns every sample like the first */
    values = aligned_values(pass.model, values);
    spacing.stride += 3 + count * gap <= spare_floats(pass.model) ? gap : 0;
#endif
    pass.scratch = values + count * spacing.stride;
    return (sweep_t){pass, spacing, NULL, values, 0, pass.drops ? pass.drops->first : 0};
}

/* Not inlined, so that other models do not pay for its stack. */
__attribute__((noinline)) static float batchwise_gradient(pass_t pass, const gs_batch_t *batch, float *g, float *memory)
{
    sweep_t sweep = sweep_at(pass, memory + normal_at(pass.model, pass.model->layers), batch->count);
    float loss = 0.0f;
    sweep.memory = memory;
    sweep_gradient(&sweep, batch, g, &loss);
    return loss / (float)batch->count;
}

#if GS_LANES > 1

/* Small models are swept in groups of samples. These lie on the stack, so that a simulation needs their memory once per
   thread instead of once per node. */
#define GROUP_FLOATS 16384u
#define GROUP_MOST 16u

/* Samples in each group of a batch; less than 2 if the model does not suit. */
static uint32_t group_size(const gs_model_t *model, uint32_t batch)
{
    const size_t shared = sweep_floats(model, GROUP_MOST);
    const size_t fitting = shared < GROUP_FLOATS && !model->cuts ? (GROUP_FLOATS - shared) / sample_floats(model) : 0;
    return gs_panel_next(batch, 0, fitting < GROUP_MOST ? (uint32_t)fitting : GROUP_MOST);
}

/* Add a batch's losses to *loss, and either its gradient to g or, if g is NULL, its metrics to `sums`. */
__attribute__((noinline)) static void sweep_groups(pass_t pass, const gs_batch_t *batch, float *g, float *loss,
                                                   float *sums)
{
    const gs_model_t *model = pass.model;
    const uint32_t size = group_size(model, batch->count);
    _Alignas(64) float room[GROUP_FLOATS] = {0}; /* unused lanes must not be subnormal, which is slow */
    for (sweep_t sweep = sweep_at(pass, room, size); sweep.first < batch->count; sweep.first += size) {
        sweep.spacing.count = gs_panel_next(batch->count, sweep.first, size);
        if (g) {
            sweep_gradient(&sweep, batch, g, loss);
            continue;
        }
        sweep_forward(&sweep, batch);
        for (uint32_t s = 0; s < sweep.spacing.count; ++s) {
            float *z = input_of(turn_to(&sweep, s), model->layers);
            gs_task_of(model)->evaluate(&(gs_outputs_t){model, batch, sweep.first + s, 1, z, 1}, loss, sums);
        }
    }
}

#endif

#endif
