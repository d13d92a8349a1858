#include "gs_q8_unit.h"

#include "gs_q8.h"

#define OUTPUT_BITS 7 /* behind the binary point */

typedef struct {
    int32_t multiplier;
    int32_t shift;
} factor_t;

/* 1 / sqrt(n), as inverse_root of codegen/lower/q31.py, which says how. */
static factor_t inverse_root(int32_t n)
{
    if (n <= 1) {
        return (factor_t){INT32_MAX, 0};
    }
    int32_t shift = -11;
    for (; n >= 1 << 29; n >>= 2) {
        --shift;
    }
    for (; n < 1 << 27; n <<= 2) {
        ++shift;
    }
    const int32_t half = gs_q8_round_shift(n >> 1, 1);
    int32_t x = 1 << 28;
    for (int step = 0; step < 5; ++step) {
        const int32_t cube = 64 * gs_q8_high_mul(gs_q8_high_mul(x, x), x);
        x = 8 * (gs_q8_high_mul(3 << 27, x) - gs_q8_high_mul(half, cube));
    }
    x = gs_q8_high_mul(x, 1518500250);
    return shift > 0 ? (factor_t){x << shift, 0} : (factor_t){x, shift};
}

void gs_q8_unit(const gs_q8_unit_t *p, const int8_t *in, int8_t *out)
{
    const gs_q8_unit_t unit = *p;
    for (uint32_t row = 0; row < unit.rows; ++row) {
        int32_t squares = 0;
        for (uint32_t i = 0; i < unit.depth; ++i) {
            squares += (in[i] - unit.zero_point) * (in[i] - unit.zero_point);
        }
        const factor_t by = inverse_root(squares);
        for (uint32_t i = 0; i < unit.depth; ++i) {
            const int32_t value = gs_q8_rescale(in[i] - unit.zero_point, by.multiplier, by.shift + OUTPUT_BITS);
            out[i] = (int8_t)gs_q8_clamp(value, -128, 127);
        }
        in += unit.depth;
        out += unit.depth;
    }
}

void gs_q8_rsqrt16(const gs_q8_rsqrt16_t *p, const int16_t *in, int16_t *out)
{
    for (uint32_t i = 0; i < p->count; ++i) {
        const factor_t by = inverse_root(in[i]);
        const int32_t value = gs_q8_rescale(gs_q8_rescale(1, by.multiplier, by.shift + 20), p->multiplier, p->shift);
        out[i] = (int16_t)(in[i] > 0 && value < 32767 ? value : 32767);
    }
}
