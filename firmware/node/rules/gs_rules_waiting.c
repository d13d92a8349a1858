/* An author's own merge, and the messages that it reads (SPEC.md 14.1, 14.5). */
#include "../exchange/gs_fifo.h"
#include "gs_array_message.h"
#include "gs_rules_internal.h"

/* The place of a waiting message's sender among the peers and sources, or their number if it is not among them. */
static uint32_t place_of_sender(const gs_node_t *node, uint32_t message)
{
    const uint16_t id = *sender_of(node, message);
    const uint32_t places = gs_node_places(node);
    uint32_t place = 0;
    while (place < places && node->peers[place].id != id) {
        ++place;
    }
    return place;
}

void gs_rules_move_sender(gs_node_t *node, uint32_t to, uint32_t from)
{
    if (gs_rules_are_policy(&node->config) && senders_bytes(node, 0)) {
        *sender_of(node, to) = *sender_of(node, from);
    }
}

void gs_rules_evict_strangers(gs_node_t *node)
{
    if (!senders_bytes(node, 0)) {
        return;
    }
    uint32_t staying = 0;
    for (uint32_t message = 0; message < node->state->fifo_count; ++message) {
        if (place_of_sender(node, message) < gs_node_places(node)) {
            gs_rules_move_sender(node, staying, message);
            gs_fifo_move(node, staying++, message);
        }
    }
    node->counters[GS_METRIC_MESSAGES_EVICTED] += node->state->fifo_count - staying;
    node->state->fifo_count = staying;
}

bool gs_rules_merge(gs_node_t *node)
{
    const gs_rules_class_t *rules = class_of(node, 0);
    if (!rules->merge) {
        return false;
    }
#if GS_LANES > 1
    gs_lender_carry_over(node, gs_lender_swap_weights(node), 0, node->config.model.parameters);
#endif
    gs_rules_node_t view = seen(node, 0);
    view.messages = node->state->fifo_count;
    view.has_zero_gaps = rules->has_zero_gaps;
    rules->merge(&view);
    check_weights(&view, rules->merge_writes_at);
    keep(node, 0, &view);
    node->counters[GS_METRIC_MESSAGES_MERGED] += view.messages;
    node->state->fifo_head = 0;
    node->state->fifo_count = 0;
    return true;
}

static bool is_message(gs_rules_node_t *view, uint32_t message, const char *where)
{
    if (message >= view->messages) {
        gs_rules_fail(view, GS_RULES_FAULT_MESSAGE, where);
    }
    return !view->failed_at;
}

uint32_t gs_rules_sender(gs_rules_node_t *view, uint32_t message, const char *where)
{
    return is_message(view, message, where) ? place_of_sender(view->node, message) : 0;
}

const uint8_t *gs_rules_waiting_arrays(const gs_node_t *node, uint32_t message, uint32_t *len)
{
    const uint8_t *bytes = gs_fifo_message(node, message, len);
    return !gs_config_has_slices(&node->config) && gs_array_message_is(bytes, *len) ? bytes : NULL;
}

float gs_rules_field(gs_rules_node_t *view, uint32_t message, const char *where)
{
    if (!is_message(view, message, where)) {
        return 0.0f;
    }
    uint32_t len;
    const uint8_t *arrays = gs_rules_waiting_arrays(view->node, message, &len);
    if (arrays) {
        return gs_load_f32(arrays + 4);
    }
    gs_segment_t segment = {0};
    gs_fifo_get(view->node, message, &segment);
    return segment.weight;
}

float gs_rules_arrived(gs_rules_node_t *view, uint32_t message, const char *where)
{
    const gs_node_t *node = view->node;
    if (!is_message(view, message, where)) {
        return 0.0f;
    }
    uint32_t len;
    if (gs_rules_waiting_arrays(node, message, &len)) {
        return 1.0f;
    }
    gs_reader_t reader;
    gs_run_t run;
    float buffer[GS_RUN];
    gs_fifo_read(node, message, &reader);
    uint32_t whole = view->parameters;
    if (node->facts.coding == GS_CODING_RANGE) {
        const gs_range_t part = gs_segment_range(node, reader.segment.part);
        whole = part.end - part.first;
    }
    uint32_t count = 0;
    while (gs_reader_run(node, &reader, &run, buffer) != NULL) {
        count += run.count;
    }
    return (float)count / (float)whole;
}

float gs_rules_read(gs_rules_node_t *view, uint32_t message, float *out, uint32_t len, const char *where)
{
    const gs_node_t *node = view->node;
    uint32_t bytes;
    if (is_message(view, message, where) && gs_rules_waiting_arrays(node, message, &bytes)) {
        gs_rules_fail(view, GS_RULES_FAULT_ARRAYS, where);
    }
    if (!holds_model(view, len, where) || !gs_rules_take(view, view->parameters, where)) {
        return 0.0f;
    }
#if GS_LANES > 1
    if (gs_rules_pairs_note(view, message + 1, out)) {
        return gs_rules_field(view, message, where);
    }
    const float *weights = gs_fifo_loan(node, message).weights;
    if (weights) {
        memcpy(out, weights, view->parameters * sizeof *out);
        return gs_rules_field(view, message, where);
    }
#endif
    gs_reader_t reader;
    gs_run_t run;
    float buffer[GS_RUN];
    gs_fifo_read(node, message, &reader);
    if (gs_config_has_slices(&node->config) && node->facts.coding == GS_CODING_RANGE) {
        /* The rules expect the whole range. Where a slice is missing, they read what the node itself has. */
        const gs_range_t part = gs_segment_range(node, reader.segment.part);
        for (uint32_t c = part.first; c < part.end; ++c) {
            out[c] = node->w[c];
        }
    }
    for (const float *values; (values = gs_reader_run(node, &reader, &run, buffer)) != NULL;) {
        if (run.adjacent) {
            memcpy(out + run.c[0], values, run.count * sizeof *values);
        }
        for (uint32_t i = 0; !run.adjacent && i < run.count; ++i) {
            out[run.c[i]] = values[i];
        }
    }
    return reader.segment.weight;
}

/* --- messages of arrays ----------------------------------------------------------------------------------------- */

/* Find an array of a waiting message. That of a model has no body, and after a fault all is zero. */
static gs_sent_array_t waiting_array(gs_rules_node_t *view, uint32_t message, uint32_t position, const char *where)
{
    gs_sent_array_t sent = {0};
    if (!is_message(view, message, where)) {
        return sent;
    }
    uint32_t len;
    const uint8_t *arrays = gs_rules_waiting_arrays(view->node, message, &len);
    if (!arrays && position == 0) {
        const uint8_t *shape = (const uint8_t *)&view->parameters;
        sent = (gs_sent_array_t){.element = GS_ELEMENT_FLOAT, .rank = 1, .size = view->parameters, .shape = shape};
    } else if (!arrays || !gs_array_message_find(arrays, len, position, &sent)) {
        gs_rules_fail(view, GS_RULES_FAULT_INDEX, where);
    }
    return sent;
}

uint32_t gs_rules_array_length(gs_rules_node_t *view, uint32_t message, uint32_t position, uint32_t axis,
                               const char *where)
{
    const gs_sent_array_t sent = waiting_array(view, message, position, where);
    return axis < sent.rank ? gs_load_u32(sent.shape + 4 * axis) : 0;
}

void gs_rules_read_array(gs_rules_node_t *view, uint32_t message, uint32_t position, void *out, uint32_t len,
                         uint32_t type, const char *where)
{
    const gs_sent_array_t sent = waiting_array(view, message, position, where);
    if (!view->failed_at && (sent.size > len || sent.element != gs_array_message_element(type))) {
        gs_rules_fail(view, GS_RULES_FAULT_SHAPE, where);
    }
    if (view->failed_at) {
        return;
    }
    if (!sent.body) {
        (void)gs_rules_read(view, message, out, len, where);
    } else if (gs_rules_take(view, sent.size, where) &&
               !gs_array_message_decode(&((const gs_node_t *)view->node)->config, &sent, out, type)) {
        gs_rules_fail(view, GS_RULES_FAULT_RANGE, where);
    }
}
