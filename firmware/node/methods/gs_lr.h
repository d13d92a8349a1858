/* The learning rate: constant, AdaStair, AdaLoss or both, cosine (SPEC.md 8). The schedules themselves are in
   gs_adastair.h, gs_adaloss.h and gs_cosine_rate.h, which are generated from gossamer/rules/schedules. */
#ifndef GS_LR_H
#define GS_LR_H

#include "../gs_config.h"

#define GS_LR_KEPT_WORDS 7u

typedef struct {
    float lr;
    uint32_t kept[GS_LR_KEPT_WORDS]; /* AdaStair's state, followed by AdaLoss's */
} gs_lr_t;

void gs_lr_init(gs_lr_t *rate, const gs_config_t *config);

/* Take the stairs that are due at the start of a round, or come down the wave. */
void gs_lr_begin_round(gs_lr_t *rate, const gs_config_t *config, uint32_t round);

/* See a round's training loss. */
void gs_lr_see_loss(gs_lr_t *rate, const gs_config_t *config, float loss);

#endif
