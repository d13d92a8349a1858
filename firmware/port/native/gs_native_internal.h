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
    gs_native_buffer_t messages; /* of gs_native_sent_t */
    gs_native_buffer_t payloads;
} gs_native_outbox_t;

typedef struct {
    gs_frame_t first; /* of the frames that it would be; payload and len are those of all */
    size_t at;        /* of the payload */
    bool is_small;    /* gs_lend_is_small of a SEGMENT: once for all who get it */
} gs_native_sent_t;

static inline const gs_native_sent_t *gs_native_list_sent(const gs_native_outbox_t *outbox)
{
    return (const gs_native_sent_t *)(const void *)outbox->messages.bytes;
}

static inline size_t gs_native_count_sent(const gs_native_outbox_t *outbox)
{
    return outbox->messages.len / sizeof(gs_native_sent_t);
}

#define GS_NATIVE_GROUP_MAX 64u
#define GS_NATIVE_ARENA_SLACK 256u /* The bytes behind an array of weights that may be read. */

/* The nodes of one thread that wait for gs_native_merge_group. The buffers belong to gs_native_mean.c. */
typedef struct {
    uint32_t nodes;
    uint32_t messages; /* that the last of them merges */
    gs_native_buffer_t means;
    gs_native_buffer_t terms;
    gs_native_buffer_t sources;
    gs_native_buffer_t rows;
} gs_native_group_t;

typedef struct {
    uint32_t end;   /* among the weights */
    uint32_t shift; /* See gs_native_checksum.c. */
} gs_native_tensor_t;

/* How far the CRCs of a node's weights have come. Zeros at first. */
typedef struct {
    uint32_t done; /* weights */
    uint32_t tensor;
    uint32_t of_tensor;
    uint32_t of_all; /* the tensors that are complete */
} gs_native_checksum_t;

struct gs_native {
    union {
        gs_node_t node;
        gs_lender_t lender;
    };
    void *arena;
    gs_native_checksum_t checksum; /* of the next report */
    size_t bench_bytes;
    gs_native_group_t *group; /* that of the bench */
    const uint8_t **lent;
    gs_native_buffer_t sent; /* frames, each after its length */
    gs_native_outbox_t outbox;
    gs_native_outbox_t put_aside;
    gs_native_buffer_t slots[2]; /* until WELCOME */
    const gs_native_foreign_t *foreign;
    gs_native_request_t request; /* The node waits while this has work that is not answered. */
    bool is_answered;
    gs_native_buffer_t batches; /* The rows of the round's steps. */
    const gs_batch_t *batch;    /* of the request that `compute` is answering */
    uint32_t tensor_count;
    gs_native_tensor_t tensors[2 * GS_LAYERS_ROOM];
};

/* Round a size up to a multiple of the cache line. */
static inline size_t gs_native_whole_lines(size_t bytes)
{
    return (bytes + GS_NATIVE_ALIGNMENT - 1) / GS_NATIVE_ALIGNMENT * GS_NATIVE_ALIGNMENT;
}

/* Free a buffer's memory, unless it is a piece of something larger. */
static inline void gs_native_release(const gs_native_buffer_t *buffer)
{
    if (!buffer->is_piece) {
        gs_aligned_free(buffer->bytes);
    }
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
        gs_native_release(buffer);
        *buffer = (gs_native_buffer_t){.bytes = bytes, .len = buffer->len, .capacity = capacity};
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

/* Return one frame of a message, which is given as for the port's `send_message`. */
static inline gs_frame_t gs_native_frame_of(const gs_node_t *sender, const gs_frame_t *message, uint32_t fragment)
{
    const uint32_t room = gs_wire_room(sender->config.mtu, sender->config.auth);
    gs_frame_t frame = *message;
    frame.seq += fragment;
    frame.fragment = (uint16_t)fragment;
    frame.payload += (size_t)fragment * room;
    frame.len = gs_min_u32(room, message->len - fragment * room);
    return frame;
}

/* Copy a message to node->message. Returns false if it is too long, which it never is where receivers borrow it. */
bool gs_native_write_message(gs_native_t *native, const uint8_t *payload, size_t len);

/* The callbacks of gs_lender_t. */
void gs_native_begin_message(gs_lender_t *lender, const gs_lender_contents_t *contents);
void gs_native_defer_mean(gs_lender_t *lender, float own);

/* Compute the deferred means of a group that has any, which empties it. */
void gs_native_merge_group(gs_native_group_t *group);

/* Fill `tensors` of a node that has been initialized. */
void gs_native_list_tensors(gs_native_t *native);

/* Continue the CRCs with the first `ready` weights. */
void gs_native_add_to_checksums(gs_native_t *native, uint32_t ready);

/* Continue them to the end, hand them to the node's report, and begin anew. */
void gs_native_finish_crcs(gs_lender_t *lender);

/* Keep a frame of control; `ctx` is the node. */
void gs_native_on_send(void *ctx, const uint8_t *frame, size_t len);

/* Keep all frames of a message in that way. */
void gs_native_keep_frames(gs_native_t *native, const gs_frame_t *message);

/* Keep a whole message of data for the next turn. */
void gs_native_on_send_message(void *ctx, const gs_frame_t *message);

/* Once a node is welcome, drop the checkpoints that it was opened with, and let it write none. */
void gs_native_end_start(gs_native_t *native);

/* Put aside what a node sent; what comes next is written over what was put aside before. */
void gs_native_put_aside(gs_native_t *native);

/* Hand a node its mail. */
void gs_native_deliver(const gs_native_work_t *work, gs_node_t *node);

/* The core's way to a node's `foreign`. */
extern const gs_foreign_t gs_native_computing;

/* Ask `foreign` for what the node's next step will need. Returns whether the node must wait for the answer. */
bool gs_native_look_ahead(gs_native_t *native);

/* Work until nothing is left to do, until the node waits for `foreign`, or until it has joined its bench's group; returns
   whether it has. */
static inline bool gs_native_work_until_mean(gs_native_t *native)
{
    while (!(native->foreign && gs_native_look_ahead(native)) && gs_node_step(&native->node) &&
           !native->lender.is_deferred) {
    }
    return native->lender.is_deferred;
}

/* Work until nothing is left to do. The group must be empty. */
static inline void gs_native_work_off(gs_node_t *node)
{
    gs_native_t *native = node->port.ctx;
    while (gs_native_work_until_mean(native)) {
        gs_native_merge_group(native->group);
    }
}

/* Allocate at least *bytes, in huge pages where the system has them, and set *bytes to the actual size. Huge pages save misses
   of the TLB and spread evenly over the sets of the caches, but each becomes resident as a whole. gs_aligned_free frees it. */
void *gs_native_new_huge(size_t *bytes);

/* Decide which of a new node's parts are on a bench, each at a cache line. Returns the bytes that remain for its arena. */
size_t gs_native_plan_bench(gs_native_t *native, const gs_arena_part_t parts[PARTS], const gs_rules_t *rules);

/* Let a bench have room for a node's parts, and return where they begin; NULL if memory is short. */
uint8_t *gs_native_fit_bench(gs_native_buffer_t *bench, const gs_native_t *native);

/* Let a node work on a bench, which grows if necessary. Call this before the node takes any frame or step. */
void gs_native_use_bench(gs_native_t *native, gs_native_buffer_t *bench);

/* Borrow a spare bench, or an empty one; return it; free all spare ones. Any thread may call these at any time. */
gs_native_buffer_t gs_native_borrow_bench(void);
void gs_native_return_bench(const gs_native_buffer_t *bench);
void gs_native_free_spare_benches(void);

#endif
