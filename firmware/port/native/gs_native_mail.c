/* Messages between nodes of one process, whole where all their frames arrive as they were sent. */
#include "gs_lend.h"
#include "gs_native_internal.h"

#define FLAGS_AT 2u /* in a frame's header (SPEC.md 9.1) */
#define TAGGED 1u

/* Give a frame, which has the payload of its whole message, its own piece of it. */
static gs_frame_t piece_of(const gs_node_t *sender, const gs_frame_t *frame)
{
    const uint32_t room = gs_wire_room(sender->config.mtu, sender->config.auth);
    gs_frame_t piece = *frame;
    piece.payload += (size_t)frame->fragment * room;
    piece.len = gs_min_u32(room, frame->len - frame->fragment * room);
    return piece;
}

/* Write a frame as it goes over a link; `frame` has the payload of its whole message. */
static size_t pack(const gs_node_t *sender, const gs_frame_t *frame, uint8_t *out)
{
    const gs_frame_t piece = piece_of(sender, frame);
    return gs_wire_pack(&piece, gs_node_key(sender, frame->type), out);
}

/* As pack, but the tag of a data frame is left as zeros, for gs_node_on_trusted_frame. */
static size_t pack_trusted(const gs_node_t *sender, const gs_frame_t *frame, uint8_t *out)
{
    if (!sender->config.auth || !gs_frame_is_data(frame)) {
        return pack(sender, frame, out);
    }
    const gs_frame_t piece = piece_of(sender, frame);
    const size_t written = gs_wire_pack(&piece, NULL, out);
    out[FLAGS_AT] = TAGGED;
    memset(out + written, 0, GS_TAG_BYTES);
    return written + GS_TAG_BYTES;
}

void gs_native_on_send_trusted(void *ctx, const gs_frame_t *message)
{
    gs_native_t *native = ctx;
    const uint32_t overhead = GS_HEADER_BYTES + (native->node.config.auth ? GS_TAG_BYTES : 0);
    for (gs_frame_t frame = *message; frame.fragment < frame.fragments; ++frame.fragment, ++frame.seq) {
        const uint32_t len = overhead + piece_of(&native->node, &frame).len;
        uint8_t *out = gs_native_extend_or_die(&native->sent, 4 + (size_t)len);
        gs_store_u32(out, len);
        (void)pack_trusted(&native->node, &frame, out + 4);
    }
}

/* Keep a message for the next turn. */
static void put_out(gs_native_outbox_t *outbox, const gs_node_t *node, const gs_frame_t *first)
{
    gs_native_message_t message = {.first = *first};
    const gs_native_message_t *end =
        (const gs_native_message_t *)(void *)(outbox->messages.bytes + outbox->messages.len);
    const gs_native_message_t *last = outbox->messages.len ? end - 1 : NULL;
    if (last && last->first.len == first->len &&
        !memcmp(outbox->payloads.bytes + last->at, first->payload, first->len)) {
        message.at = last->at;
        message.is_small = last->is_small;
    } else {
        /* The values of a SEGMENT begin a cache line. */
        const size_t ahead =
            GS_NATIVE_ALIGNMENT - (outbox->payloads.len + GS_SEGMENT_HEADER_BYTES) % GS_NATIVE_ALIGNMENT;
        memcpy(gs_native_extend_or_die(&outbox->payloads, ahead + first->len) + ahead, first->payload, first->len);
        message.at = outbox->payloads.len - first->len;
        message.is_small = first->type == GS_MESSAGE_SEGMENT && gs_lend_is_small(node, first->payload, first->len);
    }
    memcpy(gs_native_extend_or_die(&outbox->messages, sizeof message), &message, sizeof message);
}

/* Data go to other nodes; whoever asked for DONE or METRICS looks for himself; errors are told as everywhere. */
void gs_native_on_send_message(void *ctx, const gs_frame_t *message)
{
    gs_native_t *native = ctx;
    if (gs_frame_is_data(message)) {
        put_out(&native->outbox, &native->node, message);
    } else if (message->type == GS_MESSAGE_ERROR) {
        uint8_t bytes[GS_MTU_MAX];
        for (gs_frame_t frame = *message; frame.fragment < frame.fragments; ++frame.fragment, ++frame.seq) {
            gs_native_on_send(native, bytes, pack(&native->node, &frame, bytes));
        }
    }
}

void gs_native_put_aside(gs_native_t *native)
{
    const gs_native_outbox_t sent = native->outbox;
    native->outbox = native->put_aside;
    native->outbox.messages.len = 0;
    native->outbox.payloads.len = 0;
    native->put_aside = sent;
}

/* Room for so many bytes in the place of what was there. */
static void *renew(gs_native_buffer_t *buffer, size_t bytes)
{
    buffer->len = 0;
    return gs_native_extend_or_die(buffer, bytes);
}

void gs_native_turn(gs_native_t *const *nodes, size_t count, gs_native_mail_t *mail)
{
    mail->count = 0;
    for (size_t i = 0; i < count; ++i) {
        gs_native_put_aside(nodes[i]);
        const gs_native_outbox_t *sent = &nodes[i]->put_aside;
        const gs_native_message_t *message = (const gs_native_message_t *)(void *)sent->messages.bytes;
        for (size_t m = sent->messages.len / sizeof *message; m > 0; --m, ++message) {
            mail->count += message->first.fragments;
        }
    }
    gs_native_frame_t *next = renew(&mail->listed, (mail->count + 1) * sizeof *next);
    mail->frames = next;
    for (size_t i = 0; i < count; ++i) {
        const gs_native_outbox_t *sent = &nodes[i]->put_aside;
        const gs_native_message_t *message = (const gs_native_message_t *)(void *)sent->messages.bytes;
        for (size_t m = sent->messages.len / sizeof *message; m > 0; --m, ++message) {
            gs_frame_t frame = message->first;
            frame.payload = sent->payloads.bytes + message->at;
            for (; frame.fragment < frame.fragments; ++frame.fragment, ++frame.seq, ++next) {
                *next = (gs_native_frame_t){.payload = frame.payload,
                                            .len = frame.len,
                                            .seq = frame.seq,
                                            .src = frame.src,
                                            .dst = frame.dst,
                                            .fragment = frame.fragment,
                                            .fragments = frame.fragments,
                                            .type = frame.type,
                                            .is_small = message->is_small};
            }
        }
    }
}

void gs_native_sort(gs_native_mail_t *mail, size_t nodes, const int64_t *order, size_t count, size_t first)
{
    const gs_native_frame_t *frames = mail->frames;
    size_t ahead = 0;
    if (!order) {
        count = mail->count;
        while (ahead < count && frames[ahead].src < first) {
            ++ahead;
        }
    }
    int64_t *cuts = renew(&mail->sorted, (nodes + 1 + count) * sizeof *cuts);
    mail->cuts = cuts;
    mail->by_node = cuts + nodes + 1;
    memset(cuts, 0, (nodes + 1) * sizeof *cuts);
    for (size_t i = 0; i < count; ++i) {
        ++cuts[frames[order ? order[i] : (int64_t)i].dst + 1];
    }
    for (size_t n = 0; n < nodes; ++n) {
        cuts[n + 1] += cuts[n];
    }
    for (size_t i = count; i-- > 0;) { /* from the end: what was the end of a node's frames becomes their beginning */
        const int64_t frame = order ? order[i] : (int64_t)(i + ahead < count ? i + ahead : i + ahead - count);
        mail->by_node[--cuts[frames[frame].dst + 1]] = frame;
    }
    memmove(cuts, cuts + 1, nodes * sizeof *cuts);
    cuts[nodes] = (int64_t)count;
}

void gs_native_free_mail(gs_native_mail_t *mail)
{
    gs_aligned_free(mail->listed.bytes);
    gs_aligned_free(mail->sorted.bytes);
    *mail = (gs_native_mail_t){0};
}

/* The message that a frame is of, as its sender had it. */
static gs_frame_t message_of(const gs_native_frame_t *frame, uint32_t round)
{
    return (gs_frame_t){.type = frame->type,
                        .src = frame->src,
                        .dst = frame->dst,
                        .round = round,
                        .seq = frame->seq - frame->fragment,
                        .fragments = frame->fragments,
                        .len = frame->len,
                        .payload = frame->payload};
}

/* The same with the frame's own numbers. */
static gs_frame_t frame_of(const gs_native_frame_t *frame, uint32_t round)
{
    gs_frame_t own = message_of(frame, round);
    own.seq = frame->seq;
    own.fragment = frame->fragment;
    return own;
}

size_t gs_native_pack(gs_native_t *const *nodes, const gs_native_frame_t *frame, uint8_t *out)
{
    const gs_node_t *sender = &nodes[frame->src]->node;
    const gs_frame_t own = frame_of(frame, sender->round);
    return pack(sender, &own, out);
}

/* Whether the next frames are those of one message, all of them and as they were sent. */
static bool is_whole(const gs_native_frame_t *frames, const int64_t *order, size_t count)
{
    const uint32_t fragments = frames[order[0]].fragments;
    for (uint32_t i = 0; i < fragments; ++i) {
        if (i == count || order[i] != order[0] + i || frames[order[i]].fragment != i || frames[order[i]].changed) {
            return false;
        }
    }
    return true;
}

void gs_native_deliver(const gs_native_work_t *work, const int64_t *order, size_t count)
{
    gs_native_t *const *nodes = work->nodes;
    const gs_native_frame_t *frames = work->mail->frames;
    uint8_t bytes[GS_MTU_MAX];
    for (size_t i = 0; i < count;) {
        const gs_native_frame_t *frame = &frames[order[i]];
        gs_node_t *node = &nodes[frame->dst]->node;
        const bool repeated = i > 0 && order[i] == order[i - 1]; /* then its message has begun with the first copy */
        if (!repeated && is_whole(frames, order + i, count - i)) {
            const gs_frame_t message = message_of(frame, work->round);
            node->is_small = frame->is_small;
            (void)gs_node_on_message(node, &message);
            i += frame->fragments;
            continue;
        }
        if (frame->changed) {
            (void)gs_node_on_frame(node, frame->changed, frame->changed_len);
        } else {
            const gs_node_t *sender = &nodes[frame->src]->node;
            const gs_frame_t own = frame_of(frame, sender->round);
            (void)gs_node_on_trusted_frame(node, bytes, pack_trusted(sender, &own, bytes));
        }
        ++i;
    }
}
