/* Keeping what absent teachers taught (SPEC.md 16.11).

   A network that trains only on the samples at hand forgets the others. So part of each batch consists of stand-ins: random
   rows, whose targets are the probabilities that the weights from before the burst give them. This is pseudorehearsal
   (Robins, 1995). It needs no message and stores no sample of another board. */
#ifndef GS_REHEARSAL_H
#define GS_REHEARSAL_H

#include "gs_node.h"

/* Room for one batch. */
typedef struct {
    const float *former; /* the weights from before the burst; the owner sets this */
    float *targets;      /* [batch][classes] */
    float *outputs;      /* likewise */
    uint8_t *features;   /* [batch + 1][features]; the last row is the candidate that is being tried */
    uint8_t *labels;     /* [batch] */
} gs_rehearsal_t;

/* Returns 0 for an image that never rehearses. Means need no stand-ins, and running statistics would be spoiled by them. */
size_t gs_rehearsal_bytes(const gs_config_t *config);

/* `memory` has gs_rehearsal_bytes, aligned to 4. */
void gs_rehearsal_open(gs_rehearsal_t *rehearsal, const gs_config_t *config, void *memory);

/* Write the node's gradient for a batch in which stand-ins for the plan's spared classes replace all but the share
   `attendance` of the samples. Returns the loss. */
float gs_rehearsal_gradient(const gs_rehearsal_t *rehearsal, gs_node_t *node, const gs_batch_t *batch);

#endif
