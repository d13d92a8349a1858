/* The coordinates are merged a tile at a time. Each message is a row of the tile, and is inserted into all sorted columns
   at once. Accepted messages have only finite values, so infinity can stand for those that a message lacks. */
#include "gs_median_lanes.h"

#include "../exchange/gs_settle.h"
#include "../exchange/gs_tile.h"

#if GS_LANES > 1

#define ABSENT __builtin_inff()

typedef struct {
    gs_tile_row_t *sorted; /* Each column ascends. */
    uint32_t rows;
    uint32_t rows_max;        /* Greater values would be trimmed anyway. */
    uint32_t full;            /* the rows that have a value in every column, with the node's own */
    uint32_t partial;         /* the other rows */
    uint32_t others[GS_TILE]; /* their values in each column */
} tile_t;

size_t gs_median_lanes_bytes(const gs_config_t *config)
{
    return (config->fifo + 1) * sizeof(gs_tile_row_t) + config->fifo * sizeof(gs_tile_source_t);
}

/* Insert each value of a row behind those of its column that are not greater. The order of the operands keeps +0 and -0 in
   their order, and a NaN of the node's own in the first row. */
static void insert_row(tile_t *tile, const float *restrict row)
{
    const uint32_t rows = tile->rows;
    if (rows < tile->rows_max) {
        float *restrict last = tile->sorted[tile->rows++];
        const float *restrict before = tile->sorted[rows - 1];
        for (uint32_t i = 0; i < GS_TILE; ++i) {
            last[i] = before[i] > row[i] ? before[i] : row[i];
        }
    }
    for (uint32_t r = rows - 1; r > 0; --r) {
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

static void count_row(tile_t *tile, const float *restrict row, bool is_full)
{
    if (is_full) {
        ++tile->full;
        return;
    }
    const uint32_t kept = tile->partial++ ? UINT32_MAX : 0;
    for (uint32_t i = 0; i < GS_TILE; ++i) {
        tile->others[i] = (tile->others[i] & kept) + (row[i] < ABSENT);
    }
}

/* The number of values that are trimmed from each end of a column. At least the middle ones stay. */
static inline uint32_t cut_of(uint32_t trim, uint32_t count)
{
    return gs_min_u32(trim, (count - 1) / 2);
}

/* Write each column's trimmed mean, whose sum starts from `zero`. Without partial rows, all columns are cut alike. */
GS_INLINE void average_columns(const tile_t *tile, const bool has_partial, uint32_t trim, float zero,
                               float *restrict means)
{
    const uint32_t full = tile->full;
    const uint32_t most = full + tile->partial;
    for (uint32_t i = 0; i < GS_TILE; ++i) {
        means[i] = zero;
    }
    for (uint32_t r = cut_of(trim, full); r < most - cut_of(trim, most); ++r) {
        const float *restrict row = tile->sorted[r];
        for (uint32_t i = 0; i < GS_TILE; ++i) {
            const uint32_t count = full + (has_partial ? tile->others[i] : 0);
            const uint32_t cut = cut_of(trim, count);
            const float sum = means[i] + row[i];
            means[i] = !has_partial || r - cut < count - 2 * cut ? sum : means[i];
        }
    }
    for (uint32_t i = 0; i < GS_TILE; ++i) {
        const uint32_t count = full + (has_partial ? tile->others[i] : 0);
        const float mean = means[i] / (float)(int32_t)(count - 2 * cut_of(trim, count));
        const float alone = tile->sorted[0][i];
        means[i] = count > 1 ? mean : alone;
    }
}

void gs_median_lanes_merge(gs_node_t *node)
{
    const gs_config_t *config = &node->config;
    const uint32_t waiting = node->state->fifo_count;
    /* A median is a mean with all but the middle trimmed. Its sum starts from -0, which changes nothing that is added. */
    const uint32_t trim = config->robust == GS_ROBUST_MEDIAN ? UINT32_MAX : config->trim;
    const float zero = config->robust == GS_ROBUST_MEDIAN ? -0.0f : 0.0f;
    tile_t tile = {.sorted = (gs_tile_row_t *)(void *)node->robust,
                   .rows_max = waiting + 1 - cut_of(trim, waiting + 1)};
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
    const float *w = gs_lender_swap_weights(node);
    for (uint32_t first = 0; first < config->model.parameters; first += GS_TILE) {
        const uint32_t width = gs_min_u32(GS_TILE, config->model.parameters - first);
        memcpy(tile.sorted[0], w + first, width * sizeof *row);
        gs_tile_expect(w, first + GS_TILE, 32);
        tile.rows = tile.full = 1;
        tile.partial = 0;
        for (uint32_t m = 0; m < waiting; ++m) {
            const uint32_t found = gs_tile_read(node, &sources[m], first, width, absent, row);
            if (found > 0) {
                count_row(&tile, sources[m].row, found == width);
                insert_row(&tile, sources[m].row);
            }
        }
        if (tile.partial) {
            average_columns(&tile, true, trim, zero, row);
        } else {
            average_columns(&tile, false, trim, zero, row);
        }
        gs_lender_carry_over(node, w, first, width);
        gs_settle(node, row, first, width);
    }
}

#endif
