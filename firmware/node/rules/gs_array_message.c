#include "gs_array_message.h"

#include "../exchange/gs_reader.h"
#include "../gs_lender.h"
#include "../methods/gs_liar.h"
#include "gs_whole_coding.h"

#define SCALE_BYTES 4u

/* --- bounds ----------------------------------------------------------------------------------------------------- */

/* The block ARRAYS begins with these two words, and a bound for each array follows. */
typedef struct {
    uint32_t bytes;
    uint32_t count; /* 0 for a draft, whose messages only Python reads. */
} array_limits_t;

typedef struct {
    uint32_t element;
    uint32_t rank;
    uint32_t size;
    uint32_t lengths[2][2]; /* The least and the greatest of each axis. */
    uint8_t values[2][8];   /* The least and the greatest whole number. */
} array_bound_t;

_Static_assert(sizeof(array_bound_t) == 4 * GS_ARRAY_BOUND_WORDS, "gs_config.c checks the block's length");

static const array_limits_t *array_limits(const gs_config_t *config)
{
    size_t bytes;
    return (const array_limits_t *)(const void *)gs_config_block(config, GS_BLOCK_ARRAYS, &bytes);
}

static const array_bound_t *array_bound(const array_limits_t *limits, uint32_t position)
{
    return (const array_bound_t *)(const void *)(limits + 1) + position;
}

static bool allows_count(const array_limits_t *limits, uint32_t count)
{
    return limits && count <= UINT16_MAX && count == limits->count;
}

/* Whether the kind and the shape of an array are allowed. Equal whole numbers take no bits, so the size always has a limit. */
static bool allows_array(const array_limits_t *limits, uint32_t position, const gs_sent_array_t *sent)
{
    const array_bound_t *bound = array_bound(limits, position);
    bool fits = sent->element == bound->element && sent->rank == bound->rank && sent->size <= bound->size;
    for (uint32_t axis = 0; fits && axis < gs_min_u32(sent->rank, 2); ++axis) {
        const uint32_t length = gs_load_u32(sent->shape + 4 * axis);
        fits = length >= bound->lengths[axis][0] && length <= bound->lengths[axis][1];
    }
    return fits;
}

static gs_whole_span_t allowed_values(const array_limits_t *limits, uint32_t position, uint32_t element)
{
    const array_bound_t *bound = array_bound(limits, position);
    if (element == GS_ELEMENT_BOOL) {
        return (gs_whole_span_t){0, 1};
    }
    return (gs_whole_span_t){gs_whole_load(bound->values[0]), gs_whole_load(bound->values[1])};
}

/* --- the layout ------------------------------------------------------------------------------------------------- */

static uint32_t size_of_shape(const uint8_t *shape, uint32_t rank)
{
    uint32_t size = 1;
    for (uint32_t axis = 0; axis < rank; ++axis) {
        const uint64_t product = (uint64_t)size * gs_load_u32(shape + 4 * axis);
        size = product < UINT32_MAX ? (uint32_t)product : UINT32_MAX;
    }
    return size;
}

uint32_t gs_array_message_size(const gs_rules_array_t *array)
{
    return size_of_shape((const uint8_t *)array->shape, array->rank);
}

/* The bytes of an array's element, rank, shape and body length. */
static size_t array_head_bytes(uint32_t rank)
{
    return 2 + 4 * (size_t)rank + 4;
}

/* A single number is not quantized. */
static uint32_t float_bits(const gs_config_t *config, uint32_t rank)
{
    return rank ? config->bits : 32;
}

static uint64_t float_body_bytes(const gs_config_t *config, const gs_sent_array_t *sent)
{
    return SCALE_BYTES + ((uint64_t)sent->size * float_bits(config, sent->rank) + 7) / 8;
}

/* Read the array at *at and move past it; returns false if it does not end within the message. */
static bool next_array(const uint8_t *message, size_t len, size_t *at, gs_sent_array_t *sent)
{
    const uint8_t *head = message + *at;
    const size_t left = len - *at;
    if (left < array_head_bytes(0) || left < array_head_bytes(head[1])) {
        return false;
    }
    const size_t head_bytes = array_head_bytes(head[1]);
    *sent = (gs_sent_array_t){.element = head[0],
                              .rank = head[1],
                              .size = size_of_shape(head + 2, head[1]),
                              .shape = head + 2,
                              .body = head + head_bytes,
                              .body_bytes = gs_load_u32(head + head_bytes - 4)};
    if (sent->body_bytes > left - head_bytes) {
        return false;
    }
    *at += head_bytes + sent->body_bytes;
    return true;
}

bool gs_array_message_find(const uint8_t *message, size_t len, uint32_t position, gs_sent_array_t *sent)
{
    size_t at = GS_ARRAYS_HEADER_BYTES;
    bool is_found = position < gs_load_u16(message + 2);
    for (uint32_t passed = 0; is_found && passed <= position; ++passed) {
        is_found = next_array(message, len, &at, sent);
    }
    return is_found;
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

bool gs_array_message_decode(const gs_config_t *config, const gs_sent_array_t *sent, void *out, uint32_t type)
{
    if (sent->element != GS_ELEMENT_FLOAT) {
        static const gs_whole_span_t spans[] = {[GS_RULES_U32] = {0, UINT32_MAX},
                                                [GS_RULES_I32] = {INT32_MIN, INT32_MAX},
                                                [GS_RULES_I64] = {INT64_MIN, INT64_MAX},
                                                [GS_RULES_BOOL] = {0, 1}};
        return gs_whole_decode(sent->body, sent->body_bytes, sent->size, spans[type], out, type);
    }
    if (sent->size > 0) {
        const uint32_t bits = float_bits(config, sent->rank);
        gs_quant_load(sent->body + SCALE_BYTES, 0, out, sent->size, gs_load_f32(sent->body), bits);
    }
    return true;
}

static bool is_acceptable_array(const gs_config_t *config, const gs_sent_array_t *sent)
{
    const gs_segment_t floats = {.values = sent->body + SCALE_BYTES, .scale = gs_load_f32(sent->body)};
    return sent->rank ? gs_reader_is_within_norm(config, &floats, sent->size)
                      : gs_is_finite(gs_load_f32(floats.values));
}

gs_err_t gs_array_message_check(const gs_config_t *config, const uint8_t *message, size_t len, bool *acceptable)
{
    const array_limits_t *limits = array_limits(config);
    if (limits && limits->count == 0 && len >= GS_ARRAYS_HEADER_BYTES) {
        *acceptable = message[1]; /* A draft's encoder has made the test. */
        return GS_OK;
    }
    if (len < GS_ARRAYS_HEADER_BYTES || message[1] != config->bits || !allows_count(limits, gs_load_u16(message + 2)) ||
        len > limits->bytes) {
        return GS_ERR_MALFORMED;
    }
    *acceptable = gs_reader_is_field(config, gs_load_f32(message + 4));
    size_t at = GS_ARRAYS_HEADER_BYTES;
    for (uint32_t position = 0; position < gs_load_u16(message + 2); ++position) {
        gs_sent_array_t sent;
        if (!next_array(message, len, &at, &sent) || !allows_array(limits, position, &sent)) {
            return GS_ERR_MALFORMED;
        }
        if (sent.element != GS_ELEMENT_FLOAT) {
            const gs_whole_span_t span = allowed_values(limits, position, sent.element);
            if (!gs_whole_decode(sent.body, sent.body_bytes, sent.size, span, NULL, 0)) {
                return GS_ERR_MALFORMED;
            }
        } else if (sent.body_bytes != float_body_bytes(config, &sent) ||
                   !gs_quant_is_valid(sent.body + SCALE_BYTES, sent.size, float_bits(config, sent.rank))) {
            return GS_ERR_MALFORMED;
        } else {
            *acceptable = *acceptable && is_acceptable_array(config, &sent);
        }
    }
    return at == len ? GS_OK : GS_ERR_MALFORMED;
}

/* --- writing ---------------------------------------------------------------------------------------------------- */

/* The floats of an array, as their sender tells them. */
typedef struct {
    const float *values;
    uint32_t size;
    const gs_node_t *liar; /* NULL for the truth. */
    uint32_t first;        /* The number of floats in the message's earlier arrays. */
} told_floats_t;

/* Return the floats from number `from` on, and set *count to how many those are. */
static const float *tell_floats(const told_floats_t *told, uint32_t from, float buffer[GS_RUN], uint32_t *count)
{
    *count = told->size - from;
    if (!told->liar) {
        return told->values + from;
    }
    *count = gs_min_u32(*count, GS_RUN);
    for (uint32_t i = 0; i < *count; ++i) {
        buffer[i] = gs_liar_value(told->liar, told->first + from + i, told->values[from + i]);
    }
    return buffer;
}

static void encode_floats(const told_floats_t *told, uint32_t bits, uint8_t *body)
{
    float buffer[GS_RUN];
    gs_quant_range_t range = {0};
    for (uint32_t from = 0, count = 0; from < told->size; from += count) {
        const float *values = tell_floats(told, from, buffer, &count);
        gs_quant_see(&range, values, count, bits);
    }
    const float scale = gs_quant_scale(&range, bits);
    gs_store_f32(body, scale);
    if (bits < 8) {
        memset(body + SCALE_BYTES, 0, gs_quant_bytes(told->size, bits));
    }
    for (uint32_t from = 0, count = 0; from < told->size; from += count) {
        const float *values = tell_floats(told, from, buffer, &count);
        gs_quant_store(body + SCALE_BYTES, from, values, count, scale, bits);
    }
}

/* Append an array to the message that ends at *at; returns false if it does not fit. */
static bool append_array(gs_node_t *node, const array_limits_t *limits, uint32_t position,
                         const gs_rules_array_t *array, told_floats_t *told, size_t *at)
{
    const gs_sent_array_t sent = {.element = gs_array_message_element(array->type),
                                  .rank = array->rank,
                                  .size = gs_array_message_size(array),
                                  .shape = (const uint8_t *)array->shape};
    if (!allows_array(limits, position, &sent)) {
        return false;
    }
    const bool has_floats = sent.element == GS_ELEMENT_FLOAT;
    const gs_whole_coding_t coding = gs_whole_choose(array->items, array->type, has_floats ? 0 : sent.size);
    const uint64_t body_bytes = has_floats ? float_body_bytes(&node->config, &sent) : coding.bytes;
    const size_t head_bytes = array_head_bytes(sent.rank);
    if (*at + head_bytes + body_bytes > limits->bytes) {
        return false;
    }
    uint8_t *head = node->message + *at;
    head[0] = (uint8_t)sent.element;
    head[1] = (uint8_t)sent.rank;
    for (uint32_t axis = 0; axis < sent.rank; ++axis) {
        gs_store_u32(head + 2 + 4 * axis, array->shape[axis]);
    }
    gs_store_u32(head + head_bytes - 4, (uint32_t)body_bytes);
    if (has_floats) {
        const told_floats_t own = {array->items, sent.size, sent.rank ? told->liar : NULL, told->first};
        encode_floats(&own, float_bits(&node->config, sent.rank), head + head_bytes);
        told->first += sent.size;
    } else {
        gs_whole_encode(&coding, array->items, array->type, sent.size, head + head_bytes);
    }
    *at += head_bytes + (size_t)body_bytes;
    return true;
}

size_t gs_array_message_encode(gs_node_t *node, float field, const gs_rules_array_t *arrays, uint32_t count, bool lies)
{
    const gs_config_t *config = &node->config;
    const array_limits_t *limits = array_limits(config);
    if (!allows_count(limits, count)) {
        return 0;
    }
    gs_lender_begin_message(node, (gs_lender_contents_t){0});
    node->message[0] = GS_CODING_ARRAYS;
    node->message[1] = (uint8_t)config->bits;
    gs_store_u16(node->message + 2, (uint16_t)count);
    gs_store_f32(node->message + 4, field);
    size_t len = GS_ARRAYS_HEADER_BYTES;
    told_floats_t told = {.liar = lies ? node : NULL};
    for (uint32_t position = 0; position < count; ++position) {
        if (!append_array(node, limits, position, &arrays[position], &told, &len)) {
            return 0;
        }
    }
    /* Arrays may overlap, so none is overwritten before all are encoded. */
    size_t at = GS_ARRAYS_HEADER_BYTES;
    gs_sent_array_t sent;
    for (uint32_t position = 0; (lies || config->bits < 32) && next_array(node->message, len, &at, &sent); ++position) {
        if (sent.element == GS_ELEMENT_FLOAT) {
            (void)gs_array_message_decode(config, &sent, arrays[position].items, GS_RULES_F32);
        }
    }
    return len;
}
