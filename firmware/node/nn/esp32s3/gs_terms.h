/* Products over lists of terms (gs_loops.h), which leave out the factors that are zero. After ReLU and max pooling these
   are most of them, and so they are in many images. Only tuned builds have these functions (gs_tuned.h).

   Leaving out a product changes no bit if its other factor is finite, so that it is +0 or -0, and if the sum is not -0.
   A sum is -0 only if it starts as -0 and all its terms are -0. Gradients start as +0, which leaves the biases to check.
   The callers check both conditions, and compute all products where one fails. */
#ifndef GS_TERMS_H
#define GS_TERMS_H

#include "../gs_model.h"
#include "gs_loops.h"

#define GS_FLOAT_BYTES ((uint32_t)sizeof(float))

/* What a layer holds on the stack at a time. */
#define GS_LIST_INPUTS 80u /* terms of its input */
#define GS_LIST_SLOPES 32u /* terms of the gradient by its output */
#define GS_LIST_BELOW 128u /* sums of the gradient by its input */

typedef struct {
    gs_term_t *first;
    uint32_t count;
} gs_terms_t;

/* c[i] = start[i] + the sum, in order, of factor * b(at_bytes - origin_bytes + i * step_bytes); `c` may be `start`. */
typedef struct {
    const float *start;
    const float *b;
    float *c;
    size_t step_bytes;
    uint32_t columns;      /* at least 1 */
    bool relu;             /* of the sums */
    uint32_t origin_bytes; /* modulo 2^32 */
} gs_terms_sums_t;

void gs_terms_sum(const gs_terms_sums_t *sums, gs_terms_t terms);

/* c[i] += the sum, in order, of factor * rows(at_bytes)[i], where the terms' places are multiples of `row_bytes`. */
void gs_terms_add_rows(float *c, uint32_t columns, const float *rows, uint32_t row_bytes, gs_terms_t terms);

/* Add the outer product of two lists to a matrix with rows of `width` floats. Places count the bytes of a vector. */
void gs_terms_outer(float *matrix, uint32_t width, gs_terms_t rows, gs_terms_t columns);

/* Whether a layer's weights are finite and none of its biases is -0. */
bool gs_terms_may_skip(const gs_layer_t *layer, const float *w);

/* How many sixteenths of `count` > 0 numbers are not zero, rounded up. */
uint32_t gs_terms_density(const float *x, uint32_t count);

/* List the numbers x[first] to x[first + count - 1] that are not zero, by their places in x. */
GS_INLINE gs_terms_t gs_terms_of(gs_term_t *room, const float *x, uint32_t first, uint32_t count)
{
    return (gs_terms_t){
        room, (uint32_t)(gs_loop_list(room, x + first, count, first * GS_FLOAT_BYTES, GS_FLOAT_BYTES) - room)};
}

#endif
