/* Kernels that move elements and compute nothing. All counts, steps and offsets are in bytes, so one kernel serves every
   type; the generator merges what is contiguous into runs. Buffers need no alignment and do not overlap. */
#ifndef GS_Q8_MOVE_H
#define GS_Q8_MOVE_H

#include <stdint.h>

#define GS_Q8_LOOPS 6
#define GS_Q8_JOINED 4

/* Runs on a grid: loops over both tensors, the last one innermost; loops that are not needed count to 1. */
typedef struct {
    uint32_t counts[GS_Q8_LOOPS];
    int32_t in_steps[GS_Q8_LOOPS];
    int32_t out_steps[GS_Q8_LOOPS];
    uint32_t in_start; /* where the first run is */
    uint32_t out_start;
    uint32_t run_bytes;
    uint32_t fill_bytes; /* so much of the output is set to `fill` first; 0 when the runs cover it */
    int32_t fill;
} gs_q8_copy_t;

/* Pixels of images, of which one tensor has its own order: pixel (y, x) of image n is at
   n * image_bytes + rows[y] + columns[x] there, and follows the one before it in the other tensor. */
typedef struct {
    const uint32_t *rows;
    const uint32_t *columns;
    uint32_t images;
    uint32_t height;
    uint32_t width;
    uint32_t image_bytes;
    uint32_t pixel_bytes;
    uint32_t fill_bytes; /* as above; gs_q8_scatter only */
    int32_t fill;
} gs_q8_grid_t;

/* In each row of the output one run of every input. */
typedef struct {
    uint32_t rows;
    uint32_t row_bytes;               /* the sum of the runs */
    uint32_t run_bytes[GS_Q8_JOINED]; /* 0 for an input that is not used */
} gs_q8_join_t;

void gs_q8_copy(const gs_q8_copy_t *p, const void *in, void *out);

typedef struct {
    gs_q8_copy_t copy; /* its `fill_bytes` are 0 */
    uint32_t value_bytes;
    uint32_t out_bytes;
} gs_q8_pad_t;

/* Fill the output with copies of `value`, then copy the input into it. */
void gs_q8_pad(const gs_q8_pad_t *p, const void *in, const void *value, void *out);

/* The input has its own order: each of its pixels is taken any number of times. */
void gs_q8_gather(const gs_q8_grid_t *p, const void *in, void *out);

/* The output has its own order: each of its pixels is written once at most. */
void gs_q8_scatter(const gs_q8_grid_t *p, const void *in, void *out);

void gs_q8_join(const gs_q8_join_t *p, const void *in0, const void *in1, const void *in2, const void *in3, void *out);

typedef struct {
    uint32_t rows;
    uint32_t length; /* runs in a row of the input */
    uint32_t count;  /* indices, and runs in a row of the output */
    uint32_t run_bytes;
    uint32_t batch_rows; /* after so many rows, the next `count` indices serve; 0 if the first serve all rows */
} gs_q8_pick_t;

/* Take from each row the runs that the indices name; one that leads out of the row names the nearest end. */
void gs_q8_pick(const gs_q8_pick_t *p, const void *in, const int32_t *indices, void *out);

typedef struct {
    uint32_t kept_bytes;
    uint32_t new_bytes;
} gs_q8_shift_t;

/* Drop the first `new_bytes` of `old`, and append those of `in`. `out` may be `old`. */
void gs_q8_shift(const gs_q8_shift_t *p, const void *old, const void *in, void *out);

typedef struct {
    uint32_t bytes;
    uint32_t in_step; /* from one row to the next; 0 if the tensor is a single row */
    uint32_t out_step;
} gs_q8_row_t;

/* Copy a row from or to a sequence, for one step of a recurrent layer. */
void gs_q8_copy_row(const gs_q8_row_t *p, uint32_t row, const void *in, void *out);

/* --- The same by routines that are written for one layer on the ESP32-S3 (codegen/vector/).
   They may read up to 32 bytes after an input or a state, to no effect. --- */

typedef void gs_q8_vector_move_fn(void *out, const void *in0, const void *in1, const void *in2, const void *in3);

/* Write `count` vectors of 16 equal bytes, as in gs_q8_vector.h. */
typedef void gs_q8_vector_fill_fn(int8_t *to, int32_t byte, int32_t count);

typedef struct {
    gs_q8_vector_move_fn *aligned; /* for buffers that all begin at multiples of 16 */
    gs_q8_vector_move_fn *anywhere;
    gs_q8_vector_fill_fn *fill; /* gs_q8_vector_copy first sets `fill_bytes` of the output to `byte` */
    uint32_t fill_bytes;
    int32_t byte;
} gs_q8_vector_move_t;

void gs_q8_vector_copy(const gs_q8_vector_move_t *p, const void *in, void *out);
void gs_q8_vector_shift(const gs_q8_vector_move_t *p, const void *old, const void *in, void *out);
void gs_q8_vector_join(const gs_q8_vector_move_t *p, const void *in0, const void *in1, const void *in2, const void *in3,
                       void *out);

#endif
