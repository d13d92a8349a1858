#include "gs_frugal.h"

#include "gs_reader.h"

/* The message that a peer is in the middle of. Each peer has its own, so the frames of several may interleave. */
typedef struct {
    uint32_t first_seq;
    uint16_t src;
    uint16_t next; /* the fragment that is due; 0: no message is open */
    float scale;
    float squares;    /* of its values so far; NaN once it is rejected */
    uint8_t carry[4]; /* the last bytes that came: a value of 16 or 32 bits may continue in the next frame */
} stream_t;

/* The state is this, then a stream_t per peer, then the counts. */
typedef struct {
    float own; /* the weight of the node's own values in the present mean */
    stream_t streams[];
} arrivals_t;

/* The coordinates whose values end in one frame. */
typedef struct {
    gs_range_t range;
    uint32_t aligned;      /* the first whose value begins in it, too */
    const uint8_t *values; /* from that one on */
    uint8_t split[4];      /* the value before, if the range has it */
    float scale;
    uint32_t bits;
} frame_span_t;

static uint32_t frame_room(const gs_config_t *config)
{
    return gs_wire_room(config->mtu, config->auth);
}

static uint32_t whole_bytes(const gs_config_t *config)
{
    return GS_SEGMENT_HEADER_BYTES + (uint32_t)gs_quant_bytes(config->model.parameters, config->bits);
}

static uint32_t whole_fragments(const gs_config_t *config)
{
    if (gs_config_has_slices(config)) {
        return (config->model.parameters + gs_slice_values(config) - 1) / gs_slice_values(config);
    }
    return (whole_bytes(config) + frame_room(config) - 1) / frame_room(config);
}

/* All messages are cut alike, so the coordinates that share a fragment and a layer have always been merged equally often. Both
   numbers ascend with the coordinate, which makes their sum a unique place for that count. */
static size_t counts_bytes(const gs_config_t *config)
{
    return ((size_t)whole_fragments(config) + config->model.layers) * sizeof(uint16_t);
}

static arrivals_t *arrivals_of(const gs_node_t *node)
{
    return (arrivals_t *)(void *)node->fifo_lens;
}

static uint16_t *counts_of(const gs_node_t *node)
{
    return (uint16_t *)(void *)(arrivals_of(node)->streams + node->config.peers_max);
}

size_t gs_frugal_bytes(const gs_config_t *config)
{
    return sizeof(arrivals_t) + config->peers_max * sizeof(stream_t) + counts_bytes(config);
}

void gs_frugal_begin_mean(gs_node_t *node, bool counts_own)
{
    arrivals_of(node)->own = counts_own ? node->config.own_weight : 0.0f;
    memset(counts_of(node), 0, counts_bytes(&node->config));
}

static void close_stream(gs_node_t *node, stream_t *stream)
{
    node->counters[GS_METRIC_DROPPED_REASSEMBLY] += stream->next != 0;
    stream->next = 0;
}

void gs_frugal_close(gs_node_t *node)
{
    for (uint32_t peer = 0; peer < node->config.peers_max; ++peer) {
        close_stream(node, &arrivals_of(node)->streams[peer]);
    }
}

/* --- the values of a frame -------------------------------------------------------------------------------------- */

/* Find them in a frame of the right length; returns false if no encoder writes such fields. */
static bool find_span(const gs_config_t *config, const stream_t *stream, const gs_frame_t *frame, frame_span_t *span)
{
    const uint32_t bits = config->bits;
    const uint32_t header = frame->fragment ? 0 : GS_SEGMENT_HEADER_BYTES;
    const uint32_t before = frame->fragment * frame_room(config) + header - GS_SEGMENT_HEADER_BYTES; /* bytes */
    const uint32_t value_bytes = bits > 8 ? bits / 8 : 1;
    const uint32_t carried = before % value_bytes;
    const uint32_t missing = carried ? value_bytes - carried : 0;
    const uint32_t end = gs_min_u32(config->model.parameters, 8 * (before + frame->len - header) / bits);
    *span = (frame_span_t){.range = {8 * before / bits, end},
                           .aligned = 8 * (before + missing) / bits,
                           .values = frame->payload + header + missing,
                           .scale = stream->scale,
                           .bits = bits};
    memcpy(span->split, stream->carry + sizeof stream->carry - carried, carried);
    memcpy(span->split + carried, frame->payload, missing);
    return gs_quant_is_valid(span->values, end - span->aligned, bits);
}

/* Read up to GS_RUN values from coordinate `c` on, and none from `end` on; returns how many. */
static uint32_t read_span(const frame_span_t *span, uint32_t c, uint32_t end, float values[GS_RUN])
{
    if (c < span->aligned) {
        values[0] = gs_quant_load_one(span->split, 0, span->scale, span->bits);
        return 1;
    }
    const uint32_t count = gs_min_u32(GS_RUN, end - c);
    gs_quant_load(span->values, c - span->aligned, values, count, span->scale, span->bits);
    return count;
}

static float add_squares(const frame_span_t *span, float squares)
{
    float values[GS_RUN];
    for (uint32_t c = span->range.first, count; c < span->range.end; c += count) {
        count = read_span(span, c, span->range.end, values);
        for (uint32_t i = 0; i < count; ++i) {
            squares = squares + values[i] * values[i];
        }
    }
    return squares;
}

/* Move some weights by a share of the way to their values. */
static void move_towards(float *w, const frame_span_t *span, gs_range_t range, float share)
{
    float values[GS_RUN];
    for (uint32_t c = range.first, count; c < range.end; c += count) {
        count = read_span(span, c, range.end, values);
        for (uint32_t i = 0; i < count; ++i) {
            const float moved = w[c + i] + (values[i] - w[c + i]) * share;
            w[c + i] = gs_is_finite(moved) ? moved : w[c + i];
        }
    }
}

static void merge_span(gs_node_t *node, const frame_span_t *span, const gs_frame_t *frame)
{
    const gs_config_t *config = &node->config;
    const bool among_trainers = config->merge_among == GS_AMONG_TRAINERS;
    gs_frugal_guard(node, true);
    for (uint32_t l = among_trainers ? gs_config_lowest_of(config, frame->src) : 0; l < config->model.layers; ++l) {
        const gs_layer_t *layer = &config->model.layer[l];
        const gs_range_t range = {layer->at > span->range.first ? layer->at : span->range.first,
                                  gs_min_u32(layer->at + gs_layer_parameters(layer), span->range.end)};
        if (gs_layer_learns(layer) && range.first < range.end) {
            uint16_t *count = counts_of(node) + frame->fragment + l;
            const float own = among_trainers && !gs_layer_trains(layer) ? 0.0f : arrivals_of(node)->own;
            *count = (uint16_t)gs_min_u32(*count + 1u, config->fifo);
            move_towards(node->w, span, range, 1.0f / (own + (float)*count));
        }
    }
    gs_frugal_guard(node, false);
}

/* --- frames ----------------------------------------------------------------------------------------------------- */

static bool drop_frame(gs_node_t *node, uint32_t reason)
{
    ++node->counters[reason];
    return false;
}

static bool is_cut_as_ours(const gs_config_t *config, const gs_frame_t *frame)
{
    const uint32_t room = frame_room(config);
    return frame->fragments == whole_fragments(config) &&
           frame->len == gs_min_u32(room, whole_bytes(config) - frame->fragment * room);
}

static bool belongs_to(const stream_t *stream, const gs_frame_t *frame)
{
    return stream->src == frame->src && stream->first_seq == frame->seq - frame->fragment;
}

/* Read the header of a first fragment; returns false if it is malformed. */
static bool open_stream(gs_node_t *node, stream_t *stream, const gs_frame_t *frame)
{
    gs_segment_t segment;
    if (gs_segment_parse(node, frame->payload, frame->len, &segment)) {
        return false;
    }
    close_stream(node, stream);
    *stream = (stream_t){.first_seq = frame->seq,
                         .src = frame->src,
                         .scale = segment.scale,
                         .squares = gs_reader_is_weight(segment.weight) ? 0.0f : gs_float_of(GS_CANONICAL_NAN)};
    return true;
}

/* Merge a frame's values unless they make their message too large; returns whether they do not. */
static bool take_span(gs_node_t *node, stream_t *stream, const frame_span_t *span, const gs_frame_t *frame)
{
    const gs_config_t *config = &node->config;
    const float squares = add_squares(span, stream->squares);
    const bool is_accepted = gs_sqrtf(squares) <= config->max_norm;
    stream->squares = is_accepted ? squares : gs_float_of(GS_CANONICAL_NAN);
    if (is_accepted && node->state->rounds_done < config->rounds) { /* the weights of the last report are final */
        merge_span(node, span, frame);
    }
    return is_accepted;
}

/* Slices may arrive in any order, and any of them may be the last to do so. The first one therefore counts for the message. */
static bool take_slice(gs_node_t *node, stream_t *stream, const gs_frame_t *frame)
{
    gs_segment_t slice;
    if (frame->fragments != whole_fragments(&node->config) ||
        gs_slice_parse(node, frame->payload, frame->len, frame->fragment, &slice)) {
        return drop_frame(node, GS_METRIC_DROPPED_MALFORMED);
    }
    const bool is_first = !belongs_to(stream, frame);
    if (is_first) {
        *stream = (stream_t){.first_seq = frame->seq - frame->fragment, .src = frame->src};
    }
    if (!gs_reader_is_weight(slice.weight)) {
        stream->squares = gs_float_of(GS_CANONICAL_NAN);
    }
    const frame_span_t span = {.range = {slice.first, slice.first + slice.fields},
                               .aligned = slice.first,
                               .values = slice.values,
                               .scale = slice.scale,
                               .bits = node->config.bits};
    const bool is_accepted = take_span(node, stream, &span, frame);
    node->counters[is_accepted ? GS_METRIC_MESSAGES_MERGED : GS_METRIC_MESSAGES_REJECTED] += is_first;
    return true;
}

static bool take_fragment(gs_node_t *node, stream_t *stream, const gs_frame_t *frame)
{
    const gs_config_t *config = &node->config;
    frame_span_t span;
    if (gs_config_has_slices(config)) {
        return take_slice(node, stream, frame);
    }
    if (!is_cut_as_ours(config, frame) || (frame->fragment == 0 && !open_stream(node, stream, frame))) {
        return drop_frame(node, GS_METRIC_DROPPED_MALFORMED);
    }
    if (!belongs_to(stream, frame)) {
        return drop_frame(node, GS_METRIC_DROPPED_REASSEMBLY);
    }
    if (frame->fragment != stream->next) {
        close_stream(node, stream);
        return drop_frame(node, GS_METRIC_DROPPED_REASSEMBLY);
    }
    if (!find_span(config, stream, frame, &span)) {
        close_stream(node, stream);
        return drop_frame(node, GS_METRIC_DROPPED_MALFORMED);
    }
    const bool is_accepted = take_span(node, stream, &span, frame);
    if (++stream->next < frame->fragments) {
        memcpy(stream->carry, frame->payload + frame->len - sizeof stream->carry, sizeof stream->carry);
    } else {
        stream->next = 0;
        ++node->counters[is_accepted ? GS_METRIC_MESSAGES_MERGED : GS_METRIC_MESSAGES_REJECTED];
    }
    return true;
}

bool gs_frugal_take(gs_node_t *node, uint32_t peer, const gs_frame_t *frame)
{
    stream_t *stream = &arrivals_of(node)->streams[peer];
    if (!node->lending) {
        return take_fragment(node, stream, frame);
    }
    const uint32_t room = frame_room(&node->config);
    gs_frame_t piece = *frame; /* which has the number of the last fragment */
    piece.fragments = (uint16_t)((frame->len + room - 1) / room);
    piece.seq -= piece.fragments - 1u;
    for (uint32_t at = 0; at < frame->len; at += room, ++piece.fragment, ++piece.seq) {
        piece.payload = frame->payload + at;
        piece.len = gs_min_u32(room, frame->len - at);
        if (!take_fragment(node, stream, &piece)) {
            return false;
        }
    }
    return true;
}
