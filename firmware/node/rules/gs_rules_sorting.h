/* Sorting, medians and quantiles in place (SPEC.md 14.8): for the C that gossamer.rules writes. */
#ifndef GS_RULES_SORTING_H
#define GS_RULES_SORTING_H

#include <stddef.h>
#include <string.h>

#include "gs_rules_elements.h"

/* Words that lie `stride` apart. A negative stride has wrapped around. */
typedef struct {
    void *items; /* What is sorted: the values, or indices into `keys`. */
    uint32_t stride;
    const void *keys; /* NULL if the items are their own keys. */
    uint32_t key_stride;
    bool has_floats;
} gs_rules_sorting_t;

static inline ptrdiff_t gs_rules_offset_of(uint32_t index, uint32_t stride)
{
    const uint32_t word = index * stride;
    return word < GS_RULES_SIGN ? (ptrdiff_t)word : -(ptrdiff_t)(0u - word);
}

/* The bits of a float or a whole number. Under ESP-IDF and Arduino, memcpy would be a call for each comparison. */
typedef uint32_t __attribute__((may_alias)) gs_rules_word_t;

static inline uint32_t gs_rules_word(const void *words, uint32_t index, uint32_t stride)
{
    return ((const gs_rules_word_t *)words)[gs_rules_offset_of(index, stride)];
}

static inline void gs_rules_set_item(const gs_rules_sorting_t *sorting, uint32_t index, uint32_t word)
{
    ((gs_rules_word_t *)sorting->items)[gs_rules_offset_of(index, sorting->stride)] = word;
}

static inline void gs_rules_swap(const gs_rules_sorting_t *sorting, uint32_t a, uint32_t b)
{
    const uint32_t first = gs_rules_word(sorting->items, a, sorting->stride);
    gs_rules_set_item(sorting, a, gs_rules_word(sorting->items, b, sorting->stride));
    gs_rules_set_item(sorting, b, first);
}

/* A number that orders the items: by their keys, with both zeros alike and NaN last, and then by their indices. */
static inline uint64_t gs_rules_order_of(const gs_rules_sorting_t *sorting, uint32_t index)
{
    const uint32_t item = gs_rules_word(sorting->items, index, sorting->stride);
    uint32_t key = sorting->keys ? gs_rules_word(sorting->keys, item, sorting->key_stride) : item;
    if (sorting->has_floats) {
        const uint32_t size = key & ~GS_RULES_SIGN;
        key = size > 0x7f800000u ? UINT32_MAX : key < GS_RULES_SIGN ? GS_RULES_SIGN + size : GS_RULES_SIGN - size;
    }
    return (uint64_t)key << 32 | (sorting->keys ? item : 0u);
}

/* The positions from `first` up to, but not including, `end`. */
typedef struct {
    uint32_t first;
    uint32_t end;
} gs_rules_positions_t;

#define GS_RULES_ALL ((gs_rules_positions_t){0, UINT32_MAX})

/* The least range that has `count` positions, which lie `stride` apart. A negative stride has wrapped around. */
static inline gs_rules_positions_t gs_rules_positions(uint32_t first, uint32_t stride, uint32_t count)
{
    const uint32_t last = first + (count - 1) * stride;
    return count ? (gs_rules_positions_t){gs_rules_min(first, last), gs_rules_max(first, last) + 1}
                 : (gs_rules_positions_t){0, 0};
}

static inline void gs_rules_insertion_sort(const gs_rules_sorting_t *sorting, uint32_t count)
{
    for (uint32_t sorted = 1; sorted < count; ++sorted) {
        const uint32_t item = gs_rules_word(sorting->items, sorted, sorting->stride);
        const uint64_t order = gs_rules_order_of(sorting, sorted);
        uint32_t at = sorted;
        for (; at > 0 && gs_rules_order_of(sorting, at - 1) > order; --at) {
            gs_rules_set_item(sorting, at, gs_rules_word(sorting->items, at - 1, sorting->stride));
        }
        gs_rules_set_item(sorting, at, item);
    }
}

static inline void gs_rules_heapsort(const gs_rules_sorting_t *sorting, uint32_t count)
{
    for (uint32_t unbuilt = count / 2; count > 1;) {
        if (unbuilt > 0) {
            --unbuilt;
        } else {
            gs_rules_swap(sorting, 0, --count);
        }
        for (uint32_t parent = unbuilt, child; (child = 2 * parent + 1) < count; parent = child) {
            child += child + 1 < count && gs_rules_order_of(sorting, child + 1) > gs_rules_order_of(sorting, child);
            if (gs_rules_order_of(sorting, child) <= gs_rules_order_of(sorting, parent)) {
                break;
            }
            gs_rules_swap(sorting, parent, child);
        }
    }
}

#define GS_RULES_FEW_ITEMS 16u
#define GS_RULES_SAMPLES 31u

/* Choose a pivot from a sample. If the wanted positions lie near one end, it lies just beyond them. */
static inline uint64_t gs_rules_pivot(const gs_rules_sorting_t *sorting, uint32_t count, gs_rules_positions_t wanted)
{
    const uint32_t samples = count > 32 * GS_RULES_SAMPLES ? GS_RULES_SAMPLES : 3;
    const uint32_t apart = count / samples;
    for (uint32_t i = 0; i < samples; ++i) {
        gs_rules_swap(sorting, i, i * apart + apart / 2);
    }
    gs_rules_insertion_sort(sorting, samples);
    const uint32_t least = gs_rules_max(wanted.first / apart, 2) - 2;
    const uint32_t most = wanted.end / apart + 1;
    return gs_rules_order_of(sorting, gs_rules_min(gs_rules_max(samples / 2, least), most));
}

/* Move the items whose order is below a limit to the front, and count them. A branch here could not be predicted. */
static inline uint32_t gs_rules_partition(const gs_rules_sorting_t *sorting, uint32_t count, uint64_t limit)
{
    const gs_rules_sorting_t own = *sorting; /* Writing an item cannot change this copy. */
    uint32_t below = 0;
    for (uint32_t i = 0; i < count; ++i) {
        const bool is_below = gs_rules_order_of(&own, i) < limit;
        gs_rules_swap(&own, i, below);
        below += is_below;
    }
    return below;
}

/* Put the right items at the wanted positions, by a quicksort that skips the other parts. The smaller part is always taken
   first, so 32 can wait at most. After too many bad pivots, heapsort takes over. */
static inline void gs_rules_sort_part(const gs_rules_sorting_t *all, uint32_t count, gs_rules_positions_t wanted)
{
    gs_rules_positions_t waiting[32];
    waiting[0] = (gs_rules_positions_t){0, count};
    uint64_t work_left = 64 * (uint64_t)count;
    for (uint32_t depth = count > 0; depth > 0;) {
        const gs_rules_positions_t part = waiting[--depth];
        if (part.end <= wanted.first || wanted.end <= part.first) {
            continue;
        }
        const uint32_t size = part.end - part.first;
        gs_rules_sorting_t sorting = *all;
        sorting.items = (gs_rules_word_t *)all->items + gs_rules_offset_of(part.first, all->stride);
        if (size <= GS_RULES_FEW_ITEMS) {
            gs_rules_insertion_sort(&sorting, size);
        } else if (work_left < size) {
            gs_rules_heapsort(&sorting, size);
        } else {
            work_left -= size;
            const gs_rules_positions_t within = {gs_rules_max(wanted.first, part.first) - part.first,
                                                 gs_rules_min(wanted.end, part.end) - part.first};
            const uint64_t pivot = gs_rules_pivot(&sorting, size, within);
            const uint32_t below = gs_rules_partition(&sorting, size, pivot);
            /* If the pivot is the least item, those that equal it are done. */
            const uint32_t done = below ? below : gs_rules_partition(&sorting, size, pivot + 1);
            const gs_rules_positions_t parts[] = {{part.first, part.first + below}, {part.first + done, part.end}};
            const bool is_second_larger = size - done > below;
            waiting[depth++] = parts[is_second_larger];
            waiting[depth++] = parts[!is_second_larger];
        }
    }
}

static inline void gs_rules_reverse(const gs_rules_sorting_t *sorting, uint32_t first, uint32_t end)
{
    while (first + 1 < end) {
        gs_rules_swap(sorting, first++, --end);
    }
}

/* Sort values. Quicksort is not stable, and +0 and -0 are the only ties that rules can tell apart. So the zeros are
   gathered at the end in their order, and are rotated into place once the rest is sorted. */
static inline void gs_rules_sort(void *values, uint32_t stride, uint32_t count, bool has_floats,
                                 gs_rules_positions_t wanted)
{
    const gs_rules_sorting_t sorting = {values, stride, NULL, 0, has_floats};
    uint32_t others = count, negative = 0;
    for (uint32_t i = has_floats ? count : 0; i-- > 0;) {
        const uint32_t key = (uint32_t)(gs_rules_order_of(&sorting, i) >> 32);
        negative += key < GS_RULES_SIGN;
        if (key == GS_RULES_SIGN) {
            gs_rules_swap(&sorting, i, --others);
        }
    }
    const uint32_t zeros = count - others;
    wanted.first -= gs_rules_min(gs_rules_max(wanted.first, negative) - negative, zeros);
    wanted.end -= gs_rules_min(gs_rules_max(wanted.end, negative) - negative, zeros);
    gs_rules_sort_part(&sorting, others, wanted);
    if (others < count) {
        gs_rules_reverse(&sorting, negative, others);
        gs_rules_reverse(&sorting, others, count);
        gs_rules_reverse(&sorting, negative, count);
    }
}

#define GS_RULES_SAMPLE_STRIDE 61u

/* List the indices of a few more than `least` of the smallest floats, or of the greatest, and return how many those are. A
   sample gives the threshold, so there may be too few. */
static inline uint32_t gs_rules_prefilter(const gs_rules_sorting_t *sorting, uint32_t count, uint32_t least,
                                          bool greatest)
{
    const uint32_t samples = count / GS_RULES_SAMPLE_STRIDE;
    const uint32_t rank = least / GS_RULES_SAMPLE_STRIDE * 9 / 8 + 12;
    if (rank >= samples / 2) {
        return 0;
    }
    uint32_t *indices = sorting->items;
    const float *keys = sorting->keys;
    for (uint32_t i = 0; i < samples; ++i) {
        indices[i] = i * GS_RULES_SAMPLE_STRIDE;
    }
    const uint32_t at = greatest ? samples - 1 - rank : rank;
    gs_rules_sort_part(sorting, samples, (gs_rules_positions_t){at, at + 1});
    const float threshold = keys[indices[at]];
    uint32_t found = 0;
    for (uint32_t i = 0; i < count; ++i) {
        indices[found] = i;
        const bool is_taken = greatest ? !(keys[i] < threshold) : keys[i] <= threshold; /* NaN is the greatest. */
        found += is_taken;
    }
    return found;
}

static inline void gs_rules_argsort(uint32_t *indices, uint32_t stride, const void *keys, uint32_t key_stride,
                                    uint32_t count, bool has_floats, gs_rules_positions_t wanted)
{
    const gs_rules_sorting_t sorting = {indices, stride, keys, key_stride, has_floats};
    const bool greatest = wanted.first > count / 2;
    const uint32_t least = greatest ? count - wanted.first : wanted.end;
    const bool is_plain = has_floats && stride == 1 && key_stride == 1;
    const uint32_t found = is_plain ? gs_rules_prefilter(&sorting, count, least, greatest) : 0;
    if (found < least) {
        for (uint32_t i = 0; i < count; ++i) {
            gs_rules_set_item(&sorting, i, i);
        }
        gs_rules_sort_part(&sorting, count, wanted);
        return;
    }
    const uint32_t skipped = greatest ? count - found : 0;
    gs_rules_sort_part(&sorting, found, (gs_rules_positions_t){wanted.first - skipped, wanted.end - skipped});
    memmove(indices + skipped, indices, found * sizeof *indices);
}

/* Numbers that lie `stride` apart, for sorting where some whole numbers are signed. */
typedef struct {
    void *items;
    uint32_t stride;
    uint32_t type; /* GS_RULES_U32 and so on */
} gs_rules_line_t;

/* A whole number of a line, or one that orders its floats. */
static inline int64_t gs_rules_line_get(gs_rules_line_t line, uint32_t index)
{
    if (line.type == GS_RULES_I64) {
        return ((const gs_rules_whole_t *)line.items)[gs_rules_offset_of(index, line.stride)];
    }
    const gs_rules_sorting_t words = {line.items, line.stride, NULL, 0, line.type == GS_RULES_F32};
    const uint32_t word = (uint32_t)(gs_rules_order_of(&words, index) >> 32);
    return line.type == GS_RULES_I32 ? gs_rules_whole_of_i32(word) : (int64_t)word;
}

static inline void gs_rules_line_set(gs_rules_line_t line, uint32_t index, int64_t value)
{
    if (line.type == GS_RULES_I64) {
        ((gs_rules_whole_t *)line.items)[gs_rules_offset_of(index, line.stride)] = value;
    } else {
        ((gs_rules_word_t *)line.items)[gs_rules_offset_of(index, line.stride)] = (uint32_t)value;
    }
}

static inline bool gs_rules_line_is_after(int64_t a, int64_t b, gs_rules_line_t keys, bool by_keys)
{
    const int64_t first = by_keys ? gs_rules_line_get(keys, (uint32_t)a) : a;
    const int64_t second = by_keys ? gs_rules_line_get(keys, (uint32_t)b) : b;
    return first == second ? a > b : first > second;
}

/* Sort a line by heapsort, or with `by_keys` fill it with the sorted indices of the keys. */
static inline void gs_rules_sort_whole(gs_rules_line_t line, gs_rules_line_t keys, uint32_t count, bool by_keys)
{
    for (uint32_t i = 0; by_keys && i < count; ++i) {
        gs_rules_line_set(line, i, i);
    }
    for (uint32_t unbuilt = count / 2; count > 1;) {
        const bool is_built = unbuilt == 0;
        const int64_t item = gs_rules_line_get(line, is_built ? --count : --unbuilt);
        if (is_built) {
            gs_rules_line_set(line, count, gs_rules_line_get(line, 0));
        }
        uint32_t parent = unbuilt;
        for (uint32_t child; (child = 2 * parent + 1) < count; parent = child) {
            child += child + 1 < count && gs_rules_line_is_after(gs_rules_line_get(line, child + 1),
                                                                 gs_rules_line_get(line, child), keys, by_keys);
            if (!gs_rules_line_is_after(gs_rules_line_get(line, child), item, keys, by_keys)) {
                break;
            }
            gs_rules_line_set(line, parent, gs_rules_line_get(line, child));
        }
        gs_rules_line_set(line, parent, item);
    }
}

/* This sorts the values. The result is NaN if there is none, or if one is NaN. */
static inline float gs_rules_median(float *values, uint32_t count)
{
    gs_rules_sort(values, 1, count, true, GS_RULES_ALL);
    if (count == 0 || values[count - 1] != values[count - 1]) {
        return gs_float_of(GS_CANONICAL_NAN);
    }
    return count % 2 ? values[count / 2] : (values[count / 2 - 1] + values[count / 2]) / 2.0f;
}

/* This sorts the values too, and interpolates between two of them. It needs count > 0 and 0 <= share <= 1. */
static inline float gs_rules_quantile(float *values, uint32_t count, float share)
{
    gs_rules_sort(values, 1, count, true, GS_RULES_ALL);
    const float position = share * (float)(count - 1);
    const uint32_t below = gs_rules_min((uint32_t)position, count - 1);
    const float low = values[below], high = values[gs_rules_min(below + 1, count - 1)], rest = position - (float)below;
    if (values[count - 1] != values[count - 1]) {
        return gs_float_of(GS_CANONICAL_NAN);
    }
    return rest != 0.0f ? low + (high - low) * rest : low;
}

#endif
