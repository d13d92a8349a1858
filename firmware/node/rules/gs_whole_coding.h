/* Code an array of whole numbers without loss, in as many bits as their range or their gaps need (SPEC.md 10.8). */
#ifndef GS_WHOLE_CODING_H
#define GS_WHOLE_CODING_H

#include <stddef.h>

#include "gs_rules.h"

typedef struct {
    int64_t low;
    int64_t high;
} gs_whole_span_t;

typedef struct {
    int64_t base;  /* The least number. */
    uint32_t bits; /* Of each number's distance from the base, or of the low part of each gap. */
    bool by_gaps;
    uint64_t bytes;
} gs_whole_coding_t;

static inline int64_t gs_whole_load(const uint8_t *bytes)
{
    return (int64_t)((uint64_t)gs_load_u32(bytes + 4) << 32 | gs_load_u32(bytes));
}

/* Choose the shorter coding for `count` items of a type, GS_RULES_... */
gs_whole_coding_t gs_whole_choose(const void *items, uint32_t type, uint32_t count);

/* Write coding->bytes bytes. */
void gs_whole_encode(const gs_whole_coding_t *coding, const void *items, uint32_t type, uint32_t count, uint8_t *body);

/* Return whether a body holds exactly `count` numbers, all within the span. They are written to `out` unless that is NULL. */
bool gs_whole_decode(const uint8_t *body, size_t len, uint32_t count, gs_whole_span_t span, void *out, uint32_t type);

#endif
