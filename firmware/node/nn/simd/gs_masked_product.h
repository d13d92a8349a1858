/* Matrix products that skip the terms whose scalar factor is zero. Images and the outputs of a ReLU are mostly zeros.

   Skipping keeps every bit on two conditions, which the caller must check: the other factor is finite, so that the product
   is a zero too, and the sum is not -0. A sum is -0 only if it starts so. */
#ifndef GS_MASKED_PRODUCT_H
#define GS_MASKED_PRODUCT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "../../base/gs_lane_count.h"
#include "../gs_below.h"

#define GS_MASKED_TERMS 64u /* the bits of a mask */
/* The vectors of a row of sums, which stays in registers. GS_MASKED_TERMS such rows fit into the level 1 cache. */
#define GS_MASKED_VECTORS (GS_LANES == 16 ? 8u : 13u)
#define GS_MASKED_ROWS 4u /* the most that are computed at a time */
#define GS_MASKED_COLUMNS (GS_MASKED_VECTORS * GS_LANES)

/* The scalar factors of a product: a(r, k) is element `first + r * row + k * term`. Either `row` or `term` is 1. */
typedef struct {
    const void *elements;
    const float
        *table; /* NULL: the elements are floats. Otherwise they are bytes that index this, and table[0] is zero. */
    size_t first;
    size_t row;
    size_t term;
} gs_factors_t;

/* For each row r: sum = start[r], then sum = sum + a(r, k) * b[k] for the bits k of masks[r], from the lowest on. A term
   whose bit is set in a neighbouring row may be added too. The rows of b and of start are padded to whole vectors. */
typedef struct {
    const uint64_t *masks;
    gs_factors_t a;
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

/* How many rows of so many vectors a product computes at a time. */
static inline uint32_t gs_masked_rows_together(uint32_t vectors)
{
    return vectors <= 2 ? GS_MASKED_ROWS : vectors <= 5 ? 2 : 1;
}

/* What a product does with up to GS_LANES of its sums: store them, or subtract their product with *rate. */
void gs_masked_finish(float *c, const float *sums, uint32_t count, const float *rate);

/* Write the masks of up to GS_MASKED_TERMS terms. If the product `skips`, only factors that are not zero get a bit. This
   reads up to GS_MASKED_TERMS elements past the factors, and writes masks up to a multiple of GS_MASKED_TERMS rows. */
void gs_write_masks(const gs_factors_t *a, uint32_t rows, uint32_t terms, bool skips, uint64_t *masks);

/* Whether all magnitudes are below 2^28, which excludes infinities and NaNs. A rate, an input and a slope below that bound
   move a weight by less than 2^100 in a batch of 2^16 samples, and so small a step cannot round a finite float to infinity. */
bool gs_are_moderate(const float *numbers, size_t count);

/* The same for `count` values of each sample, given those of the first. */
static inline bool gs_samples_are_moderate(gs_spacing_t samples, const float *values, size_t count)
{
    bool are_moderate = true;
    for (uint32_t s = 0; s < samples.count; ++s) {
        are_moderate &= gs_are_moderate(values + s * samples.stride, count);
    }
    return are_moderate;
}

#endif
