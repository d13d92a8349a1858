#include "gs_reader.h"

#include "../nn/simd/gs_lanes.h"

#if GS_LANES > 1
void gs_reader_borrow(const gs_node_t *node, gs_reader_t *reader, const uint32_t *list, uint32_t listed)
{
    /* A wide statistic takes several fields, so then the fields do not tell how many values a slice has. */
    if (listed > 0 && !gs_slice_has_statistics(&node->config)) {
        const uint32_t count = gs_min_u32(listed, reader->segment.fields);
        gs_walk_list(&reader->walk, &node->config.model, GS_UNIT_PARAMETER, list, count);
        reader->list = list + count;
        reader->listed = listed - count;
    }
}

void gs_reader_borrow_weights(const gs_node_t *node, gs_reader_t *reader, const float *weights)
{
    reader->rest_bytes = 0;
    reader->segment.values = (const uint8_t *)weights;
    reader->segment.fields = node->config.model.parameters;
    gs_walk_range(&reader->walk, 0, node->config.model.parameters);
}
#endif

/* Move on to the next slice that has arrived; returns false if there is none. */
static bool next_slice(const gs_node_t *node, gs_reader_t *reader)
{
    while (reader->rest_bytes > 0) {
        const uint32_t len = gs_min_u32(reader->rest_bytes, gs_slice_room(&node->config));
        const bool is_found = gs_slice_find(node, reader->rest, len, 0, &reader->segment);
        reader->rest += len;
        reader->rest_bytes -= len;
        if (is_found) {
            reader->done = 0;
#if GS_LANES > 1
            if (reader->listed > 0) {
                gs_reader_borrow(node, reader, reader->list, reader->listed);
                return true;
            }
#endif
            gs_slice_walk(node, &reader->segment, &reader->walk);
            return true;
        }
    }
    return false;
}

void gs_reader_open(const gs_node_t *node, gs_reader_t *reader, const uint8_t *message, size_t len)
{
    reader->rest = message;
    reader->rest_bytes = gs_config_has_slices(&node->config) ? (uint32_t)len : 0;
    reader->done = 0;
    reader->statistics = (gs_statistics_t){0};
#if GS_LANES > 1
    reader->listed = 0;
#endif
    if (!next_slice(node, reader)) {
        (void)gs_segment_parse(node, message, len, &reader->segment);
        gs_segment_walk(node, &reader->segment, &reader->walk);
    }
}

/* Read the next value of the present segment; returns false at its end. */
static bool next_value(const gs_config_t *config, gs_reader_t *reader, uint32_t *c, float *value)
{
    const gs_segment_t *segment = &reader->segment;
    if (reader->done == segment->fields || !gs_walk_next(&reader->walk, c)) {
        return false;
    }
    if (!gs_slice_has_statistics(config) || !gs_statistics_has(&reader->statistics, &config->model, *c)) {
        *value = gs_quant_load_one(segment->values, reader->done++, segment->scale, config->bits);
        return true;
    }
    const uint32_t fields = GS_STATISTIC_BITS / config->bits;
    if (fields > segment->fields - reader->done) {
        return false; /* The slice ends within a statistic, and is malformed. */
    }
    *value = gs_quant_load_exact(segment->values, reader->done, config->bits);
    reader->done += fields;
    return true;
}

bool gs_reader_next(const gs_node_t *node, gs_reader_t *reader, uint32_t *c, float *value)
{
    while (!next_value(&node->config, reader, c, value)) {
        if (!next_slice(node, reader)) {
            return false;
        }
    }
    return true;
}

const float *gs_reader_run(const gs_node_t *node, gs_reader_t *reader, gs_run_t *run, float buffer[GS_RUN])
{
    if (gs_slice_has_statistics(&node->config)) {
        run->adjacent = false;
        run->count = 0;
        while (run->count < GS_RUN && gs_reader_next(node, reader, &run->c[run->count], &buffer[run->count])) {
            ++run->count;
        }
        return run->count ? buffer : NULL;
    }
    const float *values;
    while (!(values = gs_reader_run_within(node, reader, run, buffer)) && next_slice(node, reader)) {
    }
    return values;
}

/* --- the norm --------------------------------------------------------------------------------------------------- */

#define SQUARE_SUMS 4u

/* Add up the squares of floats at any address, in no particular order. */
static float sum_squares(const uint8_t *floats, uint32_t count)
{
    float sum = 0.0f;
#if GS_LANES > 1
    gs_lanes_t sums[SQUARE_SUMS] = {{0}};
    gs_lanes_t lanes;
    for (; count >= SQUARE_SUMS * GS_LANES; count -= SQUARE_SUMS * GS_LANES) {
        GS_UNROLL for (uint32_t v = 0; v < SQUARE_SUMS; ++v, floats += sizeof lanes)
        {
            memcpy(&lanes, floats, sizeof lanes);
            sums[v] = sums[v] + lanes * lanes;
        }
    }
    gs_lanes_t all = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    for (; count >= GS_LANES; count -= GS_LANES, floats += sizeof lanes) {
        memcpy(&lanes, floats, sizeof lanes);
        all = all + lanes * lanes;
    }
    for (uint32_t lane = 0; lane < GS_LANES; ++lane) {
        sum = sum + all[lane];
    }
#endif
    for (; count > 0; --count, floats += sizeof(float)) {
        sum = sum + gs_load_f32(floats) * gs_load_f32(floats);
    }
    return sum;
}

/* Estimate the sum of the squares of `count` values quickly, or from above. Infinity where neither is possible. */
static float estimate_squares(const gs_config_t *config, const gs_segment_t *segment, uint32_t count)
{
    const uint32_t bits = config->bits;
    if (bits < 16) {
        const float greatest = segment->scale * (float)(1u << (bits - 1));
        return (float)count * (greatest * greatest);
    }
    if (GS_LANES == 1) {
        return gs_float_of(0x7f800000u);
    }
    if (bits == 32) {
        return sum_squares(segment->values, count);
    }
    float sum = 0.0f;
    for (uint32_t from = 0; from < count; from += GS_RUN) {
        float buffer[GS_RUN];
        const uint32_t some = gs_min_u32(GS_RUN, count - from);
        gs_quant_load(segment->values, from, buffer, some, segment->scale, bits);
        sum = sum + sum_squares((const uint8_t *)buffer, some);
    }
    return sum;
}

/* Whether the norm is within the bound, however its sum is rounded. Serial sums of up to 2^22 squares end less than a third
   above the true one, and this allows for four times the estimate. */
static bool is_surely_small(const gs_config_t *config, float estimate, uint32_t count)
{
    const float above = 4.0f * estimate;
    return count < 1u << 22 && above <= config->max_norm * config->max_norm && gs_is_finite(above);
}

bool gs_reader_is_small(const gs_config_t *config, const gs_segment_t *segment, uint32_t count)
{
    return is_surely_small(config, estimate_squares(config, segment, count), count);
}

bool gs_reader_are_slices_small(const gs_node_t *node, const uint8_t *message, size_t len)
{
    const gs_config_t *config = &node->config;
    if (gs_slice_has_statistics(config)) {
        return false;
    }
    float estimate = 0.0f;
    uint32_t count = 0;
    for (uint32_t fragment = 0; (size_t)fragment * gs_slice_room(config) < len; ++fragment) {
        gs_segment_t slice;
        if (gs_slice_find(node, message, len, fragment, &slice)) {
            estimate = estimate + estimate_squares(config, &slice, slice.fields);
            count += slice.fields;
        }
    }
    return is_surely_small(config, estimate, count);
}

static float add_squares_of(const gs_config_t *config, const gs_segment_t *segment, uint32_t count, float squares)
{
    for (uint32_t i = 0; i < count; ++i) {
        const float value = gs_quant_load_one(segment->values, i, segment->scale, config->bits);
        squares = squares + value * value;
    }
    return squares;
}

bool gs_reader_is_within_norm(const gs_config_t *config, const gs_segment_t *segment, uint32_t count)
{
    return gs_reader_is_small(config, segment, count) ||
           gs_sqrtf(add_squares_of(config, segment, count, 0.0f)) <= config->max_norm;
}

/* The sum of the squares of all values but the statistics, or NaN if one of those is not finite. */
static float squares_of_weights(const gs_node_t *node, gs_reader_t *reader)
{
    float squares = 0.0f;
    float value;
    for (uint32_t c; gs_reader_next(node, reader, &c, &value);) {
        if (!gs_statistics_has(&reader->statistics, &node->config.model, c)) {
            squares = squares + value * value;
        } else if (!gs_is_finite(value)) {
            return gs_float_of(GS_CANONICAL_NAN);
        }
    }
    return squares;
}

bool gs_reader_accepts(const gs_node_t *node, const uint8_t *message, size_t len, uint32_t count)
{
    const gs_config_t *config = &node->config;
    gs_reader_t reader;
    gs_reader_open(node, &reader, message, len);
    if (!gs_reader_is_field(config, reader.segment.weight)) {
        return false;
    }
    if (gs_config_has_slices(config) ? gs_reader_are_slices_small(node, message, len)
                                     : gs_reader_is_small(config, &reader.segment, count)) {
        return true;
    }
    float squares = 0.0f;
    if (config->statistics_apart) {
        squares = squares_of_weights(node, &reader);
    } else {
        do {
            squares = add_squares_of(config, &reader.segment,
                                     gs_config_has_slices(config) ? reader.segment.fields : count, squares);
        } while (next_slice(node, &reader));
    }
    return gs_sqrtf(squares) <= config->max_norm; /* false for NaN; infinity is above any bound */
}
