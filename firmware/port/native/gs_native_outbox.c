/* The messages that a node sends. It encodes them straight into its outbox, from where receivers borrow them. */
#include "gs_native_internal.h"
#include "gs_own_rules.h"
#include "gs_reader.h"

/* The room for a message whose values are lent weights. It holds a header, but node->message must always fit an error. */
#define HEADER_ROOM GS_ERROR_BYTES_MAX

/* Point node->message at so many free bytes behind the outbox's payloads, and put the loan and its list ahead of it. */
static void make_room(gs_native_t *native, size_t bytes, gs_loan_t loan, const uint32_t *list)
{
    gs_native_buffer_t *payloads = &native->outbox.payloads;
    const size_t used = payloads->len;
    const size_t list_at = gs_native_whole_lines(used);
    const size_t list_bytes = loan.listed * sizeof *list;
    /* The values of a SEGMENT without slices begin a cache line. */
    const size_t at = gs_native_whole_lines(list_at + list_bytes + sizeof(gs_loan_t) + GS_SEGMENT_HEADER_BYTES) -
                      GS_SEGMENT_HEADER_BYTES;
    (void)gs_native_extend_or_die(payloads, at + bytes - used);
    payloads->len = used; /* The room is taken only if the message is sent. */
    if (loan.listed) {
        memcpy(payloads->bytes + list_at, list, list_bytes);
    }
    native->node.message = payloads->bytes + at;
    loan.list_back = (uint32_t)(at - list_at);
    memcpy(native->node.message - sizeof loan, &loan, sizeof loan);
}

void gs_native_begin_message(gs_lender_t *lender, const gs_lender_contents_t *contents)
{
    gs_native_t *native = lender->node.port.ctx;
    lender->lends_weights = false;
    if (lender->node.port.send_message == gs_native_on_send_message) {
        /* The floats are in the cache now, and in one piece, unlike their slices afterwards. */
        const gs_segment_t floats = {.values = (const uint8_t *)contents->floats};
        gs_loan_t loan = {.listed = contents->listed};
        loan.is_small =
            contents->float_count > 0 && gs_reader_is_small(&lender->node.config, &floats, contents->float_count);
        lender->lends_weights = loan.is_small && lender->spare;
        loan.weights = lender->lends_weights ? contents->floats : NULL;
        make_room(native, loan.weights ? HEADER_ROOM : lender->node.message_bytes, loan, contents->list);
    }
}

bool gs_native_write_message(gs_native_t *native, const uint8_t *payload, size_t len)
{
    gs_node_t *node = &native->node;
    if (gs_node_is_lender(node) && node->port.send_message == gs_native_on_send_message) {
        make_room(native, len > node->message_bytes ? len : node->message_bytes, (gs_loan_t){0}, NULL);
    } else if (len > node->place_bytes) {
        return false;
    }
    memcpy(node->message, payload, len);
    return true;
}

/* Keep the message in node->message for the next turn. If it repeats the last one, they share their payload. */
static void put_out(gs_native_t *native, const gs_frame_t *first)
{
    gs_node_t *node = &native->node;
    gs_native_outbox_t *outbox = &native->outbox;
    const size_t count = gs_native_count_sent(outbox);
    const gs_native_sent_t *last = count ? gs_native_list_sent(outbox) + count - 1 : NULL;
    uint8_t *last_payload = last && last->first.len == first->len ? outbox->payloads.bytes + last->at : NULL;
    gs_native_sent_t message = {.first = *first};
    const bool may_compare =
        last_payload && !native->lender.spare; /* A payload that stands for lent weights lacks its values. */
    if (last_payload == first->payload || (may_compare && !memcmp(last_payload, first->payload, first->len))) {
        message.at = last->at;
        message.is_small = last->is_small;
        node->message = GS_LANES > 1 ? last_payload : node->message; /* Further copies need no comparison. */
    } else {
        uint8_t *const encoded = node->message;
        if (GS_LANES == 1) { /* The core is then the chip's, which does not ask for room. */
            make_room(native, node->message_bytes, (gs_loan_t){0}, NULL);
            memcpy(node->message, encoded, first->len);
        }
        message.at = (size_t)(node->message - outbox->payloads.bytes);
        gs_loan_t loan;
        memcpy(&loan, node->message - sizeof loan, sizeof loan);
        if (!loan.is_small && first->type == GS_MESSAGE_SEGMENT) {
            loan.is_small = gs_lend_is_small(node, encoded, first->len);
            memcpy(node->message - sizeof loan, &loan, sizeof loan);
        }
        message.is_small = loan.is_small;
        outbox->payloads.len = message.at + (loan.weights ? HEADER_ROOM : first->len);
        node->message = encoded;
    }
    memcpy(gs_native_extend_or_die(&outbox->messages, sizeof message), &message, sizeof message);
}

void gs_native_keep_frames(gs_native_t *native, const gs_frame_t *message)
{
    uint8_t bytes[GS_MTU_MAX];
    for (uint32_t fragment = 0; fragment < message->fragments; ++fragment) {
        const gs_frame_t frame = gs_native_frame_of(&native->node, message, fragment);
        gs_native_on_send(native, bytes, gs_wire_pack(&frame, gs_node_key(&native->node, frame.type), bytes));
    }
}

/* Data go to other nodes, the rest to the coordinator. In lockstep, it reads all but errors from the node itself. */
void gs_native_on_send_message(void *ctx, const gs_frame_t *message)
{
    gs_native_t *native = ctx;
    if (gs_frame_is_data(message)) {
        put_out(native, message);
    } else if (message->type == GS_MESSAGE_ERROR || native->node.config.pace == GS_PACE_FREE) {
        gs_native_keep_frames(native, message);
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

/* Whether a node's weights stay as they are from its first message until its merge, which swaps them with the spare array, and
   whether that merge can read the weights of others. Only the mean can if slices are missing. */
static bool can_lend_weights(const gs_node_t *node, bool has_clean_links)
{
    const gs_config_t *config = &node->config;
    const gs_rules_class_t *rules = gs_rules_are_policy(config) ? &node->port.rules->policy : NULL;
    const bool takes_mean = config->robust == GS_ROBUST_NONE && !(rules && rules->merge);
    const bool changes_weights = node->velocity || node->facts.verifies || (rules && rules->share_writes_at);
    return config->bits == 32 && node->facts.parts == 1 && !config->frugal && !config->planned_rounds &&
           !node->reference && !node->residual && !changes_weights &&
           (takes_mean || (has_clean_links && config->robust != GS_ROBUST_CLIPPED));
}

void gs_native_prepare_mail(gs_native_t *const *nodes, size_t count, bool has_clean_links, gs_native_mail_t *mail)
{
    const gs_node_t *node = &nodes[0]->node;
    gs_native_free_mail(mail);
    if (node->config.pace != GS_PACE_LOCKSTEP || node->facts.coding != GS_CODING_RANGE ||
        node->facts.values < node->config.model.parameters) {
        return;
    }
    bool lends_weights = GS_LANES > 1;
    for (size_t i = 0; i < count; ++i) {
        lends_weights = lends_weights && can_lend_weights(&nodes[i]->node, has_clean_links);
    }
    const size_t each = gs_native_whole_lines(lends_weights ? node->config.model.parameters * sizeof(float)
                                                            : GS_NATIVE_ALIGNMENT + node->message_bytes);
    size_t bytes = count * each + GS_NATIVE_ARENA_SLACK;
    mail->outboxes = gs_native_new_huge(&bytes);
    for (size_t i = 0; mail->outboxes && i < count; ++i) {
        uint8_t *piece = mail->outboxes + i * each;
        if (lends_weights) {
            nodes[i]->lender.spare = (float *)(void *)piece;
        } else { /* A round begins by swapping a node's two outboxes. */
            nodes[i]->put_aside.payloads = (gs_native_buffer_t){.bytes = piece, .capacity = each, .is_piece = true};
        }
    }
}
