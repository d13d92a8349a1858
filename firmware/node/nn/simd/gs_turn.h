/* Rows to columns, for panels (gs_product.h) of what lies across. */
#ifndef GS_TURN_H
#define GS_TURN_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "../../base/gs_inline.h"
#include "../gs_product.h"

#if GS_LANES >= 4 && defined(__has_builtin)
#if __has_builtin(__builtin_shufflevector)
#define GS_TURN_SHUFFLES 1
#endif
#endif

/* Turn four rows of four numbers, `from_row` and `to_row` floats apart. */
GS_INLINE void gs_turn_four(const float *from, size_t from_row, float *to, size_t to_row)
{
#if GS_TURN_SHUFFLES
    typedef float quad_t __attribute__((vector_size(16)));
    quad_t rows[4];
    GS_UNROLL for (uint32_t r = 0; r < 4; ++r)
    {
        memcpy(&rows[r], from + r * from_row, sizeof rows[r]);
    }
    const quad_t low01 = __builtin_shufflevector(rows[0], rows[1], 0, 4, 1, 5);
    const quad_t high01 = __builtin_shufflevector(rows[0], rows[1], 2, 6, 3, 7);
    const quad_t low23 = __builtin_shufflevector(rows[2], rows[3], 0, 4, 1, 5);
    const quad_t high23 = __builtin_shufflevector(rows[2], rows[3], 2, 6, 3, 7);
    const quad_t columns[4] = {
        __builtin_shufflevector(low01, low23, 0, 1, 4, 5),
        __builtin_shufflevector(low01, low23, 2, 3, 6, 7),
        __builtin_shufflevector(high01, high23, 0, 1, 4, 5),
        __builtin_shufflevector(high01, high23, 2, 3, 6, 7),
    };
    GS_UNROLL for (uint32_t c = 0; c < 4; ++c)
    {
        memcpy(to + c * to_row, &columns[c], sizeof columns[c]);
    }
#else
    for (uint32_t c = 0; c < 4; ++c) {
        for (uint32_t r = 0; r < 4; ++r) {
            to[c * to_row + r] = from[r * from_row + c];
        }
    }
#endif
}

#if GS_TURN_SHUFFLES && GS_LANES >= 8
/* The same of eight rows: each vector has two of them, four apart. */
GS_INLINE void gs_turn_eight(const float *from, size_t from_row, float *to, size_t to_row)
{
    typedef float quad_t __attribute__((vector_size(16)));
    typedef float pair_t __attribute__((vector_size(32)));
    pair_t rows[4];
    GS_UNROLL for (uint32_t r = 0; r < 4; ++r)
    {
        quad_t first;
        quad_t second;
        memcpy(&first, from + r * from_row, sizeof first);
        memcpy(&second, from + (r + 4) * from_row, sizeof second);
        rows[r] = __builtin_shufflevector(first, second, 0, 1, 2, 3, 4, 5, 6, 7);
    }
    const pair_t low01 = __builtin_shufflevector(rows[0], rows[1], 0, 8, 1, 9, 4, 12, 5, 13);
    const pair_t high01 = __builtin_shufflevector(rows[0], rows[1], 2, 10, 3, 11, 6, 14, 7, 15);
    const pair_t low23 = __builtin_shufflevector(rows[2], rows[3], 0, 8, 1, 9, 4, 12, 5, 13);
    const pair_t high23 = __builtin_shufflevector(rows[2], rows[3], 2, 10, 3, 11, 6, 14, 7, 15);
    const pair_t columns[4] = {
        __builtin_shufflevector(low01, low23, 0, 1, 8, 9, 4, 5, 12, 13),
        __builtin_shufflevector(low01, low23, 2, 3, 10, 11, 6, 7, 14, 15),
        __builtin_shufflevector(high01, high23, 0, 1, 8, 9, 4, 5, 12, 13),
        __builtin_shufflevector(high01, high23, 2, 3, 10, 11, 6, 7, 14, 15),
    };
    GS_UNROLL for (uint32_t c = 0; c < 4; ++c)
    {
        memcpy(to + c * to_row, &columns[c], sizeof columns[c]);
    }
}
#endif

/* to[c][r] = from[r][c]. */
static inline void gs_turn(const float *from, size_t from_row, uint32_t rows, uint32_t columns, float *to,
                           size_t to_row)
{
    const uint32_t whole = GS_LANES > 1 ? columns / 4 * 4 : 0;
    uint32_t r = 0;
#if GS_TURN_SHUFFLES && GS_LANES >= 8
    for (; whole && r < rows && rows >= 8; r += 8) {
        r = r + 8 <= rows ? r : rows - 8; /* The last rows repeat some. */
        for (uint32_t c = 0; c < columns; c += 4) {
            const size_t at = c < whole ? c : columns - 4; /* The last columns repeat some. */
            gs_turn_eight(from + r * from_row + at, from_row, to + at * to_row + r, to_row);
        }
    }
#endif
    for (; whole && r + 4 <= rows; r += 4) {
        for (uint32_t c = 0; c < whole; c += 4) {
            gs_turn_four(from + r * from_row + c, from_row, to + c * to_row + r, to_row);
        }
        for (uint32_t c = whole; c < columns; ++c) {
            for (uint32_t i = r; i < r + 4; ++i) {
                to[c * to_row + i] = from[i * from_row + c];
            }
        }
    }
    for (; r < rows; ++r) {
        for (uint32_t c = 0; c < columns; ++c) {
            to[c * to_row + r] = from[r * from_row + c];
        }
    }
}

#endif
