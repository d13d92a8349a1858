#include "gs_hessian.h"

#include "../nn/gs_loss.h"
#include "../nn/gs_samples.h"

/* One layer's outputs for one sample. A slope is the loss's derivative by an output before its ReLU. */
typedef struct {
    float *value;
    float *tangent;
    float *slope;
    float *slope_tangent;
} hessian_outputs_t;

/* The room holds the features, and then the four arrays of each layer. */
static hessian_outputs_t hessian_outputs(const gs_model_t *model, float *room, uint32_t l)
{
    float *at = room + model->inputs;
    for (uint32_t below = 0; below < l; ++below) {
        at += GS_HESSIAN_ARRAYS * (size_t)model->layer[below].outputs;
    }
    const size_t count = model->layer[l].outputs;
    return (hessian_outputs_t){at, at + count, at + 2 * count, at + 3 * count};
}

/* The inputs of a layer. The features have only values. */
static hessian_outputs_t hessian_inputs(const gs_model_t *model, float *room, uint32_t l)
{
    return l ? hessian_outputs(model, room, l - 1) : (hessian_outputs_t){.value = room};
}

static void hessian_forward(const gs_model_t *model, const float *w, const float *probe, float *room)
{
    for (uint32_t l = 0; l < model->layers; ++l) {
        const gs_layer_t *layer = &model->layer[l];
        const uint32_t width = gs_layer_inputs(layer);
        const hessian_outputs_t in = hessian_inputs(model, room, l);
        const hessian_outputs_t out = hessian_outputs(model, room, l);
        for (uint32_t o = 0; o < layer->outputs; ++o) {
            const size_t row = layer->at + (size_t)o * width;
            float value = w[layer->at + layer->weights + o];
            float tangent = probe[layer->at + layer->weights + o];
            for (uint32_t i = 0; i < width; ++i) {
                value = value + w[row + i] * in.value[i];
                tangent = tangent + probe[row + i] * in.value[i];
            }
            if (in.tangent) {
                tangent = gs_add_products(tangent, w + row, 1, in.tangent, width);
            }
            const bool passes = !layer->relu || value > 0.0f;
            out.value[o] = passes ? value : 0.0f;
            out.tangent[o] = passes ? tangent : 0.0f;
        }
    }
}

/* Set the slopes of the logits, and their tangents. The logits become probabilities. */
static void hessian_of_loss(hessian_outputs_t logits, uint32_t classes, uint32_t label)
{
    gs_losses_t losses = {.label = {label}};
    float *p = logits.value;
    gs_loss(p, 1, classes, 1, &losses);
    for (uint32_t c = 0; c < classes; ++c) {
        p[c] = p[c] / losses.sum[0];
    }
    const float mean = gs_add_products(0.0f, p, 1, logits.tangent, classes);
    for (uint32_t c = 0; c < classes; ++c) {
        logits.slope[c] = c == label ? p[c] - 1.0f : p[c];
        logits.slope_tangent[c] = p[c] * (logits.tangent[c] - mean);
    }
}

static void hessian_backward(const gs_model_t *model, const float *w, const float *probe, float *room)
{
    for (uint32_t l = model->layers - 1; l > 0; --l) {
        const gs_layer_t *layer = &model->layer[l];
        const uint32_t width = gs_layer_inputs(layer);
        const hessian_outputs_t in = hessian_inputs(model, room, l);
        const hessian_outputs_t out = hessian_outputs(model, room, l);
        for (uint32_t i = 0; i < width; ++i) {
            const float *column = w + layer->at + i;
            const float slope = gs_add_products(0.0f, column, width, out.slope, layer->outputs);
            float tangent = gs_add_products(0.0f, probe + layer->at + i, width, out.slope, layer->outputs);
            tangent = gs_add_products(tangent, column, width, out.slope_tangent, layer->outputs);
            const bool passes = !model->layer[l - 1].relu || in.value[i] > 0.0f;
            in.slope[i] = passes ? slope : 0.0f;
            in.slope_tangent[i] = passes ? tangent : 0.0f;
        }
    }
}

void gs_hessian_add(const gs_model_t *model, const float *w, const gs_samples_t *samples, uint32_t row,
                    const float *restrict probe, float *restrict sums, float *room)
{
    gs_samples_read(samples, (size_t)row * model->inputs, model->inputs, room);
    hessian_forward(model, w, probe, room);
    hessian_of_loss(hessian_outputs(model, room, model->layers - 1), model->classes, samples->labels[row]);
    hessian_backward(model, w, probe, room);
    for (uint32_t l = 0; l < model->layers; ++l) {
        const gs_layer_t *layer = &model->layer[l];
        const uint32_t width = gs_layer_inputs(layer);
        const hessian_outputs_t in = hessian_inputs(model, room, l);
        const hessian_outputs_t out = hessian_outputs(model, room, l);
        for (uint32_t o = 0; o < layer->outputs; ++o) {
            const size_t first = layer->at + (size_t)o * width;
            const size_t bias = (size_t)layer->at + layer->weights + o;
            const float tangent = out.slope_tangent[o];
            for (size_t i = 0; i < width; ++i) {
                const float direct = tangent * in.value[i];
                const float product = in.tangent ? direct + out.slope[o] * in.tangent[i] : direct;
                sums[first + i] = sums[first + i] + probe[first + i] * product;
            }
            sums[bias] = sums[bias] + probe[bias] * tangent;
        }
    }
}
