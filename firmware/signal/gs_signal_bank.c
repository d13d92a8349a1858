#include "gs_signal_bank.h"

#include <stdbool.h>
#include <string.h>

#include "gs_inline.h"
#include "gs_signal.h"

#define LN_2 45426u /* times 2^16 */

void gs_signal_energy(const gs_signal_energy_t *p, const int16_t *in, uint32_t *out)
{
    const uint32_t end = p->end;
    memset(out, 0, p->first * sizeof *out);
    for (uint32_t bin = p->first; bin < end; ++bin) {
        const int16_t *z = in + 2 * bin;
        out[bin] = (uint32_t)(z[0] * z[0]) + (uint32_t)(z[1] * z[1]);
    }
    memset(out + end, 0, (p->bins - end) * sizeof *out);
}

void gs_signal_filters(const gs_signal_filters_t *p, const uint32_t *in, uint64_t *out)
{
    const uint16_t *run = p->runs;
    const int16_t *weight = p->weights;
    for (uint32_t channel = 0; channel < p->channels; ++channel) {
        int64_t high = 0; /* by halves of a bin, so that no product has more than 32 bits */
        int64_t low = 0;
        for (uint32_t slope = 0; slope < 2; ++slope, run += 2) {
            const uint32_t *bins = in + run[0];
            for (uint32_t i = 0; i < run[1]; ++i, ++weight) {
                high += (int32_t)(bins[i] >> 16) * *weight;
                low += (int32_t)(bins[i] & 0xffffu) * *weight;
            }
        }
        out[channel] = ((uint64_t)high << 16) + (uint64_t)low;
    }
}

void gs_signal_pieces(const gs_signal_pieces_t *p, const uint32_t *in, uint64_t *out)
{
    const uint16_t *weight = p->weights;
    uint64_t sum = 0;
    for (const uint16_t *piece = p->pieces; piece < p->pieces + 3 * p->count; piece += 3) {
        const uint32_t *bin = in + piece[0];
        const uint32_t *const end = bin + piece[1];
        uint32_t high = 0;    /* of the bins' upper halves */
        uint32_t wrapped = 0; /* of whole bins: less `high`, that of their lower halves */
        do {
            high += (*bin >> 16) * *weight;
            wrapped += *bin * *weight++;
        } while (++bin != end);
        sum += ((uint64_t)high << 16) + (uint32_t)(wrapped - (high << 16));
        if (piece[2]) {
            *out++ = sum;
            sum = 0;
        }
    }
}

/* The root of x >= 2^62, rounded down, or one more: its upper half by Newton's method, from above, and its lower half
   by one more step. No division has more than 32 bits. */
static uint32_t root_about(uint64_t x)
{
    const uint32_t high = (uint32_t)(x >> 32);
    uint32_t upper = (high >> 17) + 0x8000u;
    while (upper * upper > high) {
        upper = (upper + high / upper) / 2;
    }
    const uint32_t lower = ((high - upper * upper) << 15 | (uint32_t)x >> 17) / upper;
    return upper << 16 | (lower < 0xffffu ? lower : 0xffffu);
}

static uint32_t root_of(uint64_t x)
{
    if (x == 0) {
        return 0;
    }
    const uint32_t high = (uint32_t)(x >> 32);
    const uint32_t spare = (high ? gs_signal_headroom(high) : 32 + gs_signal_headroom((uint32_t)x)) / 2;
    const uint32_t root = root_about(x << 2 * spare) >> spare;
    const int64_t rest = (int64_t)(x - (uint64_t)root * root);
    if (rest <= -(int64_t)root) {
        return root - 1;
    }
    return rest > root && root < (high ? UINT32_MAX : UINT16_MAX) ? root + 1 : root;
}

void gs_signal_root(const gs_signal_root_t *p, const uint64_t *in, const int32_t *bits, uint32_t *out)
{
    const uint32_t right = (uint32_t)*bits % 32;
    for (uint32_t channel = 0; channel < p->channels; ++channel) {
        out[channel] = root_of(in[channel]) >> right;
    }
}

/* (x * a + y * b) >> bits. Narrow is a + b <= 2^16 and bits <= 16: then halves of x and y give sums of 32 bits. */
GS_INLINE uint32_t mixed(uint32_t x, uint32_t a, uint32_t y, uint32_t b, uint32_t bits, bool is_narrow)
{
    if (!is_narrow) {
        return (uint32_t)(((uint64_t)x * a + (uint64_t)y * b) >> bits);
    }
    return (((x >> 16) * a + (y >> 16) * b) << (16 - bits)) + (((x & 0xffffu) * a + (y & 0xffffu) * b) >> bits);
}

void gs_signal_denoise(const gs_signal_denoise_t *p, const uint32_t *in, uint32_t *out, uint32_t *noise,
                       uint32_t *state)
{
    const uint32_t bits = p->share_bits;
    const bool is_narrow = bits <= 16 && (p->take[0] | p->take[1] | p->keep[0] | p->keep[1] | p->floor) < 0x8000u;
    for (uint32_t channel = 0; channel < p->channels; ++channel) {
        const uint32_t heard = in[channel] << p->noise_bits;
        const uint32_t side = channel % 2;
        const uint32_t level = mixed(heard, p->take[side], state[channel], p->keep[side], bits, is_narrow);
        const uint32_t least = mixed(in[channel], p->floor, 0, 0, bits, is_narrow);
        const uint32_t taken = level < heard ? level : heard;
        const uint32_t rest = (heard - taken) >> p->noise_bits;
        out[channel] = rest < least ? least : rest;
        noise[channel] = state[channel] = p->is_clamping ? taken : level;
    }
}

/* A number as 2^octave * (1 + fraction / 2^16), rounded down. */
typedef struct {
    uint32_t octave;
    int32_t fraction;
} floating_t;

/* x > 0. */
static floating_t floating_of(uint32_t x)
{
    const uint32_t zeros = gs_signal_headroom(x);
    return (floating_t){31 - zeros, (int32_t)(x << zeros >> 15 & 0xffffu)};
}

static int16_t gain_of(const int16_t *gains, uint32_t noise)
{
    if (noise < 3) {
        return gains[noise];
    }
    const floating_t x = floating_of(noise);
    const int16_t *parabola = gains + 4 * x.octave - 2;
    const int32_t t = x.fraction >> 6;
    const int32_t slope = parabola[1] * 32 + (parabola[2] * t >> 5);
    return (int16_t)(parabola[0] + ((slope * t + 0x4000) >> 15));
}

void gs_signal_pcan(const gs_signal_pcan_t *p, const uint32_t *in, const uint32_t *noise, uint32_t *out)
{
    for (uint32_t channel = 0; channel < p->channels; ++channel) {
        const uint32_t gain = (uint32_t)gain_of(p->gains, noise[channel]);
        const uint32_t x = mixed(in[channel], gain, 0, 0, p->shift, gain <= 0xffffu && p->shift <= 16);
        /* x^2 / 4 below 2, then x - 1; from 12 bits behind the point to 6. */
        out[channel] = x < 0x2000u ? x * x >> 20 : (x - 0x1000u) >> 6;
    }
}

void gs_signal_log(const gs_signal_log_t *p, const uint32_t *in, int16_t *out)
{
    for (uint32_t channel = 0; channel < p->channels; ++channel) {
        const uint32_t given = in[channel] << p->left;
        const floating_t x = floating_of(given ? given : 1);
        const uint16_t *bulge = p->bulge + (x.fraction >> 9);
        /* A straight line between two entries would shift by 9; TensorFlow Lite Micro shifts by 16. */
        const int32_t fraction = x.fraction + bulge[0] + ((bulge[1] - bulge[0]) * (x.fraction & 511) >> 16);
        const uint32_t natural = x.octave * LN_2 + (((uint32_t)fraction * LN_2 + 0x8000u) >> 16);
        out[channel] = gs_signal_saturate((int32_t)((natural * p->scale + 0x8000u) >> 16));
    }
}
