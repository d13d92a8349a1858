/* Nodes that lie, for experiments with them (SPEC.md 6.15). */
#ifndef GS_LIAR_H
#define GS_LIAR_H

#include "../gs_node_internal.h"

/* Whether a node is one of the liars. */
bool gs_liar_is(const gs_config_t *config, uint16_t id);

/* What a liar quantizes of coordinate c instead of `plain`. */
float gs_liar_value(const gs_node_t *node, uint32_t c, float plain);

#endif
