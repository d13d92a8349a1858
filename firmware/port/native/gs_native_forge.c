/* Read the messages that nodes have sent, and replace those of liars before they leave (SPEC.md 6.15). */
#include "gs_array_message.h"
#include "gs_native_internal.h"
#include "gs_reader.h"

float gs_native_read(const gs_native_t *sender, const uint8_t *payload, size_t len, float *values, bool *covered)
{
    const gs_node_t *node = &sender->node;
    gs_reader_t reader;
    gs_run_t run;
    float buffer[GS_RUN];
    gs_reader_open(node, &reader, payload, len);
    for (const float *read; (read = gs_reader_run(node, &reader, &run, buffer)) != NULL;) {
        const size_t start = gs_run_start(&run, run.adjacent);
        if (run.adjacent) {
            memcpy(values + start, read, run.count * sizeof *read);
            memset(covered + start, true, run.count);
            continue;
        }
        for (uint32_t i = 0; i < run.count; ++i) {
            const size_t c = start + gs_run_at(&run, false, i);
            values[c] = read[i];
            covered[c] = true;
        }
    }
    return reader.segment.weight;
}

void gs_native_read_array(const gs_native_t *sender, const uint8_t *payload, size_t len, uint32_t position, void *out)
{
    gs_sent_array_t sent;
    if (gs_array_message_find(payload, len, position, &sent)) {
        const uint32_t type = sent.element == GS_ELEMENT_BOOL ? GS_RULES_BOOL : GS_RULES_I64; /* unless it has floats */
        (void)gs_array_message_decode(&sender->node.config, &sent, out, type);
    }
}

void gs_native_take_back(gs_native_t *native)
{
    gs_node_t *node = &native->node;
    const uint32_t overhead = node->config.mtu - gs_wire_room(node->config.mtu, node->config.auth);
    for (size_t m = 0; m < gs_native_count_sent(&native->outbox); ++m) {
        const gs_frame_t *first = &gs_native_list_sent(&native->outbox)[m].first;
        node->state->data_seq -= first->fragments;
        node->counters[GS_METRIC_FRAMES_SENT] -= first->fragments;
        node->counters[GS_METRIC_BYTES_SENT] -= first->len + first->fragments * overhead;
    }
    native->outbox.messages.len = 0;
    native->outbox.payloads.len = 0;
}

bool gs_native_send(gs_native_t *native, uint8_t type, uint16_t dst, const uint8_t *payload, size_t len,
                    gs_native_buffer_t *bench)
{
    gs_node_t *node = &native->node;
    gs_native_use_bench(native, bench);
    if (!gs_native_write_message(native, payload, len)) {
        return false;
    }
    gs_node_send(node, type, dst, node->message, len);
    return true;
}

void gs_native_send_values(gs_native_t *native, uint16_t dst, const gs_native_forgery_t *forgery,
                           gs_native_buffer_t *bench)
{
    gs_node_t *node = &native->node;
    gs_native_use_bench(native, bench);

    /* The encoder reads the node's weights, and would remember what it has sent. */
    const gs_node_t honest = *node;
    node->w = forgery->values;
    node->residual = NULL;
    node->reference = NULL;
    node->gap = NULL;
    node->lies = false;
    size_t len;
    if (node->facts.coding == GS_CODING_BITMAP) {
        gs_walk_t walk;
        gs_walk_list(&walk, &node->config.model, node->config.unit, forgery->units, forgery->unit_count);
        len = gs_segment_encode(node, forgery->part, &walk, forgery->units, forgery->unit_count, forgery->field);
    } else {
        len = gs_segment_encode_part(node, forgery->part, forgery->field);
    }
    uint8_t *const message = node->message;
    *node = honest;
    node->message = message;
    gs_node_send(node, GS_MESSAGE_SEGMENT, dst, message, len);
}

void gs_native_send_frames(gs_native_t *native)
{
    gs_native_outbox_t *outbox = &native->outbox;
    for (size_t m = 0; m < gs_native_count_sent(outbox); ++m) {
        const gs_native_sent_t *sent = gs_native_list_sent(outbox) + m;
        gs_frame_t message = sent->first;
        message.payload = outbox->payloads.bytes + sent->at;
        gs_native_keep_frames(native, &message);
    }
    outbox->messages.len = 0;
}
