/* The one product of convolutions where there are vectors: gs_product.h for terms that do not lie in a row. */
#ifndef GS_CONV_PRODUCT_H
#define GS_CONV_PRODUCT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Steps through memory, in floats: to the next line, to the next place of a line, and to the next sample. */
typedef struct {
    size_t line;
    size_t next;
    size_t sample;
} gs_conv_steps_t;

/* c(r) = start + a(r, 0) * b(0) + a(r, 1) * b(1) + ..., every product and every sum rounded, in this order. Rows r and terms k
   are places of a rectangle each, line by line and sample by sample. b(k) and c(r) are columns side by side; a(r, k) is one number for all of them
   or, with `each`, one for each. */
typedef struct {
    const float *start; /* one row for all; NULL: what c holds */
    const float *a;
    const float *b;
    float *c;
    gs_conv_steps_t a_r;
    gs_conv_steps_t a_k;
    gs_conv_steps_t b_k;
    gs_conv_steps_t c_r;
    uint32_t more_row_samples; /* besides the first */
    uint32_t more_term_samples;
    uint32_t row_lines;
    uint32_t rows; /* in a line */
    uint32_t term_lines;
    uint32_t terms;   /* in a line */
    uint32_t columns; /* up to GS_PANEL_COLUMNS; what is read is read to the next vector's end */
    bool each;
    bool gate; /* write 0 where c holds no positive number */
} gs_conv_product_t;

void gs_conv_multiply(const gs_conv_product_t *product);

/* Clear a panel if its columns do not fill it. Stale bytes could be subnormal numbers, which are slow. */
static inline void gs_clear_padding(float *panel, size_t rows, size_t columns, size_t width)
{
    if (columns < width) {
        memset(panel, 0, rows * width * sizeof *panel);
    }
}

#endif
