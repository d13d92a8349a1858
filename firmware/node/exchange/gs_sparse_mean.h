/* The weighted mean (SPEC.md 6.9) of messages with an index or a mask, on processors with vectors. */
#ifndef GS_SPARSE_MEAN_H
#define GS_SPARSE_MEAN_H

#include "../gs_node_internal.h"

#if GS_LANES > 1
/* Write the mean of the node's weights, which count `own`, and of the waiting messages to node->start. It is NaN where no
   message has a value. Overwrites node->gradient. */
void gs_sparse_mean(gs_node_t *node, float own);
#endif

#endif
