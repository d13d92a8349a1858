/* SGD and ADAM (SPEC.md 3.7). */
#ifndef GS_OPTIMIZER_H
#define GS_OPTIMIZER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "../base/gs_spec.h"

typedef struct {
    uint32_t kind;  /* GS_OPTIMIZER_... */
    float momentum; /* SGD */
    float beta1;    /* ADAM, and the next two */
    float beta2;
    float epsilon;
    float weight_decay;
} gs_optimizer_t;

/* Floats of what lives from step to step, across rounds: SGD: none without momentum, else v[P]; ADAM: pow1, pow2, m[P], v[P]. */
size_t gs_optimizer_floats(const gs_optimizer_t *optimizer, uint32_t parameters);

/* Set that to its start. */
void gs_optimizer_reset(const gs_optimizer_t *optimizer, uint32_t parameters, float *state);

/* Take one step: w[P] moves by the gradient g[P]. */
void gs_optimizer_step(const gs_optimizer_t *optimizer, uint32_t parameters, float lr, float *w, const float *g,
                       float *state);

/* How many floats of that state each parameter has. */
static inline uint32_t gs_optimizer_moments(const gs_optimizer_t *optimizer)
{
    return optimizer->kind == GS_OPTIMIZER_ADAM ? 2 : optimizer->momentum != 0.0f;
}

/* Only builds with vectors have what follows. */

/* One of the arrays [P] in the state. */
float *gs_optimizer_moment(const gs_optimizer_t *optimizer, uint32_t parameters, float *state, uint32_t number);

/* Some of the parameters, in any order, with their gradients and moments in the same order. */
typedef struct {
    uint32_t count;
    float *w;
    const float *g;
    float *moments[2];
} gs_optimizer_part_t;

/* Take one step part by part. Exactly one call of each step is the first. */
void gs_optimizer_step_part(const gs_optimizer_t *optimizer, float lr, float *state, const gs_optimizer_part_t *part,
                            bool is_first);

#endif
