#include "gs_conv_product.h"

#include "gs_conv_kernel.h"

#if GS_LANES > 1

void gs_conv_multiply(const gs_conv_product_t *p)
{
    if (p->each) {
        gs_depthwise_multiply(p);
    } else if (LANES < 16) {
        (p->columns > LANES ? conv_blocks(p, 2, false) : conv_blocks(p, 1, false));
    } else {
        /* One vector after the other: AVX-512 then broadcasts a as part of the multiplication, in no time of its own. */
        for (uint32_t first = 0; first < p->columns; first += LANES) {
            gs_conv_product_t part = *p;
            part.start = p->start ? p->start + first : NULL;
            part.b += first;
            part.c += first;
            part.columns -= first;
            conv_blocks(&part, 1, false);
        }
    }
}

#endif
