/* The median and the trimmed mean (SPEC.md 6.14) on processors with vectors. */
#ifndef GS_MEDIAN_LANES_H
#define GS_MEDIAN_LANES_H

#include "../gs_node_internal.h"

#if GS_LANES > 1
/* The bytes that a merge needs in node->robust. */
size_t gs_median_lanes_bytes(const gs_config_t *config);

/* Merge the waiting messages, and settle the weights. */
void gs_median_lanes_merge(gs_node_t *node);
#endif

#endif
