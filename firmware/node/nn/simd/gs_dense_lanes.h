/* The products of a dense layer for a batch, with vectors (SPEC.md 3.4, 3.6).

   A layer's weights W have one row per output. In that layout, a product can skip the outputs whose slope is zero, but not
   the inputs that are zero. With W transposed it is the other way round. Each function estimates which costs less. */
#ifndef GS_DENSE_LANES_H
#define GS_DENSE_LANES_H

#include "../gs_perceptron.h"
#include "gs_masked_product.h"

#define GS_DENSE_PROBED 2u /* Estimates count the zeros in so many samples. */

/* A batch's inputs of a layer, or the slopes of the loss by its outputs. Each sample has a row, which is padded with zeros
   to gs_perceptron_row(width). */
typedef struct {
    float *at;
    uint32_t width;
    bool is_moderate;   /* see gs_are_moderate */
    const float *table; /* If set, the rows hold bytes instead; see gs_factors_t. Only a transposed W can take those. */
} gs_dense_rows_t;

/* One layer and one batch, with the memory to work in. */
typedef struct {
    uint32_t samples;
    gs_dense_rows_t x;
    uint32_t outputs;
    const float *w;    /* W, followed by the biases */
    float *transposed; /* takes the place of W after gs_dense_transpose; otherwise NULL */
    bool is_finite;    /* whether W is known to be finite */
    float *by_output;  /* [gs_perceptron_row(outputs)][gs_perceptron_row(samples)] */
    float *panel;      /* This stays in the level 1 cache. */
    uint64_t *masks;
} gs_dense_t;

/* The sizes of those two. `width` is the greatest number of inputs or outputs. */
size_t gs_dense_panel_floats(uint32_t width);
size_t gs_dense_mask_count(uint32_t width, uint32_t samples);

/* Whether a transposed copy of W pays for so many batches like this one. Training changes so many `arrays` of W's shape,
   which are transposed too; a test changes none. */
bool gs_dense_gains_by_transposing(const gs_dense_t *dense, uint32_t batches, uint32_t arrays);

/* Copy W to `room`, which has x.width * gs_perceptron_row(outputs) floats, and use that copy from now on. */
void gs_dense_transpose(gs_dense_t *dense, float *room);

/* Copy the transposed weights back into the layer's parameters. */
void gs_dense_transpose_back(const gs_dense_t *dense, float *w);

/* Compute W x + b. It goes to the padded rows z, which have room for gs_perceptron_row(samples) samples. With `as_logits`, it
   goes to by_output instead, and z is scratch. */
void gs_dense_outputs(gs_dense_t *dense, float *z, bool as_logits);

/* Copy by_output to such rows. */
void gs_dense_rows_of_outputs(const gs_dense_t *dense, float *z);

/* Write the slopes by the inputs to the padded rows dx. W must not be transposed. */
void gs_dense_input_slopes(const gs_dense_t *dense, const gs_dense_rows_t *dz, float *dx);

/* What becomes of a gradient. */
typedef struct {
    float
        *target; /* This has the layout of W and b. It gets the gradient or, if there is a rate, a step of plain SGD. */
    const float *rate; /* NULL, or a moderate number of at least +0 */
    /* Without a rate, the gradient of a transposed W goes here instead, in parts that begin at transposed[at]. */
    void (*take)(void *ctx, size_t at, const float *gradient, uint32_t count);
    void *ctx;
} gs_dense_update_t;

void gs_dense_gradient(const gs_dense_t *dense, const gs_dense_rows_t *dz, const gs_dense_update_t *update);

#endif
