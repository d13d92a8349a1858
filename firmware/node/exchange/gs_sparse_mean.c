#include "gs_sparse_mean.h"

#include "gs_fifo.h"
#include "gs_settle.h"

#if GS_LANES > 1

#define SCATTER_BATCH 8u

/* The sums of a mean. A denominator is NaN until a message covers its coordinate. */
typedef struct {
    float *numerators;
    float *denominators;
    float own;
} sums_t;

/* The coordinates are loaded ahead of all stores, since a load may have to wait for the address of each earlier store. */
GS_INLINE void scatter(sums_t sums, const uint32_t *coordinates, const float *values, const uint32_t size, float weight)
{
    uint32_t c[SCATTER_BATCH];
    GS_UNROLL for (uint32_t i = 0; i < size; ++i)
    {
        c[i] = coordinates[i];
    }
    GS_UNROLL for (uint32_t i = 0; i < size; ++i)
    {
        /* Weights are positive, so only NaN needs replacing. A maximum does that without a branch. */
        const float denominator = sums.denominators[c[i]];
        sums.denominators[c[i]] = (denominator > sums.own ? denominator : sums.own) + weight;
        sums.numerators[c[i]] = sums.numerators[c[i]] + weight * values[i];
    }
}

static void scatter_message(const gs_node_t *node, uint32_t number, sums_t sums)
{
    const float weight = node->fifo_weights[number];
    gs_reader_t reader;
    gs_run_t run;
    float buffer[GS_RUN];
    gs_fifo_read(node, number, &reader);
    for (const float *values; (values = gs_reader_run(node, &reader, &run, buffer)) != NULL;) {
        size_t i = 0;
        for (; i + SCATTER_BATCH <= run.count; i += SCATTER_BATCH) {
            scatter(sums, run.c + i, values + i, SCATTER_BATCH, weight);
        }
        for (; i < run.count; ++i) {
            scatter(sums, run.c + i, values + i, 1, weight);
        }
    }
}

void gs_sparse_mean(gs_node_t *node, float own)
{
    const uint32_t parameters = node->config.model.parameters;
    const sums_t sums = {node->start, node->gradient, own};
    const float *w = node->w;
    for (size_t c = 0; c < parameters; ++c) {
        sums.numerators[c] = own * w[c];
        sums.denominators[c] = gs_float_of(GS_CANONICAL_NAN);
    }
    for (uint32_t number = 0; number < node->state->fifo_count; ++number) {
        if (node->fifo_weights[number] > 0.0f) {
            scatter_message(node, number, sums);
        }
    }
    for (uint32_t first = 0; first < parameters; first += GS_RUN) {
        const uint32_t count = gs_min_u32(GS_RUN, parameters - first);
        float means[GS_RUN];
        for (size_t c = 0; c < count; ++c) {
            means[c] = sums.numerators[first + c] / sums.denominators[first + c];
        }
        gs_settle(node, means, first, count);
    }
}

#endif
