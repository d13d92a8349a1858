#include "gs_chacha.h"

#include "gs_inline.h"

void gs_chacha_init(gs_chacha_t *stream, const uint8_t key[GS_SECRET_BYTES], const uint32_t nonce[3])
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

GS_INLINE uint32_t chacha_rotate(uint32_t word, uint32_t bits)
{
    return word << bits | word >> (32 - bits);
}

GS_INLINE void chacha_quarter_round(uint32_t *x, size_t a, size_t b, size_t c, size_t d)
{
    x[a] += x[b];
    x[d] = chacha_rotate(x[d] ^ x[a], 16);
    x[c] += x[d];
    x[b] = chacha_rotate(x[b] ^ x[c], 12);
    x[a] += x[b];
    x[d] = chacha_rotate(x[d] ^ x[a], 8);
    x[c] += x[d];
    x[b] = chacha_rotate(x[b] ^ x[c], 7);
}

void gs_chacha_refill(gs_chacha_t *stream)
{
    uint32_t x[GS_CHACHA_WORDS];
    memcpy(x, stream->input, sizeof x);
    for (uint32_t double_round = 0; double_round < 10; ++double_round) {
        chacha_quarter_round(x, 0, 4, 8, 12);
        chacha_quarter_round(x, 1, 5, 9, 13);
        chacha_quarter_round(x, 2, 6, 10, 14);
        chacha_quarter_round(x, 3, 7, 11, 15);
        chacha_quarter_round(x, 0, 5, 10, 15);
        chacha_quarter_round(x, 1, 6, 11, 12);
        chacha_quarter_round(x, 2, 7, 8, 13);
        chacha_quarter_round(x, 3, 4, 9, 14);
    }
    for (size_t i = 0; i < GS_CHACHA_WORDS; ++i) {
        stream->block[i] = x[i] + stream->input[i];
    }
    ++stream->input[12];
    stream->used = 0;
}
