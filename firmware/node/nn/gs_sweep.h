/* Several samples through one layer after the other. Batch normalization needs this order (SPEC.md 3.11). Where there are
   vectors it is also faster, because a layer reads and prepares its weights once for several samples, and because samples
   can fill the lanes. Every sum gets its terms in the same order as in gs_pass.h. Only gs_nn.c includes this. */
#ifndef GS_SWEEP_H
#define GS_SWEEP_H

#include "gs_panel.h"
#include "gs_pass.h"
#include "simd/gs_dense_sparse.h"
#include "simd/gs_interleaved.h"
#include "simd/gs_lanes.h"
#include "simd/gs_turn.h"
#include "simd/gs_windows.h"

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

/* The distance between samples. With vectors it is an odd number of 64-byte lines, which spreads the samples over the
   sets of a cache. */
static size_t sample_floats(const gs_model_t *model)
{
    return GS_LANES > 1 ? ((shared_at(model) + 15) / 16 | 1) * 16 : shared_at(model);
}

typedef struct {
    pass_t pass;
    gs_spacing_t spacing;
    float *memory;       /* see normal_at; NULL: the running statistics normalize */
    float *values;       /* of the sweep's first sample */
    uint32_t first;      /* that sample's number in the batch */
    uint32_t first_draw; /* of the batch */
#if GS_LANES > 1
    bool only_tests; /* no backward pass follows */
#endif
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

static bool has_products(const gs_layer_t *layer)
{
    return layer->kind == GS_KIND_CONV || layer->kind == GS_KIND_DENSE;
}

/* The floats for the interleaved input and output of any layer, and its scratch between them. */
static size_t interleaved_floats(const gs_model_t *model)
{
    size_t most = 0;
    for (const gs_layer_t *layer = model->layer; layer < model->layer + model->layers; ++layer) {
        const size_t scratch = gs_lanes_count(gs_interleaved_scratch_floats(layer));
        const size_t values = scratch + gs_layer_inputs(layer) + gs_layer_outputs(layer);
        most = values > most ? values : most;
    }
    return most * GS_LANES;
}

/* The scratch that the layers share in a sweep of up to `count` samples, and what aligns the sweep. */
static size_t sweep_floats(const gs_model_t *model, uint32_t count)
{
    size_t most = interleaved_floats(model);
    for (const gs_layer_t *layer = model->layer; layer < model->layer + model->layers; ++layer) {
        const gs_layer_t conv = gs_as_conv(layer);
        const size_t floats = has_products(layer) ? gs_conv_samples_floats(&conv, count) : 0;
        const size_t sparse = gs_dense_sparse_suits(layer) ? gs_dense_sparse_floats(layer, count) : 0;
        most = floats > most ? floats : most;
        most = sparse > most ? sparse : most;
    }
    return GS_LANES + (shared_floats(model) > most ? shared_floats(model) : most);
}

/* Interleave `floats` values of the samples from s on, as many as a vector holds, and return how many that are. Spare
   lanes are 0, because stale bytes could be subnormal numbers, which are slow. */
static uint32_t interleave(const sweep_t *sweep, uint32_t s, const float *values, uint32_t floats, float *to)
{
    const uint32_t count = gs_panel_next(sweep->spacing.count, s, GS_LANES);
    if (count < GS_LANES) {
        memset(to, 0, (size_t)floats * GS_LANES * sizeof *to);
    }
    gs_turn(values, sweep->spacing.stride, count, floats, to, GS_LANES);
    return count;
}

/* The layer behind those from l on that are computed with interleaved samples; l if there are none. */
static uint32_t interleaved_end(const sweep_t *sweep, uint32_t l)
{
    const gs_model_t *model = sweep->pass.model;
    uint32_t end = l;
    for (; sweep->spacing.count > 1 && end < model->layers; ++end) {
        const gs_layer_t *layer = &model->layer[end];
        const bool is_pool = layer->kind == GS_KIND_POOL_MAX || layer->kind == GS_KIND_POOL_AVERAGE;
        if (is_pool ? end == l : !gs_interleaved_pays(layer, sweep->spacing.count)) {
            break;
        }
    }
    return end;
}

/* Whether the output of layer l is read by more than the next layer. */
static bool is_read_later(const sweep_t *sweep, uint32_t l)
{
    return (!sweep->only_tests && l + 1 >= sweep->pass.model->lowest) || gs_model_is_source(sweep->pass.model, l);
}

/* Compute layers first to end - 1 with interleaved samples. Only the outputs that are read later are copied back. */
static void forward_interleaved(sweep_t *sweep, uint32_t first, uint32_t end)
{
    const gs_model_t *model = sweep->pass.model;
    float *const low = sweep->pass.scratch;
    float *const high = low + interleaved_floats(model);
    for (uint32_t s = 0; s < sweep->spacing.count; s += GS_LANES) {
        const pass_t *pass = turn_to(sweep, s);
        const uint32_t count = interleave(sweep, s, input_of(pass, first), gs_layer_inputs(&model->layer[first]), low);
        float *x = low;
        for (uint32_t l = first; l < end; ++l) {
            const gs_layer_t *layer = &model->layer[l];
            const bool pools = l + 1 < end && !is_read_later(sweep, l) && gs_interleaved_absorbs(layer, layer + 1);
            l += pools;
            const uint32_t outputs = gs_layer_outputs(&model->layer[l]);
            float *z = x == low ? high - (size_t)outputs * GS_LANES : low;
            float *between = low + (size_t)(x == low ? gs_layer_inputs(layer) : outputs) * GS_LANES;
            gs_interleaved_forward(layer, pools ? layer + 1 : NULL, parameters_of(pass, layer), x, z, between);
            if (l + 1 == end || is_read_later(sweep, l)) {
                gs_turn(z, GS_LANES, outputs, count, input_of(pass, l + 1), sweep->spacing.stride);
            }
            x = z;
        }
    }
}

/* Compute layer l for all samples, and perhaps further layers. Returns the last of them. */
static uint32_t forward_from(sweep_t *sweep, uint32_t l)
{
    const gs_layer_t *layer = &sweep->pass.model->layer[l];
    const uint32_t end = interleaved_end(sweep, l);
    if (end > l) {
        forward_interleaved(sweep, l, end);
        return end - 1;
    }
    if (has_products(layer)) {
        const pass_t *pass = turn_to(sweep, 0);
        const gs_layer_t conv = gs_as_conv(layer);
        gs_conv_samples_forward(&conv, sweep->spacing, parameters_of(pass, layer), input_of(pass, l),
                                input_of(pass, l + 1), pass->scratch);
    }
    for (uint32_t s = 0; s < sweep->spacing.count; ++s) {
        const pass_t *pass = turn_to(sweep, s);
        if (!has_products(layer)) {
            forward_layer(pass, l);
        } else if (layer->relu) {
            gs_loop_gate(input_of(pass, l + 1), input_of(pass, l + 1), gs_layer_outputs(layer));
        }
    }
    return l;
}

/* backward_layer for some samples from s on. Returns how many. */
static uint32_t backward_some(sweep_t *sweep, uint32_t s, uint32_t l, float *g, const readers_t readers)
{
    const pass_t *pass = turn_to(sweep, s);
    const gs_layer_t *layer = &pass->model->layer[l];
    if (!has_products(layer)) {
        backward_layer(pass, l, g, readers);
        return 1;
    }
    const gs_layer_t conv = gs_as_conv(layer);
    const gs_spacing_t rest = {sweep->spacing.count - s, sweep->spacing.stride};
    const gs_below_t below = below_of(pass, l, readers);
    (gs_dense_sparse_suits(layer) ? gs_dense_sparse_backward : gs_conv_samples_backward)(
        &conv, rest, parameters_of(pass, layer), input_of(pass, l + 1), input_of(pass, l), gradient_of(pass, layer, g),
        l > pass->model->lowest ? &below : NULL, pass->scratch);
    return rest.count;
}

/* The outputs of the samples from s on, as many as a vector holds, in the form that tasks take. */
static gs_outputs_t outputs_at(sweep_t *sweep, const gs_batch_t *batch, uint32_t s)
{
    const pass_t *pass = turn_to(sweep, s);
    const gs_model_t *model = pass->model;
    const float *z = input_of(pass, model->layers);
    const uint32_t count = interleave(sweep, s, z, model->classes, pass->scratch);
    return (gs_outputs_t){model, batch, sweep->first + s, count, pass->scratch, GS_LANES};
}

/* begin_backward for the same samples. */
static void begin_lanes(sweep_t *sweep, const gs_batch_t *batch, uint32_t s, float *loss, const readers_t readers)
{
    const gs_outputs_t out = outputs_at(sweep, batch, s);
    gs_task_gradient(&out, 1.0f / (float)batch->count, loss);
    for (uint32_t i = 0; i < out.count; ++i) {
        const gs_below_t last = below_of(turn_to(sweep, s + i), out.model->layers, readers);
        for (size_t c = 0; c < out.model->classes; ++c) {
            gs_below_take(&last, c, out.z + c * out.stride + i, 1);
        }
    }
}

#else

static size_t sweep_floats(const gs_model_t *model, uint32_t count)
{
    (void)count;
    return shared_floats(model);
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
#if GS_LANES > 1
        l = forward_from(sweep, l);
#else
        for (uint32_t s = 0; s < sweep->spacing.count; ++s) {
            forward_layer(turn_to(sweep, s), l);
        }
#endif
    }
}

/* Add the share of the sweep's samples to the gradient, and their losses to *loss. */
static void sweep_gradient(sweep_t *sweep, const gs_batch_t *batch, float *g, float *loss)
{
    const gs_model_t *model = sweep->pass.model;
    readers_t readers = {0};
    sweep_forward(sweep, batch);
#if GS_LANES > 1
    for (uint32_t s = 0; s < sweep->spacing.count; s += GS_LANES) {
        begin_lanes(sweep, batch, s, loss, readers);
    }
#else
    for (uint32_t s = 0; s < sweep->spacing.count; ++s) {
        begin_backward(turn_to(sweep, s), batch, sweep->first + s, 1.0f / (float)batch->count, loss, readers);
    }
#endif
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
#elif GS_LANES > 1
    values = gs_lanes_aligned(values);
#endif
    pass.scratch = values + count * spacing.stride;
    return (sweep_t){pass, spacing, NULL, values, 0, .first_draw = pass.drops ? pass.drops->first : 0};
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

#define GROUP_MOST 32u
#define GROUP_CACHED_FLOATS 0x4000u /* values that a group may have beyond as many as there are parameters */
#define GROUP_FLOATS_MAX 0x800000u  /* for its values and their interleaved copies */

/* The most samples in a group; 1 if the model takes them one by one. A group fills a vector. It fills several while
   the values are cheaper to keep in the caches than the weights are to read again. */
static uint32_t group_size(const gs_model_t *model)
{
    const size_t floats = sample_floats(model);
    const size_t copies = interleaved_floats(model);
    if (model->cuts || copies + 2 * floats > GROUP_FLOATS_MAX) {
        return 1;
    }
    const size_t weights = (size_t)model->parameters + model->given_count;
    const size_t wanted = gs_lanes_count((weights + GROUP_CACHED_FLOATS) / floats + 1) * GS_LANES;
    const size_t fitting = (GROUP_FLOATS_MAX - copies) / floats;
    const size_t most = wanted < fitting ? wanted : fitting;
    return most < GROUP_MOST ? (uint32_t)most : GROUP_MOST;
}

/* The scratch of sweep_groups. It holds a whole group whatever the batch, because tests take more samples at once. */
static size_t groups_floats(const gs_model_t *model)
{
    const uint32_t size = group_size(model);
    return size > 1 ? size * sample_floats(model) + sweep_floats(model, size) : shared_at(model) + shared_floats(model);
}

/* Add a batch's losses to *loss, and either its gradient to g or, if g is NULL, its metrics to `sums`. */
static void sweep_groups(pass_t pass, const gs_batch_t *batch, float *g, float *loss, float *sums)
{
    const uint32_t size = gs_panel_next(batch->count, 0, group_size(pass.model));
    sweep_t sweep = sweep_at(pass, pass.values, size);
    for (sweep.only_tests = !g; sweep.first < batch->count; sweep.first += size) {
        sweep.spacing.count = gs_panel_next(batch->count, sweep.first, size);
        if (g) {
            sweep_gradient(&sweep, batch, g, loss);
            continue;
        }
        sweep_forward(&sweep, batch);
        for (uint32_t s = 0; s < sweep.spacing.count; s += GS_LANES) {
            const gs_outputs_t out = outputs_at(&sweep, batch, s);
            gs_task_of(pass.model)->evaluate(&out, loss, sums);
        }
    }
}

#endif

#endif
