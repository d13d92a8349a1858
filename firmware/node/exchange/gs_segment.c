#include "gs_segment.h"

#include "../base/gs_crc.h"
#include "../gs_lender.h"
#include "gs_outgoing.h"
#include "gs_slice.h"

/* --- writing ---------------------------------------------------------------------------------------------------- */

size_t gs_segment_encode(gs_node_t *node, uint32_t part, const gs_walk_t *coordinates, const uint32_t *list,
                         uint32_t listed, float weight)
{
    const gs_config_t *config = &node->config;
    const bool is_plain = gs_outgoing_is_plain(node);
    const gs_range_t whole = is_plain ? gs_segment_range(node, part) : (gs_range_t){0};
    gs_lender_begin_message(node,
                            (gs_lender_contents_t){.list = list,
                                                   .listed = list && config->unit == GS_UNIT_PARAMETER ? listed : 0,
                                                   .floats = node->w + whole.first,
                                                   .float_count = config->bits == 32 ? whole.end - whole.first : 0});
    if (gs_config_has_slices(config)) {
        return gs_slice_encode(node, part, list, listed, weight);
    }
    uint8_t *out = node->message;
    uint8_t coding = node->facts.coding;
    size_t index_bytes = 0;
    if (list) {
        const uint32_t units = gs_units_count(&config->model, config->unit);
        index_bytes = gs_index_encode(list, listed, units, out + GS_SEGMENT_HEADER_BYTES, &coding);
    }

    gs_quant_range_t range = {0};
    gs_run_t run;
    float plain[GS_RUN];
    if (is_plain) {
        gs_quant_see(&range, node->w + whole.first, whole.end - whole.first, config->bits);
    }
    for (gs_walk_t walk = *coordinates; !is_plain && gs_walk_run(&walk, &run);) {
        gs_outgoing_values(node, &run, plain);
        gs_quant_see(&range, plain, run.count, config->bits);
    }
    if (range.count == 0) {
        return 0;
    }
    const float scale = gs_quant_scale(&range, config->bits);
    const size_t values_bytes = gs_quant_bytes(range.count, config->bits);
    uint8_t *values = out + GS_SEGMENT_HEADER_BYTES + index_bytes;
    if (GS_LANES == 1 || config->bits < 8) { /* Wider fields overwrite whole bytes. */
        memset(values, 0, values_bytes);
    }
    if (is_plain && !gs_lender_omits_values(node)) {
        gs_quant_store(values, 0, node->w + whole.first, range.count, scale, config->bits);
    }
    uint32_t done = 0;
    for (gs_walk_t walk = *coordinates; !is_plain && gs_walk_run(&walk, &run); done += run.count) {
        gs_outgoing_values(node, &run, plain);
        gs_quant_store(values, done, plain, run.count, scale, config->bits);
        if (node->residual || node->reference) {
            float received[GS_RUN];
            gs_quant_load(values, done, received, run.count, scale, config->bits);
            gs_outgoing_remember(node, &run, plain, received);
        }
    }
    out[0] = coding;
    out[1] = (uint8_t)config->bits;
    gs_store_u16(out + 2, (uint16_t)part);
    gs_store_f32(out + 4, weight);
    gs_store_f32(out + 8, scale);
    gs_store_u32(out + 12, (uint32_t)index_bytes);
    return GS_SEGMENT_HEADER_BYTES + index_bytes + values_bytes;
}

/* A policy sends all copies of a message in a row, and one of them reaches everybody. Sharing has no other
   use for the cursor, so that holds the CRC of the last message. */
static void segment_broadcast(gs_node_t *node, size_t len)
{
    const uint32_t crc = gs_crc32(0, node->message, len);
    if (crc == node->cursor) {
        return;
    }
    node->cursor = crc;
    if (!node->config.planned_rounds) {
        gs_node_send(node, GS_MESSAGE_SEGMENT, GS_EVERYBODY, node->message, len);
        return;
    }
    /* An experiment's links carry only addressed frames, so each neighbour gets a copy. */
    for (uint32_t place = 0, places = gs_node_places(node); place < places; ++place) {
        gs_node_send(node, GS_MESSAGE_SEGMENT, node->peers[place].id, node->message, len);
    }
}

void gs_segment_count_broadcasts(gs_node_t *node)
{
    if (node->config.planned_rounds && gs_plan_has(node->config.model.plan, GS_PLAN_BROADCASTS) &&
        node->state->peers > 0) {
        const uint32_t copies = gs_node_places(node);
        node->counters[GS_METRIC_FRAMES_SENT] /= copies;
        node->counters[GS_METRIC_BYTES_SENT] /= copies;
    }
}

void gs_segment_send(gs_node_t *node, uint32_t peer, size_t len)
{
    const gs_plan_t *plan = node->config.model.plan;
    if (len && gs_plan_has(plan, GS_PLAN_BROADCASTS)) {
        segment_broadcast(node, len);
    } else if (len && !(plan && gs_set_has(plan->skipped, peer))) {
        gs_node_send(node, GS_MESSAGE_SEGMENT, node->peers[peer].id, node->message, len);
    }
}

size_t gs_segment_encode_part(gs_node_t *node, uint32_t part, float weight)
{
    const gs_segment_t segment = {.coding = node->facts.coding, .part = (uint16_t)part};
    gs_walk_t walk;
    gs_segment_walk(node, &segment, &walk);
    return gs_segment_encode(node, part, &walk, NULL, 0, weight);
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

gs_err_t gs_segment_parse(const gs_node_t *node, const uint8_t *payload, size_t len, gs_segment_t *segment)
{
    const uint8_t coding = node->facts.coding;
    if (len < GS_SEGMENT_HEADER_BYTES || payload[1] != node->config.bits) {
        return GS_ERR_MALFORMED;
    }
    segment->coding = payload[0];
    segment->part = gs_load_u16(payload + 2);
    segment->weight = gs_load_f32(payload + 4);
    segment->scale = gs_load_f32(payload + 8);
    segment->index_bytes = gs_load_u32(payload + 12);
    segment->index = payload + GS_SEGMENT_HEADER_BYTES;
    segment->fields = UINT32_MAX;
    if (segment->index_bytes > len - GS_SEGMENT_HEADER_BYTES || segment->part >= node->facts.parts) {
        return GS_ERR_MALFORMED;
    }
    segment->values = segment->index + segment->index_bytes;
    const bool indexed =
        segment->coding == GS_CODING_BITMAP || segment->coding == GS_CODING_DELTA || segment->coding == GS_CODING_RICE;
    const bool expected = coding == GS_CODING_BITMAP ? indexed : segment->coding == coding && !segment->index_bytes;
    return expected ? GS_OK : GS_ERR_MALFORMED;
}

void gs_segment_walk(const gs_node_t *node, const gs_segment_t *segment, gs_walk_t *walk)
{
    const gs_config_t *config = &node->config;
    if (segment->coding == GS_CODING_RANGE || segment->coding == GS_CODING_MASK) {
        gs_segment_walk_unindexed(node, segment, walk);
    } else {
        gs_walk_index(walk, &config->model, config->unit, segment->coding, segment->index, segment->index_bytes);
    }
}
