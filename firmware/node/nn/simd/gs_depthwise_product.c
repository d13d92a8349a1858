#include "gs_conv_kernel.h"

#if GS_LANES > 1

void gs_depthwise_multiply(const gs_conv_product_t *p)
{
    (p->columns > LANES ? conv_blocks(p, 2, true) : conv_blocks(p, 1, true));
}

#endif
