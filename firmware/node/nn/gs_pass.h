/* One sample through all layers and back (SPEC.md 3.4, 3.6). Only gs_nn.c and gs_sweep.h include this. */
#ifndef GS_PASS_H
#define GS_PASS_H

#include <string.h>

#include "esp32s3/gs_conv_blocks.h"
#include "esp32s3/gs_loops.h"
#include "esp32s3/gs_sparse.h"
#include "gs_batch_norm.h"
#include "gs_conv.h"
#include "gs_dense.h"
#include "gs_depthwise.h"
#include "gs_nn.h"
#include "gs_norm.h"
#include "gs_pointwise.h"
#include "gs_pool.h"
#include "gs_product.h"
#include "gs_squash.h"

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

/* The size of that scratch. */
static size_t shared_floats(const gs_model_t *model)
{
    size_t most = model->classes; /* the exponentials of the logits */
#if GS_LANES > 1
    most = most > GS_PANEL_COLUMNS ? most : GS_PANEL_COLUMNS; /* what may be read behind the last value */
#endif
    for (uint32_t l = 0; l < model->layers; ++l) {
        const size_t floats = layer_scratch_floats(&model->layer[l]);
        most = floats > most ? floats : most;
    }
    return most;
}

#if GS_TUNED
/* How much of its scratch layer l uses in a tuned build, when the pass has choices. */
static size_t tuned_scratch_floats(const gs_model_t *model, uint32_t l)
{
    const gs_layer_t *layer = &model->layer[l];
    if (layer->kind == GS_KIND_CONV &&
        (gs_conv_blocks_fit_inputs(layer) || (l <= model->lowest && !is_depthwise(layer)))) {
        return 0;
    }
    const bool is_norm = layer->kind == GS_KIND_NORM || layer->kind == GS_KIND_BATCH_NORM;
    return layer_scratch_floats(layer) - (is_norm ? layer->channels : 0);
}

/* The floats at the end of the shared scratch that such a pass leaves unused. */
static size_t spare_floats(const gs_model_t *model)
{
    size_t most = model->classes;
    for (uint32_t l = 0; l < model->layers; ++l) {
        const size_t floats = tuned_scratch_floats(model, l);
        most = floats > most ? floats : most;
    }
    return shared_floats(model) - most;
}
#else
#define spare_floats(model) ((size_t)0)
#endif

/* The chip's wide loads need 16 bytes of alignment, which an arena does not promise. So the values move up to the next such
   place if the scratch behind them can spare that much, and every build needs the same memory. */
GS_INLINE float *aligned_values(const gs_model_t *model, float *values)
{
    const size_t gap = (0 - (uintptr_t)values) % 16 / sizeof *values;
    (void)model;
    return GS_TUNED && gap > 0 && gap <= spare_floats(model) ? values + gap : values;
}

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

/* A layer's part of the gradient g; NULL if it is not trained. */
static float *gradient_of(const pass_t *pass, const gs_layer_t *layer, float *g)
{
    return gs_layer_trains(layer) ? g + (layer->at - pass->model->followed) : NULL;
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
static void drop_values(const gs_layer_t *layer, drops_t *drops, const float *from, float *to, bool has_masks)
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
#elif GS_LANES > 1
    (void)has_masks;
    const uint32_t count = gs_layer_outputs(layer);
    const uint32_t rate24 = layer->option;
    for (uint32_t e = 0, part; e < count; e += part) {
        uint32_t draws[GS_RNG_MANY];
        const uint32_t skipped = (first + e) % GS_RNG_MANY;
        part = count - e < GS_RNG_MANY - skipped ? count - e : GS_RNG_MANY - skipped;
        gs_rng_many(drops->rng, first + e - skipped, draws);
        for (size_t i = 0; i < part; ++i) {
            const float kept = from[e + i] * scale;
            to[e + i] = gs_rng_chance(draws[skipped + i], rate24) ? 0.0f : kept;
        }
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
#if GS_TUNED
        if (gs_conv_blocks_fit_outputs(layer)) {
            gs_conv_blocks_forward(layer, w, x, z, false);
            return;
        }
#endif
        (is_depthwise(layer) ? gs_depthwise_forward : gs_conv_forward)(layer, w, x, z, pass->scratch);
        break;
    case GS_KIND_NORM:
#if GS_LANES > 1
        gs_norm_activate(layer, w, x, z, norm_scratch(pass, l));
        return;
#elif GS_TUNED
        gs_norm_activate(layer, w, x, z, pass->scratch);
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
#if GS_TUNED
        gs_loop_add(z, x, 1.0f, other, count);
#else
        for (uint32_t i = 0; i < count; ++i) {
            z[i] = x[i] + other[i];
        }
#endif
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
            drop_values(layer, pass->drops, x, z, false);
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
    float *own = gradient_of(pass, layer, g);
    const gs_below_t place = below_of(pass, l, readers);
    const gs_below_t *below = l > pass->model->lowest ? &place : NULL;
#if GS_TUNED
    if (gs_sparse_backward(layer, w, dz, x, own, below, pass->scratch, &pass->choices[l])) {
        return;
    }
    if (layer->kind == GS_KIND_RELU && !place.relu && !place.others) { /* which saves a copy */
        gs_loop_leak(place.values, x, dz, gs_layer_rate(layer), gs_layer_outputs(layer));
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
        if (pass->drops) {
            drop_values(layer, pass->drops, dz, dz,
                        !pass->model->batchwise); /* there, the kept masks are another sample's */
        }
        break;
    case GS_KIND_CHANNEL_DROPOUT:
        if (pass->drops) {
            drop_channels(layer, pass->drops, dz);
        }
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
        (GS_TUNED ? gs_sparse_take : gs_below_take)(below, 0, dz, count);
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
    gs_task_gradient(&(gs_outputs_t){model, batch, s, 1, pass->scratch, 1}, inv, loss);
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

#endif
