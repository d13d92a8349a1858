/* Matrix products in the order of SPEC.md where there are no vectors (else gs_product.h). The right factor is copied, strip
   by strip, to a panel on the stack, whose rows are aligned: the ESP32-S3 loads one with one instruction, wherever the
   matrices lie. Every sum adds its own terms in order, so how a product is cut changes speed, never results. */
#ifndef GS_PANEL_H
#define GS_PANEL_H

#include "gs_product.h"

#define GS_PANEL_WIDTH 4u
#define GS_PANEL_TERMS 32u

typedef struct {
    _Alignas(16) float column[GS_PANEL_WIDTH];
} gs_panel_row_t;

/* How many of `all` come next when `done` are done. */
static inline uint32_t gs_panel_next(uint32_t all, uint32_t done, uint32_t most)
{
    return all - done < most ? all - done : most;
}

/* panel[k].column[i] = from[k * from_k + i * from_i]. The last of 1 to GS_PANEL_WIDTH columns fills the row. */
void gs_panel_fill(gs_panel_row_t *panel, const float *from, size_t from_k, size_t from_i, uint32_t terms,
                   uint32_t columns);

/* c(r, i) = c(r, i) + a(r, 0) * b(0, i) + a(r, 1) * b(1, i) + ..., every product and every sum rounded, in this order, where
   c(r, i) = c[r * c_r + i * c_i], a(r, k) = a[r * a_r + k * a_k] and b(k, i) = b[k].column[i]. Rows of b are read whole. */
typedef struct {
    float *c;
    const float *a;
    const gs_panel_row_t *b;
    size_t c_r;
    size_t c_i;
    size_t a_r;
    size_t a_k;
    uint32_t rows;
    uint32_t columns; /* 1 to GS_PANEL_WIDTH */
    uint32_t terms;
    /* Sums over a rectangle go on with as many terms of further lines, each a_line floats and b_line rows behind the last. */
    uint32_t more_lines;
    size_t a_line;
    size_t b_line;
} gs_panel_product_t;

void gs_panel_add(const gs_panel_product_t *product);

/* The same for one line of any number of terms, with b(k, i) = b[k * b_k + i * b_i], by way of panel[GS_PANEL_TERMS]. Sets a,
   b and terms of the product. */
void gs_panel_add_strips(gs_panel_product_t *product, const float *a, const float *b, size_t b_k, size_t b_i,
                         uint32_t terms, gs_panel_row_t *panel);

#endif
