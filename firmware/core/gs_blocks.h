/* The product behind the convolutions of tuned builds (gs_tuned.h). A block is GS_LOOP_SUMS sums side by side, which stay in
   registers while they take all their terms, in order. Distances are in bytes, and may be negative. */
#ifndef GS_BLOCKS_H
#define GS_BLOCKS_H

#include "gs_loops.h"

/* What the row b of a term is multiplied by. */
typedef enum {
    GS_BLOCKS_NUMBER,  /* one number a */
    GS_BLOCKS_NONZERO, /* the same, but a term whose a is zero is left out; gs_terms.h says when that is allowed */
    GS_BLOCKS_ROW,     /* a row a, column by column */
} gs_blocks_factor_t;

/* What becomes of a finished sum. */
typedef enum {
    GS_BLOCKS_KEEP,
    GS_BLOCKS_RELU, /* only with one plane, and without `others` */
    GS_BLOCKS_GATE, /* +0 unless c held a positive number: the way back through a ReLU */
} gs_blocks_finish_t;

/* One level of a loop over terms: how far a and b move in each turn. */
typedef struct {
    int32_t a;
    int32_t b;
    uint32_t count;
} gs_blocks_terms_t;

/* One level of a loop over blocks: how far a and c move in each turn. All blocks share b. */
typedef struct {
    int32_t a;
    int32_t c;
    uint32_t count; /* at least 1 */
} gs_blocks_places_t;

typedef struct {
    const float *a;
    const float *b;
    float *c;
    const float *start;       /* one row for all blocks; NULL: the sums continue what c holds */
    const float *others;      /* laid out like c; each finished sum is added to its number there. May be NULL. */
    gs_blocks_terms_t terms;  /* the innermost level */
    gs_blocks_terms_t lines;  /* at least one */
    gs_blocks_terms_t planes; /* a count of 0 is taken for 1 */
    gs_blocks_places_t places;
    gs_blocks_places_t rows;
    int32_t c_column; /* from one column of c to the next; with `others` or GS_BLOCKS_GATE, one float */
    uint32_t columns; /* 1 to GS_LOOP_SUMS. The chip reads whole rows of a and b all the same. */
    gs_blocks_factor_t factor;
    gs_blocks_finish_t finish;
} gs_blocks_t;

void gs_blocks_add_whole(const gs_blocks_t *product);
void gs_blocks_add_narrow(const gs_blocks_t *product);

/* Compute all blocks. It is fastest if every row of a and b is aligned to 16 bytes, and nearly as fast with
   rows of b that all begin 8 bytes further on. */
GS_INLINE void gs_blocks_add(const gs_blocks_t *product)
{
    GS_RARELY(product->columns < GS_LOOP_SUMS) ? gs_blocks_add_narrow(product) : gs_blocks_add_whole(product);
}

#endif
