#include "gs_model.h"

#include <string.h>

#include "../base/gs_lane_count.h"
#include "../base/gs_tuned.h"
#include "../base/gs_words.h"

#define ONE_BITS 0x3F800000u /* the greatest epsilon */
#define WORD_MAX 65535u      /* of sizes of the input, of outputs, kernels and strides */

/* --- the words of one layer ------------------------------------------------------------------------------------- */

#define HAS(option) (1u << GS_LAYER_##option)
#define HAS_WINDOW (HAS(KERNEL_HEIGHT) | HAS(KERNEL_WIDTH) | HAS(STRIDE_HEIGHT) | HAS(STRIDE_WIDTH) | HAS(PADDING))

/* The options of each kind; every other word of such a layer is 0. */
static const uint32_t options[] = {
    [GS_KIND_DENSE] = HAS(RELU) | HAS(OUTPUTS) | HAS(FROZEN),
    [GS_KIND_CONV] = HAS(RELU) | HAS(OUTPUTS) | HAS_WINDOW | HAS(GROUPS) | HAS(FROZEN),
    [GS_KIND_NORM] = HAS(RELU) | HAS(PADDING) | HAS(GROUPS) | HAS(FROZEN),
    [GS_KIND_POOL_MAX] = HAS_WINDOW,
    [GS_KIND_POOL_AVERAGE] = HAS_WINDOW,
    [GS_KIND_ADD] = HAS(RELU) | HAS(SOURCE),
    [GS_KIND_FLATTEN] = 0,
    [GS_KIND_DROPOUT] = HAS(RATE24),
    [GS_KIND_SIGMOID] = 0,
    [GS_KIND_TANH] = 0,
    [GS_KIND_RELU] = HAS(RATE24),
    [GS_KIND_RELU6] = 0,
    [GS_KIND_HARD_SIGMOID] = 0,
    [GS_KIND_HARD_SWISH] = 0,
    [GS_KIND_BRANCH] = HAS(SOURCE),
    [GS_KIND_MULTIPLY] = HAS(SOURCE),
    [GS_KIND_CHANNEL_DROPOUT] = HAS(RATE24),
    [GS_KIND_BATCH_NORM] = HAS(RELU) | HAS(PADDING) | HAS(RATE24) | HAS(FROZEN),
};
#define KINDS (sizeof options / sizeof *options)

/* What an option may be. `source` and `padding` are checked with the shapes. */
static const gs_range_t option_ranges[GS_LAYER_WORDS] = {
    [GS_LAYER_KIND] = {0, KINDS},
    [GS_LAYER_RELU] = {0, 2},
    [GS_LAYER_OUTPUTS] = {1, WORD_MAX + 1},
    [GS_LAYER_KERNEL_HEIGHT] = {1, WORD_MAX + 1},
    [GS_LAYER_KERNEL_WIDTH] = {1, WORD_MAX + 1},
    [GS_LAYER_STRIDE_HEIGHT] = {1, WORD_MAX + 1},
    [GS_LAYER_STRIDE_WIDTH] = {1, WORD_MAX + 1},
    [GS_LAYER_PADDING] = {0, UINT32_MAX},
    [GS_LAYER_GROUPS] = {1, GS_ELEMENTS_MAX + 1},
    [GS_LAYER_SOURCE] = {0, GS_LAYERS_ROOM},
    [GS_LAYER_RATE24] = {0, 1u << 24},
    [GS_LAYER_FROZEN] = {0, 2},
};

/* Check each word of a layer by itself. */
static void check_words(gs_words_t *reader, uint32_t base)
{
    const uint32_t word = gs_words_at(reader, base + GS_LAYER_KIND);
    const uint32_t kind = word & ~GS_WITHOUT_BIAS;
    if (kind >= KINDS || (word != kind && kind != GS_KIND_DENSE && kind != GS_KIND_CONV)) {
        gs_words_refuse(reader, base + GS_LAYER_KIND);
        return;
    }
    for (uint32_t option = GS_LAYER_KIND + 1; option < GS_LAYER_WORDS; ++option) {
        const uint32_t value = gs_words_at(reader, base + option);
        const gs_range_t range = options[kind] >> option & 1 ? option_ranges[option] : (gs_range_t){0, 1};
        if (value < range.first || value >= range.end) {
            gs_words_refuse(reader, base + option);
        }
    }
}

/* Pad `side` (top, bottom, left, right) of the word `padding`. */
static uint32_t pad_of(uint32_t padding, uint32_t side)
{
    return padding >> (GS_PADDING_MODE_BITS + side * GS_PAD_BITS) & ((1u << GS_PAD_BITS) - 1);
}

/* Work out where windows stand along axis `number`, 0 for the height and 1 for the width (SPEC.md 3.1). */
static void set_windows(gs_words_t *reader, gs_axis_t *axis, uint32_t base, uint32_t number)
{
    const uint32_t padding = gs_words_at(reader, base + GS_LAYER_PADDING);
    const uint32_t mode = padding % (1u << GS_PADDING_MODE_BITS);
    const uint32_t after = pad_of(padding, 2 * number + 1);
    axis->kernel = gs_words_at(reader, base + GS_LAYER_KERNEL_HEIGHT + number);
    axis->stride = gs_words_at(reader, base + GS_LAYER_STRIDE_HEIGHT + number);
    axis->before = pad_of(padding, 2 * number);
    if (mode > GS_PADDING_EXPLICIT || (mode == GS_PADDING_EXPLICIT) != (padding != mode) ||
        axis->before >= axis->kernel || after >= axis->kernel) {
        gs_words_refuse(reader, base + GS_LAYER_PADDING);
    } else if (mode == GS_PADDING_SAME) {
        axis->out = (axis->in + axis->stride - 1) / axis->stride;
        const uint32_t covered = (axis->out - 1) * axis->stride + axis->kernel;
        axis->before = covered > axis->in ? (covered - axis->in) / 2 : 0;
    } else if (axis->kernel > axis->before + axis->in + after) {
        gs_words_refuse(reader, base + GS_LAYER_KERNEL_HEIGHT + number);
    } else {
        axis->out = (axis->before + axis->in + after - axis->kernel) / axis->stride + 1;
    }
}

/* Give a layer the shape of its source; returns whether its own input suits that. */
static bool take_shape(gs_layer_t *layer, const gs_layer_t *source)
{
    const bool is_same = layer->y.in == source->y.out && layer->x.in == source->x.out;
    const bool is_gate = layer->kind == GS_KIND_MULTIPLY && layer->y.in == 1 && layer->x.in == 1;
    layer->y.out = source->y.out;
    layer->x.out = source->x.out;
    layer->outputs = source->outputs;
    return layer->kind == GS_KIND_BRANCH || (layer->channels == source->outputs && (is_same || is_gate));
}

/* Numbers of W of a CONV, or any number above GS_PARAMETERS_MAX. */
static uint32_t filter_numbers(const gs_layer_t *layer)
{
    const uint32_t factors[] = {layer->y.kernel, layer->x.kernel, layer->channels / layer->option};
    uint64_t product = layer->outputs;
    for (size_t i = 0; i < sizeof factors / sizeof *factors && product <= GS_PARAMETERS_MAX; ++i) {
        product *= factors[i]; /* below 2^24 * 2^20 */
    }
    return product <= GS_PARAMETERS_MAX ? (uint32_t)product : GS_PARAMETERS_MAX + 1;
}

/* Read layer `l`, whose input has the shape of what `layer` says; its words are in range each by itself. */
static void read_layer(gs_words_t *reader, uint32_t base, gs_model_t *model, uint32_t l)
{
    gs_layer_t *layer = &model->layer[l];
    layer->lacks_bias = (gs_words_at(reader, base + GS_LAYER_KIND) & GS_WITHOUT_BIAS) != 0;
    layer->kind = (uint8_t)gs_words_at(reader, base + GS_LAYER_KIND);
    layer->relu = gs_words_at(reader, base + GS_LAYER_RELU);
    layer->role = gs_words_at(reader, base + GS_LAYER_FROZEN) ? GS_ROLE_FROZEN : GS_ROLE_SHARED;
    layer->y.out = layer->y.in;
    layer->x.out = layer->x.in;
    layer->outputs = layer->channels;
    if (options[layer->kind] & HAS(KERNEL_HEIGHT)) {
        set_windows(reader, &layer->y, base, 0);
        set_windows(reader, &layer->x, base, 1);
    } else {
        layer->y.before = gs_words_at(reader, base + GS_LAYER_PADDING);
        if (layer->y.before > ONE_BITS) {
            gs_words_refuse(reader, base + GS_LAYER_PADDING);
        }
    }
    layer->option = gs_words_at(reader, base + GS_LAYER_RATE24);
    switch (layer->kind) {
    case GS_KIND_DENSE:
    case GS_KIND_FLATTEN:
        layer->y.out = 1;
        layer->x.out = 1;
        layer->outputs = gs_layer_inputs(layer);
        if (layer->kind == GS_KIND_DENSE) {
            const uint64_t weights = (uint64_t)layer->outputs * gs_words_at(reader, base + GS_LAYER_OUTPUTS);
            layer->weights = weights <= GS_PARAMETERS_MAX ? (uint32_t)weights : GS_PARAMETERS_MAX + 1;
            layer->outputs = gs_words_at(reader, base + GS_LAYER_OUTPUTS);
        }
        break;
    case GS_KIND_CONV:
        layer->outputs = gs_words_at(reader, base + GS_LAYER_OUTPUTS);
        layer->option = gs_words_at(reader, base + GS_LAYER_GROUPS);
        if (layer->channels % layer->option || layer->outputs % layer->option) {
            gs_words_refuse(reader, base + GS_LAYER_GROUPS);
        }
        if ((uint64_t)layer->y.out * layer->x.out * layer->outputs > GS_ELEMENTS_MAX) {
            gs_words_refuse(reader, base + GS_LAYER_OUTPUTS);
        }
        layer->weights = filter_numbers(layer);
        break;
    case GS_KIND_NORM:
        layer->option = gs_words_at(reader, base + GS_LAYER_GROUPS);
        if (layer->channels % layer->option) {
            gs_words_refuse(reader, base + GS_LAYER_GROUPS);
        }
        layer->weights = layer->channels;
        break;
    case GS_KIND_BATCH_NORM:
        layer->weights = GS_STATISTIC_WORDS * layer->channels;
        model->batchwise |= gs_layer_tracks(layer);
        break;
    case GS_KIND_ADD:
    case GS_KIND_BRANCH:
    case GS_KIND_MULTIPLY:
        layer->option = gs_words_at(reader, base + GS_LAYER_SOURCE);
        if (layer->option + 2 > l || !take_shape(layer, &model->layer[layer->option])) {
            gs_words_refuse(reader, base + GS_LAYER_SOURCE);
        }
        break;
    case GS_KIND_DROPOUT:
    case GS_KIND_CHANNEL_DROPOUT:
        layer->at = model->dropped;
        model->dropped += layer->kind == GS_KIND_DROPOUT ? gs_layer_outputs(layer) : layer->channels;
        break;
    default:
        if ((uint64_t)layer->y.out * layer->x.out * layer->outputs > GS_ELEMENTS_MAX) { /* a padded pool can grow */
            gs_words_refuse(reader, base + GS_LAYER_KIND);
        }
        break;
    }
}

/* Read a TENSOR as the CONV or BATCH_NORM whose parameters lie in the same way, so that units and messages need no case
   of their own for it. Its neighbours do not constrain its shape. */
static void read_tensor(gs_words_t *reader, uint32_t base, gs_model_t *model, gs_layer_t *layer)
{
    const bool holds_statistics = gs_words_at(reader, base + GS_LAYER_GROUPS) == 1;
    const uint32_t outputs = gs_words_at(reader, base + GS_LAYER_OUTPUTS);
    const uint32_t taps = holds_statistics ? GS_STATISTIC_WORDS : gs_words_at(reader, base + GS_LAYER_KERNEL_HEIGHT);
    const uint32_t inputs = holds_statistics ? 1 : gs_words_at(reader, base + GS_LAYER_KERNEL_WIDTH);
    if (outputs < 1 || outputs > GS_PARAMETERS_MAX || (uint64_t)taps * inputs > GS_PARAMETERS_MAX / outputs) {
        gs_words_refuse(reader, base + GS_LAYER_OUTPUTS);
    }
    *layer = (gs_layer_t){.kind = holds_statistics ? GS_KIND_BATCH_NORM : GS_KIND_CONV,
                          .role = GS_ROLE_SHARED,
                          .lacks_bias = (gs_words_at(reader, base + GS_LAYER_KIND) & GS_WITHOUT_BIAS) != 0,
                          .y = {.in = 1, .out = 1, .kernel = taps},
                          .x = {.in = 1, .out = 1, .kernel = 1},
                          .channels = holds_statistics ? outputs : inputs,
                          .outputs = outputs,
                          .option = holds_statistics ? gs_words_at(reader, base + GS_LAYER_RATE24) : 1,
                          .weights = outputs * taps * inputs};
    model->batchwise |= holds_statistics;
    model->foreign = true;
}

/* --- the whole -------------------------------------------------------------------------------------------------- */

static bool may_work_in_place(const gs_layer_t *layer)
{
    return layer->kind == GS_KIND_FLATTEN || layer->kind == GS_KIND_DROPOUT;
}

/* Give each layer the place of its parameters; `lowest` is among the layers if any of them learns. */
static void place_parameters(gs_model_t *model, bool all_given)
{
    model->lowest = model->layers;
    for (uint32_t l = model->layers; l-- > 0;) {
        model->lowest = gs_layer_trains(&model->layer[l]) ? l : model->lowest;
    }
    for (uint32_t l = 0; l < model->layers; ++l) {
        gs_layer_t *layer = &model->layer[l];
        const uint32_t count = gs_layer_parameters(layer);
        if (count) {
            layer->at = gs_layer_is_frozen(layer) ? model->given_count : model->parameters;
        }
        model->given_count += gs_layer_is_frozen(layer) || all_given ? count : 0;
        model->parameters += gs_layer_learns(layer) ? count : 0;
    }
}

/* Value 0 is the input of a sample, value l + 1 the output of layer l. */
typedef struct {
    uint32_t size;
    uint32_t place;
    uint32_t born; /* the layer that writes it; the input is there before layer 0 runs */
    uint32_t last; /* the last layer that reads it */
    bool placed;
} value_t;

/* What the lowest layer that learns reads, and all that follows, is needed on the way back; the rest until the last layer
   that reads it has run. Values that are computed again last only until the end of their segment. */
static void list_values(gs_model_t *model, value_t values[GS_LAYERS_ROOM + 1])
{
    uint32_t segment_end = UINT32_MAX;
    for (uint32_t v = model->layers + 1; v-- > 0;) {
        const uint32_t size = v ? gs_layer_outputs(&model->layer[v - 1]) : model->inputs;
        const bool is_kept = v == model->lowest || gs_model_is_cut(model, v);
        const uint32_t last = is_kept ? UINT32_MAX : v < model->lowest ? v : segment_end;
        values[v] = (value_t){size, 0, v ? v - 1 : 0, last, false};
        segment_end = is_kept ? v - 1 : segment_end;
    }
    for (uint32_t l = model->layers; l-- > 0;) {
        gs_layer_t *layer = &model->layer[l];
        layer->in_place =
            may_work_in_place(layer) && !gs_model_is_source(model, l) && !(l && gs_model_is_source(model, l - 1));
        if (layer->kind == GS_KIND_MULTIPLY && layer->option < model->lowest && l > model->lowest) {
            values[layer->option + 1].last = UINT32_MAX; /* its backward pass reads the source */
        }
        if (gs_layer_has_source(layer) && values[layer->option + 1].last < l) {
            values[layer->option + 1].last = model->cuts && l >= model->lowest ? UINT32_MAX : l;
        }
        if (layer->in_place) {
            values[l + 1].placed = true; /* where values[l] is, which stands for both */
            values[l + 1].size = 0;
            values[l].last = values[l + 1].last;
        }
    }
}

/* Find the lowest place for a value where no other lies that is alive at the same time. */
static uint32_t lowest_place(const value_t *values, uint32_t count, const value_t *value)
{
    uint32_t place = 0;
    for (uint32_t v = 0; v < count; ++v) {
        const value_t *other = &values[v];
        if (other->placed && other->born <= value->last && value->born <= other->last &&
            other->place < place + value->size && place < other->place + other->size) {
            place = other->place + other->size;
            v = UINT32_MAX; /* look at all of them again */
        }
    }
    return place;
}

/* Give the values of a sample their places, the greatest first. */
static void place_values(gs_model_t *model)
{
    value_t values[GS_LAYERS_ROOM + 1];
    list_values(model, values);
    model->values = 0;
    for (;;) {
        value_t *next = NULL;
        for (uint32_t v = 0; v <= model->layers; ++v) {
            if (!values[v].placed && (!next || values[v].size > next->size)) {
                next = &values[v];
            }
        }
        if (!next) {
            break;
        }
        next->place = lowest_place(values, model->layers + 1, next);
        next->placed = true;
        model->values = model->values < next->place + next->size ? next->place + next->size : model->values;
    }
    for (uint32_t l = 0; l < model->layers; ++l) {
        if (model->layer[l].in_place) {
            values[l + 1].place = values[l].place;
        }
        model->layer[l].value = values[l + 1].place;
    }
    model->input = values[0].place;
}

static bool may_cut(const gs_model_t *model, uint32_t l)
{
    bool may = l > model->lowest && l < model->layers && !may_work_in_place(&model->layer[l - 1]) &&
               !may_work_in_place(&model->layer[l]);
    for (const gs_layer_t *add = model->layer + l; may && add < model->layer + model->layers; ++add) {
        may = !gs_layer_has_source(add) || add->option < model->lowest || add->option + 1 >= l;
    }
    return may;
}

bool gs_model_recompute(gs_model_t *model, uint32_t cuts)
{
    _Static_assert(GS_LAYERS_MAX <= 32, "a word has a bit for each layer");
    for (uint32_t l = 0; l < GS_LAYERS_MAX; ++l) {
        if ((cuts >> l & 1) && (model->perceptron || model->batchwise || !may_cut(model, l))) {
            return false;
        }
    }
    model->cuts = cuts;
    place_values(model);
    return true;
}

static bool is_perceptron(const gs_model_t *model)
{
    for (uint32_t l = 0; l < model->layers; ++l) {
        if (model->layer[l].kind != GS_KIND_DENSE || model->layer[l].lacks_bias || !gs_layer_trains(&model->layer[l])) {
            return false;
        }
    }
    return !model->layer[model->layers - 1].relu;
}

/* Read the input's shape into layer 0. */
static void read_input(gs_words_t *reader, gs_model_t *model)
{
    uint64_t numbers = 1;
    for (uint32_t axis = GS_CFG_INPUT_HEIGHT; axis <= GS_CFG_INPUT_CHANNELS; ++axis) {
        const uint32_t size = gs_words_at(reader, axis);
        if (size < 1 || size > WORD_MAX) {
            gs_words_refuse(reader, axis);
        }
        numbers *= size;
    }
    if (reader->bad_word == GS_CFG_WORDS && numbers > GS_ELEMENTS_MAX) {
        gs_words_refuse(reader, GS_CFG_INPUT_HEIGHT);
    }
    model->inputs = (uint32_t)numbers;
    model->layer[0].y.in = gs_words_at(reader, GS_CFG_INPUT_HEIGHT);
    model->layer[0].x.in = gs_words_at(reader, GS_CFG_INPUT_WIDTH);
    model->layer[0].channels = gs_words_at(reader, GS_CFG_INPUT_CHANNELS);
}

/* Check and read layer l. A wrong word of a further layer has no place among the words, and counts as `layers`. */
static void take_layer(gs_words_t *reader, const uint8_t *further, gs_model_t *model, uint32_t l)
{
    const bool is_further = GS_LAYERS_ROOM > GS_LAYERS_MAX && l >= GS_LAYERS_MAX;
    const uint32_t base = is_further ? 0 : GS_CFG_LAYER0 + l * GS_LAYER_WORDS;
    gs_words_t own = {is_further ? further + 4 * GS_LAYER_WORDS * (l - GS_LAYERS_MAX) : reader->words, GS_CFG_WORDS};
    if (GS_LANES > 1 && (gs_words_at(&own, base + GS_LAYER_KIND) & ~GS_WITHOUT_BIAS) == GS_KIND_TENSOR) {
        read_tensor(&own, base, model, &model->layer[l]);
    } else {
        check_words(&own, base);
        if (own.bad_word == GS_CFG_WORDS) {
            read_layer(&own, base, model, l);
        }
    }
    if (own.bad_word != GS_CFG_WORDS) {
        gs_words_refuse(reader, is_further ? GS_CFG_LAYERS : own.bad_word);
    }
}

uint32_t gs_model_read(gs_model_t *model, const uint8_t *words, bool all_given)
{
    return gs_model_read_deep(model, words, NULL, all_given);
}

GS_COLD uint32_t gs_model_read_deep(gs_model_t *model, const uint8_t *words, const uint8_t *further, bool all_given)
{
    gs_words_t reader = {words, GS_CFG_WORDS};
    uint64_t parameters = 0;
    memset(model, 0, sizeof *model);
    model->layers = gs_words_at(&reader, GS_CFG_LAYERS);
    read_input(&reader, model);
    if (model->layers < 1 || model->layers > GS_LAYERS_ROOM || (model->layers > GS_LAYERS_MAX && !further)) {
        gs_words_refuse(&reader, GS_CFG_LAYERS);
        return reader.bad_word;
    }
    for (uint32_t l = 0; l < model->layers && reader.bad_word == GS_CFG_WORDS; ++l) {
        if (l) {
            const gs_layer_t *below = &model->layer[l - 1];
            model->layer[l].y.in = below->y.out;
            model->layer[l].x.in = below->x.out;
            model->layer[l].channels = below->outputs;
        }
        take_layer(&reader, further, model, l);
        parameters += gs_layer_parameters(&model->layer[l]);
    }
    for (uint32_t at = GS_CFG_LAYER0 + model->layers * GS_LAYER_WORDS; at < GS_CFG_INIT; ++at) {
        if (gs_words_at(&reader, at)) {
            gs_words_refuse(&reader, at);
        }
    }
    if (reader.bad_word != GS_CFG_WORDS) {
        return reader.bad_word;
    }
    place_parameters(model, all_given);
    model->classes = gs_layer_outputs(&model->layer[model->layers - 1]);
    if (parameters > GS_PARAMETERS_MAX || model->parameters == 0) {
        return GS_CFG_LAYERS;
    }
    place_values(model);
    model->target_bytes = 1;
    model->perceptron = is_perceptron(model);
    return model->perceptron == gs_model_is_perceptron(model) ? GS_CFG_WORDS : GS_CFG_LAYERS;
}

void gs_model_follow(gs_model_t *model, uint32_t lowest)
{
    for (gs_layer_t *layer = model->layer; layer < model->layer + lowest; ++layer) {
        layer->role = gs_layer_learns(layer) ? GS_ROLE_FOLLOWED : layer->role;
    }
    model->lowest = lowest;
    model->followed = model->layer[lowest].at;
    model->perceptron = is_perceptron(model);
    place_values(model);
}
