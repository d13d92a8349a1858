/* Merging the messages that wait (SPEC.md 6.9 to 6.13). */
#include "../base/gs_inline.h"
#include "../gs_lender.h"
#include "../methods/gs_policy.h"
#include "../methods/gs_robust.h"
#include "../rules/gs_own_rules.h"
#include "gs_fifo.h"
#include "gs_settle.h"
#include "gs_sparse_mean.h"

/* Score a message by what it does to the node's own validation loss (SPEC.md 6.10). */
static float verify(gs_node_t *node, uint32_t number)
{
    const gs_config_t *config = &node->config;
    const size_t bytes = config->model.parameters * sizeof(float);
    gs_reader_t reader;
    float value;
    float loss;
    uint32_t correct;
    memcpy(node->start, node->w, bytes);
    gs_fifo_read(node, number, &reader);
    for (uint32_t c; gs_reader_next(node, &reader, &c, &value);) {
        node->w[c] = (node->w[c] + value) * 0.5f;
    }
    gs_node_validate(node, &loss, &correct);
    memcpy(node->w, node->start, bytes);

    const float x = node->val_loss > 0.0f ? 0.5f + ((node->val_loss - loss) / node->val_loss) * 0.5f : 0.5f;
    if (!gs_is_finite(x)) {
        return 0.0f;
    }
    return x < 0.0f ? 0.0f : x > 1.0f ? 1.0f : x;
}

/* Fill node->fifo_weights; returns their sum. */
static float weigh(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const gs_policy_t *policy = gs_policy_get(config->policy);
    float sum = 0.0f;
    for (uint32_t i = 0; i < node->state->fifo_count; ++i) {
        gs_segment_t segment;
        gs_fifo_get(node, i, &segment);
        const float field = node->facts.verifies ? verify(node, i) : segment.weight;
        node->fifo_weights[i] = policy->message_weight(node, field);
        sum = sum + node->fifo_weights[i];
    }
    return sum;
}

/* Add a run of a segment's values to the numerators and denominators (SPEC.md 6.9). */
GS_INLINE void add_run(gs_node_t *node, const gs_run_t *run, const bool adjacent, const float *restrict values,
                       float weight, float own)
{
    const size_t start = gs_run_start(run, adjacent);
    const float *w = node->w + start;
    float *restrict numerator = node->start + start;
    float *restrict denominator = node->gradient + start;
    for (uint32_t i = 0; i < run->count; ++i) {
        const size_t c = gs_run_at(run, adjacent, i);
        const float sum = numerator[c];
        const float weights = denominator[c];
        const float before = own * w[c];
        const bool covered = weights == weights;
        numerator[c] = (covered ? sum : before) + weight * values[i];
        denominator[c] = (covered ? weights : own) + weight;
    }
}

/* The same of all that a reader has left. */
static void add_message(gs_node_t *node, gs_reader_t *reader, float weight, float own)
{
    gs_run_t run;
    float buffer[GS_RUN];
    const bool has_slices = gs_config_has_slices(&node->config);
    for (;;) {
        const float *values =
            has_slices ? gs_reader_run(node, reader, &run, buffer) : gs_reader_run_within(node, reader, &run, buffer);
        if (!values) {
            return;
        }
        if (GS_LANES > 1 && run.adjacent) {
            add_run(node, &run, true, values, weight, own);
        } else {
            add_run(node, &run, run.adjacent, values, weight, own);
        }
    }
}

/* Move all weights to node->start. */
static void settle(gs_node_t *node)
{
    gs_settle(node, node->start, 0, node->config.model.parameters);
}

/* Approach the neighbours' copies by what they moved (SPEC.md 6.13). */
static void approach(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    for (uint32_t i = 0; i < node->state->fifo_count; ++i) {
        gs_reader_t reader;
        gs_fifo_read(node, i, &reader);
#if GS_LANES > 1
        gs_run_t run;
        float buffer[GS_RUN];
        const float weight = node->fifo_weights[i];
        for (const float *values; (values = gs_reader_run(node, &reader, &run, buffer)) != NULL;) {
            float *gap = node->gap + gs_run_start(&run, run.adjacent);
            for (uint32_t at = 0; at < run.count; ++at) {
                const size_t c = gs_run_at(&run, run.adjacent, at);
                gap[c] = gap[c] + weight * values[at];
            }
        }
#else
        float value;
        for (uint32_t c; gs_reader_next(node, &reader, &c, &value);) {
            node->gap[c] = node->gap[c] + node->fifo_weights[i] * value;
        }
#endif
    }
    for (uint32_t c = 0; c < config->model.parameters; ++c) {
        node->start[c] = node->w[c] + config->gamma * node->gap[c];
    }
}

/* Coordinates that are merged before the next ones are looked at: with vectors, few enough for the nearest cache. */
#define STRETCH 1024u

static uint32_t stretch_of(const gs_node_t *node)
{
    const bool is_range = node->facts.coding == GS_CODING_RANGE && !gs_config_has_slices(&node->config);
    return GS_LANES > 1 && is_range ? STRETCH : node->config.model.parameters;
}

/* Add `weight` times the segment's values from number `from` on to sums[count]. */
static void add_values(const gs_segment_t *segment, uint32_t from, uint32_t bits, float weight, float *sums,
                       uint32_t count)
{
    for (uint32_t some; count > 0; from += some, sums += some, count -= some) {
        float buffer[GS_RUN];
        some = gs_min_u32(GS_RUN, count);
        float *restrict sum = sums;
        const float *restrict values = gs_segment_floats(segment, from, buffer, some, bits);
        for (uint32_t i = 0; i < some; ++i) {
            sum[i] = sum[i] + weight * values[i];
        }
    }
}

/* The coordinates that have one denominator, where every message has all of them: those of a slice, or all. */
typedef struct {
    uint32_t fragment;
    uint32_t first;
    uint32_t count;
} band_t;

/* Find these coordinates in a waiting message; returns false if it has no weight, or if they have not arrived. */
static bool counts_in(const gs_node_t *node, const band_t *band, uint32_t number, gs_segment_t *segment)
{
    if (!(node->fifo_weights[number] > 0.0f)) {
        return false;
    }
    if (gs_config_has_slices(&node->config)) {
        return gs_fifo_get_slice(node, number, band->fragment, segment);
    }
    gs_fifo_get(node, number, segment);
    return true;
}

static void merge_band(gs_node_t *node, const band_t *band, float own)
{
    for (uint32_t from = 0; from < band->count; from += STRETCH) {
        const uint32_t count = gs_min_u32(STRETCH, band->count - from);
        const float *restrict w = node->w + band->first + from;
        float *restrict merged = node->start + band->first + from;
        float denominator = gs_float_of(GS_CANONICAL_NAN);
        for (uint32_t c = 0; c < count; ++c) {
            merged[c] = own * w[c];
        }
        for (uint32_t i = 0; i < node->state->fifo_count; ++i) {
            gs_segment_t segment;
            if (counts_in(node, band, i, &segment)) {
                add_values(&segment, from, node->config.bits, node->fifo_weights[i], merged, count);
                denominator = (denominator == denominator ? denominator : own) + node->fifo_weights[i];
            }
        }
        for (uint32_t c = 0; c < count; ++c) {
            merged[c] = merged[c] / denominator;
        }
    }
}

void gs_merge_whole(gs_node_t *node, float own)
{
    const uint32_t parameters = node->config.model.parameters;
    const uint32_t full = gs_config_has_slices(&node->config) ? gs_slice_values(&node->config) : parameters;
    for (band_t band = {0}; band.first < parameters; ++band.fragment, band.first += full) {
        band.count = gs_min_u32(full, parameters - band.first);
        merge_band(node, &band, own);
    }
}

/* Take the weighted mean of the node's own values and those that wait (SPEC.md 6.9). */
static void average(gs_node_t *node, float others)
{
    const gs_config_t *config = &node->config;
    const uint32_t parameters = config->model.parameters;
    const uint32_t stretch = stretch_of(node);
    const float own =
        node->listens ? 0.0f : gs_policy_get(config->policy)->own_weight(node, others) * config->own_weight;
    float *numerator = node->start;
    if ((GS_LANES > 1 || node->lean) && node->facts.coding == GS_CODING_RANGE && node->facts.parts == 1 &&
        !gs_slice_has_statistics(config)) {
        if (gs_node_is_lender(node)) {
            gs_lender_of(node)->defer_mean(gs_lender_of(node), own);
            return;
        }
        (GS_LANES > 1 ? gs_merge_whole : node->lean->merge_whole)(node, own);
        return;
    }
#if GS_LANES > 1
    if (node->facts.coding != GS_CODING_RANGE) {
        gs_sparse_mean(node, own);
        return;
    }
#endif
    float *denominator = node->gradient;
    for (uint32_t from = 0, end; from < parameters; from = end) {
        end = parameters - from < stretch ? parameters : from + stretch;
        /* NaN: no message covered the coordinate. Weights are neither NaN nor -inf, so no sum of them is. */
        for (uint32_t c = from; c < end; ++c) {
            denominator[c] = gs_float_of(GS_CANONICAL_NAN);
        }
        for (uint32_t i = 0; i < node->state->fifo_count; ++i) {
            const float weight = node->fifo_weights[i];
            gs_reader_t reader;
            gs_fifo_read(node, i, &reader);
            reader.done = stretch < parameters ? gs_walk_within(&reader.walk, from, end) : 0;
            if (weight > 0.0f) {
                add_message(node, &reader, weight, own);
            }
        }
        for (uint32_t c = from; c < end; ++c) {
            numerator[c] = numerator[c] / denominator[c]; /* NaN where nothing was covered */
        }
    }
}

/* With vectors, merges that go through the coordinates in their order settle each while it is in the cache. */
static bool is_settled(gs_node_t *node)
{
    const uint32_t robust = node->config.robust;
    if (GS_LANES == 1 || node->gap) {
        return false;
    }
    if (robust != GS_ROBUST_NONE) {
        return robust != GS_ROBUST_CLIPPED;
    }
    return node->facts.coding != GS_CODING_RANGE || (gs_node_is_lender(node) && gs_lender_of(node)->is_deferred);
}

/* Merge all that waits; empties the FIFO. */
static void merge_waiting(gs_node_t *node)
{
    gs_state_t *state = node->state;
    const float others = weigh(node);
    if (gs_rules_failed(node)) {
        return;
    }
    if (node->gap) {
        approach(node);
    } else if (node->config.robust != GS_ROBUST_NONE) {
        gs_robust_merge(node);
    } else {
        average(node, others);
    }
    if (!is_settled(node)) {
        settle(node);
    }
    node->counters[GS_METRIC_MESSAGES_MERGED] += state->fifo_count;
    state->fifo_head = 0;
    state->fifo_count = 0;
}

/* Remove the messages of slices that cannot be used. Only now is it known which of their slices have arrived. */
static void reject_waiting(gs_node_t *node)
{
    uint32_t staying = 0;
    for (uint32_t number = 0; number < node->state->fifo_count; ++number) {
        if (gs_fifo_accepts(node, number)) {
            gs_rules_move_sender(node, staying, number);
            gs_fifo_move(node, staying++, number);
        }
    }
    node->counters[GS_METRIC_MESSAGES_REJECTED] += node->state->fifo_count - staying;
    node->state->fifo_count = staying;
}

void gs_merge_commit(gs_node_t *node)
{
    if (gs_config_has_slices(&node->config)) {
        reject_waiting(node);
    }
    const uint32_t waiting = node->state->fifo_count;
    if (gs_rules_are_policy(&node->config) && gs_rules_merge(node)) {
        return;
    }
    if (waiting > 0 && waiting >= node->config.threshold) {
        merge_waiting(node);
        return;
    }
    gs_fifo_keep(node);
    if (node->velocity) {
        memcpy(node->start, node->w, node->config.model.parameters * sizeof(float));
        settle(node);
    }
}
