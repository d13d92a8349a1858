/* CONV in blocks of GS_LOOP_SUMS channels (gs_blocks.h), for tuned builds: layers of one group, and depthwise ones. The
   contract is that of gs_dense.h. Each function that computes requires the predicate above it. */
#ifndef GS_CONV_BLOCKS_H
#define GS_CONV_BLOCKS_H

#include "../gs_below.h"
#include "../gs_model.h"
#include "gs_blocks.h"

#define GS_CONV_CACHED_FLOATS 4096u /* half of the chip's data cache */
#define GS_CONV_PANEL_ROWS 25u      /* a depthwise window of 5 x 5 */

static inline bool gs_conv_blocks_are_depthwise(const gs_layer_t *layer)
{
    return gs_layer_is_depthwise(layer) && layer->y.kernel * layer->x.kernel <= GS_CONV_PANEL_ROWS;
}

/* Whether the outputs of a CONV make blocks. */
static inline bool gs_conv_blocks_fit_outputs(const gs_layer_t *layer)
{
    return gs_conv_blocks_are_depthwise(layer) || (layer->option == 1 && layer->outputs % GS_LOOP_SUMS == 0);
}

/* Includes the layer's ReLU. With `skips`, zeros of x are left out. */
void gs_conv_blocks_forward(const gs_layer_t *layer, const float *w, const float *x, float *z, bool skips);

typedef enum { GS_CONV_SKIPS_NOTHING, GS_CONV_SKIPS_X, GS_CONV_SKIPS_DZ } gs_conv_skips_t;

/* Add to the gradient by W and b. GS_CONV_SKIPS_DZ also requires gs_conv_blocks_fit_inputs. */
void gs_conv_blocks_gradient(const gs_layer_t *layer, const float *dz, const float *x, float *g, gs_conv_skips_t skips);

/* Whether its inputs make blocks. A block reads a little of every filter, in place. If a large W lies in PSRAM and its
   filters are a multiple of 256 bytes apart, these parts push each other out of the cache, and gs_conv.c is faster. */
static inline bool gs_conv_blocks_fit_inputs(const gs_layer_t *layer)
{
    const bool stays_cached = layer->weights <= 8192 || layer->weights / layer->outputs % 64 != 0;
    return gs_conv_blocks_are_depthwise(layer) ||
           (layer->option == 1 && layer->channels % GS_LOOP_SUMS == 0 && stays_cached);
}

/* With `skips`, zeros of dz are left out. */
void gs_conv_blocks_down(const gs_layer_t *layer, const float *w, const float *dz, const gs_below_t *below, bool skips);

#endif
