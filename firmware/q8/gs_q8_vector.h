/* Layers of windows whose inner loops are routines for one processor's vector unit, written for the very layer
   (codegen/vector/). What is here brings the input into the places where the routines want it. */
#ifndef GS_Q8_VECTOR_H
#define GS_Q8_VECTOR_H

#include <stdint.h>

#include "gs_q8.h"

/* Copy `len` bytes from anywhere to a multiple of 16. */
typedef void gs_q8_vector_copy_fn(int8_t *to, const int8_t *from, int32_t len);

/* Write `count` vectors of 16 equal bytes. */
typedef void gs_q8_vector_fill_fn(int8_t *to, int32_t byte, int32_t count);

/* Put the windows of `rows` output rows into columns of whole vectors; `in` is the first window's first element. */
typedef void gs_q8_vector_gather_fn(int8_t *columns, const int8_t *in, int32_t rows);

/* Turn `count` vectors of weights into twice as many: of 4 bits into 8, or of 8 into 16. */
typedef void gs_q8_vector_unpack_fn(int8_t *to, const int8_t *from, int32_t count);

/* Compute `rows` output rows; `in` is the first window's first element, or its column. */
typedef void gs_q8_vector_multiply_fn(const int8_t *weights, const int32_t *channels, const int8_t *in, int8_t *out,
                                      int32_t rows);

/* Output channels that one routine computes. */
typedef struct {
    gs_q8_vector_multiply_fn *multiply;
    const int8_t *weights;
    const int32_t *channels;
    int32_t in; /* the first of the input channels that they see, and of the outputs */
    int32_t out;
    /* Packed weights, in bytes once unpacked, and what is ahead of them and behind; 0 if there are none. */
    int32_t packed;
    int16_t ahead;
    int16_t behind;
    /* Output rows that it computes, one at a time: from the one up to the other; both 0 for all rows. */
    int16_t from_row;
    int16_t to_row;
} gs_q8_vector_part_t;

/* Outputs that the routines write into the scratch, and where they go from there: `count` runs of `bytes` for each
   output row, those from `first` to `end` of an image, one after the other. */
typedef struct {
    int32_t place; /* in the scratch, of the routines' first output */
    int32_t begin; /* bytes ahead of a row's first run */
    int32_t bytes;
    int32_t step; /* from one run to the next */
    int32_t count;
    int32_t first;
    int32_t end;
    gs_q8_vector_copy_fn *narrow; /* copies all runs of whole rows, given how many; NULL to copy them one by one */
} gs_q8_vector_runs_t;

typedef struct {
    gs_q8_vector_copy_fn *copy;
    gs_q8_vector_fill_fn *fill;
    gs_q8_vector_gather_fn *gather; /* NULL where windows are read in place */
    const gs_q8_vector_part_t *parts;
    int32_t part_count;
    int32_t images;
    int32_t rows; /* of the input, and their bytes */
    int32_t row_bytes;
    int32_t out_rows;
    int32_t out_row_bytes;
    int32_t stride_rows;
    int32_t reach_rows; /* input rows from a window's first to its last */
    int32_t pad_rows;
    int32_t block_rows; /* output rows that are computed at a time */
    /* Rows are copied into a band, with what lies around the image; 0 bytes a row where they are read in place. */
    int32_t band_row_bytes;
    int32_t band_left;  /* bytes ahead of a copied row, a multiple of 16 */
    int32_t band_first; /* where in a row of the band the first window begins */
    int32_t band_bytes;
    int32_t zero_point;
    gs_q8_vector_unpack_fn *unpack;
    int32_t unpacked;                /* where in the scratch weights are unpacked */
    const gs_q8_vector_runs_t *runs; /* NULL where routines write into the output */
    gs_q8_vector_copy_fn *copy_rows; /* copies whole rows into the band, given how many; NULL to use `copy` */
    int32_t is_direct; /* 1 promises that nothing is gathered or unpacked, and that all parts compute all rows */
} gs_q8_vector_t;

/* in[images][rows][row_bytes] to out[images][out_rows][out_row_bytes]; scratch, aligned to 16, holds the band, the
   columns, unpacked weights and runs. */
void gs_q8_vector(const gs_q8_vector_t *p, const int8_t *in, int8_t *out, int8_t *scratch);

#endif
