/* From a spectrum to the loudness of a few channels. What leaves its type wraps, unless it is said to saturate. */
#ifndef GS_SIGNAL_BANK_H
#define GS_SIGNAL_BANK_H

#include <stdint.h>

typedef struct {
    uint32_t bins;
    uint32_t first;
    uint32_t end;
} gs_signal_energy_t;

/* A filter is two runs of bins: its rising and its falling slope. */
typedef struct {
    const uint16_t *runs;   /* [channels][2][2]: the first bin, and how many */
    const int16_t *weights; /* of all runs, one after the other */
    uint32_t channels;
} gs_signal_filters_t;

/* Filters without negative weights, in pieces: runs of at least one bin, whose weights add up to less than 2^16. */
typedef struct {
    const uint16_t *pieces;  /* [count][3]: the first bin, how many, and 1 if it ends a filter, else 0 */
    const uint16_t *weights; /* of all pieces, one after the other */
    uint32_t count;
} gs_signal_pieces_t;

typedef struct {
    uint32_t channels;
} gs_signal_root_t;

typedef struct {
    uint32_t channels;
    uint32_t take[2];     /* share of the input in the new noise, of even and of odd channels */
    uint32_t keep[2];     /* share of the old noise */
    uint32_t floor;       /* share of the input that always remains */
    uint32_t share_bits;  /* behind the binary point of these, 0..31 */
    uint32_t noise_bits;  /* behind that of the noise, 0..31 */
    uint32_t is_clamping; /* the noise never exceeds the input */
} gs_signal_denoise_t;

typedef struct {
    const int16_t
        *gains; /* [125]: of a noise of 0, 1, 2; from index 2 on every fourth begins the parabola of an octave */
    uint32_t channels;
    uint32_t shift; /* from input times gain to 12 bits behind the binary point, 0..31 */
} gs_signal_pcan_t;

typedef struct {
    const uint16_t *bulge; /* [129]: (log2(1 + f) - f) * 2^16, for f = i / 128 */
    uint32_t channels;
    uint32_t left; /* 0..31 */
    uint32_t scale;
} gs_signal_log_t;

/* The squared magnitudes of in[bins][2] from `first` to before `end`; 0 for the others. */
void gs_signal_energy(const gs_signal_energy_t *p, const int16_t *in, uint32_t *out);

void gs_signal_filters(const gs_signal_filters_t *p, const uint32_t *in, uint64_t *out);
void gs_signal_pieces(const gs_signal_pieces_t *p, const uint32_t *in, uint64_t *out);

/* Square roots, to the nearest, then shifted right by *bits modulo 32. That of a number of 32 bits saturates at 16. */
void gs_signal_root(const gs_signal_root_t *p, const uint64_t *in, const int32_t *bits, uint32_t *out);

/* Spectral subtraction: `state` follows each channel slowly, is taken off it, and copied to `noise`. `out` may be `in`. */
void gs_signal_denoise(const gs_signal_denoise_t *p, const uint32_t *in, uint32_t *out, uint32_t *noise,
                       uint32_t *state);

/* Per-channel amplitude normalization: amplify by a function of the noise, and damp what stays weak. `out` may be `in`. */
void gs_signal_pcan(const gs_signal_pcan_t *p, const uint32_t *in, const uint32_t *noise, uint32_t *out);

/* scale * ln(in << left), saturated; 0 of 0. */
void gs_signal_log(const gs_signal_log_t *p, const uint32_t *in, int16_t *out);

#endif
