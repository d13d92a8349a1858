/* The product behind the convolutions of tuned builds (gs_tuned.h). A block is GS_LOOP_SUMS sums side by side, which stay in
   registers while they take all their terms, in order. Distances are in bytes, and may be negative. */
#ifndef GS_BLOCKS_H
#define GS_BLOCKS_H

#include "gs_loops.h"

/* What the row b of a term is multiplied by. */
typedef enum {
    GS_BLOCKS_NUMBER,  /* one number a */
    GS_BLOCKS_NONZERO, /* the same, but a term whose a is zero is left out; gs_terms.h says when that is allowed */
    GS_BLOCKS_ROW,     /* a row a, column by column; only with one plane */
} gs_blocks_factor_t;

/* What becomes of a finished sum. */
typedef enum {
    GS_BLOCKS_KEEP,
    GS_BLOCKS_RELU, /* only without `others` */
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

/* The way back over a list of gradients by outputs, in which a term's place is that of its filter. The same rectangle is
   taken from the input, where it is called the window, and from each filter. */
typedef struct {
    const gs_term_t *terms; /* the chip reads one more than there are */
    uint32_t count;
    uint32_t blocks; /* in a line; at least 1 */
    uint32_t lines;  /* at least 1 */
    uint32_t window_line_bytes;
    uint32_t filter_line_bytes; /* divides the terms' places */
} gs_blocks_list_t;

/* For each term in order, add its factor times its filter to the window. */
void gs_blocks_add_to_window(const gs_blocks_list_t *list, float *window, const float *filters);

/* For each term, add its factor times the window to its filter. */
void gs_blocks_add_to_filters(const gs_blocks_list_t *list, float *filters, const float *window);

/* The gradient by the weights of one input channel in one column of the windows, over a list of some rows of that channel.
   Each tap reads `height` rows, and begins one row below the tap before it. A term's place, less row_bytes for each row
   above the tap's first, is that of its gradients in dz. */
typedef struct {
    const gs_term_t *const *starts; /* the first term of each row, and the end of the last */
    int32_t rows;
    int32_t top;     /* the first row of the first tap, which may lie above the list; every tap meets the list */
    int32_t top_end; /* top + the number of taps, which is at least 1 */
    int32_t height;
    const float *dz;     /* aligned to 16 bytes */
    const float *dz_end; /* dz + the number of filters, which is a multiple of GS_LOOP_SUMS */
    uint32_t row_bytes;
    uint32_t tap_bytes; /* from one tap to the next, in g */
    int32_t filter_bytes;
} gs_blocks_taps_t;

/* Add that gradient to g, which points to the first tap of the first filter. */
void gs_blocks_add_to_taps(const gs_blocks_taps_t *taps, float *g);

#endif
