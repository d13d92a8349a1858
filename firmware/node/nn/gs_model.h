/* The model: its layers, read from the words of an experiment image and checked (SPEC.md 3.1, 3.8, 11).
   Everything that later code needs to know of a layer is worked out once, here; nothing else looks at those words. */
#ifndef GS_MODEL_H
#define GS_MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "../base/gs_spec.h"
#include "gs_plan.h"

/* The layers that a node of this build has room for. Every node pays for that room, so only the firmware of a deeper
   model raises it, by a flag or by a generated header. All files of a program must agree on it. */
#if !defined(GS_LAYERS_ROOM) && defined(__has_include)
#if __has_include("gs_layers_room.h")
#include "gs_layers_room.h"
#endif
#endif
#ifndef GS_LAYERS_ROOM
#define GS_LAYERS_ROOM GS_LAYERS_MAX
#endif

/* One axis of a layer. Those without windows have only `in` and `out`. */
typedef struct {
    uint32_t in;  /* positions that are read */
    uint32_t out; /* positions that are written */
    uint32_t kernel;
    uint32_t stride;
    uint32_t before; /* padding ahead of position 0; see also gs_layer_epsilon */
} gs_axis_t;

typedef struct {
    uint8_t kind; /* GS_KIND_... */
    bool relu;
    union {
        uint8_t role;   /* GS_ROLE_... */
        uint8_t frozen; /* for programs that know no other role than GS_ROLE_FROZEN */
    };
    bool in_place : 1; /* writes where it reads (FLATTEN and DROPOUT, if no later layer needs what was there) */
    bool lacks_bias : 1;
    gs_axis_t y;
    gs_axis_t x;
    uint32_t channels; /* of the input */
    uint32_t outputs;  /* channels of the output */
    uint32_t option;   /* groups, source or rate24: no kind has two of them */
    uint32_t weights;  /* numbers in W; b follows with gs_layer_biases */
    uint32_t at;       /* place of W in w, or in `given` if frozen. DROPOUT: the draws of a sample that come before */
    uint32_t value;    /* place of the output among the values of a sample */
} gs_layer_t;

typedef struct gs_model {
    uint32_t layers; /* 1..GS_LAYERS_ROOM */
    gs_layer_t layer[GS_LAYERS_ROOM];
    uint32_t inputs;      /* numbers of a sample, d_0 */
    uint32_t classes;     /* numbers of the last layer's output, whatever the task */
    uint32_t parameters;  /* P: of layers that are not frozen */
    uint32_t given_count; /* numbers in `given` */
    const float *given;   /* in the image; whoever reads the image sets it */
    uint32_t dropped;     /* E: numbers of all DROPOUT layers' outputs together */
    uint32_t lowest;      /* the lowest layer that this node trains: no gradient goes below it */
    uint32_t values;      /* floats for the input of a sample and the outputs of all layers */
    uint32_t input;       /* place of the input among them */
    bool perceptron;      /* dense layers only, all of them trained and with a bias, logits without ReLU */
    bool batchwise;       /* a BATCH_NORM learns, so training takes all samples of a batch through each layer */
    bool foreign;         /* the layers only hold tensors, and the simulator's port computes (SPEC.md 3.12) */
    /* Whoever reads the image sets these for any other task than the first. */
    uint8_t task;          /* GS_TASK_... */
    uint32_t target_bytes; /* of one sample */
    uint32_t constant_count;
    const float *constants; /* in the image: the task's options, then what it took from the data */
    uint32_t cuts;          /* see gs_model_recompute; 0: all values are kept */
    uint32_t followed;      /* the first so many of the P parameters are not trained, and have no place in a gradient */
    const gs_plan_t *plan;  /* of the round in a burst; otherwise NULL */
} gs_model_t;

/* Read a model from the words of an image; `all_given` if the parameters of all layers stand in the image (GS_INIT_GIVEN).
   Returns the place (GS_CFG_...) of the first word that is wrong, GS_CFG_WORDS if none is. Does not set `given`. */
uint32_t gs_model_read(gs_model_t *model, const uint8_t *words, bool all_given);

/* The same for any number of layers; `further` holds the words of those beyond GS_LAYERS_MAX, or is NULL. */
uint32_t gs_model_read_deep(gs_model_t *model, const uint8_t *words, const uint8_t *further, bool all_given);

/* Train in less memory, with the same results. Bit l of `cuts` begins a segment of layers at layer l. Only the segments'
   inputs are kept for the backward pass, which computes the other values of a segment again when it gets there. Returns
   false, and changes nothing, for a cut that SPEC.md 3.9 does not allow. */
bool gs_model_recompute(gs_model_t *model, uint32_t cuts);

static inline bool gs_model_is_cut(const gs_model_t *model, uint32_t l)
{
    return l < GS_LAYERS_MAX && (model->cuts >> l & 1);
}

/* Train from layer `lowest` on, which learns, and only follow the layers below it (SPEC.md 3.10). */
void gs_model_follow(gs_model_t *model, uint32_t lowest);

/* Parameters that this node trains: the last so many of the P. */
static inline uint32_t gs_model_trained(const gs_model_t *model)
{
    return model->parameters - model->followed;
}

/* Whether batches go through gs_perceptron.h, samples one by one through the other layers' modules. A build for one
   experiment knows, and the compiler drops the other way. */
static inline bool gs_model_is_perceptron(const gs_model_t *model)
{
#ifdef GS_ONLY_PERCEPTRON
    (void)model;
    return GS_ONLY_PERCEPTRON;
#else
    return model->perceptron;
#endif
}

/* Numbers of a layer's input and output. */
static inline uint32_t gs_layer_inputs(const gs_layer_t *layer)
{
    return layer->y.in * layer->x.in * layer->channels;
}

static inline uint32_t gs_layer_outputs(const gs_layer_t *layer)
{
    return layer->y.out * layer->x.out * layer->outputs;
}

/* Numbers in b, of a layer that has W. */
static inline uint32_t gs_layer_biases(const gs_layer_t *layer)
{
    return layer->lacks_bias ? 0 : layer->outputs;
}

/* Set the outputs of one position to b, or to +0 without it. */
static inline void gs_layer_start_sums(const gs_layer_t *layer, const float *w, float *z)
{
    if (layer->lacks_bias) {
        memset(z, 0, layer->outputs * sizeof *z);
    } else {
        memcpy(z, w + layer->weights, layer->outputs * sizeof *z);
    }
}

/* Whether the layer reads the output of layer `option`. */
static inline bool gs_layer_has_source(const gs_layer_t *layer)
{
    return layer->kind == GS_KIND_ADD || layer->kind == GS_KIND_BRANCH || layer->kind == GS_KIND_MULTIPLY;
}

/* Whether a later layer has layer l as its source. */
static inline bool gs_model_is_source(const gs_model_t *model, uint32_t l)
{
    for (uint32_t reader = l + 2; reader < model->layers; ++reader) {
        if (gs_layer_has_source(&model->layer[reader]) && model->layer[reader].option == l) {
            return true;
        }
    }
    return false;
}

/* The word rate24 as a fraction. */
static inline float gs_layer_rate(const gs_layer_t *layer)
{
    return (float)layer->option * 0x1p-24f;
}

/* A normalization has no window, and keeps the bits of its epsilon in the place of the padding. */
static inline float gs_layer_epsilon(const gs_layer_t *layer)
{
    const union {
        uint32_t bits;
        float value;
    } epsilon = {layer->y.before};
    return epsilon.bits ? epsilon.value : GS_NORM_EPSILON;
}

/* Parameters of a layer: W and b. */
static inline uint32_t gs_layer_parameters(const gs_layer_t *layer)
{
    return layer->weights ? layer->weights + gs_layer_biases(layer) : 0;
}

/* What a layer's role means (SPEC.md 3.10); other code asks these, and does not compare roles. Whether its parameters are
   read from the image: */
static inline bool gs_layer_is_frozen(const gs_layer_t *layer)
{
    return layer->role == GS_ROLE_FROZEN;
}

/* Whether it has parameters among the P, which are sent, merged and saved. */
static inline bool gs_layer_learns(const gs_layer_t *layer)
{
    return layer->weights && !gs_layer_is_frozen(layer);
}

/* Whether it has parameters that this node computes a gradient for. */
static inline bool gs_layer_trains(const gs_layer_t *layer)
{
    return layer->weights && layer->role == GS_ROLE_SHARED;
}

/* Whether it keeps running statistics among the P. */
static inline bool gs_layer_tracks(const gs_layer_t *layer)
{
    return layer->kind == GS_KIND_BATCH_NORM && gs_layer_learns(layer);
}

/* How many of the P parameters are running means and variances. */
static inline uint32_t gs_statistics_count(const gs_model_t *model)
{
    uint32_t count = 0;
    for (uint32_t l = 0; l < model->layers; ++l) {
        count += gs_layer_tracks(&model->layer[l]) ? 2 * model->layer[l].outputs : 0;
    }
    return count;
}

/* Whether every channel of a CONV has its own window and nothing else. */
static inline bool gs_layer_is_depthwise(const gs_layer_t *layer)
{
    return layer->option == layer->channels && layer->option == layer->outputs;
}

/* Numbers first <= n < end. */
typedef struct {
    uint32_t first;
    uint32_t end;
} gs_range_t;

/* Taps of the window at output position `out` that read something. */
static inline gs_range_t gs_axis_taps(const gs_axis_t *axis, uint32_t out)
{
    const uint32_t start = out * axis->stride;
    const uint32_t end = axis->in + axis->before - start;
    return (gs_range_t){start < axis->before ? axis->before - start : 0, end < axis->kernel ? end : axis->kernel};
}

/* Output positions where the window's tap reads something; may be empty. */
static inline gs_range_t gs_axis_outputs(const gs_axis_t *axis, uint32_t tap)
{
    const uint32_t first = tap < axis->before ? (axis->before - tap + axis->stride - 1) / axis->stride : 0;
    const uint32_t last = axis->in + axis->before; /* tap + position * stride stays below it */
    const uint32_t end = tap < last ? (last - tap - 1) / axis->stride + 1 : 0;
    return (gs_range_t){first, end < axis->out ? end : axis->out};
}

/* Output positions whose window reads input position `in`; may be empty. */
static inline gs_range_t gs_axis_readers(const gs_axis_t *axis, uint32_t in)
{
    const uint32_t at = in + axis->before;
    const uint32_t end = at / axis->stride + 1;
    return (gs_range_t){at < axis->kernel ? 0 : (at - axis->kernel) / axis->stride + 1,
                        end < axis->out ? end : axis->out};
}

#endif
