/* What the files of this port share: a node with its memory, and the messages that it sent. */
#ifndef GS_NATIVE_INTERNAL_H
#define GS_NATIVE_INTERNAL_H

#include <stdlib.h>
#include <string.h>

#include "gs_aligned.h"
#include "gs_lender.h"
#include "gs_native.h"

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
    union {
        gs_node_t node;
        gs_lender_t lender;
    };
    void *arena;
    size_t bench_bytes;
    const uint8_t **lent;
    gs_native_buffer_t sent; /* frames, each after its length */
    gs_native_outbox_t outbox;
    gs_native_outbox_t put_aside;
    gs_native_buffer_t slots[2]; /* until WELCOME */
};

/* Round a size up to a multiple of the cache line. */
static inline size_t gs_native_whole_lines(size_t bytes)
{
    return (bytes + GS_NATIVE_ALIGNMENT - 1) / GS_NATIVE_ALIGNMENT * GS_NATIVE_ALIGNMENT;
}

/* Room for `more` bytes at the end, or NULL. */
static inline uint8_t *gs_native_extend(gs_native_buffer_t *buffer, size_t more)
{
    if (buffer->len + more > buffer->capacity) {
        const size_t capacity = gs_native_whole_lines(2 * buffer->capacity + more);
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

/* Decide which of a new node's parts are on a bench, each at a cache line. Returns the bytes that remain for its arena. */
size_t gs_native_plan_bench(gs_native_t *native, const gs_arena_part_t parts[PARTS], const gs_rules_t *rules);

/* Let a bench hold at least `bytes`, which may discard its contents. Returns false if memory is short. */
bool gs_native_fit_bench(gs_native_buffer_t *bench, size_t bytes);

/* Let a node work on a bench, which grows if necessary. Call this before the node takes any frame or step. */
void gs_native_use_bench(gs_native_t *native, gs_native_buffer_t *bench);

/* Borrow a spare bench, or an empty one; return it; free all spare ones. Any thread may call these at any time. */
gs_native_buffer_t gs_native_borrow_bench(void);
void gs_native_return_bench(const gs_native_buffer_t *bench);
void gs_native_free_spare_benches(void);

#endif
