/* Reading all waiting messages side by side, a tile of coordinates at a time, on processors with vectors. */
#ifndef GS_TILE_H
#define GS_TILE_H

#include "gs_fifo.h"

#if GS_LANES > 1

#define GS_TILE 256u /* coordinates */

typedef float gs_tile_row_t[GS_TILE];

/* A waiting message, and the run that is being read from it. */
typedef struct {
    const float *weights; /* See gs_loan_t. If there are any, the rest is not used. */
    const float *row;     /* What gs_tile_read has read last. */
    gs_reader_t reader;
    gs_run_t run;
    const float *values; /* of the run; NULL at the end of the message */
    uint32_t taken;      /* values of the run */
    float buffer[GS_RUN];
} gs_tile_source_t;

/* Prefetch a tile of values of this width, behind the first `skipped` ones. They need not exist. */
void gs_tile_expect(const void *values, uint32_t skipped, uint32_t bits);

void gs_tile_open(const gs_node_t *node, uint32_t message, gs_tile_source_t *source);

/* Write the message's values at `width` coordinates from `first` on to `row`, and those of gaps[width] where it has none.
   Returns how many it has, and points source->row at them: a full tile of lent weights stays where it is. Tiles must be read
   in their order. A liar's slices may overlap, so a value counts only if its coordinate is above all earlier ones. */
uint32_t gs_tile_read(const gs_node_t *node, gs_tile_source_t *source, uint32_t first, uint32_t width,
                      const float *gaps, float *row);

/* Write all coordinates of a message to `out`, which is not node->w, and the node's own weights where it has none. */
void gs_tile_read_model(const gs_node_t *node, uint32_t message, float *out);

#endif

#endif
