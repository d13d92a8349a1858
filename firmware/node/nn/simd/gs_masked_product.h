/* Matrix products that skip the terms whose scalar factor is zero. Images and the outputs of a ReLU are mostly zeros.

   Skipping keeps every bit on two conditions, which the caller must check: the other factor is finite, so that the product
   is a zero too, and the sum is not -0. A sum is -0 only if it starts so. */
#ifndef GS_MASKED_PRODUCT_H
#define GS_MASKED_PRODUCT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "../../base/gs_lane_count.h"

#define GS_MASKED_TERMS 64u /* the bits of a mask */
/* The vectors of a row of sums, which stays in registers. GS_MASKED_TERMS such rows fit into the level 1 cache. */
#define GS_MASKED_VECTORS (GS_LANES == 16 ? 8u : 13u)
#define GS_MASKED_COLUMNS (GS_MASKED_VECTORS * GS_LANES)

/* For each row r: sum = start[r], then sum = sum + a(r, k) * b[k] for each bit k of masks[r], from the lowest on.
   Here a(r, k) = a[r * a_row + k * a_term]. The rows of b and of start are padded to whole vectors; those of c need not be. */
typedef struct {
    const uint64_t *masks;
    const float *a;
    size_t a_row;
    size_t a_term;
    const float *b;
    size_t b_term;
    const float *start; /* NULL stands for +0. It may be c. */
    size_t start_row;
    float *c;
    size_t c_row;
    uint32_t rows;
    uint32_t columns;  /* at most GS_MASKED_COLUMNS */
    const float *rate; /* NULL: c[r] = sum. Otherwise c[r] = c[r] - *rate * sum, with a finite rate of at least +0. */
} gs_masked_product_t;

void gs_masked_product(const gs_masked_product_t *product);

/* What a product does with up to GS_LANES of its sums: store them, or subtract their product with *rate. */
void gs_masked_finish(float *c, const float *sums, uint32_t count, const float *rate);

/* Write the masks of up to GS_MASKED_TERMS terms of a product's rows. A bit is set if its factor is not zero. Either `a_row`
   or `a_term` is 1, and the floats behind `a` are readable up to a multiple of GS_MASKED_TERMS in that direction. */
void gs_masks_of_nonzeros(const float *a, size_t a_row, size_t a_term, uint32_t rows, uint32_t terms, uint64_t *masks);

/* Write masks that skip nothing. */
void gs_masks_of_all(uint32_t rows, uint32_t terms, uint64_t *masks);

/* Whether all magnitudes are below 2^28, which excludes infinities and NaNs. A rate, an input and a slope below that bound
   move a weight by less than 2^100 in a batch of 2^16 samples, and so small a step cannot round a finite float to infinity. */
bool gs_are_moderate(const float *numbers, size_t count);

#endif
