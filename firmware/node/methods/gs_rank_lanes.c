#include "gs_rank_lanes.h"

#include <stddef.h>
#include <string.h>

#include "../base/gs_inline.h"
#include "../base/gs_math.h"
#include "../base/gs_spec.h"

#if GS_LANES > 1

/* Loops that store to computed addresses first load a batch of their inputs. Where the processor does not let a load pass
   a store to an unknown address, as in many virtual machines, that is about twice as fast. */
#define BATCH 8u
#define FOR_BATCH(j, size) GS_UNROLL for (uint32_t j = 0; j < (size); ++j)

static inline size_t least_of(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* --- sets of numbers, as bitmaps ---------------------------------------------------------------------------------- */

#define WORD_BITS 32u

static uint32_t bitmap_words(uint32_t bits)
{
    return (bits + WORD_BITS - 1) / WORD_BITS;
}

/* Compilers make one instruction of this where there is one. __builtin_popcount would otherwise call their library. */
static uint32_t count_ones(uint32_t word)
{
    const uint32_t twos = word - (word >> 1 & 0x55555555u);
    const uint32_t fours = (twos & 0x33333333u) + (twos >> 2 & 0x33333333u);
    return ((fours + (fours >> 4)) & 0x0f0f0f0fu) * 0x01010101u >> 24;
}

/* Set the bits of the keys that are at least `least`, and return how many there are. */
static uint32_t mark_at_least(const float *keys, uint32_t count, uint32_t least, uint32_t *bitmap)
{
#define FOUR_BITS(first) 1u << (first), 2u << (first), 4u << (first), 8u << (first)
    static const uint32_t bit[WORD_BITS] = {FOUR_BITS(0),  FOUR_BITS(4),  FOUR_BITS(8),  FOUR_BITS(12),
                                            FOUR_BITS(16), FOUR_BITS(20), FOUR_BITS(24), FOUR_BITS(28)};
#undef FOUR_BITS
    uint32_t marked = 0;
    for (size_t first = 0; first < count; first += WORD_BITS) {
        const size_t some = least_of(count - first, WORD_BITS);
        uint32_t word = 0;
        for (size_t i = 0; i < some; ++i) {
            word |= bit[i] & (0u - (gs_bits_of(keys[first + i]) >= least));
        }
        *bitmap++ = word;
        marked += count_ones(word);
    }
    return marked;
}

/* Write the numbers of the first `count` bits that are set in the bitmap, after each word was XORed with `flip`. */
static void list_marked(const uint32_t *bitmap, uint32_t flip, uint32_t *numbers, uint32_t count)
{
    typedef uint32_t quad_t __attribute__((vector_size(16)));
    static const quad_t set_in[16] = {{0}, {0},    {1},    {0, 1},    {2},    {0, 2},    {1, 2},    {0, 1, 2},
                                      {3}, {0, 3}, {1, 3}, {0, 1, 3}, {2, 3}, {0, 2, 3}, {1, 2, 3}, {0, 1, 2, 3}};
    const uint64_t set_counts = 0x4332322132212110u; /* Digit n is the number of bits in n. */
    const uint32_t *const end = numbers + count;
    uint32_t first = 0;
    for (; end - numbers >= (ptrdiff_t)WORD_BITS; first += WORD_BITS) {
        const uint32_t word = *bitmap++ ^ flip;
        const quad_t firsts = (quad_t){0} + first;
        if (word == 0) {
            continue;
        }
        quad_t quads[WORD_BITS / 4];
        FOR_BATCH(j, WORD_BITS / 4)
        {
            quads[j] = set_in[word >> 4 * j & 15] + (firsts + 4 * j);
        }
        FOR_BATCH(j, WORD_BITS / 4)
        {
            memcpy(numbers, &quads[j], sizeof *quads);
            numbers += set_counts >> 4 * (word >> 4 * j & 15) & 15;
        }
    }
    for (; numbers < end; first += WORD_BITS) {
        for (uint32_t word = *bitmap++ ^ flip; word != 0 && numbers < end; word &= word - 1) {
            *numbers++ = first + (uint32_t)__builtin_ctz(word);
        }
    }
}

GS_INLINE void mark_batch(const uint32_t *numbers, const uint32_t size, uint32_t *bitmap)
{
    uint32_t batch[BATCH];
    FOR_BATCH(j, size)
    {
        batch[j] = numbers[j];
    }
    FOR_BATCH(j, size)
    {
        bitmap[batch[j] / WORD_BITS] |= 1u << batch[j] % WORD_BITS;
    }
}

void gs_rank_lanes_ascend(uint32_t *numbers, uint32_t count, uint32_t end, uint32_t *room)
{
    uint32_t i = 1;
    while (i < count && numbers[i - 1] < numbers[i]) {
        ++i;
    }
    if (i >= count) {
        return;
    }
    memset(room, 0, bitmap_words(end) * sizeof *room);
    for (i = 0; i + BATCH <= count; i += BATCH) {
        mark_batch(numbers + i, BATCH, room);
    }
    for (; i < count; ++i) {
        mark_batch(numbers + i, 1, room);
    }
    list_marked(room, 0, numbers, count);
}

/* --- radix sort --------------------------------------------------------------------------------------------------- */

/* A key without its sign has three digits. The middle one fits above a number, so its pass need not look up the keys. */
#define LOW_BITS 11u
#define MIDDLE_BITS 8u
#define HIGH_BITS 12u
#define NUMBER_BITS (32u - MIDDLE_BITS)
#define SORT_BLOCK 256u

_Static_assert(GS_PARAMETERS_MAX <= 1u << NUMBER_BITS, "a number and a middle digit share a word");

/* How many keys have each value of each digit, and later where the next of them goes. */
typedef struct {
    uint32_t low[1u << LOW_BITS];
    uint32_t middle[1u << MIDDLE_BITS];
    uint32_t high[1u << HIGH_BITS];
} buckets_t;

static inline uint32_t field_in(uint32_t word, uint32_t first, uint32_t bits)
{
    return word >> first & ((1u << bits) - 1);
}

GS_INLINE void count_batch(const float *keys, const uint32_t *numbers, const uint32_t size, buckets_t *buckets)
{
    uint32_t batch[BATCH];
    FOR_BATCH(j, size)
    {
        batch[j] = gs_bits_of(keys[numbers[j]]);
    }
    FOR_BATCH(j, size)
    {
        ++buckets->low[field_in(batch[j], 0, LOW_BITS)];
        ++buckets->middle[field_in(batch[j], LOW_BITS, MIDDLE_BITS)];
        ++buckets->high[field_in(batch[j], LOW_BITS + MIDDLE_BITS, HIGH_BITS)];
    }
}

/* Replace the size of each bucket by its start, with the greatest digit first. */
static void place_buckets(uint32_t *buckets, uint32_t bits)
{
    for (uint32_t digit = 1u << bits, ahead = 0; digit-- > 0;) {
        const uint32_t size = buckets[digit];
        buckets[digit] = ahead;
        ahead += size;
    }
}

GS_INLINE void deal_batch(const uint32_t *items, const uint32_t *digits, const uint32_t size, uint32_t *next,
                          uint32_t *to)
{
    uint32_t batch[BATCH];
    uint32_t place[BATCH];
    FOR_BATCH(j, size)
    {
        batch[j] = items[j];
        place[j] = digits[j];
    }
    FOR_BATCH(j, size)
    {
        place[j] = next[place[j]]++;
    }
    FOR_BATCH(j, size)
    {
        to[place[j]] = batch[j];
    }
}

/* Append each item to the bucket of its digit. */
static void deal(const uint32_t *items, const uint32_t *digits, size_t count, uint32_t *next, uint32_t *to)
{
    size_t i = 0;
    for (; i + BATCH <= count; i += BATCH) {
        deal_batch(items + i, digits + i, BATCH, next, to);
    }
    for (; i < count; ++i) {
        deal_batch(items + i, digits + i, 1, next, to);
    }
}

/* Sort numbers[count] by their keys, and keep the order of ties. */
static void radix_sort(const float *keys, uint32_t *numbers, size_t count, uint32_t *room)
{
    buckets_t buckets = {0};
    size_t counted = 0;
    for (; counted + BATCH <= count; counted += BATCH) {
        count_batch(keys, numbers + counted, BATCH, &buckets);
    }
    for (; counted < count; ++counted) {
        count_batch(keys, numbers + counted, 1, &buckets);
    }
    place_buckets(buckets.low, LOW_BITS);
    place_buckets(buckets.middle, MIDDLE_BITS);
    place_buckets(buckets.high, HIGH_BITS);

    uint32_t items[SORT_BLOCK];
    uint32_t digits[SORT_BLOCK];
    for (size_t first = 0, size; (size = least_of(count - first, SORT_BLOCK)) > 0; first += size) {
        for (size_t i = 0; i < size; ++i) {
            const uint32_t key = gs_bits_of(keys[numbers[first + i]]);
            items[i] = key >> LOW_BITS << NUMBER_BITS | numbers[first + i];
            digits[i] = field_in(key, 0, LOW_BITS);
        }
        deal(items, digits, size, buckets.low, room);
    }
    for (size_t first = 0, size; (size = least_of(count - first, SORT_BLOCK)) > 0; first += size) {
        for (size_t i = 0; i < size; ++i) {
            items[i] = field_in(room[first + i], 0, NUMBER_BITS);
            digits[i] = room[first + i] >> NUMBER_BITS;
        }
        deal(items, digits, size, buckets.middle, numbers);
    }
    for (size_t first = 0, size; (size = least_of(count - first, SORT_BLOCK)) > 0; first += size) {
        for (size_t i = 0; i < size; ++i) {
            digits[i] = field_in(gs_bits_of(keys[numbers[first + i]]), LOW_BITS + MIDDLE_BITS, HIGH_BITS);
        }
        deal(numbers + first, digits, size, buckets.high, room);
    }
    memcpy(numbers, room, count * sizeof *numbers);
}

void gs_rank_lanes_sort(const float *keys, uint32_t count, uint32_t *order, uint32_t *room)
{
    /* Many weights do not move in a round. Their keys are 0, and need no sorting. */
    const uint32_t positive = mark_at_least(keys, count, 1, room);
    list_marked(room, 0, order, positive);
    list_marked(room, UINT32_MAX, order + positive, count - positive);
    radix_sort(keys, order, positive, room);
}

/* --- selection ---------------------------------------------------------------------------------------------------- */

#define SAMPLES 1024u

static uint32_t count_at_least(const uint32_t *keys, uint32_t count, uint32_t least)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < count; ++i) {
        found += keys[i] >= least;
    }
    return found;
}

/* Return a bound that the fewest keys reach, but at least `top`, or 0 if there are fewer keys. */
static uint32_t bound_of_top(const uint32_t *keys, uint32_t count, uint32_t top)
{
    uint32_t bound = 0;
    for (uint32_t bit = 1u << 31, found = count; bit != 0 && found != top; bit >>= 1) {
        found = count_at_least(keys, count, bound | bit);
        bound |= found >= top ? bit : 0;
    }
    return bound;
}

/* Estimate a bound that somewhat more than `top` keys reach, from a sample of them. */
static uint32_t estimate_bound(const float *keys, uint32_t count, uint32_t top, uint32_t *sample)
{
    if (count < 2 * SAMPLES) {
        return 0;
    }
    for (uint32_t i = 0; i < SAMPLES; ++i) {
        const uint32_t fraction = i * 0x9e3779b9u; /* Steps of the golden ratio do not follow the rows of a layer. */
        sample[i] = gs_bits_of(keys[(uint64_t)fraction * count >> 32]);
    }
    const uint32_t expected = (uint32_t)((uint64_t)top * SAMPLES / count);
    return bound_of_top(sample, SAMPLES, expected + expected / 8 + 16);
}

void gs_rank_lanes_select(const float *keys, uint32_t count, uint32_t top, uint32_t *order, uint32_t *room)
{
    uint32_t candidates = mark_at_least(keys, count, estimate_bound(keys, count, top, room), room);
    if (candidates < top) {
        candidates = mark_at_least(keys, count, 0, room);
    }
    list_marked(room, 0, order, candidates);
    for (uint32_t i = 0; i < candidates; ++i) {
        room[i] = gs_bits_of(keys[order[i]]);
    }
    const uint32_t bound = bound_of_top(room, candidates, top);
    /* Of the keys that equal the bound, the last ones are too many. */
    uint32_t surplus = count_at_least(room, candidates, bound) - top;
    for (uint32_t i = candidates; surplus > 0;) {
        if (room[--i] == bound) {
            order[i] = UINT32_MAX;
            --surplus;
        }
    }
    for (uint32_t i = 0, taken = 0; taken < top; ++i) {
        const uint32_t number = order[i];
        const uint32_t key = room[i];
        order[taken] = number;
        taken += (key >= bound) & (number != UINT32_MAX);
    }
}

#endif
