#include "gs_quant.h"

#include <string.h>

#include "../base/gs_lane_count.h"
#include "../base/gs_math.h"

/* The number of a field. Loops become vectors only if it is as wide as an address, so that it cannot wrap around. */
#if GS_LANES > 1
typedef size_t field_number_t;
#else
typedef uint32_t field_number_t;
#endif

static float greatest(uint32_t bits)
{
    return (float)((1u << (bits - 1)) - 1);
}

/* The bits of a float's magnitude, which are ordered as the magnitudes are; 0 for NaN. */
static inline int32_t size_unless_nan(uint32_t bits)
{
    const int32_t size = (int32_t)(bits & 0x7fffffffu);
    return size & -(size <= 0x7f800000);
}

void gs_quant_see(gs_quant_range_t *range, const float *values, uint32_t count, uint32_t bits)
{
    range->count += count;
    if (bits == 1) {
        for (uint32_t i = 0; i < count; ++i) {
            range->sum = range->sum + gs_absf(values[i]);
        }
    } else if (GS_LANES > 1 && bits < 16) { /* Compilers turn only a plain maximum into vectors. */
        int32_t max = (int32_t)range->max;
        for (size_t i = 0; i < count; ++i) {
            const int32_t counted = size_unless_nan(gs_bits_of(values[i]));
            max = counted > max ? counted : max;
        }
        range->max = (uint32_t)max;
    } else if (bits < 16) {
        uint32_t max = range->max;
        for (uint32_t i = 0; i < count; ++i) {
            const uint32_t size = gs_bits_of(values[i]) & 0x7fffffffu; /* ordered as the sizes are; NaN is above them */
            max = size > max && size <= 0x7f800000u ? size : max;
        }
        range->max = max;
    }
}

float gs_quant_scale(const gs_quant_range_t *range, uint32_t bits)
{
    if (bits >= 16 || range->count == 0) {
        return 0.0f;
    }
    return bits == 1 ? range->sum / (float)range->count : gs_float_of(range->max) / greatest(bits);
}

/* The field of a value, 2 to 8 bits wide. */
static inline uint32_t field_of(float value, float scale, float limit)
{
#if GS_LANES > 1 /* Vectors clamp the magnitude faster as an integer. */
    const uint32_t bits = gs_bits_of(value / scale);
    const int32_t most = scale == 0.0f ? 0 : (int32_t)gs_bits_of(limit);
    const int32_t size = size_unless_nan(bits);
    const float x = gs_float_of((uint32_t)(size < most ? size : most) | (bits & 0x80000000u));
#else
    float x = scale == 0.0f ? 0.0f : value / scale;
    x = x > limit ? limit : x < -limit ? -limit : x == x ? x : 0.0f; /* what is not finite, no receiver takes */
#endif
    return (uint32_t)(int32_t)gs_rintf(x);
}

void gs_quant_store(uint8_t *packed, uint32_t from, const float *values, uint32_t count, float scale, uint32_t bits)
{
    if (bits == 32) {
        memcpy(packed + 4 * (size_t)from, values, 4 * (size_t)count);
        return;
    }
    if (bits == 16) {
        for (uint32_t i = 0; i < count; ++i) {
            const uint32_t u = gs_bits_of(values[i]);
            gs_store_u16(packed + 2 * ((size_t)from + i), (uint16_t)((u + 0x7fffu + (u >> 16 & 1u)) >> 16));
        }
        return;
    }
    const float limit = greatest(bits);
    if (bits == 8) {
        for (field_number_t i = 0; i < count; ++i) {
            packed[from + i] = (uint8_t)field_of(values[i], scale, limit);
        }
        return;
    }
    for (uint32_t i = 0; i < count; ++i) {
        const uint32_t field = bits == 1 ? values[i] < 0.0f : field_of(values[i], scale, limit) & ((1u << bits) - 1);
        const uint64_t at = ((uint64_t)from + i) * bits;
        packed[at / 8] = (uint8_t)(packed[at / 8] | field << at % 8);
    }
}

float gs_quant_load_one(const uint8_t *packed, uint32_t i, float scale, uint32_t bits)
{
    if (bits == 32) {
        return gs_load_f32(packed + 4 * (size_t)i);
    }
    if (bits == 16) {
        return gs_float_of((uint32_t)gs_load_u16(packed + 2 * (size_t)i) << 16);
    }
    const uint64_t at = (uint64_t)i * bits;
    const uint32_t field = (uint32_t)packed[at / 8] >> at % 8 & ((1u << bits) - 1);
    if (bits == 1) {
        return field ? -scale : scale;
    }
    const int32_t sign = 1 << (bits - 1);
    return (float)(((int32_t)field ^ sign) - sign) * scale;
}

void gs_quant_load(const uint8_t *packed, uint32_t from, float *values, uint32_t count, float scale, uint32_t bits)
{
    if (bits == 32) {
        memcpy(values, packed + 4 * (size_t)from, 4 * (size_t)count);
    } else if (bits == 8) {
        for (field_number_t i = 0; i < count; ++i) {
            values[i] = (float)(int8_t)packed[from + i] * scale;
        }
    } else if (GS_LANES > 1 && bits == 16) {
        for (field_number_t i = 0; i < count; ++i) {
            values[i] = gs_float_of((uint32_t)gs_load_u16(packed + 2 * (from + i)) << 16);
        }
    } else {
        for (uint32_t i = 0; i < count; ++i) {
            values[i] = gs_quant_load_one(packed, from + i, scale, bits);
        }
    }
}

void gs_quant_store_exact(uint8_t *packed, uint32_t from, float value, uint32_t bits)
{
    const uint32_t shift = from * bits % 8;
    uint8_t *bytes = packed + from * bits / 8;
    gs_store_u32(bytes, bytes[0] | gs_bits_of(value) << shift);
    if (shift) {
        bytes[4] = (uint8_t)(gs_bits_of(value) >> (32 - shift));
    }
}

float gs_quant_load_exact(const uint8_t *packed, uint32_t from, uint32_t bits)
{
    const uint32_t shift = from * bits % 8;
    const uint8_t *bytes = packed + from * bits / 8;
    return gs_float_of(gs_load_u32(bytes) >> shift | (shift ? (uint32_t)bytes[4] << (32 - shift) : 0));
}

bool gs_quant_is_valid(const uint8_t *packed, uint32_t count, uint32_t bits)
{
    const uint32_t spare = (uint32_t)(8 * gs_quant_bytes(count, bits) - (uint64_t)count * bits);
    if (spare && packed[gs_quant_bytes(count, bits) - 1] >> (8 - spare)) {
        return false;
    }
    if (bits >= 16 || bits == 1) {
        return true;
    }
    const uint32_t least = 1u << (bits - 1); /* the field -2^(bits-1), which no rounding gives */
    if (bits == 8) {
        return !memchr(packed, (int)least, count);
    }
    for (uint32_t i = 0; i < count; ++i) {
        const uint64_t at = (uint64_t)i * bits;
        if (((uint32_t)packed[at / 8] >> at % 8 & ((1u << bits) - 1)) == least) {
            return false;
        }
    }
    return true;
}
