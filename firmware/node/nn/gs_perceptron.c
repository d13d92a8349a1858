#include "gs_perceptron.h"

#include "../base/gs_bytes.h"
#include "esp32s3/gs_terms.h"
#include "gs_panel.h"

#if GS_LANES == 1 /* else gs_perceptron_lanes.c */

/* Scratch: the output of every layer, [outputs][samples], which on the way back give their places to the gradients by them;
   then such gradients of a few samples, while they are summed. */
static size_t values_floats(const gs_model_t *model, uint32_t count)
{
    size_t sum = 0;
    for (uint32_t l = 0; l < model->layers; ++l) {
        sum += gs_perceptron_row(count) * model->layer[l].outputs;
    }
    return sum;
}

size_t gs_perceptron_scratch_floats(const gs_model_t *model, uint32_t count)
{
    return values_floats(model, count) + (size_t)GS_PANEL_WIDTH * gs_perceptron_rows(model, 0, 0);
}

/* Convert `count` features, from number `at` of all features on, to a column of the panel. */
static void read_column(const gs_samples_t *samples, size_t at, uint32_t count, gs_panel_row_t *panel, uint32_t column)
{
    const gs_samples_t from = *samples; /* which no store to the panel can change */
    if (from.type == GS_FEATURE_F32) {
        for (uint32_t k = 0; k < count; ++k) {
            panel[k].column[column] = gs_float_of(gs_load_u32(from.features + (at + k) * sizeof(float)));
        }
        return;
    }
    for (uint32_t k = 0; k < count; ++k) {
        gs_samples_read(&from, at + k, 1, &panel[k].column[column]);
    }
}

/* Give the columns that no feature fills a value. */
static void pad(gs_panel_row_t *panel, uint32_t terms, uint32_t columns)
{
    for (uint32_t k = 0; columns < GS_PANEL_WIDTH && k < terms && k < GS_PANEL_TERMS; ++k) {
        panel[k].column[1] = panel[k].column[2] = panel[k].column[3] = 0.0f;
    }
}

#if GS_TUNED

#define UNBLOCKED_MOST 10u /* sixteenths of the gradients; above that, panels are faster */
#define LISTED 64u         /* samples whose gradients by an output are listed at a time */

/* The features, if they are floats that can be read in place; else NULL. */
static const float *floats_of(const gs_samples_t *samples)
{
    const bool is_aligned = (uintptr_t)samples->features % sizeof(float) == 0;
    return samples->type == GS_FEATURE_F32 && is_aligned ? (const float *)(const void *)samples->features : NULL;
}

/* read_column for a whole column, without a branch per feature. */
static void read_whole_column(const gs_samples_t *samples, size_t at, gs_panel_row_t *panel, uint32_t column)
{
    float converted[GS_PANEL_TERMS];
    const float *from = floats_of(samples);
    if (!from) {
        gs_loop_read(samples, at, GS_PANEL_TERMS, converted);
    }
    from = from ? from + at : converted;
    _Pragma("GCC unroll 32") for (uint32_t k = 0; k < GS_PANEL_TERMS; k += 2)
    {
        const float pair[2] = {from[k], from[k + 1]}; /* so that no store waits for its load */
        panel[k].column[column] = pair[0];
        panel[k + 1].column[column] = pair[1];
    }
}

/* Add the gradient by the first layer's W from features in place, without the samples in which ReLU has blocked an output
   (gs_terms.h). Returns false, with g unchanged, if the batch does not suit. */
static bool add_unblocked(const gs_layer_t *layer, const float *dz, const gs_batch_t *batch, float *g)
{
    const uint32_t fan_in = gs_layer_inputs(layer);
    const float *features = floats_of(batch->samples);
    if (!features || gs_terms_density(dz, layer->outputs * batch->count) > UNBLOCKED_MOST) {
        return false;
    }
    for (uint32_t s = 0; s < batch->count; ++s) {
        if (!gs_loop_are_finite(features + (size_t)gs_batch_row(batch, s) * fan_in, fan_in)) {
            return false;
        }
    }
    for (uint32_t o = 0; o < layer->outputs; ++o, dz += batch->count, g += fan_in) {
        for (uint32_t first = 0; first < batch->count; first += LISTED) {
            gs_term_t room[LISTED];
            const gs_term_t *end = gs_loop_list(room, dz + first, gs_panel_next(batch->count, first, LISTED), first, 1);
            for (gs_term_t *term = room; term < end; ++term) {
                term->at_bytes = gs_batch_row(batch, term->at_bytes) * fan_in * GS_FLOAT_BYTES;
            }
            gs_terms_add_rows(g, fan_in, features, fan_in * GS_FLOAT_BYTES, (gs_terms_t){room, (uint32_t)(end - room)});
        }
    }
    return true;
}

#endif

/* z = W x + b, then ReLU where the layer has one; samples are the columns. Where x is NULL, the batch is read: converted on
   the way, so that it is never held as floats. */
static void dense(const gs_layer_t *layer, const float *w, const gs_batch_t *batch, const float *x, float *z)
{
    const uint32_t fan_in = gs_layer_inputs(layer);
    const uint32_t samples = batch->count;
    gs_panel_row_t panel[GS_PANEL_TERMS];
    gs_panel_product_t product = {
        .b = panel, .c_r = samples, .c_i = 1, .a_r = fan_in, .a_k = 1, .rows = layer->outputs};
    float *end = z;
    for (uint32_t o = 0; o < layer->outputs; ++o) {
        const float bias = w[layer->weights + o];
        for (const float *next = end + samples; end < next; ++end) {
            *end = bias;
        }
    }
    for (uint32_t first = 0; first < samples; first += GS_PANEL_WIDTH) {
        product.c = z + first;
        product.columns = gs_panel_next(samples, first, GS_PANEL_WIDTH);
        if (x) {
            gs_panel_add_strips(&product, w, x + first, samples, 1, fan_in, panel);
            continue;
        }
        pad(panel, fan_in, product.columns);
        for (uint32_t from = 0; from < fan_in; from += GS_PANEL_TERMS) {
            product.a = w + from;
            product.terms = gs_panel_next(fan_in, from, GS_PANEL_TERMS);
            for (uint32_t s = 0; s < product.columns; ++s) {
                const size_t row = gs_batch_row(batch, first + s);
#if GS_TUNED
                if (product.terms == GS_PANEL_TERMS) {
                    read_whole_column(batch->samples, row * fan_in + from, panel, s);
                    continue;
                }
#endif
                read_column(batch->samples, row * fan_in + from, product.terms, panel, s);
            }
            gs_panel_add(&product);
        }
    }
    for (; layer->relu && z < end; ++z) {
        *z = *z > 0.0f ? *z : 0.0f;
    }
}

/* g[out][in] and, behind it, g[out] of a layer from dz and its inputs, x or the batch (SPEC.md 3.6); inputs are the columns. */
static void gradient_of_layer(const gs_layer_t *layer, const float *dz, const gs_batch_t *batch, const float *x,
                              float *g, gs_panel_row_t *panel)
{
    const uint32_t fan_in = gs_layer_inputs(layer);
    const uint32_t samples = batch->count;
    gs_panel_product_t product = {
        .b = panel, .c_r = fan_in, .c_i = 1, .a_r = samples, .a_k = 1, .rows = layer->outputs};
    memset(g, 0, layer->weights * sizeof *g);
    uint32_t from = 0;
#if GS_TUNED
    from = !x && add_unblocked(layer, dz, batch, g) ? fan_in : 0;
#endif
    for (; from < fan_in; from += GS_PANEL_WIDTH) {
        product.c = g + from;
        product.columns = gs_panel_next(fan_in, from, GS_PANEL_WIDTH);
        if (!x) {
            pad(panel, samples, product.columns);
        }
        gs_perceptron_add_gradient(&product, dz, batch, x, fan_in, from, panel);
    }
    for (uint32_t o = 0; o < layer->outputs; ++o) {
        float sum = 0.0f;
        for (const float *next = dz + samples; dz < next; ++dz) {
            sum = sum + *dz;
        }
        g[layer->weights + o] = sum;
    }
}

/* Turn the inputs x of a layer into the gradient by what came before their ReLU, from dz; samples are the columns. */
static void gradient_of_input(const gs_layer_t *layer, const float *w, const float *dz, uint32_t samples, float *x,
                              bool relu, float *sums, gs_panel_row_t *panel)
{
    const uint32_t fan_in = layer->channels;
    gs_panel_product_t product = {.c = sums, .c_r = 1, .c_i = fan_in, .a_r = 1, .a_k = fan_in, .rows = fan_in};
    for (uint32_t first = 0; first < samples; first += GS_PANEL_WIDTH) {
        product.columns = gs_panel_next(samples, first, GS_PANEL_WIDTH);
        memset(sums, 0, (size_t)product.columns * fan_in * sizeof *sums);
        gs_panel_add_strips(&product, w, dz + first, samples, 1, layer->outputs, panel);
        for (size_t s = 0; s < product.columns; ++s) {
            for (size_t i = 0; i < fan_in; ++i) {
                float *input = x + i * samples + first + s;
                *input = !relu || *input > 0.0f ? sums[s * fan_in + i] : 0.0f;
            }
        }
    }
}

float *gs_perceptron_forward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *scratch)
{
    float *x = NULL;
    for (uint32_t l = 0; l < model->layers; ++l) {
        const gs_layer_t *layer = &model->layer[l];
        dense(layer, w + layer->at, batch, x, scratch);
        x = scratch;
        scratch += (size_t)batch->count * layer->outputs;
    }
    return x;
}

const float *gs_perceptron_hidden(const gs_model_t *model, const gs_batch_t *batch, float *scratch, uint32_t l,
                                  uint32_t s, size_t *stride)
{
    for (uint32_t below = 0; below < l; ++below) {
        scratch += (size_t)batch->count * model->layer[below].outputs;
    }
    *stride = batch->count;
    return scratch + s;
}

void gs_perceptron_backward(const gs_model_t *model, const float *w, const gs_batch_t *batch, float *g, float *scratch)
{
    gs_panel_row_t panel[GS_PANEL_TERMS];
    float *sums = scratch + values_floats(model, batch->count);
    float *dz = sums - (size_t)batch->count * model->classes;
    for (uint32_t l = model->layers; l-- > 0;) {
        const gs_layer_t *layer = &model->layer[l];
        float *x = l ? dz - (size_t)batch->count * layer->channels : NULL;
        gradient_of_layer(layer, dz, batch, x, g + layer->at, panel);
        if (x) {
            gradient_of_input(layer, w + layer->at, dz, batch->count, x, model->layer[l - 1].relu, sums, panel);
        }
        dz = x;
    }
}

#endif
