#include "gs_dense.h"

#include <string.h>

#include "gs_panel.h"
#include "simd/gs_turn.h"

#define COLUMNS 32u /* inputs whose gradients are summed side by side */

#if GS_LANES > 1

#define STRIP 32u /* inputs that are multiplied at a time */

void gs_dense_forward(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    uint32_t columns;
    for (uint32_t o = 0; o < layer->outputs; o += columns) {
        float sums[GS_PANEL_COLUMNS] = {0};
        float panel[STRIP * GS_PANEL_COLUMNS] = {0};
        columns = gs_panel_columns(layer->outputs, o);
        const uint32_t width = gs_panel_width(columns);
        if (!layer->lacks_bias) {
            memcpy(sums, w + layer->weights + o, columns * sizeof *sums);
        }
        for (uint32_t from = 0; from < inputs; from += STRIP) {
            const uint32_t terms = inputs - from < STRIP ? inputs - from : STRIP;
            gs_turn(w + (size_t)o * inputs + from, inputs, columns, terms, panel, width);
            gs_product_add(&(gs_product_t){.c = sums,
                                           .a = x + from,
                                           .b = panel,
                                           .a_k = 1,
                                           .b_k = width,
                                           .rows = 1,
                                           .terms = terms,
                                           .width = width});
        }
        memcpy(z + o, sums, columns * sizeof *z);
    }
}

#else

void gs_dense_forward(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    gs_panel_row_t panel[GS_PANEL_TERMS];
    gs_panel_product_t product = {.c = z, .c_r = 1, .a_r = inputs, .a_k = 1, .rows = layer->outputs, .columns = 1};
    gs_layer_start_sums(layer, w, z);
    gs_panel_add_strips(&product, w, x, 1, 0, inputs, panel);
}

#endif

void gs_dense_backward(const gs_layer_t *layer, const float *w, const float *dz, const float *x, float *g,
                       const gs_below_t *below)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    for (uint32_t o = 0; g && o < layer->outputs; ++o) {
        const float slope = dz[o];
        float *row = g + (size_t)o * inputs;
        for (uint32_t i = 0; i < inputs; ++i) {
            row[i] = row[i] + slope * x[i];
        }
        if (!layer->lacks_bias) {
            g[layer->weights + o] = g[layer->weights + o] + slope;
        }
    }
    for (uint32_t from = 0; below && from < inputs; from += COLUMNS) {
        const uint32_t columns = inputs - from < COLUMNS ? inputs - from : COLUMNS;
        float sum[COLUMNS] = {0};
        for (uint32_t o = 0; o < layer->outputs; ++o) {
            const float *row = w + (size_t)o * inputs + from;
            for (uint32_t i = 0; i < columns; ++i) {
                sum[i] = sum[i] + dz[o] * row[i];
            }
        }
        gs_below_take(below, from, sum, columns);
    }
}
