/* The values that a node sends of some coordinates, and what it remembers of having sent them (SPEC.md 5, 6.3, 6.13). */
#ifndef GS_OUTGOING_H
#define GS_OUTGOING_H

#include "../base/gs_inline.h"
#include "../gs_node_internal.h"
#include "../methods/gs_liar.h"

/* Whether a node sends ranges of its weights as they are, and remembers nothing of them. With vectors, such a range is
   encoded in one piece, straight from the weights. */
static inline bool gs_outgoing_is_plain(const gs_node_t *node)
{
    return GS_LANES > 1 && node->facts.coding == GS_CODING_RANGE && !node->residual && !node->reference && !node->lies;
}

/* What an honest node quantizes and sends of the coordinates of a run. */
GS_INLINE void gs_outgoing_honest(const gs_node_t *node, const gs_run_t *run, const bool adjacent,
                                  float *restrict plain)
{
    const size_t start = gs_run_start(run, adjacent);
    const float *w = node->w + start;
    const float *told = node->gap ? node->reference + start : NULL;
    const float *rest = node->residual ? node->residual + start : NULL;
    for (uint32_t i = 0; i < run->count; ++i) {
        const size_t c = gs_run_at(run, adjacent, i);
        plain[i] = told ? w[c] - told[c] : rest ? w[c] + rest[c] : w[c];
    }
}

/* What is quantized and sent of them. */
static inline void gs_outgoing_values(const gs_node_t *node, const gs_run_t *run, float *plain)
{
    if (GS_LANES > 1 && run->adjacent) {
        gs_outgoing_honest(node, run, true, plain);
    } else {
        gs_outgoing_honest(node, run, run->adjacent, plain);
    }
    for (uint32_t i = 0; node->lies && i < run->count; ++i) {
        const size_t c = gs_run_start(run, run->adjacent) + gs_run_at(run, run->adjacent, i);
        plain[i] = gs_liar_value(node, (uint32_t)c, plain[i]);
    }
}

/* Keep what a receiver read of them, and what quantization took from it. */
static inline void gs_outgoing_remember(gs_node_t *node, const gs_run_t *run, const float *plain, const float *values)
{
    const float share = node->facts.copy_share * (float)node->state->peers;
    for (uint32_t i = 0; i < run->count; ++i) {
        const size_t c = gs_run_start(run, run->adjacent) + gs_run_at(run, run->adjacent, i);
        if (node->residual) {
            const float rest = plain[i] - values[i];
            node->residual[c] = gs_is_finite(rest) ? rest : 0.0f;
        }
        if (node->gap) {
            node->reference[c] = node->reference[c] + values[i];
            node->gap[c] = node->gap[c] - share * values[i];
        } else if (node->reference) {
            node->reference[c] = values[i];
        }
    }
}

#endif
