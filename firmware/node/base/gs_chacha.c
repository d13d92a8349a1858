/* The key stream of ChaCha20 (RFC 8439), as the random numbers of private training (SPEC.md 4.6). */
#ifndef GS_CHACHA_H
#define GS_CHACHA_H

#include "../gs_bytes.h"
#include "../gs_inline.h"
#include "../gs_spec.h"

#define GS_CHACHA_WORDS 16u

typedef struct {
    uint32_t input[GS_CHACHA_WORDS]; /* The constants, the key, the number of the next block, and the nonce. */
    uint32_t block[GS_CHACHA_WORDS];
    uint32_t used; /* How many words of `block` were returned. */
} gs_chacha_t;

static inline void gs_chacha_init(gs_chacha_t *stream, const uint8_t key[GS_SECRET_BYTES], const uint32_t nonce[3])
{
    static const uint32_t constants[4] = {0x61707865u, 0x3320646eu, 0x79622d32u, 0x6b206574u};
    memcpy(stream->input, constants, sizeof constants);
    for (size_t i = 0; i < GS_SECRET_BYTES / 4; ++i) {
        stream->input[4 + i] = gs_load_u32(key + 4 * i);
    }
    stream->input[12] = 0;
    memcpy(stream->input + 13, nonce, 3 * sizeof *nonce);
    stream->used = GS_CHACHA_WORDS;
}

GS_INLINE uint32_t gs_chacha_rotate(uint32_t word, uint32_t bits)
{
    return word << bits | word >> (32 - bits);
}

GS_INLINE void gs_chacha_quarter_round(uint32_t *x, size_t a, size_t b, size_t c, size_t d)
{
    x[a] += x[b];
    x[d] = gs_chacha_rotate(x[d] ^ x[a], 16);
    x[c] += x[d];
    x[b] = gs_chacha_rotate(x[b] ^ x[c], 12);
    x[a] += x[b];
    x[d] = gs_chacha_rotate(x[d] ^ x[a], 8);
    x[c] += x[d];
    x[b] = gs_chacha_rotate(x[b] ^ x[c], 7);
}

static void gs_chacha_refill(gs_chacha_t *stream)
{
    uint32_t x[GS_CHACHA_WORDS];
    memcpy(x, stream->input, sizeof x);
    for (uint32_t double_round = 0; double_round < 10; ++double_round) {
        gs_chacha_quarter_round(x, 0, 4, 8, 12);
        gs_chacha_quarter_round(x, 1, 5, 9, 13);
        gs_chacha_quarter_round(x, 2, 6, 10, 14);
        gs_chacha_quarter_round(x, 3, 7, 11, 15);
        gs_chacha_quarter_round(x, 0, 5, 10, 15);
        gs_chacha_quarter_round(x, 1, 6, 11, 12);
        gs_chacha_quarter_round(x, 2, 7, 8, 13);
        gs_chacha_quarter_round(x, 3, 4, 9, 14);
    }
    for (size_t i = 0; i < GS_CHACHA_WORDS; ++i) {
        stream->block[i] = x[i] + stream->input[i];
    }
    ++stream->input[12];
    stream->used = 0;
}

/* Return the next little-endian word of the stream. */
static inline uint32_t gs_chacha_next(gs_chacha_t *stream)
{
    if (stream->used == GS_CHACHA_WORDS) {
        gs_chacha_refill(stream);
    }
    return stream->block[stream->used++];
}

#endif
