/* How an author's rules pack the weights, or arrays of their own (SPEC.md 14.5). */
#include "../methods/gs_rank.h"
#include "gs_array_message.h"
#include "gs_rules_internal.h"

uint32_t gs_rules_note_packed(const gs_node_t *node, size_t bytes)
{
    round_t *round = round_of(node);
    round->has_packed = true;
    round->packed_bytes = bytes;
    return bytes ? ++round->packed : 0;
}

static float told(float weight)
{
    return weight == weight ? weight : gs_float_of(GS_CANONICAL_NAN);
}

/* A part to be packed: coordinates first <= c < end or, if it is `ranked`, those at these places of the order. */
typedef struct {
    uint32_t number;
    uint32_t first;
    uint32_t end;
    bool ranked;
    float weight;
} packed_part_t;

static packed_part_t equal_part(const gs_rules_node_t *view, uint32_t number, float weight)
{
    const uint64_t parameters = view->parameters;
    const uint32_t parts = ((const gs_node_t *)view->node)->config.rules.parts;
    return (packed_part_t){number, (uint32_t)(number * parameters / parts),
                           (uint32_t)((number + 1ull) * parameters / parts), false, told(weight)};
}

static packed_part_t ranked_part(gs_rules_node_t *view, uint32_t number, uint32_t first, uint32_t end, float weight,
                                 const char *where)
{
    if (number < ((const gs_node_t *)view->node)->config.rules.parts && end > first && end > view->parameters) {
        gs_rules_fail(view, GS_RULES_FAULT_UNITS, where);
    }
    return (packed_part_t){number, first, gs_rules_max(first, end), true, told(weight)};
}

/* Whether a part of `values` may be packed. A message does not say what it is of, so the receiver goes by the class. */
static bool may_pack(gs_rules_node_t *view, packed_part_t part, const float *values, const char *where)
{
    const gs_node_t *node = view->node;
    const gs_rules_config_t *rules = &node->config.rules;
    const gs_rules_class_t *own = class_of(node, 0);
    if (part.number >= rules->parts) {
        gs_rules_fail(view, GS_RULES_FAULT_PARTS, where);
    } else if (part.end - part.first > rules->values) {
        gs_rules_fail(view, GS_RULES_FAULT_LARGE, where);
    } else if (own->fills_gaps && (part.ranked || rules->parts > 1) && own->has_zero_gaps != (values != view->w)) {
        gs_rules_fail(view, GS_RULES_FAULT_GAPS, where);
    }
    return !view->failed_at;
}

static uint32_t pack_weights(gs_rules_node_t *view, packed_part_t part, const char *where)
{
    gs_node_t *node = view->node;
    if (!may_pack(view, part, node->w, where)) {
        return 0;
    }
    if (!part.ranked) {
        return gs_rules_note_packed(node, gs_segment_encode_part(node, part.number, part.weight));
    }
    return gs_rules_note_packed(
        node, part.end > part.first ? gs_rank_encode(node, part.number, part.first, part.end, part.weight) : 0);
}

/* The encoder reads node->w, and writes what a receiver will read to node->reference: for one part, `values` is both. */
static uint32_t pack_values(gs_rules_node_t *view, packed_part_t part, float *values, uint32_t len, const char *where)
{
    gs_node_t *node = view->node;
    if (!may_pack(view, part, values, where) || !holds_model(view, len, where)) {
        return 0;
    }
    for (uint32_t i = part.first; i < part.end; ++i) {
        if (!gs_is_finite(values[part.ranked ? view->order[i] : i])) {
            gs_rules_fail(view, GS_RULES_FAULT_VALUE, where);
            return 0;
        }
    }
    node->w = node->reference = values;
    node->lies = view->lies && !class_of(node, 0)->tells_lies;
    const uint32_t number = pack_weights(view, part, where);
    node->w = view->w;
    node->reference = NULL;
    node->lies = view->lies;
    return number;
}

uint32_t gs_rules_pack(gs_rules_node_t *view, uint32_t number, float weight, const char *where)
{
    return pack_weights(view, equal_part(view, number, weight), where);
}

uint32_t gs_rules_pack_from(gs_rules_node_t *view, uint32_t number, float weight, float *values, uint32_t len,
                            const char *where)
{
    return pack_values(view, equal_part(view, number, weight), values, len, where);
}

uint32_t gs_rules_pack_units(gs_rules_node_t *view, uint32_t number, uint32_t first, uint32_t end, float weight,
                             const char *where)
{
    return pack_weights(view, ranked_part(view, number, first, end, weight, where), where);
}

uint32_t gs_rules_pack_units_from(gs_rules_node_t *view, uint32_t number, uint32_t first, uint32_t end, float weight,
                                  float *values, uint32_t len, const char *where)
{
    return pack_values(view, ranked_part(view, number, first, end, weight, where), values, len, where);
}

uint32_t gs_rules_pack_arrays(gs_rules_node_t *view, float weight, const gs_rules_array_t *arrays, uint32_t count,
                              const char *where)
{
    gs_node_t *node = view->node;
    if (count == 1 && arrays->type == GS_RULES_F32 && arrays->rank == 1 && arrays->shape[0] == view->parameters &&
        node->config.rules.values == view->parameters) {
        return gs_rules_pack_from(view, 0, weight, arrays->items, view->parameters, where);
    }
    for (const gs_rules_array_t *array = arrays; !view->failed_at && array < arrays + count; ++array) {
        if (array->type == GS_RULES_F32 &&
            greatest_magnitude(array->items, array->items, gs_array_message_size(array)) >= INFINITY_BITS) {
            gs_rules_fail(view, GS_RULES_FAULT_VALUE, where);
        }
    }
    if (view->failed_at) {
        return 0;
    }
    const bool lies = view->lies && !class_of(node, 0)->tells_lies;
    const size_t bytes = gs_array_message_encode(node, told(weight), arrays, count, lies);
    if (!bytes) {
        gs_rules_fail(view, GS_RULES_FAULT_BOUND, where);
    }
    return gs_rules_note_packed(node, bytes);
}
