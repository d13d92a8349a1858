#include "gs_robust.h"

#include "../exchange/gs_fifo.h"
#include "gs_median_lanes.h"

/* A waiting message on its way through the coordinates, which it names in ascending order. */
typedef struct {
    gs_reader_t values;
    uint32_t c; /* the coordinate of its next value; UINT32_MAX: none is left */
    float value;
} reader_t;

#if GS_LANES == 1
static size_t readers_bytes(const gs_config_t *config)
{
    return (config->fifo * sizeof(reader_t) + 7) / 8 * 8;
}
#endif

size_t gs_robust_bytes(const gs_config_t *config)
{
    switch (config->robust) {
    case GS_ROBUST_NONE:
        return 0;
    case GS_ROBUST_CLIPPED:
        return config->fifo * sizeof(float);
    default:
#if GS_LANES > 1
        return gs_median_lanes_bytes(config);
#else
        return readers_bytes(config) + (config->fifo + 1) * sizeof(float);
#endif
    }
}

static void open_reader(gs_node_t *node, uint32_t message, reader_t *reader)
{
    gs_fifo_read(node, message, &reader->values);
    if (!gs_reader_next(node, &reader->values, &reader->c, &reader->value)) {
        reader->c = UINT32_MAX;
    }
}

/* A liar's slices may overlap, but its message has only one value for each coordinate. */
static void move_on(const gs_node_t *node, reader_t *reader)
{
    for (const uint32_t last = reader->c; reader->c <= last;) {
        if (!gs_reader_next(node, &reader->values, &reader->c, &reader->value)) {
            reader->c = UINT32_MAX;
        }
    }
}

/* --- median and trimmed mean ------------------------------------------------------------------------------------ */

#if GS_LANES == 1
/* Put a value behind those that are not greater. */
static void insert(float *sorted, uint32_t count, float value)
{
    uint32_t at = count;
    for (; at > 0 && sorted[at - 1] > value; --at) {
        sorted[at] = sorted[at - 1];
    }
    sorted[at] = value;
}

static float middle_of(const gs_config_t *config, const float *sorted, uint32_t count)
{
    const uint32_t most = (count - 1) / 2;
    if (config->robust == GS_ROBUST_MEDIAN) {
        return count % 2 ? sorted[most] : (sorted[most] + sorted[count / 2]) * 0.5f;
    }
    const uint32_t cut = gs_min_u32(config->trim, most);
    float sum = 0.0f;
    for (uint32_t i = cut; i < count - cut; ++i) {
        sum = sum + sorted[i];
    }
    return sum / (float)(count - 2 * cut);
}

static void merge_ranked(gs_node_t *node)
{
    const uint32_t waiting = node->state->fifo_count;
    reader_t *readers = (reader_t *)(void *)node->robust;
    float *sorted = (float *)(void *)(node->robust + readers_bytes(&node->config));
    for (uint32_t i = 0; i < waiting; ++i) {
        open_reader(node, i, &readers[i]);
    }
    for (uint32_t c = 0; c < node->config.model.parameters; ++c) {
        uint32_t count = 0;
        sorted[count++] = node->w[c];
        for (uint32_t i = 0; i < waiting; ++i) {
            if (readers[i].c == c) {
                insert(sorted, count++, readers[i].value);
                move_on(node, &readers[i]);
            }
        }
        node->start[c] = count > 1 ? middle_of(&node->config, sorted, count) : node->w[c];
    }
}
#endif

/* --- clipping --------------------------------------------------------------------------------------------------- */

/* Whether the reader's coordinate is among those that are clipped together: the statistics, or all others (SPEC.md 6.17). */
static bool is_among(const gs_node_t *node, reader_t *reader, bool statistics)
{
    const gs_config_t *config = &node->config;
    return statistics ==
           (config->statistics_apart && gs_statistics_has(&reader->values.statistics, &config->model, reader->c));
}

/* Root of the mean square by which a message is away from the node's weights, where it covers them; -1 if it covers none. */
static float distance_of(gs_node_t *node, uint32_t message, bool statistics)
{
    reader_t reader;
    float squares = 0.0f;
    uint32_t count = 0;
    for (open_reader(node, message, &reader); reader.c != UINT32_MAX; move_on(node, &reader)) {
        if (is_among(node, &reader, statistics)) {
            const float away = reader.value - node->w[reader.c];
            squares = squares + away * away;
            ++count;
        }
    }
    return count ? gs_sqrtf(squares / (float)count) : -1.0f;
}

/* The lower median of those of distances[count] that are not negative. */
static float lower_median(const float *distances, uint32_t count)
{
    uint32_t absent = 0;
    for (uint32_t i = 0; i < count; ++i) {
        absent += distances[i] < 0.0f;
    }
    for (uint32_t i = 0; absent < count && i < count; ++i) {
        uint32_t before = 0;
        for (uint32_t j = 0; j < count; ++j) {
            before += distances[j] < distances[i] || (j < i && distances[j] == distances[i]);
        }
        if (before == absent + (count - absent - 1) / 2) {
            return distances[i];
        }
    }
    return 0.0f;
}

/* Add the clipped statistics of all messages to the numerators and denominators, or their other values. */
static void add_clipped(gs_node_t *node, bool statistics)
{
    const uint32_t waiting = node->state->fifo_count;
    float *distances = (float *)(void *)node->robust;
    float *numerator = node->start;
    float *denominator = node->gradient;
    for (uint32_t i = 0; i < waiting; ++i) {
        distances[i] = distance_of(node, i, statistics);
    }
    const float bound = node->config.clip * lower_median(distances, waiting);
    for (uint32_t i = 0; i < waiting; ++i) {
        const float share = distances[i] > bound ? bound / distances[i] : 1.0f;
        reader_t reader;
        for (open_reader(node, i, &reader); reader.c != UINT32_MAX; move_on(node, &reader)) {
            if (is_among(node, &reader, statistics)) {
                const float own = node->w[reader.c];
                numerator[reader.c] = numerator[reader.c] + (own + share * (reader.value - own));
                denominator[reader.c] = denominator[reader.c] + 1.0f;
            }
        }
    }
}

static void merge_clipped(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    float *numerator = node->start;
    float *denominator = node->gradient;
    for (uint32_t c = 0; c < config->model.parameters; ++c) {
        numerator[c] = config->own_weight * node->w[c];
        denominator[c] = config->own_weight;
    }
    add_clipped(node, false);
    if (config->statistics_apart) {
        add_clipped(node, true);
    }
    for (uint32_t c = 0; c < config->model.parameters; ++c) {
        const bool covered = denominator[c] > config->own_weight;
        numerator[c] = covered ? numerator[c] / denominator[c] : node->w[c];
    }
}

void gs_robust_merge(gs_node_t *node)
{
    if (node->config.robust == GS_ROBUST_CLIPPED) {
        merge_clipped(node);
    } else {
#if GS_LANES > 1
        gs_median_lanes_merge(node);
#else
        merge_ranked(node);
#endif
    }
}
