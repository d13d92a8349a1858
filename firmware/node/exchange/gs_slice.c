#include "gs_slice.h"

#include "../gs_lender.h"
#include "gs_outgoing.h"
#include "gs_statistics.h"

/* The header, behind the fields that it has in common with a whole SEGMENT. Each of these has 24 bits. */
#define FIRST_AT 12u
#define FIELDS_AT 15u
#define SKIP_AT 18u     /* only if units have several parameters */
#define FIELDS_BITS 19u /* The bits above them hold the parameter of the Rice code. */

static uint32_t load_u24(const uint8_t *bytes)
{
    return gs_load_u16(bytes) | (uint32_t)bytes[2] << 16;
}

static void store_u24(uint8_t *bytes, uint32_t number)
{
    gs_store_u16(bytes, (uint16_t)number);
    bytes[2] = (uint8_t)(number >> 16);
}

/* The bits that a slice has for its values and its index. */
static uint32_t slice_capacity_bits(const gs_config_t *config)
{
    return 8 * (gs_slice_room(config) - gs_slice_header_bytes(config));
}

/* Let a value cost its width, plus the code of its gap if it begins a unit. The gaps of a message cost at most a bit per
   unit of the model, which is their cost with the parameter 0. A slice ends where the next value does not fit. That value's
   gap is never sent, because the next slice names its first unit and codes a gap of 0, which takes at most `reopening` bits.
   So each full slice uses up more than `progress` bits of the message's cost. */
size_t gs_slice_message_bytes(const gs_config_t *config, const gs_facts_t *facts)
{
    const bool is_indexed = facts->coding == GS_CODING_BITMAP;
    const uint32_t widest = gs_slice_has_statistics(config) ? GS_STATISTIC_BITS : config->bits;
    const uint32_t statistics = gs_min_u32(facts->values, gs_statistics_count(&config->model));
    const uint32_t reopening = is_indexed ? 1 + GS_RICE_BITS_MAX : 0;
    const uint32_t progress = slice_capacity_bits(config) - widest - reopening;
    const uint32_t cost = facts->values * config->bits + statistics * (widest - config->bits) +
                          (is_indexed ? gs_units_count(&config->model, config->unit) : 0); /* P <= 2^24 */
    return (size_t)(cost / progress) * gs_slice_room(config) + gs_slice_header_bytes(config) +
           (cost % progress + 7) / 8;
}

/* --- writing ---------------------------------------------------------------------------------------------------- */

/* A part that is being cut into slices. */
typedef struct {
    gs_segment_t next;    /* `first` and `skip` say where the next slice begins */
    const uint32_t *list; /* the units from `first` on; NULL if the part has no index */
    uint32_t listed;
    bool is_done;
    gs_statistics_t statistics;
} cutter_t;

/* What fits into one slice. */
typedef struct {
    uint32_t values;
    uint32_t units; /* in its index */
    uint32_t bits;  /* of the values and the index */
    uint32_t value_bits;
    gs_quant_range_t range;
} contents_t;

static void walk_rest(const gs_node_t *node, const cutter_t *cutter, gs_walk_t *walk)
{
    if (cutter->list) {
        gs_walk_list(walk, &node->config.model, node->config.unit, cutter->list, cutter->listed);
        gs_walk_skip(walk, cutter->next.skip);
    } else {
        gs_slice_walk(node, &cutter->next, walk);
    }
}

static bool is_wide(const gs_config_t *config, cutter_t *cutter, uint32_t c)
{
    return gs_slice_has_statistics(config) && gs_statistics_has(&cutter->statistics, &config->model, c);
}

/* The bits that the next value of an indexed part adds to the index. */
static uint32_t gap_bits(const cutter_t *cutter, const contents_t *contents)
{
    const uint32_t low = cutter->next.low_bits;
    if (contents->units == 0) {
        return 1 + low;
    }
    return cutter->next.skip ? 0 : ((cutter->list[0] - cutter->list[-1] - 1) >> low) + 1 + low;
}

/* Move past one value of an indexed part. */
static void pass_listed(const gs_config_t *config, cutter_t *cutter)
{
    uint32_t size = 1;
    if (config->unit != GS_UNIT_PARAMETER) {
        const gs_unit_t unit = gs_units_get(&config->model, config->unit, cutter->list[0]);
        size = gs_unit_size(&unit);
    }
    if (++cutter->next.skip == size) {
        cutter->next.skip = 0;
        ++cutter->list;
        --cutter->listed;
    }
}

/* Add up to `most` units to a slice where each unit is one value of the usual width; returns how many fit. */
static uint32_t fit_parameters(const gs_config_t *config, cutter_t *cutter, uint32_t most, contents_t *contents)
{
    const uint32_t *list = cutter->list;
    const uint32_t low = cutter->next.low_bits;
    const uint32_t least = config->bits + 1 + low;
    const uint32_t capacity = slice_capacity_bits(config);
    uint32_t next = contents->units ? list[-1] + 1 : list[0];
    uint32_t bits = contents->bits;
    uint32_t count = 0;
    for (uint32_t more; count < most && (more = bits + least + ((list[count] - next) >> low)) <= capacity;
         bits = more) {
        next = list[count++] + 1;
    }
    contents->bits = bits;
    contents->value_bits += count * config->bits;
    contents->units += count;
    cutter->list += count;
    cutter->listed -= count;
    return count;
}

/* Add as much of a run to a slice as fits; returns how many values that is. */
static uint32_t fit_run(const gs_config_t *config, cutter_t *cutter, const gs_run_t *run, contents_t *contents)
{
    const uint32_t capacity = slice_capacity_bits(config);
    uint32_t count = 0;
    if (!cutter->list && !gs_slice_has_statistics(config)) {
        count = gs_min_u32(run->count, (capacity - contents->bits) / config->bits);
        contents->bits += count * config->bits;
        contents->value_bits = contents->bits;
        return count;
    }
    if (GS_LANES > 1 && config->unit == GS_UNIT_PARAMETER && !gs_slice_has_statistics(config)) {
        return fit_parameters(config, cutter, run->count, contents);
    }
    for (; count < run->count; ++count) {
        const uint32_t width =
            is_wide(config, cutter, gs_run_coordinate(run, count)) ? GS_STATISTIC_BITS : config->bits;
        const uint32_t gap = cutter->list ? gap_bits(cutter, contents) : 0;
        if (gap + width > capacity - contents->bits) {
            break;
        }
        contents->bits += gap + width;
        contents->value_bits += width;
        contents->units += gap > 0;
        if (cutter->list) {
            pass_listed(config, cutter);
        }
    }
    return count;
}

/* Let the values of a run, other than statistics, count towards the scale. */
static void see_run(const gs_node_t *node, cutter_t *cutter, const gs_run_t *run, gs_quant_range_t *range)
{
    float plain[GS_RUN];
    uint32_t count = run->count;
    gs_outgoing_values(node, run, plain);
    if (gs_slice_has_statistics(&node->config)) {
        count = 0;
        for (uint32_t i = 0; i < run->count; ++i) {
            plain[count] = plain[i];
            count += !is_wide(&node->config, cutter, gs_run_coordinate(run, i));
        }
    }
    gs_quant_see(range, plain, count, node->config.bits);
}

/* Find what the slice at the start of a walk holds, and move the cutter behind it. */
static contents_t cut_slice(const gs_node_t *node, cutter_t *cutter, gs_walk_t walk)
{
    contents_t contents = {0};
    gs_run_t run;
    cutter->is_done = true;
    while (cutter->is_done && gs_walk_run(&walk, &run)) {
        const uint32_t count = fit_run(&node->config, cutter, &run, &contents);
        if (count < run.count) {
            cutter->is_done = false;
            cutter->next.first = cutter->list ? cutter->list[0] : gs_run_coordinate(&run, count);
        }
        run.count = count;
        contents.values += count;
        if (node->config.bits < 16) {
            see_run(node, cutter, &run, &contents.range);
        }
    }
    return contents;
}

/* Write the values of a run from field `done` on, and what a receiver will read of them to `received` unless that is NULL.
   Returns the next field. */
static uint32_t store_run(const gs_config_t *config, cutter_t *cutter, const gs_run_t *run, const float *plain,
                          float scale, uint8_t *fields, uint32_t done, float *received)
{
    const uint32_t bits = config->bits;
    const uint32_t step = gs_slice_has_statistics(config) ? 1 : run->count;
    for (uint32_t i = 0; i < run->count; i += step) {
        const bool is_statistic = is_wide(config, cutter, gs_run_coordinate(run, i));
        if (is_statistic) {
            gs_quant_store_exact(fields, done, plain[i], bits);
        } else {
            gs_quant_store(fields, done, plain + i, step, scale, bits);
        }
        if (received && is_statistic) {
            received[i] = plain[i];
        } else if (received) {
            gs_quant_load(fields, done, received + i, step, scale, bits);
        }
        done += is_statistic ? GS_STATISTIC_BITS / bits : step;
    }
    return done;
}

/* Write the first `count` values of a walk, and keep what error feedback, topk or gist remember of them. */
static void store_values(gs_node_t *node, cutter_t *cutter, gs_walk_t *walk, uint32_t count, float scale,
                         uint8_t *fields)
{
    const bool remembers = node->residual || node->reference;
    gs_run_t run;
    for (uint32_t done = 0; count > 0 && gs_walk_run(walk, &run); count -= run.count) {
        float plain[GS_RUN];
        float received[GS_RUN];
        run.count = gs_min_u32(run.count, count);
        gs_outgoing_values(node, &run, plain);
        done = store_run(&node->config, cutter, &run, plain, scale, fields, done, remembers ? received : NULL);
        if (remembers) {
            gs_outgoing_remember(node, &run, plain, received);
        }
    }
}

GS_INLINE void write_header(const gs_config_t *config, const gs_segment_t *slice, float scale,
                            const contents_t *contents, uint8_t *out)
{
    out[0] = GS_CODING_SLICE;
    out[1] = (uint8_t)config->bits;
    gs_store_u16(out + 2, slice->part);
    gs_store_f32(out + 4, slice->weight);
    gs_store_f32(out + 8, scale);
    store_u24(out + FIRST_AT, slice->first);
    store_u24(out + FIELDS_AT, contents->value_bits / config->bits | (uint32_t)slice->low_bits << FIELDS_BITS);
    if (config->unit != GS_UNIT_PARAMETER) {
        store_u24(out + SKIP_AT, slice->skip);
    }
}

/* Write the next slice, padded unless it is the last. Returns its bytes, or 0 if the part is empty. */
static size_t write_slice(gs_node_t *node, cutter_t *cutter, uint8_t *out)
{
    const gs_config_t *config = &node->config;
    const gs_segment_t slice = cutter->next;
    const uint32_t *list = cutter->list;
    gs_walk_t walk;
    walk_rest(node, cutter, &walk);
    const contents_t contents = cut_slice(node, cutter, walk);
    if (contents.values == 0) {
        return 0;
    }
    const uint32_t header_bytes = gs_slice_header_bytes(config);
    const size_t len = cutter->is_done ? header_bytes + (contents.bits + 7) / 8 : gs_slice_room(config);
    const float scale = gs_quant_scale(&contents.range, config->bits);
    memset(out, 0, len);
    write_header(config, &slice, scale, &contents, out);
    store_values(node, cutter, &walk, contents.values, scale, out + header_bytes);
    if (list) {
        gs_index_put_gaps(list, contents.units, slice.low_bits, out + header_bytes, contents.value_bits);
    }
    return len;
}

/* Write all slices of a plain range (gs_outgoing_is_plain) whose fields are whole bytes, and return their length. */
static size_t write_plain_slices(gs_node_t *node, gs_segment_t slice)
{
    const gs_config_t *config = &node->config;
    const uint32_t bits = config->bits;
    const uint32_t header_bytes = gs_slice_header_bytes(config);
    const uint32_t room = gs_slice_room(config);
    const uint32_t full = slice_capacity_bits(config) / bits;
    const uint32_t end = gs_segment_range(node, slice.part).end;
    if (gs_lender_omits_values(node)) {
        const uint32_t before_last = (end - 1) / full;
        write_header(config, &slice, 0.0f, &(contents_t){.value_bits = gs_min_u32(full, end) * bits}, node->message);
        return (size_t)before_last * room + header_bytes + (end - before_last * full) * bits / 8;
    }
    size_t len = 0;
    for (size_t at = 0; slice.first < end; at += room, slice.first += full) {
        const uint32_t count = gs_min_u32(full, end - slice.first);
        contents_t contents = {.value_bits = count * bits};
        gs_quant_see(&contents.range, node->w + slice.first, count, bits);
        const float scale = gs_quant_scale(&contents.range, bits);
        if (at > 0) { /* Pad the previous slice. */
            memset(node->message + len, 0, at - len);
        }
        write_header(config, &slice, scale, &contents, node->message + at);
        gs_quant_store(node->message + at + header_bytes, 0, node->w + slice.first, count, scale, bits);
        len = at + header_bytes + count * bits / 8;
    }
    return len;
}

size_t gs_slice_encode(gs_node_t *node, uint32_t part, const uint32_t *list, uint32_t listed, float weight)
{
    cutter_t cutter = {.next = {.coding = node->facts.coding, .part = (uint16_t)part, .weight = weight},
                       .list = list,
                       .listed = listed};
    if (node->facts.coding != GS_CODING_BITMAP) {
        cutter.next.first = gs_segment_range(node, part).first;
    } else if (listed > 0) {
        cutter.next.first = list[0];
        cutter.next.low_bits = (uint8_t)gs_index_low_bits(list, listed);
    } else {
        return 0;
    }
    if (gs_outgoing_is_plain(node) && node->config.bits >= 8 && !gs_slice_has_statistics(&node->config)) {
        return write_plain_slices(node, cutter.next);
    }
    size_t len = 0;
    while (!cutter.is_done) {
        len += write_slice(node, &cutter, node->message + len);
    }
    return len;
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

static void read_slice(const gs_node_t *node, const uint8_t *payload, size_t len, gs_segment_t *slice)
{
    const gs_config_t *config = &node->config;
    const uint32_t header_bytes = gs_slice_header_bytes(config);
    const uint32_t fields = load_u24(payload + FIELDS_AT);
    *slice = (gs_segment_t){.coding = node->facts.coding,
                            .low_bits = (uint8_t)(fields >> FIELDS_BITS),
                            .part = gs_load_u16(payload + 2),
                            .weight = gs_load_f32(payload + 4),
                            .scale = gs_load_f32(payload + 8),
                            .index = payload + header_bytes,
                            .index_bytes = (uint32_t)len - header_bytes,
                            .values = payload + header_bytes,
                            .first = load_u24(payload + FIRST_AT),
                            .skip = config->unit == GS_UNIT_PARAMETER ? 0 : load_u24(payload + SKIP_AT),
                            .fields = fields & ((1u << FIELDS_BITS) - 1)};
}

/* Whether a slice begins at a position of its part. Ranges without statistics must be cut as this node would cut them,
   because merges count on all messages being cut alike. */
static bool is_in_place(const gs_node_t *node, const gs_segment_t *slice, uint32_t fragment)
{
    const gs_config_t *config = &node->config;
    if (slice->coding == GS_CODING_BITMAP) {
        if (slice->low_bits > GS_RICE_BITS_MAX || slice->first >= gs_units_count(&config->model, config->unit)) {
            return false;
        }
        const gs_unit_t unit = gs_units_get(&config->model, config->unit, slice->first);
        return slice->skip < gs_unit_size(&unit);
    }
    const gs_range_t part = gs_segment_range(node, slice->part);
    if (slice->low_bits || slice->first < part.first || slice->first >= part.end) {
        return false;
    }
    const uint32_t full = gs_slice_values(config);
    return slice->coding == GS_CODING_MASK || gs_slice_has_statistics(config) ||
           (slice->first - part.first == (uint64_t)fragment * full &&
            slice->fields == gs_min_u32(full, part.end - slice->first));
}

gs_err_t gs_slice_parse(const gs_node_t *node, const uint8_t *payload, size_t len, uint32_t fragment,
                        gs_segment_t *slice)
{
    const gs_config_t *config = &node->config;
    if (len <= gs_slice_header_bytes(config) || len > gs_slice_room(config) || payload[0] != GS_CODING_SLICE ||
        payload[1] != config->bits) {
        return GS_ERR_MALFORMED;
    }
    read_slice(node, payload, len, slice);
    const bool is_sound = slice->part < node->facts.parts && slice->fields > 0 &&
                          gs_quant_bytes(slice->fields, config->bits) <= slice->index_bytes &&
                          is_in_place(node, slice, fragment);
    return is_sound ? GS_OK : GS_ERR_MALFORMED;
}

bool gs_slice_find(const gs_node_t *node, const uint8_t *message, size_t len, uint32_t fragment, gs_segment_t *slice)
{
    const size_t room = gs_slice_room(&node->config);
    const size_t at = fragment * room;
    if (gs_slice_is_missing(message, len, at)) {
        return false;
    }
    read_slice(node, message + at, len - at < room ? len - at : room, slice);
    return true;
}

void gs_slice_walk(const gs_node_t *node, const gs_segment_t *slice, gs_walk_t *walk)
{
    const gs_config_t *config = &node->config;
    if (slice->coding == GS_CODING_BITMAP) {
        gs_index_t gaps;
        gs_index_init_gaps(&gaps, slice->index, slice->index_bytes, slice->fields * config->bits, slice->low_bits,
                           slice->first, gs_units_count(&config->model, config->unit));
        gs_walk_units(walk, &config->model, config->unit, &gaps);
        gs_walk_skip(walk, slice->skip);
    } else {
        gs_segment_walk_unindexed(node, slice, walk);
        (void)gs_walk_within(walk, slice->first, UINT32_MAX);
    }
}
