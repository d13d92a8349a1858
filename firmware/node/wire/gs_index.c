#include "gs_index.h"

#include <string.h>

#include "../base/gs_inline.h"
#include "../base/gs_spec.h"

static size_t put_leb128(uint32_t number, uint8_t *out)
{
    size_t len = 0;
    while (number >= 0x80) {
        out[len++] = (uint8_t)(number | 0x80);
        number >>= 7;
    }
    out[len++] = (uint8_t)number;
    return len;
}

/* Put numbers of any width one after the other, low bits first. */
typedef struct {
    uint8_t *bytes;
    size_t at; /* bit */
} bit_writer_t;

static void put_bit(bit_writer_t *writer, uint32_t bit)
{
    uint8_t *byte = &writer->bytes[writer->at / 8];
    *byte = (uint8_t)((writer->at % 8 ? *byte : 0u) | bit << writer->at % 8);
    ++writer->at;
}

/* Bits of a Rice code with `low` low bits a number. */
static uint64_t rice_bits(const uint32_t *numbers, uint32_t count, uint32_t low)
{
    uint64_t bits = (uint64_t)count * (1 + low);
#if GS_LANES > 1
    uint32_t ones = count ? numbers[0] >> low : 0; /* The gaps add up to less than the last number. */
    for (size_t i = 1; i < count; ++i) {
        ones += (numbers[i] - numbers[i - 1] - 1) >> low;
    }
    bits += ones;
#else
    uint32_t next = 0;
    for (uint32_t i = 0; i < count; ++i) {
        bits += (numbers[i] - next) >> low;
        next = numbers[i] + 1;
    }
#endif
    return bits;
}

/* Find the first number of low bits that one more does not better; returns the bytes of the index. */
static uint64_t plan_rice(const uint32_t *numbers, uint32_t count, uint32_t *low)
{
    uint64_t best = rice_bits(numbers, count, 0);
    for (*low = 0; *low < GS_RICE_BITS_MAX; ++*low) {
        const uint64_t bits = rice_bits(numbers, count, *low + 1);
        if (bits >= best) {
            break;
        }
        best = bits;
    }
    return 1 + (best + 7) / 8;
}

uint32_t gs_index_low_bits(const uint32_t *numbers, uint32_t count)
{
    uint32_t low;
    (void)plan_rice(numbers, count, &low);
    return low;
}

#if GS_LANES > 1
/* Collects bits in a register, and stores them a word at a time. */
typedef struct {
    uint8_t *out;
    uint64_t pending;
    uint32_t count; /* of the pending bits, below 64 */
} word_writer_t;

/* Append a code of 1 to 63 bits. */
static inline void put_code(word_writer_t *words, uint64_t code, uint32_t width)
{
    words->pending |= code << words->count;
    words->count += width;
    if (words->count >= 64) {
        const uint64_t word = words->pending;
        memcpy(words->out, &word, sizeof word);
        words->out += sizeof word;
        words->count -= 64;
        words->pending = code >> (width - words->count);
    }
}

/* `next` is the number that has the gap 0. */
static void put_gaps(bit_writer_t *writer, const uint32_t *numbers, uint32_t count, uint32_t low, uint32_t next)
{
    word_writer_t words = {writer->bytes + writer->at / 8, 0, (uint32_t)(writer->at % 8)};
    words.pending = words.count ? *words.out : 0;
    const uint64_t low_mask = ((uint64_t)1 << low) - 1;
    for (const uint32_t *const end = numbers + count; numbers < end; next = *numbers++ + 1) {
        const uint32_t gap = *numbers - next;
        uint32_t ones = gap >> low;
        for (; GS_RARELY(ones >= 32); ones -= 32) {
            put_code(&words, UINT32_MAX, 32);
        }
        put_code(&words, ((2 * (gap & low_mask) + 1) << ones) - 1, ones + 1 + low);
    }
    writer->at = 8 * (size_t)(words.out - writer->bytes) + words.count;
    for (uint32_t bit = 0; bit < words.count; bit += 8) {
        *words.out++ = (uint8_t)(words.pending >> bit);
    }
}
#else
/* `next` is the number that has the gap 0. */
static void put_gaps(bit_writer_t *writer, const uint32_t *numbers, uint32_t count, uint32_t low, uint32_t next)
{
    for (uint32_t i = 0; i < count; ++i) {
        const uint32_t gap = numbers[i] - next;
        for (uint32_t ones = gap >> low; ones > 0; --ones) {
            put_bit(writer, 1);
        }
        put_bit(writer, 0);
        for (uint32_t bit = 0; bit < low; ++bit) {
            put_bit(writer, gap >> bit & 1);
        }
        next = numbers[i] + 1;
    }
}
#endif

void gs_index_put_gaps(const uint32_t *numbers, uint32_t count, uint32_t low_bits, uint8_t *out, size_t at)
{
    bit_writer_t writer = {out, at};
    put_gaps(&writer, numbers, count, low_bits, numbers[0]);
}

static void put_rice(const uint32_t *numbers, uint32_t count, uint32_t low, uint8_t *out)
{
    bit_writer_t writer = {out + 1, 0};
    out[0] = (uint8_t)low;
    put_gaps(&writer, numbers, count, low, 0);
    while (writer.at % 8) {
        put_bit(&writer, 1);
    }
}

static size_t leb128_bytes(uint32_t number)
{
    size_t len = 1;
    for (; number >= 0x80; number >>= 7) {
        ++len;
    }
    return len;
}

size_t gs_index_encode(const uint32_t *numbers, uint32_t count, uint32_t units, uint8_t *out, uint8_t *coding)
{
    const size_t bitmap = gs_index_bytes_max(units);
    size_t delta = 0;
    uint32_t next = 0;
    for (uint32_t i = 0; i < count; ++i) {
        delta += leb128_bytes(numbers[i] - next);
        next = numbers[i] + 1;
    }
    uint32_t low;
    const uint64_t rice = plan_rice(numbers, count, &low);
    if (rice < delta && rice < bitmap) {
        *coding = GS_CODING_RICE;
        put_rice(numbers, count, low, out);
        return (size_t)rice;
    }
    if (delta < bitmap) {
        *coding = GS_CODING_DELTA;
        size_t len = 0;
        next = 0;
        for (uint32_t i = 0; i < count; ++i) {
            len += put_leb128(numbers[i] - next, out + len);
            next = numbers[i] + 1;
        }
        return len;
    }
    *coding = GS_CODING_BITMAP;
    memset(out, 0, bitmap);
    for (uint32_t i = 0; i < count; ++i) {
        out[numbers[i] / 8] = (uint8_t)(out[numbers[i] / 8] | 1u << numbers[i] % 8);
    }
    return bitmap;
}

void gs_index_init(gs_index_t *index, uint8_t coding, const uint8_t *data, size_t len, uint32_t units)
{
    index->data = data;
    index->len = len;
    index->at = 0;
    index->units = units;
    index->next = 0;
    index->coding = coding;
    if (coding == GS_CODING_BITMAP) {
        index->ok = len == gs_index_bytes_max(units) && (units % 8 == 0 || data[len - 1] >> units % 8 == 0);
    } else if (coding == GS_CODING_RICE) {
        index->ok = len > 0 && data[0] <= GS_RICE_BITS_MAX;
        index->low_bits = index->ok ? data[0] : 0;
        index->at = 8;
    } else {
        index->ok = coding == GS_CODING_DELTA;
    }
}

void gs_index_init_gaps(gs_index_t *index, const uint8_t *data, size_t len, size_t at, uint8_t low_bits, uint32_t first,
                        uint32_t units)
{
    *index = (gs_index_t){data, len, at, units, first, GS_CODING_RICE, low_bits, true};
}

static bool next_of_bitmap(gs_index_t *index, uint32_t *unit)
{
    while (index->next < index->units) {
        const uint32_t rest = (uint32_t)index->data[index->next / 8] >> index->next % 8;
        if (rest == 0) {
            index->next = (index->next / 8 + 1) * 8;
            continue;
        }
        while (!(index->data[index->next / 8] >> index->next % 8 & 1)) {
            ++index->next;
        }
        *unit = index->next++;
        return true;
    }
    return false;
}

/* Read the next gap; false at the end, and where the bytes are wrong. */
static bool next_of_delta(gs_index_t *index, uint64_t *gap)
{
    uint32_t shift = 0;
    uint8_t byte = 0;
    if (index->at == index->len) {
        return false;
    }
    *gap = 0;
    do {
        if (index->at == index->len || shift > 28) {
            index->ok = false;
            return false;
        }
        byte = index->data[index->at++];
        *gap |= (uint64_t)(byte & 0x7f) << shift;
        shift += 7;
    } while (byte & 0x80);
    index->ok = byte != 0 || shift == 7;
    return index->ok;
}

static uint32_t take_bit(gs_index_t *index)
{
    const uint32_t bit = (uint32_t)index->data[index->at / 8] >> index->at % 8 & 1;
    ++index->at;
    return bit;
}

static bool next_of_rice(gs_index_t *index, uint64_t *gap)
{
    const size_t end = index->len * 8;
    const uint32_t low = index->low_bits;
    const size_t start = index->at;
    uint64_t high = 0;
    for (; index->at < end && take_bit(index); ++high) {
    }
    if (high == end - start) { /* ones to the end: the padding */
        index->ok = high < 8;
        return false;
    }
    if (end - index->at < low) {
        index->ok = false;
        return false;
    }
    *gap = high << low; /* high < 2^35, low < 2^5 */
    for (uint32_t bit = 0; bit < low; ++bit) {
        *gap |= (uint64_t)take_bit(index) << bit;
    }
    return true;
}

bool gs_index_next(gs_index_t *index, uint32_t *unit)
{
    uint64_t gap = 0;
    if (!index->ok) {
        return false;
    }
    if (index->coding == GS_CODING_BITMAP) {
        return next_of_bitmap(index, unit);
    }
    if (!(index->coding == GS_CODING_RICE ? next_of_rice(index, &gap) : next_of_delta(index, &gap))) {
        return false;
    }
    if (gap >= index->units - index->next) {
        index->ok = false;
        return false;
    }
    *unit = index->next + (uint32_t)gap;
    index->next = *unit + 1;
    return true;
}

#if GS_LANES > 1
/* Decode up to `most` numbers of a Rice code, a word at a time. This stops ahead of the end and of anything malformed,
   which it leaves to gs_index_next. */
static uint32_t take_rice(gs_index_t *index, uint32_t *units, uint32_t most)
{
    const uint32_t low = index->low_bits;
    const uint64_t low_mask = ((uint64_t)1 << low) - 1;
    const size_t len = index->len;
    size_t at = index->at;
    uint64_t next = index->next;
    uint32_t count = 0;
    for (uint64_t word; len >= sizeof word && at < 8 * len && count < most;) {
        const size_t byte = at / 8 < len - sizeof word ? at / 8 : len - sizeof word;
        const uint32_t skipped = (uint32_t)(at - 8 * byte);
        const uint32_t width = skipped ? 64 - skipped : 63;
        memcpy(&word, index->data + byte, sizeof word);
        /* The bits are inverted, so that a code begins with zeros. The sign ends those, also after any shift. */
        int64_t inverse = (int64_t)(~word >> skipped) | INT64_MIN;
        uint32_t *unit = units + count;
        int32_t left = (int32_t)width;
        uint32_t ones;
        while ((int32_t)((ones = (uint32_t)__builtin_ctzll((uint64_t)inverse)) + low) < left && unit < units + most) {
            next += ((uint64_t)ones << low) + (~(uint64_t)(inverse >> 1 >> ones) & low_mask);
            *unit++ = (uint32_t)next++;
            left -= (int32_t)(ones + 1 + low);
            inverse = inverse >> (1 + low) >> ones;
        }
        if (next > index->units || (unit == units + count && ones == 0)) {
            break;
        }
        if (unit == units + count) { /* The code is longer than the word, so take only its ones. */
            ones = ones < width ? ones : width;
            at += ones;
            next += (uint64_t)ones << low;
        } else {
            count = (uint32_t)(unit - units);
            index->at = at += width - (uint32_t)left;
            index->next = (uint32_t)next;
        }
    }
    return count;
}

uint32_t gs_index_some(gs_index_t *index, uint32_t *units, uint32_t most)
{
    uint32_t count = index->ok && index->coding == GS_CODING_RICE ? take_rice(index, units, most) : 0;
    while (count < most && gs_index_next(index, &units[count])) {
        ++count;
    }
    return count;
}
#endif
