/* What the files of this port share: a node with its memory, and the messages that it sent. */
#ifndef GS_NATIVE_INTERNAL_H
#define GS_NATIVE_INTERNAL_H

#include <stdlib.h>
#include <string.h>

#include "gs_aligned.h"
#include "gs_native.h"
#include "gs_node_internal.h"

#define GS_NATIVE_ALIGNMENT GS_ALIGNED_BYTES /* a cache line: nodes of different threads share none */

/* Messages of data that a node sent, and their payloads; one that follows itself, to somebody else, is kept once. */
typedef struct {
    gs_native_buffer_t messages; /* of gs_native_message_t */
    gs_native_buffer_t payloads;
} gs_native_outbox_t;

typedef struct {
    gs_frame_t first; /* of the frames that it would be; payload and len are those of all */
    size_t at;        /* of the payload */
    bool is_small;    /* gs_lend_is_small of a SEGMENT: once for all who get it */
} gs_native_message_t;

struct gs_native {
    gs_node_t node;
    void *arena;
    size_t bench_bytes; /* what the node needs only while it works at one question: from `start` up to `shard` */
    const uint8_t **lent;
    gs_native_buffer_t sent; /* frames, each after its length */
    gs_native_outbox_t outbox;
    gs_native_outbox_t put_aside;
    gs_native_buffer_t slots[2]; /* until WELCOME */
};

/* Room for `more` bytes at the end, or NULL. */
static inline uint8_t *gs_native_extend(gs_native_buffer_t *buffer, size_t more)
{
    if (buffer->len + more > buffer->capacity) {
        const size_t capacity =
            (2 * buffer->capacity + more + GS_NATIVE_ALIGNMENT - 1) / GS_NATIVE_ALIGNMENT * GS_NATIVE_ALIGNMENT;
        uint8_t *bytes = gs_aligned_new(capacity);
        if (!bytes) {
            return NULL;
        }
        if (buffer->len) {
            memcpy(bytes, buffer->bytes, buffer->len);
        }
        gs_aligned_free(buffer->bytes);
        buffer->bytes = bytes;
        buffer->capacity = capacity;
    }
    uint8_t *end = buffer->bytes + buffer->len;
    buffer->len += more;
    return end;
}

/* For what is sent: a frame lost here would be a wrong result, not an error anybody sees. */
static inline uint8_t *gs_native_extend_or_die(gs_native_buffer_t *buffer, size_t more)
{
    uint8_t *end = gs_native_extend(buffer, more);
    if (!end) {
        abort();
    }
    return end;
}

/* Keep a frame of control; `ctx` is the node. */
void gs_native_on_send(void *ctx, const uint8_t *frame, size_t len);

/* Keep a whole message of data for the next turn. */
void gs_native_on_send_message(void *ctx, const gs_frame_t *message);

/* Keep a whole message as its frames, like gs_native_on_send, but leave the tags of data zeros. */
void gs_native_on_send_trusted(void *ctx, const gs_frame_t *message);

/* Once a node is welcome, drop the checkpoints that it was opened with, and let it write none. */
void gs_native_end_start(gs_native_t *native);

/* Put aside what a node sent; what comes next is written over what was put aside before. */
void gs_native_put_aside(gs_native_t *native);

/* Hand frames of the mail over in this order, all to one node. */
void gs_native_deliver(const gs_native_work_t *work, const int64_t *order, size_t count);

/* Work until nothing is left to do. */
static inline void gs_native_work_off(gs_node_t *node)
{
    while (gs_node_step(node)) {
    }
}

/* Release the memory that gs_native_serve keeps between its calls. Any thread may call this at any time. */
void gs_native_free_spare_benches(void);

#endif
