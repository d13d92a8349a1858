#include "gs_tile.h"

#if GS_LANES > 1

#define CACHE_LINE_BYTES 64u

static void read_next_run(const gs_node_t *node, gs_tile_source_t *source)
{
    source->values = gs_reader_run(node, &source->reader, &source->run, source->buffer);
    source->taken = 0;
}

void gs_tile_open(const gs_node_t *node, uint32_t message, gs_tile_source_t *source)
{
    gs_fifo_read(node, message, &source->reader);
    source->weights = gs_fifo_loan(node, message).weights;
    read_next_run(node, source);
}

void gs_tile_expect(const void *values, uint32_t skipped, uint32_t bits)
{
    const uintptr_t first = (uintptr_t)values + (size_t)skipped * bits / 8;
    for (uint32_t byte = 0; byte < GS_TILE * bits / 8; byte += CACHE_LINE_BYTES) {
        __builtin_prefetch((const void *)(first + byte));
    }
}

uint32_t gs_tile_read(const gs_node_t *node, gs_tile_source_t *source, uint32_t first, uint32_t width,
                      const float *gaps, float *row)
{
    if (source->weights) {
        const float *values = source->weights + first;
        gs_tile_expect(values, GS_TILE, 32);
        source->row = width == GS_TILE ? values : memcpy(row, values, width * sizeof *row);
        return width;
    }
    source->row = row;
    const gs_run_t *run = &source->run;
    uint32_t next = first;
    /* First copy the runs that follow each other without a gap. For most messages, that is all. */
    while (source->values && run->adjacent && run->c[0] + source->taken == next && next < first + width) {
        const uint32_t count = gs_min_u32(run->count - source->taken, first + width - next);
        memcpy(row + (next - first), source->values + source->taken, count * sizeof *row);
        next += count;
        source->taken += count;
        if (source->taken == run->count) {
            read_next_run(node, source);
        }
    }
    if (next == first + width) {
        gs_tile_expect(source->reader.segment.values, source->reader.done, node->config.bits);
        return width;
    }
    memcpy(row + (next - first), gaps + (next - first), (first + width - next) * sizeof *row);
    uint32_t found = next - first;
    for (; source->values; read_next_run(node, source)) {
        const float *values = source->values;
        uint32_t taken = source->taken;
        for (uint32_t c; taken < run->count && (c = gs_run_coordinate(run, taken)) < first + width; ++taken) {
            if (c >= next) {
                row[c - first] = values[taken];
                next = c + 1;
                ++found;
            }
        }
        if (taken < run->count) {
            source->taken = taken;
            break;
        }
    }
    return found;
}

void gs_tile_read_model(const gs_node_t *node, uint32_t message, float *out)
{
    const uint32_t parameters = node->config.model.parameters;
    gs_tile_source_t source;
    gs_tile_open(node, message, &source);
    (void)gs_tile_read(node, &source, 0, parameters, node->w, out);
    if (source.row != out) {
        memcpy(out, source.row, parameters * sizeof *out);
    }
}

#endif
