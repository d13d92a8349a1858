#include "gs_lean.h"

#include "gs_inline.h"
#include "gs_loss.h"
#include "gs_node_internal.h"
#include "gs_perceptron.h"

/* A layer on the way back. The panels have up to GS_PANEL_COLUMNS of its inputs side by side. */
typedef struct {
    const gs_batch_t *batch;
    float lr;
    float *by_sample; /* a panel: the inputs, then the gradient by them */
    float *by_output; /* a panel: the gradient by the weights; zeros between its uses */
    size_t row;       /* gs_perceptron_row */
    const gs_layer_t *layer;
    float *w;
    const float *dz; /* [outputs][row] */
    float *x;        /* [inputs][row], which give way to the gradient by them; NULL: the batch is read */
} pass_t;

GS_INLINE void read_inputs(const pass_t *pass, uint32_t from, const uint32_t columns)
{
    const gs_batch_t batch = *pass->batch;
    const gs_samples_t samples = *batch.samples;
    const size_t inputs = pass->layer->channels;
    float *to = pass->by_sample;
    for (uint32_t s = 0; s < batch.count; ++s, to += columns) {
        if (!pass->x) {
            gs_samples_read(&samples, gs_batch_row(&batch, s) * inputs + from, columns, to);
            continue;
        }
        for (uint32_t i = 0; i < columns; ++i) {
            to[i] = pass->x[(from + i) * pass->row + s];
        }
    }
}

/* Turn some inputs into the gradient by what came before their ReLU; their weights have not moved yet. */
static void pass_down(const pass_t *pass, uint32_t from, uint32_t columns)
{
    const uint32_t samples = pass->batch->count;
    const bool relu = pass->layer[-1].relu;
    memset(pass->by_sample, 0, (size_t)samples * columns * sizeof(float));
    gs_product_add(&(gs_product_t){.c = pass->by_sample,
                                   .a = pass->dz,
                                   .b = pass->w + from,
                                   .a_k = pass->row,
                                   .a_r = 1,
                                   .b_k = pass->layer->channels,
                                   .c_r = columns,
                                   .rows = samples,
                                   .terms = pass->layer->outputs,
                                   .width = columns});
    for (uint32_t i = 0; i < columns; ++i) {
        float *x = pass->x + (from + i) * pass->row;
        for (uint32_t s = 0; s < samples; ++s) {
            x[s] = !relu || x[s] > 0.0f ? pass->by_sample[s * columns + i] : 0.0f;
        }
    }
}

/* Move the weights of some inputs; returns their sum. */
GS_INLINE float move_columns(const pass_t *pass, uint32_t from, const uint32_t columns)
{
    const gs_layer_t *layer = pass->layer;
    read_inputs(pass, from, columns);
    gs_product_add(&(gs_product_t){.c = pass->by_output,
                                   .a = pass->dz,
                                   .b = pass->by_sample,
                                   .a_k = 1,
                                   .a_r = pass->row,
                                   .b_k = columns,
                                   .c_r = columns,
                                   .rows = layer->outputs,
                                   .terms = pass->batch->count,
                                   .width = columns});
    if (pass->x) {
        pass_down(pass, from, columns);
    }
    const float lr = pass->lr;
    float sum = 0.0f;
    for (size_t o = 0; o < layer->outputs; ++o) {
        float *w = pass->w + o * layer->channels + from;
        float *g = pass->by_output + o * columns;
        GS_UNROLL for (uint32_t i = 0; i < columns; ++i)
        {
            w[i] = w[i] - lr * g[i];
            sum = sum + w[i];
            g[i] = 0.0f;
        }
    }
    return sum;
}

/* The same of all parameters of a layer. */
static float move_layer(const pass_t *pass)
{
    const gs_layer_t *layer = pass->layer;
    float *bias = pass->w + layer->weights;
    uint32_t from = 0;
    float sum = 0.0f;
    memset(pass->by_output, 0, (size_t)layer->outputs * GS_PANEL_COLUMNS * sizeof(float));
    for (; from + GS_PANEL_COLUMNS <= layer->channels; from += GS_PANEL_COLUMNS) {
        sum = sum + move_columns(pass, from, GS_PANEL_COLUMNS);
    }
    for (; from < layer->channels; ++from) {
        sum = sum + move_columns(pass, from, 1);
    }
    for (uint32_t o = 0; o < layer->outputs; ++o) {
        float g = 0.0f;
        for (uint32_t s = 0; s < pass->batch->count; ++s) {
            g = g + pass->dz[o * pass->row + s];
        }
        bias[o] = bias[o] - pass->lr * g;
        sum = sum + bias[o];
    }
    return sum;
}

static bool descend(gs_node_t *node, const gs_batch_t *batch)
{
    const gs_model_t *model = &node->config.model;
    const float lr = node->state->rate.lr;
    const size_t row = gs_perceptron_row(batch->count);
    const float share = 1.0f / (float)batch->count;
    float *z = gs_perceptron_forward(model, node->w, batch, node->scratch);
    float loss = 0.0f;
    for (uint32_t s = 0; s < batch->count; ++s) {
        gs_losses_t losses = {.label = {batch->samples->labels[gs_batch_row(batch, s)]}};
        gs_loss_gradient(z + s, row, model->classes, 1, share, &losses);
        loss = loss + losses.loss[0];
    }
    node->train_loss = node->train_loss + loss / (float)batch->count;
    float sum = 0.0f;
    float *panels = z + model->classes * row; /* behind the outputs of all layers */
    for (uint32_t l = model->layers; l-- > 0;) {
        const gs_layer_t *layer = &model->layer[l];
        float *x = l ? z - layer->channels * row : NULL;
        sum = sum + move_layer(&(pass_t){batch, lr, panels, panels + GS_PANEL_COLUMNS * row, row, layer,
                                         node->w + layer->at, z, x});
        z = x;
    }
    return gs_is_finite(sum);
}

/* Other policies rank in the gradient's place, and robust merges add up there. */
static bool descends(const gs_config_t *config)
{
    const gs_optimizer_t *optimizer = &config->optimizer;
    return GS_LANES == 1 && gs_model_is_perceptron(&config->model) && optimizer->kind == GS_OPTIMIZER_SGD &&
           optimizer->momentum == 0.0f && optimizer->weight_decay == 0.0f && config->policy == GS_POLICY_DPSGD &&
           config->robust == GS_ROBUST_NONE;
}

static const gs_lean_t lean = {descends, descend, gs_merge_whole};

size_t gs_lean_arena_bytes(const gs_config_t *config)
{
    return gs_memory_bytes(config, &lean, NULL, NULL);
}

gs_err_t gs_lean_init(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                      const uint8_t *image, size_t image_len, void *arena, size_t arena_len)
{
    return gs_node_start(node, id, key, port, image, image_len, arena, arena_len, &lean);
}
