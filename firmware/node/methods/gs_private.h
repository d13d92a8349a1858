/* The gradient of differentially private training, DP-SGD (SPEC.md 4.6).

   A step takes each training sample with the probability that the image sets, clips each one's gradient, and adds
   Gaussian noise to their sum. Both the choice and the noise come from the node's secret. */
#ifndef GS_PRIVATE_H
#define GS_PRIVATE_H

#include "gs_samplewise.h"

/* Whether the block PRIVACY is sound, and nothing in the image would look at the samples without noise. */
bool gs_private_is_possible(const gs_config_t *config);

extern const gs_samplewise_t gs_private_training;

#endif
