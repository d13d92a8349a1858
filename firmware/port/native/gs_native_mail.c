/* Messages between nodes of one process, whole where all their frames arrive as they were sent. */
#include "gs_lend.h"
#include "gs_native_internal.h"

#if GS_LANES == 1
#define FLAGS_AT 2u /* in a frame's header (SPEC.md 9.1) */

/* The core is then the chip's, which takes only packed frames. Nobody reads the tag. */
gs_err_t gs_node_on_fragment(gs_node_t *node, const gs_frame_t *frame)
{
    uint8_t bytes[GS_MTU_MAX];
    const size_t len = gs_wire_pack(frame, NULL, bytes);
    bytes[FLAGS_AT] = node->config.auth != 0;
    node->is_small = false;
    return gs_node_on_trusted_frame(node, bytes, len + (node->config.auth ? GS_TAG_BYTES : 0));
}
#endif

/* Room for so many bytes in the place of what was there. */
static void *renew(gs_native_buffer_t *buffer, size_t bytes)
{
    buffer->len = 0;
    return gs_native_extend_or_die(buffer, bytes);
}

void gs_native_list_outgoing(gs_native_t *const *nodes, size_t count, gs_native_mail_t *mail)
{
    mail->count = 0;
    for (size_t i = 0; i < count; ++i) {
        mail->count += gs_native_count_sent(&nodes[i]->outbox);
    }
    gs_native_message_t *next = renew(&mail->listed, (mail->count + 1) * sizeof *next);
    mail->messages = next;
    for (size_t i = 0, frames = 0; i < count; ++i) {
        const gs_native_outbox_t *outbox = &nodes[i]->outbox;
        for (size_t m = 0; m < gs_native_count_sent(outbox); ++m) {
            const gs_native_sent_t *sent = gs_native_list_sent(outbox) + m;
            *next++ = (gs_native_message_t){.payload = outbox->payloads.bytes + sent->at,
                                            .first_frame = frames,
                                            .len = sent->first.len,
                                            .seq = sent->first.seq,
                                            .src = sent->first.src,
                                            .dst = sent->first.dst,
                                            .fragments = sent->first.fragments,
                                            .type = sent->first.type,
                                            .is_small = sent->is_small};
            frames += sent->first.fragments;
        }
    }
}

/* Sort the messages by their receivers, and otherwise keep their order from those of node `first` on, and around. */
static void sort_mail(gs_native_mail_t *mail, size_t nodes, size_t first)
{
    const gs_native_message_t *messages = mail->messages;
    const size_t count = mail->count;
    int64_t *cuts = renew(&mail->sorted, (nodes + 1 + count) * sizeof *cuts);
    size_t ahead = 0;
    mail->cuts = cuts;
    mail->by_node = cuts + nodes + 1;
    memset(cuts, 0, (nodes + 1) * sizeof *cuts);
    for (size_t i = 0; i < count; ++i) {
        ++cuts[messages[i].dst];
        ahead += messages[i].src < first;
    }
    for (size_t n = 0; n < nodes; ++n) {
        cuts[n + 1] += cuts[n];
    }
    for (size_t i = count; i-- > 0;) { /* The end of each node's messages moves down to their beginning. */
        const size_t number = i + ahead < count ? i + ahead : i + ahead - count;
        mail->by_node[--cuts[messages[number].dst]] = (int64_t)number;
    }
}

void gs_native_turn(gs_native_t *const *nodes, size_t count, size_t first, gs_native_mail_t *mail)
{
    gs_native_list_outgoing(nodes, count, mail);
    for (size_t i = 0; i < count; ++i) {
        gs_native_put_aside(nodes[i]);
    }
    sort_mail(mail, count, first);
    mail->fates = NULL;
}

void gs_native_free_mail(gs_native_mail_t *mail)
{
    gs_aligned_free(mail->listed.bytes);
    gs_aligned_free(mail->sorted.bytes);
    gs_aligned_free(mail->outboxes);
    *mail = (gs_native_mail_t){0};
}

/* Return a message as its sender passed it to `send_message`. */
static gs_frame_t whole_of(const gs_native_message_t *message, uint32_t round)
{
    return (gs_frame_t){.type = message->type,
                        .src = message->src,
                        .dst = message->dst,
                        .round = round,
                        .seq = message->seq,
                        .fragments = message->fragments,
                        .len = message->len,
                        .payload = message->payload};
}

/* Whether every frame of a message arrives once, and as it was sent. */
static bool is_intact(const gs_native_mail_t *mail, const gs_native_message_t *message)
{
    for (size_t at = message->first_frame; mail->fates && at < message->first_frame + message->fragments; ++at) {
        if (mail->fates[at] != 1) {
            return false;
        }
    }
    return true;
}

/* Hand a node those frames of a message that arrive. */
static void deliver_frames(const gs_native_mail_t *mail, const gs_native_message_t *message, const gs_frame_t *whole,
                           gs_node_t *node)
{
    for (uint32_t fragment = 0; fragment < whole->fragments; ++fragment) {
        const gs_frame_t frame = gs_native_frame_of(node, whole, fragment); /* All nodes have the same links. */
        const uint32_t fate = mail->fates[message->first_frame + fragment];
        if (fate == GS_NATIVE_CORRUPTED) { /* Only links with tags may corrupt frames. */
            ++node->counters[GS_METRIC_DROPPED_TAG];
            continue;
        }
        for (uint32_t copy = 0; copy < fate; ++copy) {
            node->is_small = message->is_small;
            (void)gs_node_on_fragment(node, &frame);
        }
    }
}

void gs_native_deliver(const gs_native_work_t *work, gs_node_t *node)
{
    const gs_native_mail_t *mail = work->mail;
    for (int64_t i = mail->cuts[node->id]; i < mail->cuts[node->id + 1]; ++i) { /* Let the misses overlap. */
        __builtin_prefetch(mail->messages[mail->by_node[i]].payload);
    }
    for (int64_t i = mail->cuts[node->id]; i < mail->cuts[node->id + 1]; ++i) {
        const gs_native_message_t *message = &mail->messages[mail->by_node[i]];
        const gs_frame_t whole = whole_of(message, work->round);
        if (is_intact(mail, message)) {
            node->is_small = message->is_small;
            (void)gs_node_on_message(node, &whole);
        } else {
            deliver_frames(mail, message, &whole, node);
        }
    }
}
