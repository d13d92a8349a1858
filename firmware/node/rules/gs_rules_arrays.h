/* What the operations on arrays need beyond loops (SPEC.md 14.8): for the C that gossamer.rules writes. */
#ifndef GS_RULES_ARRAYS_H
#define GS_RULES_ARRAYS_H

#include <stddef.h>
#include <string.h>

#include "gs_rules_elements.h"

/* --- lengths ---------------------------------------------------------------------------------------------------- */

/* One end of a slice of `count` elements, as Python understands it. */
static inline uint32_t gs_rules_slice_end(int64_t given, uint32_t count)
{
    return (uint32_t)(given < 0 ? gs_rules_whole_max(given + count, 0) : gs_rules_whole_min(given, count));
}

/* a * b, or the greatest number if that overflows. */
static inline uint32_t gs_rules_times(uint32_t a, uint32_t b)
{
    const uint64_t product = (uint64_t)a * b;
    return product < UINT32_MAX ? (uint32_t)product : UINT32_MAX;
}

/* The steps for sorting `size` elements in lines of `count`. */
static inline uint32_t gs_rules_sort_steps(uint32_t size, uint32_t count)
{
    uint32_t bits = 0;
    for (; count != 0; count >>= 1) {
        ++bits;
    }
    return gs_rules_times(size, bits);
}

/* These two compute the sizes of temporary arrays, which a node checks in 64 bits. */
static inline uint64_t gs_rules_larger(uint64_t a, uint64_t b)
{
    return b > a ? b : a;
}

static inline uint64_t gs_rules_quotient(uint64_t a, uint64_t b)
{
    return b ? a / b : 0;
}

/* --- sorting ---------------------------------------------------------------------------------------------------- */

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

/* Heapsort, since it needs neither memory nor recursion. */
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

static inline void gs_rules_reverse(const gs_rules_sorting_t *sorting, uint32_t first, uint32_t end)
{
    while (first + 1 < end) {
        gs_rules_swap(sorting, first++, --end);
    }
}

/* Sort values. Heapsort is not stable, and +0 and -0 are the only ties that rules can tell apart. So the zeros are
   gathered at the end in their order, and are rotated into place once the rest is sorted. */
static inline void gs_rules_sort(void *values, uint32_t stride, uint32_t count, bool has_floats)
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
    gs_rules_heapsort(&sorting, others);
    if (others < count) {
        gs_rules_reverse(&sorting, negative, others);
        gs_rules_reverse(&sorting, others, count);
        gs_rules_reverse(&sorting, negative, count);
    }
}

static inline void gs_rules_argsort(uint32_t *indices, uint32_t stride, const void *keys, uint32_t key_stride,
                                    uint32_t count, bool has_floats)
{
    const gs_rules_sorting_t sorting = {indices, stride, keys, key_stride, has_floats};
    for (uint32_t i = 0; i < count; ++i) {
        gs_rules_set_item(&sorting, i, i);
    }
    gs_rules_heapsort(&sorting, count);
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
    gs_rules_sort(values, 1, count, true);
    if (count == 0 || values[count - 1] != values[count - 1]) {
        return gs_float_of(GS_CANONICAL_NAN);
    }
    return count % 2 ? values[count / 2] : (values[count / 2 - 1] + values[count / 2]) / 2.0f;
}

/* This sorts the values too, and interpolates between two of them. It needs count > 0 and 0 <= share <= 1. */
static inline float gs_rules_quantile(float *values, uint32_t count, float share)
{
    gs_rules_sort(values, 1, count, true);
    const float position = share * (float)(count - 1);
    const uint32_t below = gs_rules_min((uint32_t)position, count - 1);
    const float low = values[below], high = values[gs_rules_min(below + 1, count - 1)], rest = position - (float)below;
    if (values[count - 1] != values[count - 1]) {
        return gs_float_of(GS_CANONICAL_NAN);
    }
    return rest != 0.0f ? low + (high - low) * rest : low;
}

/* --- messages --------------------------------------------------------------------------------------------------- */

/* Write a waiting message to out[len], with zeros or the node's weights in its gaps. `len` is `parameters`. */
static inline void gs_rules_message(gs_rules_node_t *node, uint32_t message, float *out, uint32_t len,
                                    const char *where)
{
    if (node->has_zero_gaps) {
        memset(out, 0, len * sizeof *out);
    } else if (out != node->w) {
        memcpy(out, node->w, len * sizeof *out);
    }
    (void)gs_rules_read(node, message, out, len, where);
}

#endif
