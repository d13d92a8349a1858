#include "../gs_perceptron.h"

#include "gs_lanes.h"
#include "gs_turn.h"

#if GS_LANES > 1 /* else gs_perceptron.c, which needs less memory */

/* Samples stand one below the other, each with what a layer puts out side by side, padded to whole vectors. So does the
   batch. Products read all as it stands but W, on the way up, or the samples of the last layer. */

#define TURNED_INPUTS 128u /* inputs whose weights are turned at a time: a panel of them stays in the nearest cache */

/* Logits stand class by class, as gs_loss.h wants them. The gradients by them are turned back by fours. */
static uint32_t logits_rows(uint32_t classes)
{
    return (classes + 3) / 4 * 4;
}

static size_t logits_floats(const gs_model_t *model, uint32_t count)
{
    return logits_rows(model->classes) * gs_perceptron_row(count);
}

/* Scratch: the logits, two panels, the batch, and the output of every layer, which on the way back gives its place to the
   gradient by it. */
size_t gs_perceptron_scratch_floats(const gs_model_t *model, uint32_t count)
{
    size_t each = gs_perceptron_row(model->inputs);
    for (uint32_t l = 0; l < model->layers; ++l) {
        each += gs_perceptron_row(model->layer[l].outputs);
    }
    return logits_floats(model, count) +
           2 * (size_t)GS_PANEL_COLUMNS * gs_perceptron_rows(model, count, TURNED_INPUTS) + count * each;
}

/* Numbers of a batch, [samples][row]. */
typedef struct {
    float *at;
    size_t row;
    uint32_t width; /* the rest of a row is padding */
    uint32_t *rows; /* where each begins, if not every `row`; else NULL */
} values_t;

/* Where a pass works: values[0] are the batch, then come what the layers put out. */
typedef struct {
    uint32_t samples;
    float *panel[2];
    values_t values[GS_LAYERS_ROOM + 1];
} place_t;

/* Whether samples stand as products read them. A single layer turns them. */
static bool reads_in_place(const gs_model_t *model, const gs_samples_t *samples)
{
    return model->layers > 1 && samples->type == GS_FEATURE_F32 && model->inputs % GS_LANES == 0 &&
           (uintptr_t)samples->features % sizeof(float) == 0;
}

static void lay_out(const gs_model_t *model, const gs_batch_t *batch, float *scratch, place_t *place)
{
    const size_t floats = (size_t)GS_PANEL_COLUMNS * gs_perceptron_rows(model, batch->count, TURNED_INPUTS);
    uint32_t width = model->inputs;
    float *at = scratch + logits_floats(model, batch->count);
    place->samples = batch->count;
    place->panel[0] = at;
    place->panel[1] = at + floats;
    at += 2 * floats;
    for (uint32_t l = 0; l <= model->layers; width = model->layer[l++].outputs) {
        const size_t row = gs_perceptron_row(width);
        place->values[l] = (values_t){at, row, width, NULL};
        at += batch->count * row;
    }
    if (reads_in_place(model, batch->samples)) { /* they are only read */
        place->values[0].rows = (uint32_t *)(void *)place->values[0].at;
        place->values[0].at = (float *)(uintptr_t)batch->samples->features;
    }
}

/* Copy the batch, or note where it is. */
static void read_batch(const gs_batch_t *batch, const values_t *x)
{
    for (uint32_t s = 0; s < batch->count; ++s) {
        const size_t at = (size_t)gs_batch_row(batch, s) * x->width;
        if (x->rows) {
            x->rows[s] = (uint32_t)at;
        } else {
            gs_samples_read(batch->samples, at, x->width, x->at + s * x->row);
        }
    }
}

/* Set columns of all samples to the biases, and padding to 0. */
static void begin_outputs(const place_t *place, const float *bias, uint32_t columns, float *z, size_t row)
{
    float start[GS_PANEL_COLUMNS] = {0};
    gs_lanes_copy(start, bias, columns);
    for (uint32_t from = 0; from < columns; from += GS_LANES) {
        const gs_lanes_t lanes = gs_lanes_load(start + from);
        for (uint32_t s = 0; s < place->samples; ++s) {
            memcpy(z + s * row + from, &lanes, sizeof lanes);
        }
    }
}

/* z = W x + b, then ReLU where asked for. */
static void dense(const place_t *place, const float *weights, const float *bias, const values_t *x, const values_t *z,
                  bool relu)
{
    const uint32_t strip = x->width < TURNED_INPUTS ? x->width : TURNED_INPUTS;
    float *panel = place->panel[0];
    for (uint32_t o = 0; o < z->width; o += GS_PANEL_COLUMNS) {
        const uint32_t columns = gs_panel_columns(z->width, o);
        const uint32_t width = gs_panel_width(columns);
        begin_outputs(place, bias + o, columns, z->at + o, z->row);
        if (columns < width) {
            memset(panel, 0, (size_t)strip * width * sizeof *panel);
        }
        for (uint32_t from = 0; from < x->width; from += strip) {
            const uint32_t terms = x->width - from < strip ? x->width - from : strip;
            gs_turn(weights + (size_t)o * x->width + from, x->width, columns, terms, panel, width);
            gs_product_add(&(gs_product_t){.c = z->at + o,
                                           .a = x->at + from,
                                           .b = panel,
                                           .a_k = 1,
                                           .a_r = x->row,
                                           .a_rows = x->rows,
                                           .b_k = width,
                                           .c_r = z->row,
                                           .rows = place->samples,
                                           .terms = terms,
                                           .width = width});
        }
    }
    float *out = z->at;
    const size_t count = relu ? place->samples * z->row : 0;
    for (size_t i = 0; i < count; ++i) {
        out[i] = out[i] > 0.0f ? out[i] : 0.0f;
    }
}

/* The same of the last layer, as losses want it: z[class][row], a sample beside the other. So the samples are turned, and
   classes, which seldom fill vectors, are not padded. */
static void dense_by_class(const place_t *place, const float *weights, const float *bias, const values_t *x,
                           uint32_t classes, float *z, size_t row)
{
    const uint32_t strip = x->width < TURNED_INPUTS ? x->width : TURNED_INPUTS;
    float *panel = place->panel[0];
    for (uint32_t c = 0; c < logits_rows(classes); ++c) {
        for (size_t s = 0; s < row; ++s) {
            z[c * row + s] = c < classes ? bias[c] : 0.0f;
        }
    }
    for (uint32_t s = 0; s < place->samples; s += GS_PANEL_COLUMNS) {
        const uint32_t columns = gs_panel_columns(place->samples, s);
        const uint32_t width = gs_panel_width(columns);
        if (columns < width) {
            memset(panel, 0, (size_t)strip * width * sizeof *panel);
        }
        for (uint32_t from = 0; from < x->width; from += strip) {
            const uint32_t terms = x->width - from < strip ? x->width - from : strip;
            gs_turn(x->at + s * x->row + from, x->row, columns, terms, panel, width);
            gs_product_add(&(gs_product_t){.c = z + s,
                                           .a = weights + from,
                                           .b = panel,
                                           .a_k = 1,
                                           .a_r = x->width,
                                           .b_k = width,
                                           .c_r = row,
                                           .rows = classes,
                                           .terms = terms,
                                           .width = width});
        }
    }
}

/* g[out][in] and, behind it, g[out] of a layer from dz and its inputs (SPEC.md 3.6). */
static void gradient_of_layer(const place_t *place, const values_t *dz, const values_t *x, float *g)
{
    float *g_bias = g + (size_t)x->width * dz->width;
    for (uint32_t from = 0; from < x->width; from += GS_PANEL_COLUMNS) {
        const uint32_t columns = gs_panel_columns(x->width, from);
        const uint32_t width = gs_panel_width(columns);
        const bool whole = columns == width; /* else the last columns would reach into the next row */
        float *sums = whole ? g + from : place->panel[0];
        gs_product_add(&(gs_product_t){.c = sums,
                                       .a = dz->at,
                                       .b = x->at + from,
                                       .a_k = dz->row,
                                       .a_r = 1,
                                       .b_k = x->row,
                                       .b_rows = x->rows,
                                       .c_r = whole ? x->width : width,
                                       .rows = dz->width,
                                       .terms = place->samples,
                                       .width = width,
                                       .fresh = true});
        for (uint32_t o = 0; !whole && o < dz->width; ++o) {
            gs_lanes_copy(g + (size_t)o * x->width + from, sums + (size_t)o * width, columns);
        }
    }
    for (uint32_t o = 0; o < dz->width; o += GS_LANES) {
        gs_lanes_t sum = {0};
        for (uint32_t s = 0; s < place->samples; ++s) {
            sum = sum + gs_lanes_load(dz->at + s * dz->row + o);
        }
        gs_lanes_put(g_bias + o, &sum, dz->width - o);
    }
}

/* Turn the inputs x of a layer into the gradient by what came before their ReLU, from dz. */
static void gradient_of_input(const place_t *place, const float *weights, const values_t *dz, const values_t *x,
                              bool relu)
{
    float *sums = place->panel[1];
    for (uint32_t from = 0; from < x->width; from += GS_PANEL_COLUMNS) {
        const uint32_t columns = gs_panel_columns(x->width, from);
        const uint32_t width = gs_panel_width(columns);
        const bool whole = columns == width; /* else the last vector would reach behind the weights */
        for (uint32_t o = 0; !whole && o < dz->width; ++o) {
            gs_lanes_copy(place->panel[0] + (size_t)o * width, weights + (size_t)o * x->width + from, columns);
        }
        gs_product_add(&(gs_product_t){.c = sums,
                                       .a = dz->at,
                                       .b = whole ? weights + from : place->panel[0],
                                       .a_k = 1,
                                       .a_r = dz->row,
                                       .b_k = whole ? x->width : width,
                                       .c_r = width,
                                       .rows = place->samples,
                                       .terms = dz->width,
                                       .width = width,
                                       .fresh = true});
        for (uint32_t s = 0; s < place->samples; ++s) {
            float *inputs = x->at + s * x->row + from;
            const float *gradients = sums + (size_t)s * width;
            for (uint32_t i = 0; i < width; i += GS_LANES) {
                const gs_lanes_t all = gs_lanes_load(gradients + i);
                const gs_lanes_t passed = relu ? GS_LANES_GATE(gs_lanes_load(inputs + i), all) : all;
                gs_lanes_put(inputs + i, &passed, GS_LANES);
            }
        }
    }
}

float *gs_perceptron_forward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *scratch)
{
    place_t place;
    lay_out(model, batch, scratch, &place);
    read_batch(batch, place.values);
    const values_t *x = place.values;
    const gs_layer_t *layer = model->layer;
    for (; layer < model->layer + model->layers - 1; ++layer, ++x) {
        dense(&place, w + layer->at, w + layer->at + layer->weights, x, x + 1, layer->relu);
    }
    dense_by_class(&place, w + layer->at, w + layer->at + layer->weights, x, model->classes, scratch,
                   gs_perceptron_row(batch->count));
    return scratch;
}

const float *gs_perceptron_hidden(const gs_model_t *model, const gs_batch_t *batch, float *scratch, uint32_t l,
                                  uint32_t s, size_t *stride)
{
    place_t place;
    lay_out(model, batch, scratch, &place);
    *stride = 1;
    return place.values[l + 1].at + s * place.values[l + 1].row;
}

void gs_perceptron_backward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *g, float *scratch)
{
    place_t place;
    lay_out(model, batch, scratch, &place);
    const values_t *dz = &place.values[model->layers];
    gs_turn(scratch, gs_perceptron_row(batch->count), logits_rows(dz->width), batch->count, dz->at, dz->row);
    for (uint32_t l = model->layers; l-- > 0; --dz) {
        const gs_layer_t *layer = &model->layer[l];
        gradient_of_layer(&place, dz, dz - 1, g + layer->at);
        if (l > 0) {
            gradient_of_input(&place, w + layer->at, dz, dz - 1, model->layer[l - 1].relu);
        }
    }
}

#endif
