/* What the operations on arrays need beyond loops (SPEC.md 14.8): for the C that gossamer.rules writes. */
#ifndef GS_RULES_ARRAYS_H
#define GS_RULES_ARRAYS_H

#include <stddef.h>
#include <string.h>

#include "gs_rules_elements.h"
#include "gs_rules_sorting.h"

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
