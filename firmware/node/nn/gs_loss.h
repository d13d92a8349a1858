/* Softmax and cross-entropy (SPEC.md 3.5) of up to GS_LANES samples side by side. */
#ifndef GS_LOSS_H
#define GS_LOSS_H

#include <stddef.h>
#include <stdint.h>

#include "gs_product.h"

/* What comes of samples; `label` is given. */
typedef struct {
    uint32_t label[GS_LANES];
    uint32_t best[GS_LANES]; /* the predicted class */
    float sum[GS_LANES];     /* of the exponentials */
    float loss[GS_LANES];
} gs_losses_t;

/* Fill losses from logits z[class][sample], `stride` floats from class to class; z becomes their exponentials. Where there
   are two samples or more, each class has room for GS_LANES. */
void gs_loss(float *z, size_t stride, uint32_t classes, uint32_t samples, gs_losses_t *losses);

/* The same, and z becomes the gradient by it of a mean loss, of which each sample's has the share `share`. */
void gs_loss_gradient(float *z, size_t stride, uint32_t classes, uint32_t samples, float share, gs_losses_t *losses);

#endif
