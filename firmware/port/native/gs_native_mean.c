/* Weighted means of whole models, for a group of nodes at a time (SPEC.md 6.9).

   The models are merged in stretches of coordinates. Each distinct message's stretch is decoded once, to a row of floats,
   and all nodes of the group add up their rows while these are in the nearest cache. A node that is alone reads floats
   straight from its messages. Each coordinate adds its terms in the order of its node's FIFO. */
#include "gs_fifo.h"
#include "gs_lanes.h"
#include "gs_native_internal.h"
#include "gs_settle.h"

#if GS_LANES > 1

#define MEAN_VECTORS (GS_LANES == 16 ? 4u : 8u) /* The sums that are in registers at a time. */
#define MEAN_STEP (MEAN_VECTORS * GS_LANES)
#define MEAN_STRETCH 256u
#define MEAN_ROW (MEAN_STRETCH + MEAN_STEP) /* With an odd number of steps, the rows use all sets of the cache. */
#define MEAN_SCALE_AT 8u                    /* in the header of a SEGMENT and of a slice (SPEC.md 10.1, 10.6) */

_Static_assert(MEAN_STEP * sizeof(float) <= GS_NATIVE_ARENA_SLACK, "the last step reads beyond the weights");

/* A distinct message. */
typedef struct {
    const uint8_t *payload;
    const float *weights;  /* See gs_loan_t. */
    const bool *checklist; /* See gs_fifo_checklist. */
    uint32_t len;
    bool has_arrived;      /* This refers to the present stretch. */
    const uint8_t *floats; /* These are that stretch's values, in the payload or in a row. */
} mean_source_t;

typedef struct {
    uint32_t source;
    float weight;
} mean_term_t;

typedef struct {
    gs_native_t *native;
    float *w; /* The node's weights before the merge. If they are lent, node->w is already the other array. */
    float own;
    float denominator; /* It applies where all terms have arrived. */
    uint32_t first_term;
    uint32_t terms;
} mean_t;

#define MEAN_ITEMS(type, buffer) ((type *)(void *)(buffer).bytes)
#define MEAN_COUNT(type, buffer) ((uint32_t)((buffer).len / sizeof(type)))

/* Return the number of a message among the group's sources, and add it if it is new. Nodes hear their common neighbours in
   the same order, so the search begins at `guess`, behind the source of the previous message. */
static uint32_t find_source(gs_native_group_t *group, const mean_source_t *source, uint32_t guess)
{
    const mean_source_t *sources = MEAN_ITEMS(mean_source_t, group->sources);
    const uint32_t count = MEAN_COUNT(mean_source_t, group->sources);
    for (uint32_t tries = 0, number = guess; tries < count; ++tries, ++number) {
        number = number < count ? number : 0;
        if (sources[number].payload == source->payload && sources[number].checklist == source->checklist) {
            return number;
        }
    }
    memcpy(gs_native_extend_or_die(&group->sources, sizeof *source), source, sizeof *source);
    return count;
}

/* Sum the weights of a mean's terms, leaving out those that have not arrived unless `sources` is NULL. Without any term the
   result is NaN, so that the node keeps its own values. */
static float denominator_of(const mean_t *mean, const mean_term_t *terms, const mean_source_t *sources)
{
    float sum = mean->own;
    bool has_term = false;
    for (uint32_t i = mean->first_term; i < mean->first_term + mean->terms; ++i) {
        if (!sources || sources[terms[i].source].has_arrived) {
            sum = sum + terms[i].weight;
            has_term = true;
        }
    }
    return has_term ? sum : gs_float_of(GS_CANONICAL_NAN);
}

void gs_native_defer_mean(gs_lender_t *lender, float own)
{
    gs_node_t *node = &lender->node;
    gs_native_t *native = node->port.ctx;
    gs_native_group_t *group = native->group;
    mean_t mean = {.native = native,
                   .w = gs_lender_swap_weights(node),
                   .own = own,
                   .first_term = MEAN_COUNT(mean_term_t, group->terms)};
    for (uint32_t i = 0, guess = 0; i < node->state->fifo_count; ++i) {
        if (node->fifo_weights[i] > 0.0f) {
            mean_source_t source = {.weights = gs_fifo_loan(node, i).weights, .checklist = gs_fifo_checklist(node, i)};
            source.payload = gs_fifo_message(node, i, &source.len);
            const mean_term_t term = {find_source(group, &source, guess), node->fifo_weights[i]};
            memcpy(gs_native_extend_or_die(&group->terms, sizeof term), &term, sizeof term);
            ++mean.terms;
            guess = term.source + 1;
        }
    }
    mean.denominator = denominator_of(&mean, MEAN_ITEMS(mean_term_t, group->terms), NULL);
    memcpy(gs_native_extend_or_die(&group->means, sizeof mean), &mean, sizeof mean);
    native->checksum = (gs_native_checksum_t){0};
    lender->is_deferred = true;
    ++group->nodes;
    group->messages = mean.terms;
}

/* Some coordinates that lie in one slice, if messages have slices. */
typedef struct {
    uint32_t fragment;
    size_t header_at; /* The offset of that slice in a message, or 0. */
    size_t values_at;
    uint32_t field; /* The number of the first one's value in the slice. */
    uint32_t first;
    uint32_t count;
    bool is_direct; /* Floats are read from the payloads, so no step may go beyond the last one. */
} mean_stretch_t;

/* Ask for bytes that the next stretch will need, which may lie beyond their array. A group has more streams than the processor
   can follow by itself. */
GS_INLINE void prefetch_bytes(const void *from, size_t ahead, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += GS_NATIVE_ALIGNMENT) {
        __builtin_prefetch((const void *)((uintptr_t)from + ahead + at));
    }
}

/* Find or decode a stretch of a message. A missing one becomes -0, which changes no sum. */
static void open_source(const gs_node_t *node, mean_source_t *source, const mean_stretch_t *stretch, float *row)
{
    const uint32_t bits = node->config.bits;
    /* A message without slices never seems to be missing, since no coding has the number GS_SLICE_MISSING. */
    source->has_arrived =
        source->checklist ? source->checklist[stretch->fragment]
                          : source->weights || !gs_slice_is_missing(source->payload, source->len, stretch->header_at);
    source->floats = (const uint8_t *)row;
    if (!source->has_arrived) {
        for (uint32_t c = 0; c < MEAN_STRETCH; ++c) {
            row[c] = -0.0f;
        }
        return;
    }
    const uint8_t *values = source->weights ? (const uint8_t *)source->weights : source->payload + stretch->values_at;
    const uint32_t field = source->weights ? stretch->first : stretch->field;
    if (stretch->is_direct) {
        source->floats = values + field * sizeof(float);
    } else {
        const float scale = bits < 16 ? gs_load_f32(source->payload + stretch->header_at + MEAN_SCALE_AT) : 0.0f;
        gs_quant_load(values, field, row, stretch->count, scale, bits);
        prefetch_bytes(values, gs_quant_bytes(field + stretch->count, bits), MEAN_STRETCH * bits / 8);
    }
}

/* Write MEAN_STEP values of a mean to `merged`, from place `c` of the stretch on. The node's own values stand in for
   those that are not finite. */
GS_INLINE void add_step(const gs_native_group_t *group, const mean_t *mean, const mean_stretch_t *stretch, size_t c,
                        float denominator, float *merged)
{
    const mean_term_t *terms = MEAN_ITEMS(mean_term_t, group->terms);
    const mean_source_t *sources = MEAN_ITEMS(mean_source_t, group->sources);
    const float *w = mean->w + stretch->first + c;
    gs_lanes_t sums[MEAN_VECTORS];
    if (group->nodes > 1) {
        prefetch_bytes(w, MEAN_STRETCH * sizeof(float), sizeof sums);
    }
    GS_UNROLL for (size_t v = 0; v < MEAN_VECTORS; ++v)
    {
        sums[v] = mean->own * gs_lanes_load(w + v * GS_LANES);
    }
    for (size_t i = mean->first_term; i < (size_t)mean->first_term + mean->terms; ++i) {
        const uint8_t *floats = sources[terms[i].source].floats + c * sizeof(float);
        GS_UNROLL for (size_t v = 0; v < MEAN_VECTORS; ++v)
        {
            gs_lanes_t lanes;
            memcpy(&lanes, floats + v * sizeof lanes, sizeof lanes);
            sums[v] = sums[v] + terms[i].weight * lanes;
        }
    }
    GS_UNROLL for (size_t v = 0; v < MEAN_VECTORS; ++v)
    {
        const gs_lanes_t quotient = sums[v] / denominator;
        const gs_lanes_t own = gs_lanes_load(w + v * GS_LANES);
        const gs_lanes_t finite =
            (gs_lanes_t)GS_LANES_CHOOSE(quotient - quotient == 0.0f, (gs_lanes_mask_t)quotient, (gs_lanes_mask_t)own);
        gs_lanes_put(merged + c + v * GS_LANES, &finite, GS_LANES);
    }
}

/* `rows` has a row for each source, and then one for each mean. */
static void merge_stretch(gs_native_group_t *group, const mean_stretch_t *stretch, float *rows)
{
    mean_t *means = MEAN_ITEMS(mean_t, group->means);
    mean_source_t *sources = MEAN_ITEMS(mean_source_t, group->sources);
    float *merged = rows;
    bool is_complete = true;
    for (uint32_t i = 0; i < MEAN_COUNT(mean_source_t, group->sources); ++i, merged += MEAN_ROW) {
        open_source(&means->native->node, &sources[i], stretch, merged);
        is_complete = is_complete && sources[i].has_arrived;
    }
    float denominators[GS_NATIVE_GROUP_MAX];
    float *outputs[GS_NATIVE_GROUP_MAX];
    for (uint32_t i = 0; i < group->nodes; ++i) {
        float *w = means[i].native->node.w;
        denominators[i] = is_complete ? means[i].denominator
                                      : denominator_of(&means[i], MEAN_ITEMS(mean_term_t, group->terms), sources);
        /* Steps overlap or go beyond the stretch, so they can write straight to the weights only if they read others. */
        outputs[i] = w != means[i].w && stretch->is_direct ? w + stretch->first : merged + (size_t)i * MEAN_ROW;
    }
    for (uint32_t c = 0; c < stretch->count; c += MEAN_STEP) {
        /* The last direct step repeats a part of the one before. */
        const uint32_t from = stretch->is_direct ? gs_min_u32(c, stretch->count - MEAN_STEP) : c;
        for (uint32_t i = 0; i < group->nodes; ++i) {
            add_step(group, &means[i], stretch, from, denominators[i], outputs[i]);
        }
    }
    for (uint32_t i = 0; i < group->nodes; ++i) {
        gs_node_t *node = &means[i].native->node;
        if (node->velocity) {
            gs_settle(node, outputs[i], stretch->first, stretch->count);
        } else if (outputs[i] != node->w + stretch->first) {
            memcpy(node->w + stretch->first, outputs[i], stretch->count * sizeof(float));
        }
        gs_native_add_to_checksums(means[i].native, stretch->first + stretch->count);
    }
}

/* Whether some message of a group has to be read slice by slice. */
static bool has_sliced_source(const gs_native_group_t *group, const gs_config_t *config)
{
    const mean_source_t *sources = MEAN_ITEMS(mean_source_t, group->sources);
    bool are_whole = true;
    for (uint32_t i = 0; i < MEAN_COUNT(mean_source_t, group->sources); ++i) {
        are_whole = are_whole && sources[i].weights && !sources[i].checklist;
    }
    return !are_whole && gs_config_has_slices(config);
}

void gs_native_merge_group(gs_native_group_t *group)
{
    const gs_config_t *config = &MEAN_ITEMS(mean_t, group->means)->native->node.config;
    const uint32_t parameters = config->model.parameters;
    const uint32_t band = has_sliced_source(group, config) ? gs_slice_values(config) : parameters;
    const uint32_t header_bytes =
        gs_config_has_slices(config) ? gs_slice_header_bytes(config) : GS_SEGMENT_HEADER_BYTES;
    const size_t bytes = (MEAN_COUNT(mean_source_t, group->sources) + (size_t)group->nodes) * MEAN_ROW * sizeof(float);
    group->rows.len = 0;
    float *rows = memset(gs_native_extend_or_die(&group->rows, bytes), 0, bytes); /* Steps read beyond a stretch. */
    for (mean_stretch_t stretch = {0}; stretch.first < parameters; stretch.first += stretch.count) {
        stretch.fragment = stretch.first / band;
        stretch.header_at = (size_t)stretch.fragment * gs_slice_room(config);
        stretch.values_at = stretch.header_at + header_bytes;
        stretch.field = stretch.first % band;
        stretch.count = gs_min_u32(MEAN_STRETCH, gs_min_u32(band - stretch.field, parameters - stretch.first));
        stretch.is_direct = group->nodes == 1 && config->bits == 32 && stretch.count >= MEAN_STEP;
        merge_stretch(group, &stretch, rows);
    }
    for (; group->nodes > 0; --group->nodes) {
        MEAN_ITEMS(mean_t, group->means)[group->nodes - 1].native->lender.is_deferred = false;
    }
    group->means.len = 0;
    group->terms.len = 0;
    group->sources.len = 0;
}

#else /* The core merges by itself, so groups stay empty. */

void gs_native_defer_mean(gs_lender_t *lender, float own)
{
    (void)lender;
    (void)own;
    abort();
}

void gs_native_merge_group(gs_native_group_t *group)
{
    (void)group;
    abort();
}

#endif
