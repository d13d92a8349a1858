/* Which units a message holds: a bitmap, delta-coded numbers or a Rice code, whichever is shortest (SPEC.md 10.1). */
#ifndef GS_INDEX_H
#define GS_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "../base/gs_lane_count.h"

/* Bytes of a bitmap over `units`: the most an index takes. */
static inline size_t gs_index_bytes_max(uint32_t units)
{
    return ((size_t)units + 7) / 8;
}

/* Encode `count` ascending unit numbers below `units`; `out` has room for gs_index_bytes_max(units).
   Returns the bytes written and, through `coding`, GS_CODING_BITMAP, _DELTA or _RICE. */
size_t gs_index_encode(const uint32_t *numbers, uint32_t count, uint32_t units, uint8_t *out, uint8_t *coding);

/* The parameter of the shortest Rice code of `count` ascending numbers. */
uint32_t gs_index_low_bits(const uint32_t *numbers, uint32_t count);

/* Write the Rice code of their gaps from bit `at` of `out` on. The first number has the gap 0. */
void gs_index_put_gaps(const uint32_t *numbers, uint32_t count, uint32_t low_bits, uint8_t *out, size_t at);

/* Walk an index. After gs_index_next returned false, `ok` tells whether every byte was as an encoder writes it. */
typedef struct {
    const uint8_t *data;
    size_t len;
    size_t at; /* byte; bit of a Rice code */
    uint32_t units;
    uint32_t next; /* least unit that may come */
    uint8_t coding;
    uint8_t low_bits; /* of a Rice code */
    bool ok;
} gs_index_t;

void gs_index_init(gs_index_t *index, uint8_t coding, const uint8_t *data, size_t len, uint32_t units);

/* Walk what gs_index_put_gaps wrote of numbers that begin with `first`. The caller knows how many there are. */
void gs_index_init_gaps(gs_index_t *index, const uint8_t *data, size_t len, size_t at, uint8_t low_bits, uint32_t first,
                        uint32_t units);

bool gs_index_next(gs_index_t *index, uint32_t *unit);

#if GS_LANES > 1
/* The same for up to `most` units at once; returns how many there were. */
uint32_t gs_index_some(gs_index_t *index, uint32_t *units, uint32_t most);
#endif

#endif
