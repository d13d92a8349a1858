#include "gs_whole_coding.h"

#include "gs_rules_math.h"

#define BY_GAPS 0x80u /* in the byte that follows the base */

static inline int64_t whole_at(const void *items, uint32_t type, uint32_t index)
{
    switch (type) {
    case GS_RULES_BOOL:
        return ((const bool *)items)[index];
    case GS_RULES_I64:
        return ((const gs_rules_whole_t *)items)[index];
    case GS_RULES_I32:
        return ((const int32_t *)items)[index];
    default:
        return ((const uint32_t *)items)[index];
    }
}

static inline void set_whole(void *items, uint32_t type, uint32_t index, uint64_t value)
{
    if (type == GS_RULES_BOOL) {
        ((bool *)items)[index] = value != 0;
    } else if (type == GS_RULES_I64) {
        ((gs_rules_whole_t *)items)[index] = (int64_t)value;
    } else {
        ((uint32_t *)items)[index] = (uint32_t)value;
    }
}

static uint32_t bits_needed(uint64_t number)
{
    uint32_t bits = 0;
    for (; number != 0; number >>= 1) {
        ++bits;
    }
    return bits;
}

/* --- bits, from the low end of each byte ------------------------------------------------------------------------ */

typedef struct {
    uint8_t *next;
    uint64_t held;
    uint32_t count;
} whole_writer_t;

/* Append the low bits of a number, at most 32. */
static inline void put_some_bits(whole_writer_t *writer, uint64_t number, uint32_t bits)
{
    writer->held |= (number & (((uint64_t)1 << bits) - 1)) << writer->count;
    for (writer->count += bits; writer->count >= 8; writer->count -= 8, writer->held >>= 8) {
        *writer->next++ = (uint8_t)writer->held;
    }
}

static inline void put_whole_bits(whole_writer_t *writer, uint64_t number, uint32_t bits)
{
    put_some_bits(writer, number, gs_rules_min(bits, 32));
    if (bits > 32) {
        put_some_bits(writer, number >> 32, bits - 32);
    }
}

/* Past its end, a stream reads as zeros. */
typedef struct {
    const uint8_t *bytes;
    size_t len;
    uint64_t at; /* in bits */
} whole_reader_t;

/* Return the next 32 bits, without taking them. */
static inline uint32_t peek_bits(const whole_reader_t *reader)
{
    const uint64_t first = reader->at / 8;
    uint64_t window = 0;
    if (first + sizeof window <= reader->len) {
        window = (uint64_t)gs_whole_load(reader->bytes + first);
    } else {
        for (uint32_t i = 0; i < 5 && first + i < reader->len; ++i) {
            window |= (uint64_t)reader->bytes[first + i] << 8 * i;
        }
    }
    return (uint32_t)(window >> reader->at % 8);
}

static inline uint64_t take_some_bits(whole_reader_t *reader, uint32_t bits)
{
    const uint64_t number = peek_bits(reader) & (((uint64_t)1 << bits) - 1);
    reader->at += bits;
    return number;
}

static inline uint64_t take_whole_bits(whole_reader_t *reader, uint32_t bits)
{
    const uint64_t low = take_some_bits(reader, gs_rules_min(bits, 32));
    return bits > 32 ? low | take_some_bits(reader, bits - 32) << 32 : low;
}

/* Take bits of 1 and the 0 that ends them, and count the former. A nibble's are looked up, which needs no branch. */
static inline uint64_t take_ones(whole_reader_t *reader)
{
    static const uint8_t low_ones[] = {0, 1, 0, 2, 0, 1, 0, 3, 0, 1, 0, 2, 0, 1, 0, 4};
    const uint64_t first = reader->at;
    for (uint32_t ones = 4; ones == 4; reader->at += ones) {
        ones = low_ones[peek_bits(reader) % 16];
    }
    return reader->at++ - first;
}

/* --- numbers ---------------------------------------------------------------------------------------------------- */

gs_whole_coding_t gs_whole_choose(const void *items, uint32_t type, uint32_t count)
{
    int64_t low = count ? whole_at(items, type, 0) : 0;
    int64_t high = low;
    bool ascends = true;
    for (uint32_t i = 1; i < count; ++i) {
        const int64_t number = whole_at(items, type, i);
        ascends = ascends && number >= high;
        low = gs_rules_whole_min(low, number);
        high = gs_rules_whole_max(high, number);
    }
    const uint64_t range = (uint64_t)high - (uint64_t)low;
    gs_whole_coding_t coding = {.base = low, .bits = bits_needed(range)};
    uint64_t total = (uint64_t)count * coding.bits;
    if (ascends && count > 0) {
        /* The mean gap is about range / count. A division of 64 bits would need a library call. */
        const uint32_t low_bits = gs_rules_max(coding.bits, bits_needed(count)) - bits_needed(count);
        uint64_t by_gaps = (uint64_t)count * (low_bits + 1);
        for (uint32_t i = 1; i < count; ++i) {
            by_gaps += ((uint64_t)whole_at(items, type, i) - (uint64_t)whole_at(items, type, i - 1)) >> low_bits;
        }
        if (by_gaps < total) {
            coding = (gs_whole_coding_t){.base = low, .bits = low_bits, .by_gaps = true};
            total = by_gaps;
        }
    }
    coding.bytes = GS_WHOLE_HEADER_BYTES + (total + 7) / 8;
    return coding;
}

void gs_whole_encode(const gs_whole_coding_t *coding, const void *items, uint32_t type, uint32_t count, uint8_t *body)
{
    uint64_t from = (uint64_t)coding->base;
    gs_store_u32(body, (uint32_t)from);
    gs_store_u32(body + 4, (uint32_t)(from >> 32));
    body[sizeof from] = (uint8_t)(coding->bits | (coding->by_gaps ? BY_GAPS : 0));
    whole_writer_t writer = {.next = body + GS_WHOLE_HEADER_BYTES};
    for (uint32_t i = 0; i < count; ++i) {
        const uint64_t distance = (uint64_t)whole_at(items, type, i) - from;
        if (coding->by_gaps) {
            for (uint64_t ones = distance >> coding->bits; ones > 0; --ones) {
                put_some_bits(&writer, 1, 1);
            }
            put_some_bits(&writer, 0, 1);
            from += distance;
        }
        put_whole_bits(&writer, distance, coding->bits);
    }
    put_some_bits(&writer, 0, 7);
}

bool gs_whole_decode(const uint8_t *body, size_t len, uint32_t count, gs_whole_span_t span, void *out, uint32_t type)
{
    if (len < GS_WHOLE_HEADER_BYTES) {
        return false;
    }
    const int64_t base = gs_whole_load(body);
    const bool by_gaps = body[sizeof base] & BY_GAPS;
    const uint32_t bits = body[sizeof base] & ~BY_GAPS;
    if (bits + by_gaps > 64 || (count > 0 && (base < span.low || base > span.high))) {
        return false;
    }
    whole_reader_t reader = {.bytes = body + GS_WHOLE_HEADER_BYTES, .len = len - GS_WHOLE_HEADER_BYTES};
    uint64_t from = (uint64_t)base;
    for (uint32_t i = 0; i < count; ++i) {
        const uint64_t room = (uint64_t)span.high - from;
        const uint64_t ones = by_gaps ? take_ones(&reader) : 0;
        const uint64_t distance = (by_gaps ? ones << bits : 0) | take_whole_bits(&reader, bits);
        if (distance > room || (by_gaps && ones > room >> bits)) {
            return false;
        }
        if (out) {
            set_whole(out, type, i, from + distance);
        }
        from += by_gaps ? distance : 0;
    }
    return (reader.at + 7) / 8 == reader.len && peek_bits(&reader) == 0;
}
