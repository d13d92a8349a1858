/* Merges that few liars cannot lead far astray, (SPEC.md 6.14). */
#ifndef GS_ROBUST_H
#define GS_ROBUST_H

#include "../gs_node_internal.h"

/* Bytes that a robust merge works with. */
size_t gs_robust_bytes(const gs_config_t *config);

/* Merge the messages that wait by the experiment's rule, to node->start. With vectors, the median and the trimmed mean
   settle the weights instead. */
void gs_robust_merge(gs_node_t *node);

#endif
