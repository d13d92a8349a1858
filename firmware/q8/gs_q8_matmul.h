/* Products of matrices of which both may be computed, as attention has them. */
#ifndef GS_Q8_MATMUL_H
#define GS_Q8_MATMUL_H

#include <stdint.h>

/* Term k of line i (a row of input 0, a column of input 1) of product n is at starts[n] + i * line_step + k * term_step. */
typedef struct {
    const uint32_t *starts;
    uint32_t lines;
    uint32_t line_step;
    uint32_t term_step;
    int32_t zero_point;
} gs_q8_lines_t;

typedef struct {
    gs_q8_lines_t rows;
    gs_q8_lines_t columns;
    uint32_t products;
    uint32_t terms; /* so few that a sum fits int32 */
    int32_t multiplier;
    int32_t shift;
    int32_t zero_point; /* of the output */
} gs_q8_matmul_t;

/* To out[products][rows.lines][columns.lines]. */
void gs_q8_matmul(const gs_q8_matmul_t *p, const int8_t *in0, const int8_t *in1, int8_t *out);

/* --- The same by routines that are written for one layer on the ESP32-S3 (codegen/vector/).
   They may read up to 32 bytes after an input or a state, to no effect. --- */

/* Multiply all rows of one matrix with `tile` columns of the other. */
typedef void gs_q8_vector_matmul_fn(const int8_t *constants, const int8_t *rows, const int8_t *columns, int8_t *out,
                                    void *scratch);

typedef struct {
    gs_q8_vector_matmul_fn *multiply;
    const int8_t *constants;
    const uint32_t *row_starts; /* [products] */
    const uint32_t *column_starts;
    uint32_t products;
    uint32_t rows;
    uint32_t columns;
    uint32_t column_step;
    uint32_t tile; /* divides `columns` */
} gs_q8_vector_matmul_t;

void gs_q8_vector_matmul(const gs_q8_vector_matmul_t *p, const int8_t *in0, const int8_t *in1, int8_t *out,
                         void *scratch);

#endif
