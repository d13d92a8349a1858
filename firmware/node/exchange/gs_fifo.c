#include "gs_fifo.h"

#include "../gs_lend.h"
#include "../gs_lender.h"
#include "../rules/gs_array_message.h"
#include "../rules/gs_own_rules.h"

/* The place of a waiting message in the ring. */
static uint32_t place_of(const gs_node_t *node, uint32_t number)
{
    return (node->state->fifo_head + number) % node->config.fifo;
}

static uint8_t *bytes_at(const gs_node_t *node, uint32_t place)
{
    return node->fifo + (size_t)place * node->place_bytes;
}

/* Slices that come through gs_node_on_fragment stay in their sender's message, and are only ticked off. They are copied if a
   reader opens the message before it is complete. */
#if GS_LANES > 1
static bool is_lent_fragment(const gs_node_t *node)
{
    return gs_node_is_lender(node) && ((const gs_lender_t *)(const void *)node)->has_fragment;
}

/* Return the checklist of a place whose message is lent but not complete; otherwise NULL. */
static gs_lender_checklist_t *open_checklist(const gs_node_t *node, uint32_t place)
{
    if (!gs_node_is_lender(node) || !node->port.lent[place]) {
        return NULL;
    }
    gs_lender_checklist_t *checklist = ((const gs_lender_t *)(const void *)node)->checklists + place;
    return checklist->missing > 0 ? checklist : NULL;
}

/* If only some slices of a lent message have arrived, copy them to their place. */
static void copy_partial(const gs_node_t *node, uint32_t place)
{
    const gs_lender_checklist_t *checklist = open_checklist(node, place);
    if (!checklist) {
        return;
    }
    const uint32_t room = gs_slice_room(&node->config);
    const uint32_t len = node->fifo_lens[place];
    for (uint32_t fragment = 0, at = 0; at < len; ++fragment, at += room) {
        if (checklist->has_arrived[fragment]) {
            memcpy(bytes_at(node, place) + at, node->port.lent[place] + at, gs_min_u32(room, len - at));
        } else {
            bytes_at(node, place)[at] = GS_SLICE_MISSING;
        }
    }
    node->port.lent[place] = NULL;
}

/* Lend a place the message of a slice, with all slices missing; returns false if the slice must be copied. */
static bool lend_partial(gs_node_t *node, uint32_t place, const gs_frame_t *frame)
{
    if (!is_lent_fragment(node)) {
        return false;
    }
    gs_lender_checklist_t *checklist = gs_lender_of(node)->checklists + place;
    checklist->missing = frame->fragments;
    memset(checklist->has_arrived, false, frame->fragments);
    node->port.lent[place] = frame->payload - (size_t)frame->fragment * gs_slice_room(&node->config);
    return true;
}

/* Note that a slice of a lent message has arrived; returns false if the message is not lent. */
static bool tick_off(const gs_node_t *node, uint32_t place, const gs_frame_t *frame)
{
    gs_lender_checklist_t *checklist = open_checklist(node, place);
    if (checklist && !checklist->has_arrived[frame->fragment]) {
        checklist->has_arrived[frame->fragment] = true;
        --checklist->missing;
    }
    return checklist != NULL;
}
#else
#define is_lent_fragment(node) false
#define copy_partial(node, place) ((void)0)
#define lend_partial(node, place, frame) false
#define tick_off(node, place, frame) false
#endif

/* Where the message at a place is. If it is lent, it also has the slices that have not arrived. */
static const uint8_t *bytes_or_lent(const gs_node_t *node, uint32_t place)
{
    const uint8_t *lent = node->port.lent ? node->port.lent[place] : NULL;
    return lent ? lent : bytes_at(node, place);
}

/* The same with only the slices that have arrived. */
static const uint8_t *message_at(const gs_node_t *node, uint32_t place)
{
    copy_partial(node, place);
    return bytes_or_lent(node, place);
}

/* NULL if places have no names. */
static gs_fifo_name_t *name_at(const gs_node_t *node, uint32_t place)
{
    gs_fifo_name_t *names = (gs_fifo_name_t *)(void *)(node->fifo_lens + node->config.fifo);
    return gs_fifo_has_names(&node->config, &node->facts) ? names + place : NULL;
}

/* Wait at a place; a message that is lent stays where it is. */
static void append(gs_node_t *node, uint32_t place, const uint8_t *payload, size_t len)
{
    node->fifo_lens[place] = (uint32_t)len;
    if (node->port.lent) {
        node->port.lent[place] = node->lending ? payload : NULL;
    }
#if GS_LANES > 1
    if (gs_node_is_lender(node)) {
        gs_lender_of(node)->checklists[place].missing = 0;
    }
#endif
    if (!node->lending) {
        memcpy(bytes_at(node, place), payload, len);
    }
}

void gs_fifo_keep(gs_node_t *node)
{
    for (uint32_t i = 0; node->port.lent && i < node->state->fifo_count; ++i) {
        const uint32_t place = place_of(node, i);
        copy_partial(node, place);
        if (node->port.lent[place]) {
            append(node, place, node->port.lent[place], node->fifo_lens[place]);
        }
    }
}

void gs_fifo_move(gs_node_t *node, uint32_t to, uint32_t from)
{
    const uint32_t place = place_of(node, from);
    if (to != from) {
#if GS_LANES > 1
        const uint8_t *message = bytes_or_lent(node, place);
        const bool was_lending = node->lending;           /* A control message may be in work. */
        node->lending = message != bytes_at(node, place); /* What is lent stays where it is. */
        append(node, place_of(node, to), message, node->fifo_lens[place]);
        node->lending = was_lending;
        if (open_checklist(node, place)) {
            gs_lender_checklist_t *checklists = gs_lender_of(node)->checklists;
            const gs_lender_checklist_t unused = checklists[place_of(node, to)];
            checklists[place_of(node, to)] = checklists[place];
            checklists[place] = unused;
        }
#else
        gs_fifo_keep(node);
        node->fifo_lens[place_of(node, to)] = node->fifo_lens[place];
        memcpy(bytes_at(node, place_of(node, to)), bytes_at(node, place), node->fifo_lens[place]);
#endif
        if (name_at(node, place)) {
            *name_at(node, place_of(node, to)) = *name_at(node, place);
        }
    }
}

/* Make room for a message from the peer at a place of the list, and set *place to where it is to wait. */
static gs_err_t admit(gs_node_t *node, uint32_t peer, float field, uint32_t *place)
{
    gs_state_t *state = node->state;
    gs_rules_hear(node, peer, field);
    if (gs_rules_failed(node)) {
        node->phase = GS_PHASE_FAILED;
        return GS_ERR_RULES_FAULT;
    }
    if (state->fifo_count == node->config.fifo) {
        state->fifo_head = (state->fifo_head + 1) % node->config.fifo;
        --state->fifo_count;
        ++node->counters[GS_METRIC_MESSAGES_EVICTED];
    }
    *place = place_of(node, state->fifo_count++);
    return GS_OK;
}

/* --- whole messages --------------------------------------------------------------------------------------------- */

/* Whether the norm of a well-formed message is surely within the bound; there are no more values than fit the bytes. */
static bool is_lent_small(const gs_config_t *config, const gs_segment_t *segment, size_t values_bytes)
{
    return gs_reader_is_small(config, segment, (uint32_t)(8 * values_bytes / config->bits));
}

static bool has_arrays(const gs_config_t *config, const uint8_t *payload, size_t len)
{
    return gs_rules_are_policy(config) && gs_array_message_is(payload, len);
}

bool gs_lend_is_small(const gs_node_t *node, const uint8_t *payload, size_t len)
{
    gs_segment_t segment;
    if (has_arrays(&node->config, payload, len)) {
        bool acceptable;
        return !gs_array_message_check(&node->config, payload, len, &acceptable) && acceptable;
    }
    if (gs_config_has_slices(&node->config)) {
        return gs_reader_are_slices_small(node, payload, len);
    }
    return !gs_segment_parse(node, payload, len, &segment) &&
           is_lent_small(&node->config, &segment, len - GS_SEGMENT_HEADER_BYTES - segment.index_bytes);
}

/* Tell whether a message is well formed, and whether a receiver may use it. */
static gs_err_t check_message(const gs_node_t *node, const uint8_t *payload, size_t len, bool *acceptable)
{
    const gs_config_t *config = &node->config;
    gs_segment_t segment;
    gs_walk_t walk;
    gs_run_t run;
    uint32_t count = 0;
    if (len > node->place_bytes && !node->lending) {
        return GS_ERR_MALFORMED;
    }
    if (has_arrays(config, payload, len)) {
        *acceptable = node->lending && node->is_small;
        return *acceptable ? GS_OK : gs_array_message_check(config, payload, len, acceptable);
    }
    /* A class whose messages are never one model has no values. */
    if (!node->facts.values || gs_segment_parse(node, payload, len, &segment)) {
        return GS_ERR_MALFORMED;
    }
    const size_t values_bytes = len - GS_SEGMENT_HEADER_BYTES - segment.index_bytes;
    if (node->lending) { /* well formed */
        *acceptable = gs_reader_is_field(config, segment.weight) &&
                      (node->is_small || is_lent_small(config, &segment, values_bytes));
        if (*acceptable) {
            return GS_OK;
        }
    }
    gs_segment_walk(node, &segment, &walk);
    while (gs_walk_run(&walk, &run)) {
        count += run.count;
    }
    if (!gs_walk_ok(&walk) || count == 0 || values_bytes != gs_quant_bytes(count, config->bits) ||
        !gs_quant_is_valid(segment.values, count, config->bits)) {
        return GS_ERR_MALFORMED;
    }
    *acceptable = gs_reader_accepts(node, payload, len, count);
    return GS_OK;
}

gs_err_t gs_fifo_take(gs_node_t *node, uint32_t peer, const uint8_t *payload, size_t len)
{
    bool acceptable;
    uint32_t place;
    gs_err_t err = check_message(node, payload, len, &acceptable);
    if (err) {
        return err;
    }
    if (!acceptable) {
        ++node->counters[GS_METRIC_MESSAGES_REJECTED];
        return GS_OK;
    }
    err = admit(node, peer, gs_load_f32(payload + 4), &place);
    if (!err) {
        append(node, place, payload, len);
    }
    return err;
}

/* --- slices ----------------------------------------------------------------------------------------------------- */

/* Whether a slice is well formed, and its message fits a place. */
static bool is_slice(const gs_node_t *node, const gs_frame_t *frame)
{
    const size_t room = gs_slice_room(&node->config);
    const bool is_last = frame->fragment + 1 == frame->fragments;
    gs_reader_t reader;
    if ((uint64_t)(frame->fragments - 1u) * room + (is_last ? frame->len : 1) > node->place_bytes ||
        (!is_last && frame->len != room) ||
        gs_slice_parse(node, frame->payload, frame->len, frame->fragment, &reader.segment)) {
        return false;
    }
    if (node->facts.coding == GS_CODING_RANGE && !gs_slice_has_statistics(&node->config)) {
        return true; /* Its header says all. */
    }
    gs_run_t run;
    float buffer[GS_RUN];
    gs_reader_open(node, &reader, frame->payload, frame->len);
    while (gs_reader_run(node, &reader, &run, buffer)) {
    }
    return reader.done == reader.segment.fields; /* Every value has a coordinate. */
}

/* The number of the waiting message that a frame belongs to, or UINT32_MAX. It is most likely the newest. */
static uint32_t find_message(const gs_node_t *node, const gs_frame_t *frame)
{
    for (uint32_t number = node->state->fifo_count; frame->fragments > 1 && number-- > 0;) {
        const gs_fifo_name_t *name = name_at(node, place_of(node, number));
        if (name->src == frame->src && name->first_seq == frame->seq - frame->fragment &&
            (name->fragments == frame->fragments || is_lent_fragment(node))) {
            return number;
        }
    }
    return UINT32_MAX;
}

/* Let a place hold a frame's message, with none of its slices. */
static void open_message(gs_node_t *node, uint32_t place, const gs_frame_t *frame)
{
    const size_t room = gs_slice_room(&node->config);
    const bool is_lent = lend_partial(node, place, frame);
    for (uint32_t fragment = 0; !is_lent && fragment < frame->fragments; ++fragment) {
        bytes_at(node, place)[fragment * room] = GS_SLICE_MISSING;
    }
    node->fifo_lens[place] = (uint32_t)((frame->fragments - 1u) * room + 1);
    if (!is_lent && node->port.lent) {
        node->port.lent[place] = NULL;
    }
}

static void put_slice(gs_node_t *node, uint32_t place, const gs_frame_t *frame)
{
    const size_t at = (size_t)frame->fragment * gs_slice_room(&node->config);
    if (!tick_off(node, place, frame)) {
        memcpy(bytes_at(node, place) + at, frame->payload, frame->len);
    }
    if (frame->fragment + 1 == frame->fragments) {
        node->fifo_lens[place] = (uint32_t)at + frame->len;
    }
}

/* Whether a slice has the part number and the weight field of a waiting message. */
static bool agrees(const gs_node_t *node, uint32_t number, const uint8_t *slice)
{
    gs_segment_t waiting;
    gs_fifo_get(node, number, &waiting);
    return waiting.part == gs_load_u16(slice + 2) && gs_bits_of(waiting.weight) == gs_load_u32(slice + 4);
}

gs_err_t gs_fifo_take_slice(gs_node_t *node, uint32_t peer, const gs_frame_t *frame)
{
    if (!node->lending && !is_lent_fragment(node) && !is_slice(node, frame)) {
        return GS_ERR_MALFORMED;
    }
    const uint32_t number = find_message(node, frame);
    if (number != UINT32_MAX) {
        if (!is_lent_fragment(node) && !agrees(node, number, frame->payload)) {
            return GS_ERR_MALFORMED;
        }
        put_slice(node, place_of(node, number), frame);
        return GS_OK;
    }
    uint32_t place;
    /* The slices of a lent message agree, and only the first header need exist. */
    const size_t ahead = is_lent_fragment(node) ? (size_t)frame->fragment * gs_slice_room(&node->config) : 0;
    const float field = gs_load_f32(frame->payload - ahead + 4);
    const gs_err_t err = admit(node, peer, field, &place);
    if (err) {
        return err;
    }
    if (name_at(node, place)) {
        const bool is_accepted =
            (node->lending || is_lent_fragment(node)) && node->is_small && gs_reader_is_field(&node->config, field);
        *name_at(node, place) =
            (gs_fifo_name_t){frame->seq - frame->fragment, frame->src, is_accepted ? 0 : frame->fragments};
    }
    if (frame->fragments == 1) {
        append(node, place, frame->payload, frame->len);
    } else {
        open_message(node, place, frame);
        put_slice(node, place, frame);
    }
    return GS_OK;
}

bool gs_fifo_accepts(const gs_node_t *node, uint32_t number)
{
    const uint32_t place = place_of(node, number);
    const gs_fifo_name_t *name = name_at(node, place);
#if GS_LANES > 1
    if (gs_fifo_loan(node, number).is_small) {
        return gs_reader_is_field(&node->config, gs_load_f32(bytes_or_lent(node, place) + 4));
    }
#endif
    return (name && name->fragments == 0) ||
           gs_reader_accepts(node, message_at(node, place), node->fifo_lens[place], 0);
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

void gs_fifo_read(const gs_node_t *node, uint32_t number, gs_reader_t *reader)
{
    const uint32_t place = place_of(node, number);
    gs_reader_open(node, reader, message_at(node, place), node->fifo_lens[place]);
#if GS_LANES > 1
    const gs_loan_t loan = gs_fifo_loan(node, number);
    if (loan.listed) {
        gs_reader_borrow(node, reader, (const uint32_t *)(const void *)(node->port.lent[place] - loan.list_back),
                         loan.listed);
    } else if (loan.weights) {
        gs_reader_borrow_weights(node, reader, loan.weights);
    }
#endif
}

bool gs_fifo_get_slice(const gs_node_t *node, uint32_t number, uint32_t fragment, gs_segment_t *slice)
{
    const uint32_t place = place_of(node, number);
    return gs_slice_find(node, message_at(node, place), node->fifo_lens[place], fragment, slice);
}

void gs_fifo_get(const gs_node_t *node, uint32_t number, gs_segment_t *segment)
{
    const uint32_t place = place_of(node, number);
    if (!gs_config_has_slices(&node->config)) {
        (void)gs_segment_parse(node, message_at(node, place), node->fifo_lens[place], segment);
        return;
    }
#if GS_LANES > 1
    if (open_checklist(node, place)) {
        (void)gs_slice_find(node, node->port.lent[place], node->fifo_lens[place], 0, segment);
        return;
    }
#endif
    for (uint32_t fragment = 0; !gs_fifo_get_slice(node, number, fragment, segment); ++fragment) {
    }
}

const uint8_t *gs_fifo_message(const gs_node_t *node, uint32_t number, uint32_t *len)
{
    const uint32_t place = place_of(node, number);
    *len = node->fifo_lens[place];
    return bytes_or_lent(node, place);
}

#if GS_LANES > 1
const bool *gs_fifo_checklist(const gs_node_t *node, uint32_t number)
{
    const gs_lender_checklist_t *checklist = open_checklist(node, place_of(node, number));
    return checklist ? checklist->has_arrived : NULL;
}

gs_loan_t gs_fifo_loan(const gs_node_t *node, uint32_t number)
{
    const uint32_t place = place_of(node, number);
    const uint8_t *message = bytes_or_lent(node, place);
    gs_loan_t loan = {0};
    if (message != bytes_at(node, place)) {
        memcpy(&loan, message - sizeof loan, sizeof loan);
    }
    return loan;
}
#endif
