/* The coordinates are merged a tile at a time. Each message is a row of the tile, and is inserted into all sorted columns
   at once. Accepted messages have only finite values, so infinity can stand for those that a message lacks. */
#include "gs_median_lanes.h"

#include "../exchange/gs_tile.h"

#if GS_LANES > 1

#define ABSENT __builtin_inff()

typedef struct {
    gs_tile_row_t *sorted; /* Each column ascends. */
    uint32_t rows;
    uint32_t counts[GS_TILE]; /* the values in each column */
} tile_t;

size_t gs_median_lanes_bytes(const gs_config_t *config)
{
    return (config->fifo + 1) * sizeof(gs_tile_row_t) + config->fifo * sizeof(gs_tile_source_t);
}

/* Insert each value of a row behind those of its column that are not greater. The order of the operands keeps +0 and -0 in
   their order, and a NaN of the node's own in the first row. */
static void insert_row(tile_t *tile, const float *restrict row)
{
    float *restrict last = tile->sorted[tile->rows];
    const float *restrict before_last = tile->sorted[tile->rows - 1];
    for (uint32_t i = 0; i < GS_TILE; ++i) {
        last[i] = before_last[i] > row[i] ? before_last[i] : row[i];
        tile->counts[i] += row[i] < ABSENT;
    }
    for (uint32_t r = tile->rows++ - 1; r > 0; --r) {
        float *restrict own = tile->sorted[r];
        const float *restrict before = tile->sorted[r - 1];
        for (uint32_t i = 0; i < GS_TILE; ++i) {
            const float lesser = row[i] < own[i] ? row[i] : own[i];
            own[i] = before[i] > lesser ? before[i] : lesser;
        }
    }
    float *restrict least = tile->sorted[0];
    for (uint32_t i = 0; i < GS_TILE; ++i) {
        least[i] = row[i] < least[i] ? row[i] : least[i];
    }
}

/* Write the mean of each column without its `trim` least and greatest values, but of at least its middle ones. A median is
   such a mean, except that its sum starts from -0, which changes no value that is added to it. */
static void average_middle(const tile_t *tile, uint32_t trim, float zero, float *restrict means)
{
    uint32_t cuts[GS_TILE];
    uint32_t ends[GS_TILE];
    uint32_t lowest = UINT32_MAX;
    uint32_t highest = 0;
    for (uint32_t i = 0; i < GS_TILE; ++i) {
        cuts[i] = gs_min_u32(trim, (tile->counts[i] - 1) / 2);
        ends[i] = tile->counts[i] - cuts[i];
        lowest = gs_min_u32(lowest, cuts[i]);
        highest = ends[i] > highest ? ends[i] : highest;
        means[i] = zero;
    }
    for (uint32_t r = lowest; r < highest; ++r) {
        const float *restrict row = tile->sorted[r];
        for (uint32_t i = 0; i < GS_TILE; ++i) {
            const float sum = means[i] + row[i];
            means[i] = r - cuts[i] < ends[i] - cuts[i] ? sum : means[i];
        }
    }
    for (uint32_t i = 0; i < GS_TILE; ++i) {
        const float mean = means[i] / (float)(int32_t)(ends[i] - cuts[i]);
        const float alone = tile->sorted[0][i];
        means[i] = tile->counts[i] > 1 ? mean : alone;
    }
}

void gs_median_lanes_merge(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const uint32_t waiting = node->state->fifo_count;
    const bool is_median = config->robust == GS_ROBUST_MEDIAN;
    tile_t tile = {.sorted = (gs_tile_row_t *)(void *)node->robust};
    gs_tile_source_t *sources = (gs_tile_source_t *)(void *)(tile.sorted + config->fifo + 1);
    for (uint32_t m = 0; m < waiting; ++m) {
        gs_tile_open(node, m, &sources[m]);
    }
    gs_tile_row_t absent;
    for (uint32_t i = 0; i < GS_TILE; ++i) {
        absent[i] = ABSENT;
    }
    gs_tile_row_t row = {0}; /* The columns behind the last coordinate are computed too, and ignored. */
    memset(tile.sorted[0], 0, sizeof row);
    for (uint32_t first = 0; first < config->model.parameters; first += GS_TILE) {
        const uint32_t width = gs_min_u32(GS_TILE, config->model.parameters - first);
        tile.rows = 1;
        memcpy(tile.sorted[0], node->w + first, width * sizeof *row);
        for (uint32_t i = 0; i < GS_TILE; ++i) {
            tile.counts[i] = 1;
        }
        for (uint32_t m = 0; m < waiting; ++m) {
            if (gs_tile_read(node, &sources[m], first, width, absent, row)) {
                insert_row(&tile, row);
            }
        }
        average_middle(&tile, is_median ? UINT32_MAX : config->trim, is_median ? -0.0f : 0.0f, row);
        memcpy(node->start + first, row, width * sizeof *row);
    }
}

#endif
