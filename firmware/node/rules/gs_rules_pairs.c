/* Model 0 is the node's own, and model m + 1 is waiting message m. The table and the room to fill it are in node->robust. */
#include "gs_rules_pairs.h"

#include "../exchange/gs_tile.h"
#include "gs_rules_internal.h"
#include "gs_rules_sums.h"

#if GS_LANES > 1

#define MODELS_MAX 256u /* With more, the loops run as they are written. */

_Static_assert(GS_TILE == GS_RULES_TERMS, "a row of a tile is one block of terms");

static uint32_t models_max(const gs_config_t *config)
{
    return gs_min_u32(config->fifo + 1, MODELS_MAX);
}

/* The table is a triangle, with the distances of a model to those up to itself in each row. */
static size_t pair_at(size_t later, size_t earlier)
{
    return later * (later + 1) / 2 + earlier;
}

size_t gs_rules_pairs_bytes(const gs_config_t *config)
{
    const size_t models = config->policy == GS_POLICY_RULES ? models_max(config) : 0;
    return models * (sizeof(gs_tile_row_t) + sizeof(gs_tile_source_t)) + pair_at(models, 0) * sizeof(float);
}

static float *table_of(const gs_node_t *node)
{
    return (float *)(void *)(node->robust +
                             models_max(&node->config) * (sizeof(gs_tile_row_t) + sizeof(gs_tile_source_t)));
}

__attribute__((nonnull)) static float add_squared_differences(float total, const float *a, const float *b,
                                                              uint32_t count)
{
    return gs_rules_add_some(total, a, b, count);
}

static void fill_table(const gs_node_t *node)
{
    const uint32_t messages = node->state->fifo_count;
    const uint32_t parameters = node->config.model.parameters;
    gs_tile_row_t *rows = (gs_tile_row_t *)(void *)node->robust;
    gs_tile_source_t *sources = (gs_tile_source_t *)(void *)(rows + models_max(&node->config));
    float *triangle = table_of(node);
    memset(triangle, 0, pair_at(messages + 1, 0) * sizeof *triangle);
    for (uint32_t m = 0; m < messages; ++m) {
        gs_tile_open(node, m, &sources[m]);
    }
    for (uint32_t first = 0; first < parameters; first += GS_TILE) {
        const uint32_t width = gs_min_u32(GS_TILE, parameters - first);
        const float *w = node->w + first;
        gs_tile_expect(w, GS_TILE, 32);
        /* Messages are finite, so only the node's own model can differ from itself. */
        triangle[0] = add_squared_differences(triangle[0], w, w, width);
        for (uint32_t m = 0; m < messages; ++m) {
            float *distances = triangle + pair_at(m + 1, 0);
            (void)gs_tile_read(node, &sources[m], first, width, w, rows[m]);
            for (uint32_t other = 0; other <= m; ++other) {
                distances[other] = add_squared_differences(distances[other], sources[m].row,
                                                           other ? sources[other - 1].row : w, width);
            }
        }
    }
}

static pairs_t *pairs_of(const gs_rules_node_t *view)
{
    return &round_of(view->node)->pairs;
}

void gs_rules_pairs_begin(gs_rules_node_t *view)
{
    const gs_node_t *node = view->node;
    const bool are_whole_models =
        node->facts.coding == GS_CODING_RANGE && node->facts.parts == 1 && !gs_slice_has_statistics(&node->config);
    gs_rules_pairs_end(view);
    pairs_of(view)->is_open = are_whole_models && view->messages < MODELS_MAX;
}

/* Write the models that were noted to their arrays. */
static void write_arrays(const gs_rules_node_t *view)
{
    pairs_t *pairs = pairs_of(view);
    for (uint32_t i = 0; i < pairs->count && !view->failed_at; ++i) {
        if (pairs->models[i] == 0) {
            memcpy(pairs->arrays[i], view->w, view->parameters * sizeof(float));
        } else {
            gs_tile_read_model(view->node, pairs->models[i] - 1, pairs->arrays[i]);
        }
    }
    pairs->count = 0;
}

void gs_rules_pairs_end(gs_rules_node_t *view)
{
    write_arrays(view);
    *pairs_of(view) = (pairs_t){0};
}

/* Return the index of an array among the noted ones, or their number. */
static uint32_t find_array(const pairs_t *pairs, const float *array)
{
    uint32_t i = 0;
    while (i < pairs->count && pairs->arrays[i] != array) {
        ++i;
    }
    return i;
}

bool gs_rules_pairs_note(const gs_rules_node_t *view, uint32_t model, float *out)
{
    pairs_t *pairs = pairs_of(view);
    const uint32_t i = find_array(pairs, out);
    if (!pairs->is_open || i == PAIRS_ARRAYS) {
        return false;
    }
    pairs->arrays[i] = out;
    pairs->models[i] = model;
    pairs->count += i == pairs->count;
    return true;
}

bool gs_rules_pairs_copy(gs_rules_node_t *view, float *out)
{
    return gs_rules_pairs_note(view, 0, out);
}

/* Return the model that an array stands for, or UINT32_MAX. */
static uint32_t model_in(const gs_rules_node_t *view, const float *array)
{
    const pairs_t *pairs = pairs_of(view);
    const uint32_t i = find_array(pairs, array);
    return i < pairs->count ? pairs->models[i] : array == view->w ? 0 : UINT32_MAX;
}

bool gs_rules_pairs_distance(gs_rules_node_t *view, const float *a, const float *b, float *total)
{
    pairs_t *pairs = pairs_of(view);
    const uint32_t first = model_in(view, a);
    const uint32_t second = model_in(view, b);
    const uint32_t later = gs_rules_max(first, second);
    if (!pairs->is_open || later == UINT32_MAX || view->failed_at) {
        write_arrays(view);
        return false;
    }
    if (!pairs->has_table) {
        fill_table(view->node);
        pairs->has_table = true;
    }
    *total = table_of(view->node)[pair_at(later, gs_rules_min(first, second))];
    return true;
}

#endif
