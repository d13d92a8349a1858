/* Loops that compare models pair by pair, as Krum does, for the C that gossamer.rules writes.

   Between GS_RULES_PAIRS_BEGIN and GS_RULES_PAIRS_END, a processor with vectors does not copy models. It notes which model
   each array should hold, and takes their squared distances from a table that it fills in one pass over all of them. The
   arrays are written at the end. gossamer/rules/c/pairs.py ensures that nothing else uses them or the weights meanwhile.
   Bits, faults and steps are those of the plain loops, which all other processors run. */
#ifndef GS_RULES_PAIRS_H
#define GS_RULES_PAIRS_H

#include "../base/gs_lane_count.h"
#include "gs_rules.h"

#if GS_LANES > 1

void gs_rules_pairs_begin(gs_rules_node_t *node);
void gs_rules_pairs_end(gs_rules_node_t *node);

/* Note that out[parameters] gets the weights. If this returns false, the caller copies them. */
bool gs_rules_pairs_copy(gs_rules_node_t *node, float *out);

/* Set *total to the squared distance of two arrays. If this returns false, they are written, and the caller adds it up. */
bool gs_rules_pairs_distance(gs_rules_node_t *node, const float *a, const float *b, float *total);

#define GS_RULES_PAIRS_BEGIN(node) gs_rules_pairs_begin(node)
#define GS_RULES_PAIRS_END(node) gs_rules_pairs_end(node)
#define GS_RULES_PAIRS_COPY(node, out) gs_rules_pairs_copy(node, out)
#define GS_RULES_PAIRS_DISTANCE(node, a, b, total) gs_rules_pairs_distance(node, a, b, &(total))

#else

#define GS_RULES_PAIRS_BEGIN(node) (void)0
#define GS_RULES_PAIRS_END(node) (void)0
#define GS_RULES_PAIRS_COPY(node, out) false
#define GS_RULES_PAIRS_DISTANCE(node, a, b, total) false

#endif

#endif
