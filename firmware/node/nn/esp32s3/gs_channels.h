/* The loops of NORM and BATCH_NORM in tuned builds (gs_tuned.h). Pictures have `positions` rows of `channels` numbers, and
   every other array has one number per channel. Sums take their terms in the order of the positions. */
#ifndef GS_CHANNELS_H
#define GS_CHANNELS_H

#include "../gs_below.h"
#include "gs_loops.h"

/* h = (x - mean) * r is the normalized input. */
typedef struct {
    const float *mean; /* r follows it */
    const float *gamma;
    uint32_t channels;
    uint32_t positions;
} gs_channels_t;

/* Add the numbers of x to `sums` or, if there is a centre, their squared distances from it. */
void gs_channels_sum(float *sums, const float *x, const float *centre, uint32_t channels, uint32_t positions);

/* z = gamma * h + beta, and then the ReLU if there is one. */
void gs_channels_normalize(const gs_channels_t *norm, const float *beta, const float *x, float *z, bool relu);

/* Add dz * h to by_gamma and dz to by_beta, and with q = dz * gamma, add q to the first row of `sums` and q * h to the
   second. Either both of the first two or `sums` may be NULL. */
void gs_channels_gradient(const gs_channels_t *norm, const float *dz, const float *x, float *by_gamma, float *by_beta,
                          float *sums);

/* Pass ((dz * gamma - s1) - h * s2) * r down or, `of_batch`, ((dz - s1) - h * s2) * (gamma * r). The row s2 follows s1.
   This may overwrite dz. */
void gs_channels_pass_down(const gs_channels_t *norm, const float *s1, float *dz, const gs_below_t *below,
                           bool of_batch);

#endif
