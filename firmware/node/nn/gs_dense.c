#include "gs_dense.h"

#include <string.h>

#include "gs_panel.h"
#include "simd/gs_lanes.h"
#include "simd/gs_turn.h"

#define COLUMNS 32u /* inputs whose gradients are summed side by side */

#if GS_LANES > 1

#define PANEL_INPUTS 32u /* inputs that are multiplied at a time */

void gs_dense_forward(const gs_layer_t *layer, const float *w, const float *x, float *z)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    float panel[PANEL_INPUTS * GS_PANEL_COLUMNS] = {0};
    for (uint32_t o = 0; o < layer->outputs; o += GS_PANEL_COLUMNS) {
        const uint32_t columns = gs_panel_columns(layer->outputs, o);
        float sums[GS_PANEL_COLUMNS] = {0};
        if (!layer->lacks_bias) {
            gs_lanes_copy(sums, w + layer->weights + o, columns);
        }
        gs_lanes_t pair[2] = {gs_lanes_load(sums), gs_lanes_load(sums + GS_LANES)};
        for (uint32_t from = 0; from < inputs; from += PANEL_INPUTS) {
            const uint32_t terms = inputs - from < PANEL_INPUTS ? inputs - from : PANEL_INPUTS;
            gs_turn(w + (size_t)o * inputs + from, inputs, columns, terms, panel, GS_PANEL_COLUMNS);
            for (size_t k = 0; k < terms; ++k) {
                pair[0] = pair[0] + gs_lanes_load(panel + k * GS_PANEL_COLUMNS) * x[from + k];
                pair[1] = pair[1] + gs_lanes_load(panel + k * GS_PANEL_COLUMNS + GS_LANES) * x[from + k];
            }
        }
        gs_lanes_put(sums, &pair[0], GS_LANES);
        gs_lanes_put(sums + GS_LANES, &pair[1], GS_LANES);
        gs_lanes_copy(z + o, sums, columns);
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
