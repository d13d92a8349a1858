/* Written by codegen/built_in_rules.py from gossamer/rules/policies.py; do not edit. For gs_policy.c alone. */
/* clang-format off */
#ifndef GS_POLICIES_H
#define GS_POLICIES_H

#include "gs_pull.h"
#include "gs_rank.h"
#include "gs_rules_math.h"

/* --- DPSGD -------------------------------------------------------------------------------------------------------- */

static float dpsgd_field(const gs_node_t *node)
{
    const uint32_t peers = node->state->peers;
    return (float)peers;
}

static void dpsgd_send_to_all(gs_node_t *node, uint32_t part)
{
    const uint32_t peers = node->state->peers;
    for (uint32_t place = 0u; place < peers; ++place) {
        gs_segment_send(node, place, part);
    }
}

static void dpsgd_share(gs_node_t *node)
{
    dpsgd_send_to_all(node, (uint32_t)gs_segment_encode_part(node, 0u, dpsgd_field(node)));
}

static float dpsgd_message_weight(const gs_node_t *node, float field)
{
    const uint32_t peers = node->state->peers;
    return 1.0f / (1.0f + gs_rules_fmax(field, (float)peers));
}

static float dpsgd_own_weight(const gs_node_t *node, float others)
{
    const uint32_t convex = node->config.convex;
    return convex != 0u && others > 1.0f ? 0.0f : gs_rules_sub(1.0f, others);
}

/* --- Epidemic ----------------------------------------------------------------------------------------------------- */

static uint16_t *epidemic_chosen(const gs_node_t *node)
{
    return (uint16_t *)(void *)(node->policy);
}

static size_t epidemic_bytes(const gs_config_t *config)
{
    return 2u * (size_t)config->fanout;
}

static float epidemic_field(const gs_node_t *node)
{
    (void)node;
    return 1.0f;
}

static void epidemic_share(gs_node_t *node)
{
    const uint32_t fanout = node->config.fanout;
    uint16_t *const chosen = epidemic_chosen(node);
    gs_rng_t rng = gs_policy_stream(node);
    uint32_t count = gs_rng_choose(&rng, node->state->peers, fanout, 0u, chosen);
    uint32_t part = (uint32_t)gs_segment_encode_part(node, 0u, epidemic_field(node));
    for (uint32_t i = 0u; i < count; ++i) {
        gs_segment_send(node, (uint32_t)chosen[i], part);
    }
}

/* --- FedAvg ------------------------------------------------------------------------------------------------------- */

static float fedavg_field(const gs_node_t *node)
{
    const uint32_t samples = node->n_train;
    return (float)samples;
}

static void fedavg_send_to_all(gs_node_t *node, uint32_t part)
{
    const uint32_t peers = node->state->peers;
    for (uint32_t place = 0u; place < peers; ++place) {
        gs_segment_send(node, place, part);
    }
}

static void fedavg_share(gs_node_t *node)
{
    fedavg_send_to_all(node, (uint32_t)gs_segment_encode_part(node, 0u, fedavg_field(node)));
}

static float fedavg_own_weight(const gs_node_t *node, float others)
{
    (void)node;
    (void)others;
    return 0.0f;
}

/* --- GossipFL ----------------------------------------------------------------------------------------------------- */

static float gossipfl_field(const gs_node_t *node)
{
    (void)node;
    return 1.0f;
}

static void gossipfl_send_to_all(gs_node_t *node, uint32_t part)
{
    const uint32_t peers = node->state->peers;
    for (uint32_t place = 0u; place < peers; ++place) {
        gs_segment_send(node, place, part);
    }
}

static void gossipfl_share(gs_node_t *node)
{
    gossipfl_send_to_all(node, (uint32_t)gs_segment_encode_part(node, 0u, gossipfl_field(node)));
}

/* --- SegmentedGossip ---------------------------------------------------------------------------------------------- */

static uint16_t *segmented_chosen(const gs_node_t *node)
{
    return (uint16_t *)(void *)(node->policy);
}

static size_t segmented_bytes(const gs_config_t *config)
{
    return 2u * (size_t)config->pulls;
}

static void segmented_share(gs_node_t *node)
{
    const uint32_t segments = node->config.segments;
    const uint32_t pulls = node->config.pulls;
    uint16_t *const chosen = segmented_chosen(node);
    gs_rng_t rng = gs_policy_stream(node);
    for (uint32_t s = 0u; s < segments; ++s) {
        uint32_t count = gs_rng_choose(&rng, node->state->peers, pulls, s * pulls, chosen);
        for (uint32_t i = 0u; i < count; ++i) {
            gs_pull_want(node, (uint32_t)chosen[i], s);
        }
    }
}

static float segmented_field(const gs_node_t *node)
{
    const uint32_t samples = node->n_train;
    return (float)samples;
}

static void segmented_answer(gs_node_t *node)
{
    const uint32_t segments = node->config.segments;
    const uint32_t peers = node->state->peers;
    for (uint32_t s = 0u; s < segments; ++s) {
        uint32_t part = 0u;
        for (uint32_t place = 0u; place < peers; ++place) {
            if (gs_pull_is_asked(node, place, s)) {
                if (part == 0u) {
                    part = (uint32_t)gs_segment_encode_part(node, s, segmented_field(node));
                }
                gs_segment_send(node, place, part);
            }
        }
    }
}

static float segmented_message_weight(const gs_node_t *node, float field)
{
    (void)node;
    return field;
}

static float segmented_own_weight(const gs_node_t *node, float others)
{
    (void)others;
    return segmented_field(node);
}

/* --- TopK --------------------------------------------------------------------------------------------------------- */

static float topk_field(const gs_node_t *node)
{
    (void)node;
    return 1.0f;
}

static void topk_send_to_all(gs_node_t *node, uint32_t part)
{
    const uint32_t peers = node->state->peers;
    for (uint32_t place = 0u; place < peers; ++place) {
        gs_segment_send(node, place, part);
    }
}

static void topk_cut(gs_node_t *node)
{
    const uint32_t parameters = node->config.model.parameters;
    float *const w = node->w;
    float *const reference = node->reference;
    float *const importance = node->gradient;
    for (uint32_t i = 0u; i < parameters; ++i) {
        importance[i] = gs_absf(gs_rules_sub(w[i], reference[i]));
    }
    gs_rank(node);
}

static uint32_t topk_edge(const gs_node_t *node, uint32_t k)
{
    const uint32_t top = node->config.top;
    return k * top;
}

static void topk_share(gs_node_t *node)
{
    const uint32_t top = node->config.top;
    const uint32_t parameters = node->config.model.parameters;
    if (top == parameters) {
        topk_send_to_all(node, (uint32_t)gs_segment_encode_part(node, 0u, topk_field(node)));
        return;
    }
    topk_cut(node);
    topk_send_to_all(node, (uint32_t)gs_rank_encode(node, 0u, topk_edge(node, 0u), topk_edge(node, 1u), topk_field(node)));
}

/* --- Gist --------------------------------------------------------------------------------------------------------- */

static uint32_t *gist_bounds(const gs_node_t *node)
{
    return (uint32_t *)(void *)(node->policy);
}

static float *gist_p(const gs_node_t *node)
{
    return (float *)(void *)(node->policy + 4u * ((size_t)node->config.segments + 1u));
}

static uint16_t *gist_segment(const gs_node_t *node)
{
    return (uint16_t *)(void *)(node->policy + 4u * ((size_t)node->config.segments + 1u) + 4u * (size_t)node->config.segments);
}

static uint16_t *gist_place(const gs_node_t *node)
{
    return (uint16_t *)(void *)(node->policy + 4u * ((size_t)node->config.segments + 1u) + 4u * (size_t)node->config.segments + 2u * (size_t)node->config.sends);
}

static uint16_t *gist_deck(const gs_node_t *node)
{
    return (uint16_t *)(void *)(node->policy + 4u * ((size_t)node->config.segments + 1u) + 4u * (size_t)node->config.segments + 2u * (size_t)node->config.sends + 2u * (size_t)node->config.sends);
}

static size_t gist_bytes(const gs_config_t *config)
{
    return 4u * ((size_t)config->segments + 1u) + 4u * (size_t)config->segments + 2u * (size_t)config->sends + 2u * (size_t)config->sends + 2u * (size_t)config->peers_max;
}

static void gist_score_parameters(const gs_node_t *node)
{
    const uint32_t score = node->config.score;
    const uint32_t parameters = node->config.model.parameters;
    float *const w = node->w;
    float *const importance = node->gradient;
    float *const start = node->start;
    float *const reference = node->reference;
    float *const average = node->average;
    if (score == 0u) {
        for (uint32_t i = 0u; i < parameters; ++i) {
            importance[i] = gs_absf(w[i]);
        }
    } else if (score == 1u) {
        for (uint32_t i = 0u; i < parameters; ++i) {
            importance[i] = gs_absf(gs_rules_sub(w[i], start[i]));
        }
    } else if (score == 5u) {
        for (uint32_t i = 0u; i < parameters; ++i) {
            importance[i] = gs_absf(gs_rules_sub(w[i], reference[i]));
        }
    } else {
        for (uint32_t i = 0u; i < parameters; ++i) {
            importance[i] = gs_absf(average[i]);
        }
    }
}

static uint32_t gist_head_units(const gs_node_t *node)
{
    const uint32_t units = gs_units_count(&node->config.model, node->config.unit);
    float *const importance = node->gradient;
    uint32_t *const order = gs_rank_order(node);
    const float head = node->config.head;
    float total = 0.0f;
    for (uint32_t u = 0u; u < units; ++u) {
        total += importance[order[u]];
    }
    uint32_t most = gs_rules_min(units, gs_rules_u32(head * (float)units) + 1u);
    float running = 0.0f;
    for (uint32_t u = 0u; u < most; ++u) {
        running += importance[order[u]];
        if (running >= head * total) {
            return u + 1u;
        }
    }
    return most;
}

static void gist_cut(gs_node_t *node)
{
    const uint32_t parameters = node->config.model.parameters;
    const float head = node->config.head;
    uint32_t *const bounds = gist_bounds(node);
    uint32_t *const order = gs_rank_order(node);
    const uint32_t segments = node->config.segments;
    float *const importance = node->gradient;
    float *const p = gist_p(node);
    gist_score_parameters(node);
    gs_rank(node);
    uint32_t first = 0u;
    uint32_t behind = parameters;
    if (head > 0.0f) {
        first = 1u;
        bounds[1u] = gist_head_units(node);
        const uint32_t end1 = bounds[1u];
        for (uint32_t i = 0u; i < end1; ++i) {
            behind -= gs_rank_unit_size(node, order[i]);
        }
    }
    uint32_t passed = 0u;
    for (uint32_t k = first; k < segments; ++k) {
        uint32_t end = behind - gs_rules_mul_div(segments - 1u - k, behind, segments - first);
        uint32_t u = bounds[k];
        float total = 0.0f;
        while (passed < end) {
            uint32_t number = order[u];
            passed += gs_rank_unit_size(node, number);
            total += importance[number];
            u += 1u;
        }
        bounds[k + 1u] = u;
        if (u > bounds[k]) {
            p[k] = total / (float)(u - bounds[k]);
        }
    }
}

static float gist_sum_of_p(const gs_node_t *node)
{
    const uint32_t segments = node->config.segments;
    float *const p = gist_p(node);
    float total = 0.0f;
    for (uint32_t k = 0u; k < segments; ++k) {
        total += p[k];
    }
    return total;
}

static uint32_t gist_edge(const gs_node_t *node, uint32_t k)
{
    uint32_t *const bounds = gist_bounds(node);
    return bounds[k];
}

static bool gist_is_drawn(const gs_node_t *node, uint32_t k)
{
    const float head = node->config.head;
    return (k > 0u || head == 0.0f) && gist_edge(node, k) < gist_edge(node, k + 1u);
}

static float gist_sharpen(const gs_node_t *node, float x, float base)
{
    (void)node;
    return base > 1.0f ? gs_expf(x * gs_logf(base)) : x;
}

static uint32_t gist_segment_at(const gs_node_t *node, float x, uint32_t last)
{
    float *const p = gist_p(node);
    float running = 0.0f;
    for (uint32_t k = 0u; k < last; ++k) {
        running += p[k];
        if (running > x && gist_is_drawn(node, k)) {
            return k;
        }
    }
    return last;
}

static void gist_draw_segments(const gs_node_t *node)
{
    const uint32_t segments = node->config.segments;
    float *const p = gist_p(node);
    const float base = node->config.base;
    const uint32_t sends = node->config.sends;
    gs_rng_t rng = gs_policy_stream(node);
    uint16_t *const segment = gist_segment(node);
    float total = gist_sum_of_p(node);
    if (!gs_is_finite(total) || total == 0.0f) {
        for (uint32_t k = 0u; k < segments; ++k) {
            p[k] = gist_is_drawn(node, k) ? 1.0f : 0.0f;
        }
        total = gist_sum_of_p(node);
    }
    uint32_t last = 0u;
    for (uint32_t k = 0u; k < segments; ++k) {
        if (gist_is_drawn(node, k)) {
            p[k] = gist_sharpen(node, p[k] / total, base);
            last = k;
        }
    }
    total = gist_sum_of_p(node);
    for (uint32_t j = 0u; j < sends; ++j) {
        segment[j] = (uint16_t)(gist_segment_at(node, gs_rng_unit(gs_rng_at(&rng, 2u * j)) * total, last));
    }
}

static uint32_t gist_deal(const gs_node_t *node, uint32_t t, uint32_t u)
{
    const uint32_t peers = node->state->peers;
    uint16_t *const deck = gist_deck(node);
    if (t == 0u) {
        for (uint32_t peer = 0u; peer < peers; ++peer) {
            deck[peer] = (uint16_t)peer;
        }
    }
    uint32_t other = t + gs_rng_below(u, peers - t);
    uint32_t dealt = (uint32_t)deck[other];
    deck[other] = (uint16_t)((uint32_t)deck[t]);
    return dealt;
}

static uint32_t gist_least_served(const gs_node_t *node, uint32_t u)
{
    const uint32_t peers = node->state->peers;
    uint32_t least = node->peers[0u].sends;
    uint32_t candidates = 0u;
    for (uint32_t peer = 0u; peer < peers; ++peer) {
        if (node->peers[peer].sends < least) {
            least = node->peers[peer].sends;
            candidates = 0u;
        }
        candidates += (uint32_t)(node->peers[peer].sends == least);
    }
    uint32_t ahead = gs_rng_below(u, candidates);
    uint32_t found = 0u;
    while (node->peers[found].sends != least || ahead > 0u) {
        ahead -= (uint32_t)(node->peers[found].sends == least);
        found += 1u;
    }
    node->peers[found].sends += 1u;
    return found;
}

static void gist_draw_places(const gs_node_t *node)
{
    const uint32_t sends = node->config.sends;
    const uint32_t spread = node->config.spread;
    gs_rng_t rng = gs_policy_stream(node);
    const uint32_t peers = node->state->peers;
    uint16_t *const place = gist_place(node);
    for (uint32_t j = 0u; j < sends; ++j) {
        if (spread == 0u) {
            place[j] = (uint16_t)(gs_rng_below(gs_rng_at(&rng, 2u * j + 1u), peers));
        } else if (spread == 1u) {
            place[j] = (uint16_t)(gist_deal(node, gs_rules_mod(j, peers), gs_rng_at(&rng, 2u * j + 1u)));
        } else if (spread == 2u) {
            place[j] = (uint16_t)(gist_least_served(node, gs_rng_at(&rng, 2u * j + 1u)));
        } else {
            place[j] = (uint16_t)(gs_rules_mod(node->state->cursor, peers));
            node->state->cursor += 1u;
        }
    }
}

static float gist_field(const gs_node_t *node)
{
    const float success = node->success;
    return success;
}

static uint32_t gist_pack_segment(gs_node_t *node, uint32_t k)
{
    return (uint32_t)gs_rank_encode(node, k, gist_edge(node, k), gist_edge(node, k + 1u), gist_field(node));
}

static void gist_send_to_all(gs_node_t *node, uint32_t part)
{
    const uint32_t peers = node->state->peers;
    for (uint32_t place = 0u; place < peers; ++place) {
        gs_segment_send(node, place, part);
    }
}

static void gist_share(gs_node_t *node)
{
    const float head = node->config.head;
    const uint32_t segments = node->config.segments;
    const uint32_t sends = node->config.sends;
    uint16_t *const segment = gist_segment(node);
    uint16_t *const place = gist_place(node);
    gist_cut(node);
    gist_draw_segments(node);
    gist_draw_places(node);
    if (head > 0.0f) {
        uint32_t head_ = gist_pack_segment(node, 0u);
        gist_send_to_all(node, head_);
    }
    for (uint32_t k = 0u; k < segments; ++k) {
        if (!gist_is_drawn(node, k)) {
            continue;
        }
        uint32_t part = 0u;
        for (uint32_t j = 0u; j < sends; ++j) {
            if ((uint32_t)segment[j] == k) {
                if (part == 0u) {
                    part = gist_pack_segment(node, k);
                }
                gs_segment_send(node, (uint32_t)place[j], part);
            }
        }
    }
}

static float gist_message_weight(const gs_node_t *node, float field)
{
    const uint32_t weighing = node->config.success;
    const float success_base = node->config.success_base;
    return weighing == 1u ? 1.0f : gist_sharpen(node, field, success_base);
}

static float gist_own_weight(const gs_node_t *node, float others)
{
    (void)others;
    const uint32_t weighing = node->config.success;
    const float success = node->success;
    const float success_base = node->config.success_base;
    if (weighing == 1u) {
        return 1.0f;
    }
    return gist_sharpen(node, weighing == 2u ? 0.5f : success, success_base);
}

#endif
