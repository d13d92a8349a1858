/* The weighted mean (SPEC.md 6.9) of messages with an index or a mask, on processors with vectors. */
#ifndef GS_SPARSE_MEAN_H
#define GS_SPARSE_MEAN_H

#include "../gs_node_internal.h"

#if GS_LANES > 1
/* Settle the node's weights, which count `own`, at their mean with the waiting messages. Overwrites node->start and
   node->gradient. */
void gs_sparse_mean(gs_node_t *node, float own);
#endif

#endif
