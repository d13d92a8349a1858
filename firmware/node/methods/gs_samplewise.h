/* Work that looks at a node's training samples one by one: some of Gist's scores, and private training.

   Only gs_node_init refers to this code, through a table, so the linker drops it from a fleet's boards. This header has
   what the rest of the node needs to know of it. */
#ifndef GS_SAMPLEWISE_H
#define GS_SAMPLEWISE_H

#include "../gs_node_internal.h"

#define GS_HESSIAN_ARRAYS 4u /* For each output of a layer, gs_hessian.c keeps this many floats. */

/* A row of the table of scores in gossamer/rules/scores.py. */
typedef struct {
    uint8_t source; /* GS_FROM_... */
    uint8_t term;   /* GS_TERM_... */
    uint8_t weight_power;
} gs_score_t;

/* The score of a loaded image. Other policies than Gist need no more than the weights. */
static inline gs_score_t gs_score_of(const gs_config_t *config)
{
#define GS_SCORE_ROW(name, source, term, power) [GS_SCORE_##name] = {GS_FROM_##source, GS_TERM_##term, power},
    static const gs_score_t scores[GS_SCORES] = {GS_EACH_SCORE(GS_SCORE_ROW)};
#undef GS_SCORE_ROW
    return scores[config->policy == GS_POLICY_GIST ? config->score : GS_SCORE_WEIGHT];
}

static inline bool gs_score_follows_training(gs_score_t score)
{
    return score.source == GS_FROM_SAMPLES || score.source == GS_FROM_HESSIAN;
}

/* What a score takes of the gradient g at the weight w. */
static inline float gs_score_term(gs_score_t score, float g, float w)
{
    switch (score.term) {
    case GS_TERM_MAGNITUDE:
        return gs_absf(g);
    case GS_TERM_PRODUCT:
        return gs_absf(w * g);
    case GS_TERM_SQUARE:
        return g * g;
    default:
        return gs_float_of(GS_CANONICAL_NAN);
    }
}

/* The floats behind node->average in which a score from the Hessian works; 0 for other scores. */
static inline size_t gs_hessian_floats(const gs_config_t *config)
{
    size_t floats = config->model.inputs;
    for (uint32_t l = 0; l < config->model.layers; ++l) {
        floats += GS_HESSIAN_ARRAYS * (size_t)config->model.layer[l].outputs;
    }
    return gs_score_of(config).source == GS_FROM_HESSIAN ? floats : 0;
}

static inline bool gs_is_private(const gs_config_t *config)
{
    size_t bytes;
    return gs_config_block(config, GS_BLOCK_PRIVACY, &bytes) != NULL;
}

/* The floats behind node->gradient in which private training works: its sum, and the outputs of two layers. */
static inline size_t gs_private_floats(const gs_config_t *config)
{
    const gs_model_t *model = &config->model;
    return gs_is_private(config) ? model->parameters + 2 * (size_t)gs_perceptron_rows(model, 0, 0) : 0;
}

static inline size_t gs_private_secret_bytes(const gs_config_t *config)
{
    return gs_is_private(config) ? GS_SECRET_BYTES : 0;
}

/* A private node's secret lies behind its lists of samples, where no checkpoint includes it. */
static inline uint8_t *gs_private_secret(const gs_node_t *node)
{
    return (uint8_t *)(node->lists + 2 * (size_t)node->config.shard_max + node->config.batch);
}

/* Return sum + a[0] * b[0] + a[stride] * b[1] + ..., in this order. */
static inline float gs_add_products(float sum, const float *a, size_t stride, const float *b, uint32_t count)
{
    for (uint32_t i = 0; i < count; ++i) {
        sum = sum + a[i * stride] * b[i];
    }
    return sum;
}

#endif
