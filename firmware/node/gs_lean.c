#include "gs_lean.h"

#include "nn/gs_panel.h"
#include "nn/gs_perceptron.h"
#include "nn/tasks/gs_task.h"

#if GS_LANES == 1

/* A layer on the way back; up to GS_PANEL_WIDTH of its inputs are the columns of products. */
typedef struct {
    const gs_batch_t *batch;
    float lr;
    float *g;   /* [columns][outputs]: the gradient by their weights; zeros between its uses */
    size_t row; /* gs_perceptron_row */
    const gs_layer_t *layer;
    float *w;
    const float *dz; /* [outputs][row] */
    float *x;        /* [inputs][row], which give way to the gradient by them; NULL: the batch is read */
} lean_pass_t;

static void lean_add_gradient(const lean_pass_t *pass, uint32_t from, uint32_t columns, gs_panel_row_t *panel)
{
    const gs_layer_t *layer = pass->layer;
    gs_panel_product_t product = {.c = pass->g,
                                  .b = panel,
                                  .c_r = 1,
                                  .c_i = layer->outputs,
                                  .a_r = pass->row,
                                  .a_k = 1,
                                  .rows = layer->outputs,
                                  .columns = columns};
    gs_perceptron_add_gradient(&product, pass->dz, pass->batch, pass->x, layer->channels, from, panel);
}

/* Turn some inputs into the gradient by what came before their ReLU; their weights have not moved yet. */
static void lean_pass_down(const lean_pass_t *pass, uint32_t from, uint32_t columns, gs_panel_row_t *panel)
{
    const gs_layer_t *layer = pass->layer;
    const bool relu = layer[-1].relu;
    float sums[GS_PANEL_TERMS * GS_PANEL_WIDTH];
    gs_panel_product_t product = {.c = sums, .c_r = columns, .c_i = 1, .a_r = 1, .a_k = pass->row, .columns = columns};
    for (uint32_t first = 0; first < pass->batch->count; first += GS_PANEL_TERMS) {
        product.rows = gs_panel_next(pass->batch->count, first, GS_PANEL_TERMS);
        memset(sums, 0, (size_t)product.rows * columns * sizeof *sums);
        gs_panel_add_strips(&product, pass->dz + first, pass->w + from, layer->channels, 1, layer->outputs, panel);
        for (uint32_t i = 0; i < columns; ++i) {
            float *x = pass->x + (from + i) * pass->row + first;
            for (uint32_t s = 0; s < product.rows; ++s) {
                x[s] = !relu || x[s] > 0.0f ? sums[s * columns + i] : 0.0f;
            }
        }
    }
}

/* Move the weights of some inputs; returns their sum. */
static float move_columns(const lean_pass_t *pass, uint32_t from, uint32_t columns)
{
    const float lr = pass->lr;
    float *g = pass->g;
    float sum = 0.0f;
    for (size_t i = from; i < from + columns; ++i) {
        for (size_t o = 0; o < pass->layer->outputs; ++o, ++g) {
            float *w = pass->w + o * pass->layer->channels + i;
            *w = *w - lr * *g;
            sum = sum + *w;
            *g = 0.0f;
        }
    }
    return sum;
}

/* The same of all parameters of a layer. */
static float move_layer(const lean_pass_t *pass)
{
    const gs_layer_t *layer = pass->layer;
    gs_panel_row_t panel[GS_PANEL_TERMS] = {0}; /* columns that no feature fills are read, too */
    float *bias = pass->w + layer->weights;
    float sum = 0.0f;
    memset(pass->g, 0, (size_t)layer->outputs * GS_PANEL_WIDTH * sizeof(float));
    for (uint32_t from = 0; from < layer->channels; from += GS_PANEL_WIDTH) {
        const uint32_t columns = gs_panel_next(layer->channels, from, GS_PANEL_WIDTH);
        lean_add_gradient(pass, from, columns, panel);
        if (pass->x) {
            lean_pass_down(pass, from, columns, panel);
        }
        sum = sum + move_columns(pass, from, columns);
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
        gs_task_of(model)->gradient(&(gs_outputs_t){model, batch, s, 1, z + s, row}, share, &loss);
    }
    node->train_loss = node->train_loss + loss / (float)batch->count;
    float sum = 0.0f;
    float *g = z + model->classes * row; /* behind the outputs of all layers */
    for (uint32_t l = model->layers; l-- > 0;) {
        const gs_layer_t *layer = &model->layer[l];
        float *x = l ? z - layer->channels * row : NULL;
        sum = sum + move_layer(&(lean_pass_t){batch, lr, g, row, layer, node->w + layer->at, z, x});
        z = x;
    }
    return gs_is_finite(sum);
}

/* Other policies rank in the gradient's place, and robust merges add up there. */
static bool descends(const gs_config_t *config)
{
    const gs_optimizer_t *optimizer = &config->optimizer;
    return gs_model_is_perceptron(&config->model) && optimizer->kind == GS_OPTIMIZER_SGD &&
           optimizer->momentum == 0.0f && optimizer->weight_decay == 0.0f && config->policy == GS_POLICY_DPSGD &&
           config->robust == GS_ROBUST_NONE && !config->bursts.rounds && !config->planned_rounds;
}

const gs_lean_t gs_lean = {descends, descend, gs_merge_whole};

#endif
