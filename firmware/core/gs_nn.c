#include "gs_nn.h"

#include <string.h>

#include "gs_batch_norm.h"
#include "gs_conv.h"
#include "gs_dense.h"
#include "gs_depthwise.h"
#include "gs_loops.h"
#include "gs_loss.h"
#include "gs_math.h"
#include "gs_norm.h"
#include "gs_pointwise.h"
#include "gs_pool.h"
#include "gs_product.h"
#include "gs_sparse.h"
#include "gs_squash.h"

/* --- memory and initial parameters ------------------------------------------------------------------------------ */

/* Whether gs_depthwise.h is for a CONV. Where there are vectors, gs_conv.h is for all of them. */
static bool is_depthwise(const gs_layer_t *layer)
{
    return GS_LANES == 1 && gs_layer_is_depthwise(layer);
}

static size_t layer_scratch_floats(const gs_layer_t *layer)
{
    switch (layer->kind) {
    case GS_KIND_CONV:
        return is_depthwise(layer) ? gs_depthwise_scratch_floats(layer) : gs_conv_scratch_floats(layer);
    case GS_KIND_NORM:
        return GS_LANES > 1 ? 0 : gs_norm_scratch_floats(layer);
    case GS_KIND_POOL_MAX:
    case GS_KIND_POOL_AVERAGE:
        return gs_pool_scratch_floats(layer);
    case GS_KIND_BATCH_NORM:
        return GS_BATCH_NORM_ROWS * (size_t)layer->channels;
    case GS_KIND_MULTIPLY:
        return gs_layer_inputs(layer);
    default:
        return 0;
    }
}

/* Where there are vectors, each NORM has scratch of its own, and keeps its statistics there for the backward pass. This is
   the scratch of those before layer `end`; it follows the values. */
static size_t statistics_floats(const gs_model_t *model, uint32_t end)
{
    size_t floats = 0;
    for (uint32_t l = 0; GS_LANES > 1 && l < end; ++l) {
        floats += model->layer[l].kind == GS_KIND_NORM ? gs_norm_scratch_floats(&model->layer[l]) : 0;
    }
    return floats;
}

/* Where the scratch begins that all layers share. */
static size_t shared_at(const gs_model_t *model)
{
    return model->values + statistics_floats(model, model->layers);
}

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

size_t gs_nn_scratch_floats(const gs_model_t *model, uint32_t batch)
{
    size_t most = model->classes; /* the exponentials of the logits */
    if (gs_model_is_perceptron(model)) {
        return gs_perceptron_scratch_floats(model, batch);
    }
#if GS_LANES > 1
    most = most > GS_PANEL_COLUMNS ? most : GS_PANEL_COLUMNS; /* what may be read behind the last value */
#endif
    for (uint32_t l = 0; l < model->layers; ++l) {
        const size_t floats = layer_scratch_floats(&model->layer[l]);
        most = floats > most ? floats : most;
    }
    if (!model->batchwise) {
        return shared_at(model) + most;
    }
    const uint64_t floats = normal_at(model, model->layers) + (uint64_t)batch * shared_at(model) + most;
    return floats < SIZE_MAX / 16 ? (size_t)floats : SIZE_MAX / 16; /* more than any arena, without overflow */
}

/* Set W and b of a layer whose first parameter is number `p` of the model. */
static void set_initial(const gs_layer_t *layer, uint32_t init, gs_rng_t *rng, uint32_t p, float *w)
{
    const uint32_t fan_in = layer->weights / layer->outputs;
    const uint32_t fan_out = layer->kind == GS_KIND_CONV
                                 ? layer->y.kernel * layer->x.kernel * (layer->outputs / layer->option)
                                 : layer->outputs;
    const uint32_t fan = init == GS_INIT_GLOROT ? fan_in + fan_out : fan_in;
    const float limit = gs_sqrtf(6.0f / (float)fan);
    for (uint32_t i = 0; i < layer->weights; ++i) {
        if (layer->kind == GS_KIND_BATCH_NORM) {
            w[i] = i % GS_STATISTIC_WORDS == GS_STATISTIC_MEAN ? 0.0f : 1.0f;
        } else {
            w[i] = layer->kind == GS_KIND_NORM ? 1.0f : (gs_rng_unit(gs_rng_at(rng, p + i)) * 2.0f - 1.0f) * limit;
        }
    }
    memset(w + layer->weights, 0, gs_layer_biases(layer) * sizeof *w);
}

void gs_nn_init(const gs_model_t *model, uint32_t init, const uint32_t seed[2], float *w)
{
    gs_rng_t rng;
    uint32_t p = 0;
    gs_rng_init(&rng, seed, GS_STREAM_INIT, 0, 0);
    for (uint32_t l = 0; l < model->layers; ++l) {
        const gs_layer_t *layer = &model->layer[l];
        const uint32_t count = gs_layer_parameters(layer);
        if (gs_layer_learns(layer)) {
            float *own = w + layer->at;
            if (init == GS_INIT_GIVEN) {
                memcpy(own, model->given + p, count * sizeof *own);
            } else {
                set_initial(layer, init, &rng, p, own);
            }
        }
        p += count;
    }
}

/* --- one sample through all layers ------------------------------------------------------------------------------ */

#define MASK_WORDS (GS_TUNED ? 16u : 1u)

/* The draws of one sample (SPEC.md 3.4): those of layer l start at first + layer->at. */
typedef struct {
    gs_rng_t *rng;
    uint32_t first;
    uint32_t masks[MASK_WORDS]; /* a bit per draw: what was dropped, so that the way back need not draw again */
} drops_t;

/* A sample on its way. */
typedef struct {
    const gs_model_t *model;
    const float *w;
    drops_t *drops; /* NULL: not in training */
    float *values;  /* the input, and the output of each layer; on the way back the gradients by them */
    float *scratch;
    gs_sparse_choice_t *choices; /* by layer, for a batch; NULL: no zeros are skipped */
} pass_t;

/* W and b of a layer; NULL if it has none. */
static const float *parameters_of(const pass_t *pass, const gs_layer_t *layer)
{
    return layer->weights ? (gs_layer_is_frozen(layer) ? pass->model->given : pass->w) + layer->at : NULL;
}

/* What layer l reads. */
static float *input_of(const pass_t *pass, uint32_t l)
{
    return pass->values + (l ? pass->model->layer[l - 1].value : pass->model->input);
}

#if GS_LANES > 1
static float *norm_scratch(const pass_t *pass, uint32_t l)
{
    return pass->values + pass->model->values + statistics_floats(pass->model, l);
}
#endif

#if GS_TUNED
/* Bit i tells whether draw first + i drops its number, for up to 32 draws. */
static uint32_t draw_mask(gs_rng_t *rng, uint32_t first, uint32_t count, uint32_t rate24)
{
    uint32_t mask = 0;
    for (uint32_t i = 0; i < count; i += 4 - (first + i) % 4) {
        uint32_t four = 0;
        (void)gs_rng_at(rng, first + i);
        GS_UNROLL for (uint32_t k = 0; k < 4; ++k)
        {
            four |= ((rng->words[k] >> 8) - rate24) >> 31 << k;
        }
        mask |= four >> (first + i) % 4 << i;
    }
    return mask;
}
#endif

/* DROPOUT of outputs, and on the way back of the gradients by them; `to` may be `from`. */
static void drop(const gs_layer_t *layer, drops_t *drops, const float *from, float *to, bool has_masks)
{
    const float keep = 1.0f - gs_layer_rate(layer);
    const float scale = 1.0f / keep;
    const uint32_t first = drops->first + layer->at;
#if GS_TUNED
    const uint32_t count = gs_layer_outputs(layer);
    for (uint32_t e = 0; e < count; e += 32) {
        const uint32_t word = (layer->at + e) / 32;
        const uint32_t part = count - e < 32 ? count - e : 32;
        const bool is_kept = layer->at % 32 == 0 && word < MASK_WORDS; /* then no other layer uses the word */
        const uint32_t mask =
            is_kept && has_masks ? drops->masks[word] : draw_mask(drops->rng, first + e, part, layer->option);
        if (is_kept) {
            drops->masks[word] = mask;
        }
        gs_loop_drop(to + e, from + e, scale, mask, part);
    }
#else
    (void)has_masks;
    for (uint32_t e = 0; e < gs_layer_outputs(layer); ++e) {
        to[e] = gs_rng_chance(gs_rng_at(drops->rng, first + e), layer->option) ? 0.0f : from[e] * scale;
    }
#endif
}

/* CHANNEL_DROPOUT in place, of outputs or of the gradients by them. */
static void drop_channels(const gs_layer_t *layer, const drops_t *drops, float *values)
{
    const float scale = 1.0f / (1.0f - gs_layer_rate(layer));
    for (uint32_t c = 0; c < layer->channels; ++c) {
        const bool is_dropped = gs_rng_chance(gs_rng_at(drops->rng, drops->first + layer->at + c), layer->option);
        for (size_t i = c; i < gs_layer_outputs(layer); i += layer->channels) {
            values[i] = is_dropped ? 0.0f : values[i] * scale;
        }
    }
}

static void forward_layer(const pass_t *pass, uint32_t l)
{
    const gs_layer_t *layer = &pass->model->layer[l];
    const float *w = parameters_of(pass, layer);
    const float *x = input_of(pass, l);
    float *z = pass->values + layer->value;
    const uint32_t count = gs_layer_outputs(layer);
#if GS_TUNED
    if (pass->choices && gs_sparse_forward(layer, w, x, z, &pass->choices[l])) {
        return;
    }
#endif
    switch (layer->kind) {
    case GS_KIND_DENSE:
        gs_dense_forward(layer, w, x, z);
        break;
    case GS_KIND_CONV:
        (is_depthwise(layer) ? gs_depthwise_forward : gs_conv_forward)(layer, w, x, z, pass->scratch);
        break;
    case GS_KIND_NORM:
#if GS_LANES > 1
        gs_norm_activate(layer, w, x, z, norm_scratch(pass, l));
        return;
#else
        gs_norm_forward(layer, w, x, z, pass->scratch);
        break;
#endif
    case GS_KIND_POOL_MAX:
    case GS_KIND_POOL_AVERAGE:
        gs_pool_forward(layer, x, z);
        break;
    case GS_KIND_ADD: {
        const float *other = pass->values + pass->model->layer[layer->option].value;
        for (uint32_t i = 0; i < count; ++i) {
            z[i] = x[i] + other[i];
        }
        break;
    }
    case GS_KIND_SIGMOID:
    case GS_KIND_TANH:
        gs_squash_forward(layer, x, z);
        break;
    case GS_KIND_RELU:
    case GS_KIND_RELU6:
    case GS_KIND_HARD_SIGMOID:
    case GS_KIND_HARD_SWISH:
        gs_piecewise_forward(layer, x, z);
        break;
    case GS_KIND_BRANCH:
        memcpy(z, input_of(pass, layer->option + 1), count * sizeof *z);
        break;
    case GS_KIND_MULTIPLY:
        gs_multiply_forward(layer, x, input_of(pass, layer->option + 1), z);
        break;
    case GS_KIND_CHANNEL_DROPOUT:
        memcpy(z, x, count * sizeof *z);
        if (pass->drops) {
            drop_channels(layer, pass->drops, z);
        }
        break;
    case GS_KIND_BATCH_NORM:
        gs_batch_norm_apply(layer, w, gs_normal_running(layer, w, pass->scratch), x, z);
        return;
    default: /* FLATTEN, DROPOUT */
        if (layer->kind == GS_KIND_DROPOUT && pass->drops) {
            drop(layer, pass->drops, x, z, false);
        } else if (!layer->in_place) {
            memcpy(z, x, count * sizeof *z);
        }
        break;
    }
#if GS_TUNED
    gs_loop_gate(z, z, layer->relu ? count : 0);
#else
    for (uint32_t i = 0; layer->relu && i < count; ++i) {
        z[i] = z[i] > 0.0f ? z[i] : 0.0f;
    }
#endif
}

static void read_sample(const pass_t *pass, const gs_samples_t *samples, uint32_t row)
{
    const uint32_t inputs = pass->model->inputs;
    (GS_TUNED ? gs_loop_read : gs_samples_read)(samples, (size_t)row * inputs, inputs, input_of(pass, 0));
}

/* Convert a sample and compute the output of every layer; returns the logits. */
static float *forward(const pass_t *pass, const gs_samples_t *samples, uint32_t row)
{
    const gs_model_t *model = pass->model;
    read_sample(pass, samples, row);
    for (uint32_t l = 0; l < model->layers; ++l) {
        forward_layer(pass, l);
    }
    return pass->values + model->layer[model->layers - 1].value;
}

/* On the way back, readers[s] is the lowest layer so far whose source is layer s, or 0. The place of that layer's output
   holds what is known of the gradient by the output of s. */
typedef uint8_t readers_t[GS_LAYERS_ROOM];
_Static_assert(GS_LAYERS_ROOM <= 256, "a byte holds the number of a layer");

static const float *known_gradient(const pass_t *pass, const readers_t readers, uint32_t source)
{
    return readers[source] ? input_of(pass, readers[source] + 1u) : NULL;
}

static void note_reader(const gs_model_t *model, readers_t readers, uint32_t l)
{
    if (gs_layer_has_source(&model->layer[l])) {
        readers[model->layer[l].option] = (uint8_t)l;
    }
}

/* Where the gradient by the input of layer l goes. A layer that works in place stands for the one whose output it changes. */
static gs_below_t below_of(const pass_t *pass, uint32_t l, const readers_t readers)
{
    gs_below_t below = {input_of(pass, l), l ? known_gradient(pass, readers, l - 1) : NULL, false};
    while (l && pass->model->layer[l - 1].in_place) {
        --l;
    }
    below.relu = l && pass->model->layer[l - 1].relu;
    return below;
}

/* Take dz of layer l, in the place of its output: add its share to g, and pass it down. */
static void backward_layer(const pass_t *pass, uint32_t l, float *g, const readers_t readers)
{
    const gs_layer_t *layer = &pass->model->layer[l];
    const float *w = parameters_of(pass, layer);
    const float *x = input_of(pass, l);
    float *dz = pass->values + layer->value;
    float *own = gs_layer_trains(layer) ? g + (layer->at - pass->model->followed) : NULL;
    const gs_below_t place = below_of(pass, l, readers);
    const gs_below_t *below = l > pass->model->lowest ? &place : NULL;
#if GS_TUNED
    if (gs_sparse_backward(layer, w, dz, x, own, below, &pass->choices[l])) {
        return;
    }
#endif
    switch (layer->kind) {
    case GS_KIND_DENSE:
        gs_dense_backward(layer, w, dz, x, own, below);
        return;
    case GS_KIND_CONV:
        (is_depthwise(layer) ? gs_depthwise_backward : gs_conv_backward)(layer, w, dz, x, own, below, pass->scratch);
        return;
    case GS_KIND_NORM:
#if GS_LANES > 1
        gs_norm_pass_down(layer, w, dz, x, own, below, norm_scratch(pass, l));
#else
        gs_norm_backward(layer, w, dz, x, own, below, pass->scratch);
#endif
        return;
    case GS_KIND_POOL_MAX:
    case GS_KIND_POOL_AVERAGE:
        gs_pool_backward(layer, dz, x, below, pass->scratch);
        return;
    case GS_KIND_DROPOUT:
        drop(layer, pass->drops, dz, dz, !pass->model->batchwise); /* there, the kept masks are another sample's */
        break;
    case GS_KIND_CHANNEL_DROPOUT:
        drop_channels(layer, pass->drops, dz);
        break;
    case GS_KIND_RELU:
    case GS_KIND_RELU6:
    case GS_KIND_HARD_SIGMOID:
    case GS_KIND_HARD_SWISH:
        gs_piecewise_backward(layer, x, dz);
        break;
    case GS_KIND_BATCH_NORM:
        gs_batch_norm_scale(layer, gs_normal_running(layer, w, pass->scratch), dz);
        break;
    case GS_KIND_SIGMOID:
    case GS_KIND_TANH:
        gs_squash_backward(layer, x, dz);
        break;
    default:
        break;
    }
    const uint32_t count = gs_layer_outputs(layer);
    if (layer->kind == GS_KIND_MULTIPLY) {
        gs_multiply_backward(layer, input_of(pass, layer->option + 1), dz, below, pass->scratch);
    } else if (layer->kind == GS_KIND_BRANCH) {
        for (uint32_t i = 0; i < gs_layer_inputs(layer); ++i) {
            gs_below_take(below, i, &(const float){0.0f}, 1);
        }
    } else if (!layer->in_place) {
        gs_below_take(below, 0, dz, count);
    }
    if (gs_layer_has_source(layer) && layer->option >= pass->model->lowest) {
        const float *higher = known_gradient(pass, readers, layer->option);
        for (uint32_t i = 0; higher && i < count; ++i) {
            dz[i] = higher[i] + dz[i];
        }
    }
}

/* Compute again what the layers of a segment read. The output of its last layer already holds a gradient. */
static void recompute(const pass_t *pass, uint32_t last)
{
    uint32_t l = last;
    while (l > pass->model->lowest && !gs_model_is_cut(pass->model, l)) {
        --l;
    }
    for (; l < last; ++l) {
        forward_layer(pass, l);
    }
}

/* Add the loss of sample s of a batch to *loss, and replace its outputs by the gradient by them. */
static void begin_backward(const pass_t *pass, const gs_batch_t *batch, uint32_t s, float inv, float *loss,
                           const readers_t readers)
{
    const gs_model_t *model = pass->model;
    const gs_below_t last = below_of(pass, model->layers, readers);
    memcpy(pass->scratch, last.values, model->classes * sizeof *last.values);
    gs_task_of(model)->gradient(&(gs_outputs_t){model, batch, s, 1, pass->scratch, 1}, inv, loss);
    gs_below_take(&last, 0, pass->scratch, model->classes);
}

/* Add the share of sample s of a batch to the gradient, and its loss to *loss. */
static void sample_gradient(const pass_t *pass, const gs_batch_t *batch, uint32_t s, float inv, float *g, float *loss)
{
    const gs_model_t *model = pass->model;
    readers_t readers = {0};
    forward(pass, batch->samples, gs_batch_row(batch, s));
    begin_backward(pass, batch, s, inv, loss, readers);
    for (uint32_t l = model->layers; l-- > model->lowest;) {
        if (gs_model_is_cut(model, l + 1)) {
            recompute(pass, l);
        }
        backward_layer(pass, l, g, readers);
        note_reader(model, readers, l);
    }
}

/* --- all samples through one layer after the other (SPEC.md 3.11) ----------------------------------------------- */

typedef struct {
    pass_t pass;
    gs_spacing_t spacing;
    float *memory; /* see normal_at */
    float *values; /* of the first sample */
    uint32_t first_draw;
} sweep_t;

static const pass_t *turn_to(sweep_t *sweep, uint32_t s)
{
    sweep->pass.values = sweep->values + s * sweep->spacing.stride;
    sweep->pass.drops->first = sweep->first_draw + s * sweep->pass.model->dropped;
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

/* Not inlined, so that other models do not pay for its stack. */
__attribute__((noinline)) static float batchwise_gradient(pass_t pass, const gs_batch_t *batch, float *g, float *memory)
{
    const gs_model_t *model = pass.model;
    sweep_t sweep = {
        pass, {batch->count, shared_at(model)}, memory, memory + normal_at(model, model->layers), pass.drops->first};
    readers_t readers = {0};
    float loss = 0.0f;
    sweep.pass.scratch = sweep.values + batch->count * sweep.spacing.stride;
    for (uint32_t s = 0; s < batch->count; ++s) {
        read_sample(turn_to(&sweep, s), batch->samples, gs_batch_row(batch, s));
    }
    for (uint32_t l = 0; l < model->layers; ++l) {
        if (gs_layer_tracks(&model->layer[l])) {
            normalize_batch(&sweep, l);
            continue;
        }
        for (uint32_t s = 0; s < batch->count; ++s) {
            forward_layer(turn_to(&sweep, s), l);
        }
    }
    for (uint32_t s = 0; s < batch->count; ++s) {
        begin_backward(turn_to(&sweep, s), batch, s, 1.0f / (float)batch->count, &loss, readers);
    }
    for (uint32_t l = model->layers; l-- > model->lowest;) {
        if (gs_layer_tracks(&model->layer[l])) {
            normalize_batch_backward(&sweep, l, g, readers);
            continue;
        }
        for (uint32_t s = 0; s < batch->count; ++s) {
            backward_layer(turn_to(&sweep, s), l, g, readers);
        }
        note_reader(model, readers, l);
    }
    return loss / (float)batch->count;
}

void gs_nn_save_statistics(const gs_model_t *model, const float *w, float *scratch)
{
    for (const gs_layer_t *layer = model->layer; model->batchwise && layer < model->layer + model->layers; ++layer) {
        for (uint32_t at = 0; gs_layer_tracks(layer) && at < layer->weights; at += GS_STATISTIC_WORDS) {
            *scratch++ = w[layer->at + at + GS_STATISTIC_MEAN];
            *scratch++ = w[layer->at + at + GS_STATISTIC_VARIANCE];
        }
    }
}

void gs_nn_load_statistics(const gs_model_t *model, float *w, const float *scratch)
{
    for (const gs_layer_t *layer = model->layer; model->batchwise && layer < model->layer + model->layers; ++layer) {
        for (uint32_t at = 0; gs_layer_tracks(layer) && at < layer->weights; at += GS_STATISTIC_WORDS) {
            w[layer->at + at + GS_STATISTIC_MEAN] = *scratch++;
            w[layer->at + at + GS_STATISTIC_VARIANCE] = *scratch++;
        }
    }
}

/* --- batches ---------------------------------------------------------------------------------------------------- */

#define CHOICES (GS_TUNED ? GS_LAYERS_ROOM : 1)

/* The next samples of a perceptron's batch, whose losses are computed side by side. */
static gs_outputs_t some_of(const gs_model_t *model, const gs_batch_t *batch, uint32_t first, float *z)
{
    const uint32_t count = batch->count - first < GS_LANES ? batch->count - first : GS_LANES;
    return (gs_outputs_t){model, batch, first, count, z + first, gs_perceptron_row(batch->count)};
}

float gs_nn_gradient(const gs_model_t *model, const float *w, const gs_batch_t *batch, gs_rng_t *dropout,
                     uint32_t first_draw, float *g, float *scratch)
{
    const float inv = 1.0f / (float)batch->count;
    float loss = 0.0f;
#if GS_TUNED
    if (gs_model_is_perceptron(model) && gs_sparse_gradient(model, w, batch, &loss, g, scratch)) {
        return loss / (float)batch->count;
    }
#endif
    if (gs_model_is_perceptron(model)) {
        float *z = gs_perceptron_forward(model, w, batch, scratch);
        for (uint32_t first = 0; first < batch->count; first += GS_LANES) {
            const gs_outputs_t out = some_of(model, batch, first, z);
            gs_task_of(model)->gradient(&out, inv, &loss);
        }
        gs_perceptron_backward(model, w, batch, g, scratch);
        return loss / (float)batch->count;
    }
#if GS_TUNED
    gs_loop_clear(g, gs_model_trained(model));
#else
    memset(g, 0, gs_model_trained(model) * sizeof *g);
#endif
    gs_sparse_choice_t choices[CHOICES] = {{0}};
    drops_t drops = {dropout, first_draw, {0}};
    if (model->batchwise) {
        return batchwise_gradient((pass_t){model, w, &drops, NULL, NULL, choices}, batch, g, scratch);
    }
    const pass_t pass = {model, w, &drops, scratch, scratch + shared_at(model), choices};
    for (uint32_t s = 0; s < batch->count; ++s, drops.first += model->dropped) {
        sample_gradient(&pass, batch, s, inv, g, &loss);
    }
    return loss / (float)batch->count;
}

void gs_nn_measure(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, float sums[GS_SUMS],
                   float *scratch)
{
    const bool perceptron = gs_model_is_perceptron(model);
#if GS_TUNED
    if (perceptron && gs_sparse_evaluate(model, w, batch, loss, sums, scratch)) {
        return;
    }
#endif
    gs_sparse_choice_t choices[CHOICES] = {{0}};
    const pass_t pass = {model, w, NULL, scratch, scratch + shared_at(model), choices};
    const gs_task_t *task = gs_task_of(model);
    float *const logits = perceptron ? gs_perceptron_forward(model, w, batch, scratch) : NULL;
    for (uint32_t s = 0; s < batch->count; s += perceptron ? GS_LANES : 1) {
        if (perceptron) {
            const gs_outputs_t out = some_of(model, batch, s, logits);
            task->evaluate(&out, loss, sums);
        } else {
            float *z = forward(&pass, batch->samples, gs_batch_row(batch, s));
            task->evaluate(&(gs_outputs_t){model, batch, s, 1, z, 1}, loss, sums);
        }
    }
}

void gs_nn_evaluate(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *loss, uint32_t *correct,
                    float *scratch)
{
    float sums[GS_SUMS] = {0};
    gs_nn_measure(model, w, batch, loss, sums, scratch);
    *correct += gs_nn_correct(model, sums);
}

uint32_t gs_nn_guess(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *probability,
                     float *scratch)
{
    const gs_batch_t batch = {samples, NULL, 0, 1, NULL};
    const pass_t pass = {model, w, NULL, scratch, scratch + shared_at(model), NULL};
    const bool perceptron = gs_model_is_perceptron(model);
    float *logits = perceptron ? gs_perceptron_forward(model, w, &batch, scratch) : forward(&pass, samples, 0);
    gs_losses_t losses = {.label = {0}};
    gs_loss(logits, perceptron ? gs_perceptron_row(1) : 1, model->classes, 1, &losses);
    *probability = 1.0f / losses.sum[0]; /* the greatest exponential is 1 */
    return losses.best[0];
}

const float *gs_nn_logits(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *scratch)
{
    if (!gs_model_is_perceptron(model)) {
        return forward(&(pass_t){model, w, NULL, scratch, scratch + shared_at(model), NULL}, samples, 0);
    }
    float *logits = gs_perceptron_forward(model, w, &(gs_batch_t){samples, NULL, 0, 1, NULL}, scratch);
    for (uint32_t i = 1; i < model->classes; ++i) {
        logits[i] = logits[i * gs_perceptron_row(1)];
    }
    return logits;
}

void gs_nn_widen(const gs_model_t *model, const float *w, const gs_samples_t *samples, float *ranges, float *scratch)
{
    const pass_t pass = {model, w, NULL, scratch, scratch + shared_at(model), NULL};
    gs_samples_read(samples, 0, model->inputs, input_of(&pass, 0));
    for (uint32_t l = 0; l < model->layers; ++l, ranges += 2) {
        const float *z = scratch + model->layer[l].value;
        forward_layer(&pass, l);
        for (uint32_t i = 0; i < gs_layer_outputs(&model->layer[l]); ++i) {
            ranges[0] = z[i] < ranges[0] ? z[i] : ranges[0];
            ranges[1] = z[i] > ranges[1] ? z[i] : ranges[1];
        }
    }
}
