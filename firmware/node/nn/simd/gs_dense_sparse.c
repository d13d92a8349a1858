#include "gs_dense_sparse.h"

#include "../gs_panel.h"
#include "gs_lanes.h"
#include "gs_masked_product.h"

#if GS_LANES > 1

/* Long rows of W are taken a few at a time. Processors prefetch only so many streams, and rows at a distance of a power of two
   compete for the ways of the caches. */
#define LONG_ROW_FLOATS 1024u
#define LONG_ROWS 8u

bool gs_dense_sparse_suits(const gs_layer_t *layer)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    return layer->kind == GS_KIND_DENSE && inputs % GS_LANES == 0 && inputs >= 6 * GS_LANES;
}

/* The distance between the samples' gradients by the inputs, which is no power of two. */
static size_t dx_pitch(const gs_layer_t *layer)
{
    return (gs_lanes_count(gs_layer_inputs(layer)) | 1) * GS_LANES;
}

size_t gs_dense_sparse_floats(const gs_layer_t *layer, uint32_t samples)
{
    return gs_panel_next(samples, 0, GS_MASKED_TERMS) * dx_pitch(layer) +
           GS_MASKED_TERMS; /* and what masks read behind dz */
}

/* Add to the rows of c, in chunks of columns of about equal width. The masks skip zeros only if `may_skip`. */
static void add_rows(gs_masked_product_t product, uint32_t terms, uint32_t columns, bool may_skip)
{
    uint64_t masks[GS_MASKED_TERMS];
    gs_write_masks(&product.a, product.rows, terms, may_skip, masks);
    product.masks = masks;
    product.start_row = product.c_row;
    for (uint32_t chunks = (columns + GS_MASKED_COLUMNS - 1) / GS_MASKED_COLUMNS; chunks > 0; --chunks) {
        product.columns = columns / GS_LANES / chunks * GS_LANES;
        product.start = product.c;
        gs_masked_product(&product);
        product.b += product.columns;
        product.c += product.columns;
        columns -= product.columns;
    }
}

/* gs_dense_sparse_backward for up to GS_MASKED_TERMS samples. The gradients by the inputs go to dx, unless that is NULL. */
static void dense_piece(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz, const float *x,
                        float *g, float *dx)
{
    const uint32_t inputs = gs_layer_inputs(layer);
    const bool is_x_finite = g && gs_samples_are_moderate(samples, x, inputs);
    for (uint32_t o = 0, outputs; o < layer->outputs; o += outputs) {
        const size_t row = (size_t)o * inputs;
        outputs = gs_panel_next(layer->outputs, o, inputs >= LONG_ROW_FLOATS ? LONG_ROWS : GS_MASKED_TERMS);
        if (g) {
            const gs_masked_product_t product = {.a = {.elements = dz + o, .row = 1, .term = samples.stride},
                                                 .b = x,
                                                 .b_term = samples.stride,
                                                 .c = g + row,
                                                 .c_row = inputs,
                                                 .rows = outputs};
            add_rows(product, samples.count, inputs, is_x_finite);
        }
        if (dx) {
            const gs_masked_product_t product = {.a = {.elements = dz + o, .row = samples.stride, .term = 1},
                                                 .b = w + row,
                                                 .b_term = inputs,
                                                 .c = dx,
                                                 .c_row = dx_pitch(layer),
                                                 .rows = samples.count};
            add_rows(product, outputs, inputs, gs_are_moderate(w + row, (size_t)outputs * inputs));
        }
    }
    for (uint32_t s = 0; g && s < samples.count; ++s, dz += samples.stride) {
        for (size_t o = 0; o < gs_layer_biases(layer); ++o) {
            g[layer->weights + o] = g[layer->weights + o] + dz[o];
        }
    }
}

void gs_dense_sparse_backward(const gs_layer_t *layer, gs_spacing_t samples, const float *w, const float *dz,
                              const float *x, float *g, const gs_below_t *below, float *scratch)
{
    for (uint32_t first = 0; first < samples.count; first += GS_MASKED_TERMS) {
        const gs_spacing_t piece = {gs_panel_next(samples.count, first, GS_MASKED_TERMS), samples.stride};
        const size_t at = first * samples.stride;
        if (below) {
            memset(scratch, 0, piece.count * dx_pitch(layer) * sizeof *scratch);
        }
        dense_piece(layer, piece, w, dz + at, x + at, g, below ? scratch : NULL);
        for (size_t s = 0; below && s < piece.count; ++s) {
            gs_lanes_take_all(below, at + s * samples.stride, scratch + s * dx_pitch(layer), gs_layer_inputs(layer));
        }
    }
}

#endif
