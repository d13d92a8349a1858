/* What a chip makes of the arithmetic that nodes stand on: a line a group of vectors, with CRCs of its results.

   The vectors are drawn by index, so that the host has the same (gossamer/util/selftest.py, which computes what ought to come
   by gossamer.spec). A group is an assumption of SPEC.md 1, 2, 5 or 9; a chip that breaks it shows a wrong line. */
#include "gs_board.h"
#include "gs_bytes.h"
#include "gs_cobs.h"
#include "gs_crc.h"
#include "gs_loops.h"
#include "gs_math.h"
#include "gs_panel.h"
#include "gs_quant.h"
#include "gs_rng.h"
#include "gs_sha256.h"

#define VERSION "2"
#define STREAM 1000u /* of the first group */
#define BLOCKS 2u
#define RESULTS 64u /* in a block */
#define MESSAGE_BYTES 64u
#define VALUES 16u
#define ROWS 7u /* blocks of four, two and one */
#define TERMS 3u
#define SLOPE 0.1f

typedef struct {
    uint32_t a, b, c;
} vector_t;

static const uint32_t seed[2] = {20, 26};

/* --- operands --------------------------------------------------------------------------------------------------- */

static float any(uint32_t u)
{
    return gs_float_of(u);
}

/* Between 2^-7 and 2^9, of either sign. */
static float near(uint32_t u)
{
    return gs_float_of((u & 0x807fffffu) | (120 + (u >> 23 & 15)) << 23);
}

/* Subnormal, or nearly. */
static float tiny(uint32_t u)
{
    return gs_float_of(u & 0x80ffffffu);
}

static uint32_t result(float x)
{
    return x != x ? 0x7fc00000u : gs_bits_of(x);
}

/* --- groups ----------------------------------------------------------------------------------------------------- */

static uint32_t draw(vector_t v)
{
    return v.a ^ v.b ^ v.c;
}

static uint32_t add(vector_t v)
{
    return result(near(v.a) + near(v.b));
}

static uint32_t subtract(vector_t v)
{
    return result(near(v.a) - near(v.b));
}

static uint32_t multiply(vector_t v)
{
    return result(near(v.a) * near(v.b));
}

static uint32_t not_fused(vector_t v)
{
    return result(near(v.a) * near(v.b) + near(v.c));
}

static uint32_t subnormal_sum(vector_t v)
{
    return result(tiny(v.a) + tiny(v.b));
}

static uint32_t subnormal_product(vector_t v)
{
    return result(tiny(v.a) * near(v.b));
}

static uint32_t any_sum(vector_t v)
{
    return result(any(v.a) + any(v.b));
}

static uint32_t any_product(vector_t v)
{
    return result(any(v.a) * any(v.b));
}

static uint32_t divide(vector_t v)
{
    return result(near(v.a) / near(v.b));
}

static uint32_t any_quotient(vector_t v)
{
    return result(any(v.a) / any(v.b));
}

static uint32_t square_root(vector_t v)
{
    return result(gs_sqrtf(gs_absf(v.b & 1 ? near(v.a) : any(v.a))));
}

static uint32_t from_integer(vector_t v)
{
    return result(v.b & 1 ? (float)(int32_t)v.a : (float)v.a);
}

static uint32_t to_integer(vector_t v)
{
    return (uint32_t)(int32_t)(near(v.a) * 1000.0f);
}

static uint32_t round_to_even(vector_t v)
{
    return result(gs_rintf(near(v.a) * 0.5f));
}

static uint32_t compare(vector_t v)
{
    const float x = any(v.a);
    const float y = v.c & 1 ? any(v.b) : -x;
    return (uint32_t)(x < y) | (uint32_t)(x <= y) << 1 | (uint32_t)(x == y) << 2 | (uint32_t)(x != y) << 3 |
           (uint32_t)(x > y) << 4 | (uint32_t)(x >= y) << 5;
}

static uint32_t exponential(vector_t v)
{
    return result(gs_expf(near(v.a)));
}

static uint32_t logarithm(vector_t v)
{
    return result(gs_logf(gs_absf(near(v.a))));
}

static uint32_t integers(vector_t v)
{
    const uint32_t high = (uint32_t)((uint64_t)v.a * v.b >> 32);
    const uint32_t signed_high = (uint32_t)((uint64_t)((int64_t)(int32_t)v.a * (int32_t)v.b) >> 32);
    const int32_t divisor = (int32_t)(v.c >> 1 | 1);
    return high ^ signed_high ^ v.a / (v.b | 1) ^ v.a % (v.b | 1) ^ (uint32_t)((int32_t)v.a / divisor) ^
           (uint32_t)((int32_t)v.b % divisor);
}

/* A message of v.a % 64 bytes, drawn from v.b. */
static size_t message(vector_t v, uint8_t *bytes)
{
    const size_t len = v.a % MESSAGE_BYTES;
    gs_rng_t rng;
    gs_rng_init(&rng, seed, STREAM, v.b, v.c);
    for (uint32_t i = 0; i < len; ++i) {
        const uint32_t u = gs_rng_at(&rng, i);
        bytes[i] = u & 0x700 ? (uint8_t)u : 0; /* zeros mean something to COBS */
    }
    return len;
}

static uint32_t crc(vector_t v)
{
    uint8_t bytes[MESSAGE_BYTES];
    return gs_crc32(0, bytes, message(v, bytes));
}

static uint32_t sha256(vector_t v)
{
    uint8_t bytes[MESSAGE_BYTES];
    uint8_t digest[GS_SHA256_BYTES];
    gs_sha256_t sha;
    gs_sha256_init(&sha);
    gs_sha256_update(&sha, bytes, message(v, bytes));
    gs_sha256_final(&sha, digest);
    return gs_load_u32(digest);
}

static uint32_t hmac(vector_t v)
{
    uint8_t bytes[MESSAGE_BYTES];
    uint8_t digest[GS_SHA256_BYTES];
    gs_hmac_key_t key;
    const size_t len = message(v, bytes);
    gs_hmac_init(&key, bytes, len < 32 ? len : 32);
    gs_hmac(&key, bytes, len, digest);
    return gs_load_u32(digest);
}

static uint32_t frames(vector_t v)
{
    uint8_t bytes[MESSAGE_BYTES];
    uint8_t encoded[GS_COBS_BYTES(MESSAGE_BYTES)];
    uint8_t decoded[MESSAGE_BYTES];
    gs_cobs_t cobs;
    const size_t len = message(v, bytes);
    const size_t encoded_len = gs_cobs_encode(bytes, len, encoded);
    bool is_whole = false;
    gs_cobs_init(&cobs, decoded, sizeof decoded);
    for (size_t i = 0; i < encoded_len; ++i) {
        is_whole = gs_cobs_feed(&cobs, encoded[i]);
    }
    is_whole = len == 0 || (is_whole && cobs.len == len && memcmp(decoded, bytes, len) == 0);
    return is_whole ? gs_crc32(0, encoded, encoded_len) : 0;
}

/* 16 values in 16, 8, 4, 2 or 1 bits: the packed bytes, the scale, and what a receiver reads. */
static uint32_t quantize(vector_t v)
{
    static const uint32_t widths[] = {16, 8, 4, 2, 1};
    const uint32_t bits = widths[v.a % 5];
    float values[VALUES];
    uint8_t packed[2 * VALUES] = {0};
    uint8_t read[4 * VALUES];
    gs_quant_range_t range = {0};
    gs_rng_t rng;
    gs_rng_init(&rng, seed, STREAM, v.b, v.c);
    for (uint32_t i = 0; i < VALUES; ++i) {
        values[i] = near(gs_rng_at(&rng, i));
    }
    gs_quant_see(&range, values, VALUES, bits);
    const float scale = gs_quant_scale(&range, bits);
    gs_quant_store(packed, 0, values, VALUES, scale, bits);
    for (uint32_t i = 0; i < VALUES; ++i) {
        gs_store_u32(read + 4 * i, gs_bits_of(gs_quant_load_one(packed, i, scale, bits)));
    }
    return gs_crc32(gs_crc32(0, packed, gs_quant_bytes(VALUES, bits)), read, sizeof read);
}

/* c + a b for the first 1 to 4 columns, as training computes it. */
static uint32_t matrices(vector_t v)
{
    enum { C = ROWS * GS_PANEL_WIDTH, A = ROWS * TERMS, B = TERMS * GS_PANEL_WIDTH };
    float values[C + A + B];
    gs_panel_row_t panel[GS_PANEL_TERMS];
    gs_panel_product_t product = {
        .c = values, .c_r = GS_PANEL_WIDTH, .c_i = 1, .a_r = TERMS, .a_k = 1, .rows = ROWS, .columns = 1 + v.a % 4};
    gs_rng_t rng;
    gs_rng_init(&rng, seed, STREAM, v.b, v.c);
    for (uint32_t i = 0; i < C + A + B; ++i) {
        values[i] = near(gs_rng_at(&rng, i));
    }
    gs_panel_add_strips(&product, values + C, values + C + A, GS_PANEL_WIDTH, 1, TERMS, panel);
    return gs_crc32(0, (const uint8_t *)values, C * sizeof *values);
}

/* A leaky ReLU on the first 1 to 16 values, as training computes it. The others must stay as they are. */
static uint32_t leaky_relu(vector_t v)
{
    const uint32_t count = 1 + v.a % VALUES;
    _Alignas(16) float values[VALUES];
    gs_rng_t rng;
    gs_rng_init(&rng, seed, STREAM, v.b, v.c);
    for (uint32_t i = 0; i < VALUES; ++i) {
        values[i] = near(gs_rng_at(&rng, i));
    }
#if GS_TUNED
    gs_loop_leak(values, values, values, SLOPE, count);
#else
    for (uint32_t i = 0; i < count; ++i) {
        values[i] = values[i] > 0.0f ? values[i] : values[i] * SLOPE;
    }
#endif
    return gs_crc32(0, (const uint8_t *)values, sizeof values);
}

static const struct {
    const char *name;
    uint32_t (*compute)(vector_t v);
} groups[] = {
    {"philox", draw},
    {"add", add},
    {"subtract", subtract},
    {"multiply", multiply},
    {"not_fused", not_fused},
    {"subnormal_sum", subnormal_sum},
    {"subnormal_product", subnormal_product},
    {"any_sum", any_sum},
    {"any_product", any_product},
    {"divide", divide},
    {"any_quotient", any_quotient},
    {"square_root", square_root},
    {"from_integer", from_integer},
    {"to_integer", to_integer},
    {"round_to_even", round_to_even},
    {"compare", compare},
    {"exp", exponential},
    {"log", logarithm},
    {"integers", integers},
    {"crc32", crc},
    {"sha256", sha256},
    {"hmac", hmac},
    {"frames", frames},
    {"quantize", quantize},
    {"matrices", matrices},
    {"leaky_relu", leaky_relu},
};

/* --- telling ---------------------------------------------------------------------------------------------------- */

static void say(const char *text)
{
    while (*text) {
        gs_board_put((uint8_t)*text++);
    }
}

static void say_hex(uint32_t value)
{
    for (int shift = 28; shift >= 0; shift -= 4) {
        gs_board_put((uint8_t)"0123456789abcdef"[value >> shift & 15]);
    }
}

void gs_board_on_fault(const gs_trap_t *trap)
{
    say("\nstopped by a fault: cause ");
    say_hex(trap->cause);
    say(", pc ");
    say_hex(trap->pc);
    say("\n");
    gs_board_put(0);
    gs_board_halt();
}

int main(void)
{
    gs_board_init();
    gs_board_wait(); /* a second at most, for who listens to say on which line */
    say("\nselftest " VERSION " begins\n");
    gs_board_put(0); /* so that USB sends it */
    for (uint32_t g = 0; g < sizeof groups / sizeof groups[0]; ++g) {
        gs_rng_t rng;
        gs_rng_init(&rng, seed, STREAM + 1 + g, 0, 0);
        say(groups[g].name);
        for (uint32_t block = 0; block < BLOCKS; ++block) {
            uint32_t sum = 0;
            for (uint32_t i = block * RESULTS; i < (block + 1) * RESULTS; ++i) {
                const vector_t v = {gs_rng_at(&rng, 3 * i), gs_rng_at(&rng, 3 * i + 1), gs_rng_at(&rng, 3 * i + 2)};
                uint8_t word[4];
                gs_store_u32(word, groups[g].compute(v));
                sum = gs_crc32(sum, word, sizeof word);
            }
            say(" ");
            say_hex(sum);
        }
        say("\n");
        gs_board_put(0);
    }
    say("selftest ends\n");
    gs_board_put(0);
    return 0;
}
