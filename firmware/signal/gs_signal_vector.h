/* Signal operators by routines for one processor's vector unit, written for the very operator (codegen/vector/).

   `out` is aligned to 16, and written up to the next multiple of 16. Up to 32 bytes behind `in` are read, to no effect. */
#ifndef GS_SIGNAL_VECTOR_H
#define GS_SIGNAL_VECTOR_H

#include <stdint.h>

typedef void gs_signal_vector_fn(const int16_t *constants, const int16_t *table, const void *in, void *out);

/* If a sample is -32768, it only sets *bits to -1. */
typedef void gs_signal_vector_scale_fn(const int16_t *constants, int32_t *bits, const int16_t *in, int16_t *out);

typedef struct {
    gs_signal_vector_fn *compute;
    const int16_t *constants;
    const int16_t *table;
} gs_signal_vector_run_t;

typedef struct {
    gs_signal_vector_scale_fn *compute;
    const int16_t *constants;
    uint32_t size;
} gs_signal_vector_scale_t;

typedef struct {
    gs_signal_vector_fn *compute; /* one frame; writes nothing behind its bins */
    const int16_t *constants;
    const int16_t *table;
    uint32_t frames;
    uint32_t size;
    uint32_t points;
} gs_signal_vector_rfft_t;

/* What a routine does alone: gs_signal_window, gs_signal_energy or gs_signal_pieces. */
void gs_signal_vector_run(const gs_signal_vector_run_t *p, const void *in, void *out);

/* As gs_signal_auto_scale. */
void gs_signal_vector_scale(const gs_signal_vector_scale_t *p, const int16_t *in, int16_t *out, int32_t *bits);

/* As gs_signal_rfft_int16. */
void gs_signal_vector_rfft(const gs_signal_vector_rfft_t *p, const int16_t *in, int16_t *out);

#endif
