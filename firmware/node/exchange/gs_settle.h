/* The last step of every merge. */
#ifndef GS_SETTLE_H
#define GS_SETTLE_H

#include "../base/gs_inline.h"
#include "../gs_node_internal.h"

/* Move some weights to `merged`, with momentum beyond it (SPEC.md 6.12); where that is not finite, they stay. */
GS_INLINE void gs_settle(gs_node_t *node, const float *merged, uint32_t first, uint32_t parameters)
{
    const float momentum = node->config.merge_momentum;
    float *restrict w = node->w + first;
    float *restrict v = first && node->velocity ? node->velocity + first : node->velocity;
    if (!v) {
        for (uint32_t c = 0; c < parameters; ++c) {
            w[c] = gs_is_finite(merged[c]) ? merged[c] : w[c];
        }
        return;
    }
    for (uint32_t c = 0; c < parameters; ++c) {
        const float target = gs_is_finite(merged[c]) ? merged[c] : w[c];
        const float velocity = momentum * v[c] + (target - w[c]);
        const float moved = w[c] + velocity;
        const bool sound = gs_is_finite(moved);
        v[c] = sound ? velocity : 0.0f;
        w[c] = sound ? moved : target;
    }
}

#endif
