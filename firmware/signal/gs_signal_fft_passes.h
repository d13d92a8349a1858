/* The transforms of gs_signal_fft.h, for any type: pairs of samples are complex points, which are decimated in time, in
   place: five, three, two, then four at a time. What is rounded when follows KISS FFT, since TensorFlow Lite Micro's
   bits are those.

   A file defines its arithmetic, then includes this one:
     sample_t, value_t       a number in memory, and in a register
     plus, minus             of integers they wrap
     times(a, b)             a * b, where b is part of a turn
     dot, cross (a, b, c, d) a * b + c * d and a * b - c * d, where b and d are parts of a turn
     share(x, n)             what x gives to a sum of n terms
     halved(x)
     TURNS_BY_ONE            whether a product with the first turn can change a share */
#ifndef GS_SIGNAL_FFT_PASSES_H
#define GS_SIGNAL_FFT_PASSES_H

#include <stdbool.h>

#include "gs_inline.h"
#include "gs_signal_fft.h"

typedef struct {
    value_t re;
    value_t im;
} point_t;

GS_INLINE void put(sample_t *at, point_t z)
{
    at[0] = (sample_t)z.re;
    at[1] = (sample_t)z.im;
}

GS_INLINE point_t share_at(const sample_t *at, int32_t terms)
{
    return (point_t){share(at[0], terms), share(at[1], terms)};
}

GS_INLINE point_t sum_of(point_t a, point_t b)
{
    return (point_t){plus(a.re, b.re), plus(a.im, b.im)};
}

GS_INLINE point_t difference_of(point_t a, point_t b)
{
    return (point_t){minus(a.re, b.re), minus(a.im, b.im)};
}

GS_INLINE point_t turned(point_t z, const sample_t *turn)
{
    return (point_t){cross(z.re, turn[0], z.im, turn[1]), dot(z.re, turn[1], z.im, turn[0])};
}

/* From -0, so that the zeros of floats change their sign, too. */
GS_INLINE sample_t negated(value_t x)
{
    return (sample_t)minus(-(value_t)0, x);
}

/* Combine four points that lie `apart` samples from each other; the nth is turned by turns[n * angle]. */
GS_INLINE void combine(sample_t *at, uint32_t apart, const sample_t *turns, uint32_t angle, bool is_turned,
                       bool is_inverse)
{
    point_t z[4];
    GS_UNROLL
    for (uint32_t n = 0; n < 4; ++n) {
        z[n] = share_at(at + n * apart, 4);
        if (n > 0 && is_turned) {
            z[n] = turned(z[n], turns + n * angle);
        }
    }
    const point_t even = sum_of(z[0], z[2]);
    const point_t odd = sum_of(z[1], z[3]);
    put(at, sum_of(even, odd));
    put(at + 2 * apart, difference_of(even, odd));
    const point_t along = difference_of(z[0], z[2]);
    const point_t across = difference_of(z[1], z[3]);
    put(at + (is_inverse ? 3 : 1) * apart, (point_t){plus(along.re, across.im), minus(along.im, across.re)});
    put(at + (is_inverse ? 1 : 3) * apart, (point_t){minus(along.re, across.im), plus(along.im, across.re)});
}

GS_INLINE point_t scaled(point_t z, value_t factor)
{
    return (point_t){times(z.re, factor), times(z.im, factor)};
}

/* `third` is the turn by a third of the circle. */
GS_INLINE void combine_three(sample_t *at, uint32_t apart, const point_t *z, const sample_t *third)
{
    const point_t both = sum_of(z[1], z[2]);
    const point_t along = difference_of(z[0], (point_t){halved(both.re), halved(both.im)});
    const point_t across = scaled(difference_of(z[1], z[2]), third[1]);
    put(at, sum_of(z[0], both));
    put(at + apart, (point_t){minus(along.re, across.im), plus(along.im, across.re)});
    put(at + 2 * apart, (point_t){plus(along.re, across.im), minus(along.im, across.re)});
}

/* turns[fifth] is the turn by a fifth of the circle. */
GS_INLINE void combine_five(sample_t *at, uint32_t apart, const point_t *z, const sample_t *turns, uint32_t fifth)
{
    const point_t outer = sum_of(z[1], z[4]);
    const point_t inner = sum_of(z[2], z[3]);
    put(at, sum_of(z[0], sum_of(outer, inner)));
    for (uint32_t n = 1; n <= 2; ++n) {
        const sample_t *own = turns + n * fifth;
        const sample_t *other = turns + (3 - n) * fifth;
        const point_t along = sum_of(sum_of(z[0], scaled(outer, own[0])), scaled(inner, other[0]));
        const point_t a = scaled(difference_of(z[1], z[4]), own[1]);
        const point_t b = scaled(difference_of(z[2], z[3]), other[1]);
        /* The order of negations decides the signs of zeros. */
        const point_t across = n == 1 ? (point_t){negated(plus(a.im, b.im)), negated(minus(negated(a.re), b.re))}
                                      : (point_t){minus(b.im, a.im), minus(a.re, b.re)};
        put(at + n * apart, sum_of(along, across));
        put(at + (5 - n) * apart, difference_of(along, across));
    }
}

/* A pass that combines 2, 3 or 5 points, in either direction. */
static void run_prime_pass(const gs_signal_fft_t *p, sample_t *samples, uint32_t apart, uint32_t terms)
{
    const sample_t *turns = p->turns;
    const uint32_t part = 2 * p->points / terms;
    const uint32_t step = 2 * part / apart;
    point_t z[5] = {{0, 0}};
    for (sample_t *block = samples; block < samples + 2 * p->points; block += terms * apart) {
        for (uint32_t k = 0; k < apart / 2; ++k) {
            sample_t *at = block + 2 * k;
            for (uint32_t n = 0; n < terms; ++n) {
                const point_t x = share_at(at + n * apart, (int32_t)terms);
                z[n] = n > 0 ? turned(x, turns + n * k * step) : x;
            }
            if (terms == 5) {
                combine_five(at, apart, z, turns, part);
            } else if (terms == 3) {
                combine_three(at, apart, z, turns + part);
            } else {
                put(at, sum_of(z[0], z[1]));
                put(at + apart, difference_of(z[0], z[1]));
            }
        }
    }
}

/* Run passes until a power of 4 is left; returns how far apart the points of the next one lie. */
static uint32_t run_first_passes(const gs_signal_fft_t *p, sample_t *samples)
{
    uint32_t apart = 2;
    uint32_t left = p->points;
    while ((left & (left - 1)) != 0 || (left & 0x55555555u) == 0) {
        const uint32_t terms = left % 5 == 0 ? 5 : left % 3 == 0 ? 3 : 2;
        if (terms == 2 && apart == 2) { /* of a power of 2: no turn but the first */
            for (sample_t *at = samples; at < samples + 2 * left; at += 4) {
                const point_t a = share_at(at, 2);
                const point_t b = TURNS_BY_ONE ? turned(share_at(at + 2, 2), p->turns) : share_at(at + 2, 2);
                put(at, sum_of(a, b));
                put(at + 2, difference_of(a, b));
            }
        } else {
            run_prime_pass(p, samples, apart, terms);
        }
        apart *= terms;
        left /= terms;
    }
    return apart;
}

/* Transform points that stand in their places. */
GS_INLINE void run_passes(const gs_signal_fft_t *p, sample_t *samples, bool is_inverse)
{
    const sample_t *turns = p->turns;
    const uint32_t count = 2 * p->points;
    uint32_t apart = run_first_passes(p, samples);
    uint32_t step = p->points / apart;
    for (; apart < count; apart *= 4, step /= 4) {
        for (sample_t *block = samples; block < samples + count; block += 4 * apart) {
            combine(block, apart, turns, 0, TURNS_BY_ONE, is_inverse);
            for (uint32_t k = 1; k < apart / 2; ++k) {
                combine(block + 2 * k, apart, turns, k * step, true, is_inverse);
            }
        }
    }
}

typedef struct {
    point_t even;
    point_t odd;
} parts_t;

/* What the even and the odd samples have of point k and of its mirror image; k >= 1. */
GS_INLINE parts_t parts_of(const gs_signal_fft_t *p, const sample_t *points, uint32_t k)
{
    const sample_t *mirror = points + 2 * (p->points - k);
    const point_t a = share_at(points + 2 * k, 2);
    const point_t b = {share(mirror[0], 2), share(negated(mirror[1]), 2)};
    const point_t odd = turned(difference_of(a, b), (const sample_t *)p->split_turns + 2 * (k - 1));
    return (parts_t){sum_of(a, b), {(sample_t)odd.re, (sample_t)odd.im}};
}

GS_INLINE void transform(const gs_signal_fft_t *p, const sample_t *in, sample_t *out)
{
    const uint32_t points = p->points;
    const uint32_t size = p->size;
    for (uint32_t frame = 0; frame < p->frames; ++frame, in += size, out += 2 * points + 2) {
        for (uint32_t k = 0; k < size / 2; ++k) {
            put(out + 2 * p->places[k], (point_t){in[2 * k], in[2 * k + 1]});
        }
        for (uint32_t k = size / 2; k < points; ++k) {
            put(out + 2 * p->places[k], (point_t){2 * k < size ? in[2 * k] : 0, 0});
        }
        run_passes(p, out, false);
        const point_t ends = share_at(out, 2);
        put(out, (point_t){plus(ends.re, ends.im), 0});
        put(out + 2 * points, (point_t){minus(ends.re, ends.im), 0});
        for (uint32_t k = 1; k <= points / 2; ++k) {
            const parts_t z = parts_of(p, out, k);
            const point_t low = {halved(plus(z.even.re, z.odd.re)), halved(plus(z.even.im, z.odd.im))};
            const point_t high = {halved(minus(z.even.re, z.odd.re)), halved(minus(z.odd.im, z.even.im))};
            put(out + 2 * k, low);
            put(out + 2 * (points - k), high);
        }
    }
}

GS_INLINE void transform_back(const gs_signal_fft_t *p, const sample_t *in, sample_t *out)
{
    const uint32_t points = p->points;
    for (uint32_t frame = 0; frame < p->frames; ++frame, in += 2 * points + 2, out += 2 * points) {
        put(out, (point_t){plus(in[0], in[2 * points]), minus(in[0], in[2 * points])});
        put(out, share_at(out, 2));
        for (uint32_t k = 1; k <= points / 2; ++k) {
            const parts_t z = parts_of(p, in, k);
            const point_t high = difference_of(z.even, z.odd);
            put(out + 2 * p->places[k], sum_of(z.even, z.odd));
            put(out + 2 * p->places[points - k], (point_t){high.re, negated(high.im)});
        }
        run_passes(p, out, true);
    }
}

#endif
