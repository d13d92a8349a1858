/* The scores that Gist takes after training, from all training samples (SPEC.md 6.3). */
#ifndef GS_SCORING_H
#define GS_SCORING_H

#include "gs_samplewise.h"

/* Whether a node can compute its image's score. */
bool gs_scoring_is_possible(const gs_config_t *config);

extern const gs_samplewise_t gs_scoring;

#endif
