/* Free-running nodes. Their frames arrive one by one, at times that the caller decides, but stay in the sender's buffer. */
#include "gs_lend.h"
#include "gs_native_internal.h"

/* In the handle of a frame (gossamer/network/frames.py). */
#define CORRUPTED (1 << 18)
#define SLOT_SHIFT 20
#define SLOT_MASK ((1 << 27) - 1)
#define SLOT_BYTES 40u

/* What the caller gets in the place of a message's frames. It begins like the header of the first (SPEC.md 9.1). */
typedef struct {
    uint8_t version;
    uint8_t type;
    uint8_t flags;
    uint8_t zero;
    uint16_t src;
    uint16_t dst;
    uint32_t round;
    uint32_t seq;
    uint16_t fragment;
    uint16_t fragments;
    uint16_t frame_bytes; /* The length of all frames but the last. */
    uint16_t last_bytes;
    const uint8_t *payload;
    uint32_t len;
    bool is_small;
} record_t;
_Static_assert(sizeof(record_t) <= SLOT_BYTES, "a record must fit a slot of the caller's table");

static uint16_t frame_bytes(const gs_node_t *node, const gs_frame_t *message, uint32_t fragment)
{
    const uint32_t overhead = node->config.mtu - gs_wire_room(node->config.mtu, node->config.auth);
    return (uint16_t)(overhead + gs_native_frame_of(node, message, fragment).len);
}

/* Describe the messages of a node's outbox behind the frames that it has sent. */
static void tell_messages(gs_native_t *native)
{
    for (size_t i = 0; i < gs_native_count_sent(&native->outbox); ++i) {
        const gs_native_sent_t *sent = gs_native_list_sent(&native->outbox) + i;
        gs_frame_t message = sent->first;
        message.payload = native->outbox.payloads.bytes + sent->at;
        const record_t record = {.version = GS_WIRE_VERSION,
                                 .type = message.type,
                                 .src = message.src,
                                 .dst = message.dst,
                                 .round = message.round,
                                 .seq = message.seq,
                                 .fragments = message.fragments,
                                 .frame_bytes = frame_bytes(&native->node, &message, 0),
                                 .last_bytes = frame_bytes(&native->node, &message, message.fragments - 1u),
                                 .payload = message.payload,
                                 .len = message.len,
                                 .is_small = sent->is_small};
        gs_native_on_send(native, (const uint8_t *)&record, sizeof record);
    }
    native->outbox.messages.len = 0;
}

size_t gs_native_take(gs_native_t *native, const uint8_t *frame, size_t len, gs_native_buffer_t *bench)
{
    gs_native_use_bench(native, bench);
    native->node.port.send_message = gs_native_on_send_message;
    (void)gs_node_on_trusted_frame(&native->node, frame, len);
    gs_native_work_off(&native->node);
    tell_messages(native);
    gs_native_end_start(native);
    return native->sent.len;
}

void gs_native_swap_payloads(gs_native_t *native, gs_native_buffer_t *buffer)
{
    const gs_native_buffer_t filled = native->outbox.payloads;
    native->outbox.payloads = *buffer;
    native->outbox.payloads.len = 0;
    *buffer = filled;
}

void gs_native_free_payloads(gs_native_buffer_t *buffer)
{
    gs_aligned_free(buffer->bytes);
    *buffer = (gs_native_buffer_t){0};
}

static gs_frame_t message_of(const record_t *record)
{
    return (gs_frame_t){.type = record->type,
                        .src = record->src,
                        .dst = record->dst,
                        .round = record->round,
                        .seq = record->seq,
                        .fragments = record->fragments,
                        .len = record->len,
                        .payload = record->payload};
}

size_t gs_native_take_data(gs_native_t *const *nodes, const uint8_t *table, const int64_t *frames, size_t count,
                           gs_native_buffer_t *bench)
{
    for (size_t i = 0; i < count; ++i) {
        record_t record;
        memcpy(&record, table + (frames[i] >> SLOT_SHIFT & SLOT_MASK) * SLOT_BYTES, sizeof record);
        const gs_frame_t message = message_of(&record);
        gs_native_t *native = nodes[message.dst];
        if (frames[i] & CORRUPTED) { /* Links corrupt only tagged frames, and leave their headers alone. */
            ++native->node.counters[GS_METRIC_DROPPED_TAG];
            continue;
        }
        const gs_frame_t frame = gs_native_frame_of(&native->node, &message, (uint16_t)frames[i]);
        gs_native_use_bench(native, bench);
        native->node.is_small = record.is_small;
        (void)gs_node_on_fragment(&native->node, &frame);
        if (native->sent.len) {
            return i;
        }
    }
    return count;
}

bool gs_native_is_lent(gs_native_t *const *nodes, const uint8_t *message)
{
    record_t record;
    memcpy(&record, message, sizeof record);
    const gs_native_t *native = nodes[record.dst];
    const gs_node_t *node = &native->node;
    for (uint32_t i = 0; i < node->state->fifo_count; ++i) {
        if (native->lent[(node->state->fifo_head + i) % node->config.fifo] == record.payload) {
            return true;
        }
    }
    return false;
}
