/* State and arithmetic of the ESP32-S3's vector unit, for gs_vector_unit.c alone.

   What instructions do is as real chips have it, odd shifts included: a shift to the right by all bits of a value or more
   gives 0, and the last operand of 1 of a few adds half of the whole register, not of what the shift drops. */
#ifndef GS_VECTOR_ARITHMETIC_H
#define GS_VECTOR_ARITHMETIC_H

#include <stdbool.h>
#include <stdint.h>

typedef union {
    int8_t b[16];
    int16_t h[8];
    int32_t w[4];
} vector_t;

/* --- state ------------------------------------------------------------------------------------------------------ */

static vector_t q[8];
static int64_t accx;
static uint32_t sar_byte;

/* QACC has 320 bits: 16 lanes of 20 or 8 of 40, of which it holds those that were used last. */
static int32_t narrow[16];
static int64_t wide[8];
static bool is_wide;

static int64_t saturate(int64_t value, int bits)
{
    const int64_t end = (int64_t)1 << (bits - 1);
    return value >= end ? end - 1 : value < -end ? -end : value;
}

static int32_t saturate32(int32_t value, int bits)
{
    const int32_t end = 1 << (bits - 1);
    return value >= end ? end - 1 : value < -end ? -end : value;
}

static int32_t *narrow_lanes(void)
{
    for (int i = 0; is_wide && i < 8; ++i) {
        narrow[2 * i] = (int32_t)((uint32_t)wide[i] << 12) >> 12;
        narrow[2 * i + 1] = (int32_t)((uint32_t)(wide[i] >> 20) << 12) >> 12;
    }
    is_wide = false;
    return narrow;
}

static int64_t *wide_lanes(void)
{
    for (int i = 0; !is_wide && i < 8; ++i) {
        wide[i] = (int64_t)narrow[2 * i + 1] * (1 << 20) + (narrow[2 * i] & 0xfffff);
    }
    is_wide = true;
    return wide;
}

/* Bytes of QACC. */
static uint8_t *qacc_byte(int number)
{
    return (uint8_t *)&wide_lanes()[number / 5] + number % 5;
}

static void store_qacc(uint8_t *to, int first, int count)
{
    for (int i = 0; i < count; ++i) {
        to[i] = *qacc_byte(first + i);
    }
}

static void load_qacc(const uint8_t *from, int first, int count)
{
    for (int i = 0; i < count; ++i) {
        *qacc_byte(first + i) = from[i];
    }
    for (int i = 0; i < 8; ++i) {
        wide[i] = (int64_t)((uint64_t)wide[i] << 24) >> 24;
    }
}

/* --- what instructions are made of ------------------------------------------------------------------------------- */

static int64_t shift_right(int64_t value, uint32_t count, uint32_t bits)
{
    return count < bits ? value >> count : 0;
}

static int64_t add_half_register(int64_t value, uint32_t word, int bits)
{
    const int64_t half =
        ((int32_t)word >> 1 & (((int64_t)1 << (bits - 1)) - 1)) - ((int32_t)word < 0 ? (int64_t)1 << (bits - 1) : 0);
    const int64_t sum = value >= 0 ? value + half : value - half;
    return (int64_t)((uint64_t)sum << (64 - bits)) >> (64 - bits);
}

static void add_to_accx(const vector_t *x, const vector_t *y)
{
    int32_t sum = 0;
    for (int i = 0; i < 16; ++i) {
        sum += x->b[i] * y->b[i];
    }
    accx = saturate(accx + sum, 40);
}

static void add_to_narrow(const vector_t *x, const vector_t *y)
{
    int32_t *lanes = narrow_lanes();
    for (int i = 0; i < 16; ++i) {
        lanes[i] = saturate32(lanes[i] + x->b[i] * y->b[i], 20);
    }
}

static void add_scaled(const vector_t *x, int32_t factor)
{
    int32_t *lanes = narrow_lanes();
    for (int i = 0; i < 16; ++i) {
        lanes[i] = saturate32(lanes[i] + x->b[i] * factor, 20);
    }
}

static void add_to_wide(const vector_t *x, const vector_t *y)
{
    int64_t *lanes = wide_lanes();
    for (int i = 0; i < 8; ++i) {
        lanes[i] = saturate(lanes[i] + x->h[i] * y->h[i], 40);
    }
}

static void add_scaled_to_wide(const vector_t *x, int32_t factor)
{
    int64_t *lanes = wide_lanes();
    for (int i = 0; i < 8; ++i) {
        lanes[i] = saturate(lanes[i] + x->h[i] * factor, 40);
    }
}

static void set_narrow(const vector_t *x)
{
    int32_t *lanes = narrow_lanes();
    for (int i = 0; i < 16; ++i) {
        lanes[i] = x->b[i];
    }
}

static void set_wide(const vector_t *x)
{
    int64_t *lanes = wide_lanes();
    for (int i = 0; i < 8; ++i) {
        lanes[i] = x->h[i];
    }
}

static vector_t shift_narrow(uint32_t word, bool rounded)
{
    vector_t found;
    int32_t *lanes = narrow_lanes();
    for (int i = 0; i < 16; ++i) {
        const int32_t lane = rounded ? (int32_t)add_half_register(lanes[i], word, 20) : lanes[i];
        lanes[i] = (word & 31) < 20 ? lane >> (word & 31) : 0;
        found.b[i] = (int8_t)saturate32(lanes[i], 8);
    }
    return found;
}

static vector_t shift_wide(uint32_t word, bool rounded)
{
    vector_t found;
    int64_t *lanes = wide_lanes();
    for (int i = 0; i < 8; ++i) {
        lanes[i] = shift_right(rounded ? add_half_register(lanes[i], word, 40) : lanes[i], word & 63, 40);
        found.h[i] = (int16_t)saturate(lanes[i], 16);
    }
    return found;
}

/* Sixteen bytes of two neighbours, from SAR_BYTE on. */
static vector_t joined(const vector_t *low, const vector_t *high)
{
    vector_t found;
    for (uint32_t i = 0; i < 16; ++i) {
        const uint32_t from = i + sar_byte;
        found.b[i] = from < 16 ? low->b[from] : high->b[from - 16];
    }
    return found;
}

static void zip(vector_t *x, vector_t *y, int size)
{
    const vector_t low = *x, high = *y;
    int8_t pairs[32];
    for (int i = 0; i < 16; ++i) {
        pairs[i / size * 2 * size + i % size] = low.b[i];
        pairs[(i / size * 2 + 1) * size + i % size] = high.b[i];
    }
    for (int i = 0; i < 16; ++i) {
        x->b[i] = pairs[i];
        y->b[i] = pairs[16 + i];
    }
}

static void unzip(vector_t *x, vector_t *y, int size)
{
    const vector_t both[2] = {*x, *y};
    for (int i = 0; i < 16; ++i) {
        const int from = i / size * 2 * size + i % size;
        x->b[i] = both[from / 16].b[from % 16];
        y->b[i] = both[(from + size) / 16].b[(from + size) % 16];
    }
}

#define EACH(lane, count, value) \
    vector_t found; \
    for (int i = 0; i < (count); ++i) { \
        found.lane[i] = (value); \
    } \
    return found

static vector_t add8(const vector_t *x, const vector_t *y)
{
    EACH(b, 16, (int8_t)saturate32(x->b[i] + y->b[i], 8));
}

static vector_t sub8(const vector_t *x, const vector_t *y)
{
    EACH(b, 16, (int8_t)saturate32(x->b[i] - y->b[i], 8));
}

static vector_t add16(const vector_t *x, const vector_t *y)
{
    EACH(h, 8, (int16_t)saturate32(x->h[i] + y->h[i], 16));
}

static vector_t sub16(const vector_t *x, const vector_t *y)
{
    EACH(h, 8, (int16_t)saturate32(x->h[i] - y->h[i], 16));
}

static vector_t greatest8(const vector_t *x, const vector_t *y)
{
    EACH(b, 16, x->b[i] > y->b[i] ? x->b[i] : y->b[i]);
}

static vector_t least8(const vector_t *x, const vector_t *y)
{
    EACH(b, 16, x->b[i] < y->b[i] ? x->b[i] : y->b[i]);
}

static vector_t multiply16(const vector_t *x, const vector_t *y, uint32_t sar)
{
    EACH(h, 8, (int16_t)(sar < 32 ? x->h[i] * y->h[i] >> sar : 0));
}

static vector_t and (const vector_t *x, const vector_t *y)
{
    EACH(w, 4, x->w[i] & y->w[i]);
}

static vector_t or (const vector_t *x, const vector_t *y)
{
    EACH(w, 4, x->w[i] | y->w[i]);
}

static vector_t xor (const vector_t *x, const vector_t *y)
{
    EACH(w, 4, x->w[i] ^ y->w[i]);
}

static vector_t left32(const vector_t *x, uint32_t sar)
{
    EACH(w, 4,
         (int32_t)(sar < 32      ? (uint32_t)x->w[i] << sar
                   : x->w[i] < 0 ? 0x80000000u
                   : x->w[i] > 0 ? 0x7fffffffu
                                 : 0u));
}

static vector_t filled(int32_t byte)
{
    EACH(b, 16, (int8_t)byte);
}

#ifndef GS_VECTOR_HOSTED
/* Floating-point registers have numbers in the code only. */
#define EACH_FLOAT(X) X(0) X(1) X(2) X(3) X(4) X(5) X(6) X(7) X(8) X(9) X(10) X(11) X(12) X(13) X(14) X(15)
#define WRITE_FLOAT(n) \
    case n: \
        __asm__ volatile("wfr f" #n ", %0" ::"a"(word)); \
        break;
#define READ_FLOAT(n) \
    case n: \
        __asm__ volatile("rfr %0, f" #n : "=a"(word)); \
        break;

static void write_float(int number, uint32_t word)
{
    switch (number) {
        EACH_FLOAT(WRITE_FLOAT)
    }
}

static uint32_t read_float(int number)
{
    uint32_t word = 0;
    switch (number) {
        EACH_FLOAT(READ_FLOAT)
    }
    return word;
}
#endif

#endif
