/* Signal operators by routines for one processor's vector unit, written for the very operator (codegen/vector/).

   `out` is aligned to 16, and written up to the next multiple of 16. Up to 32 bytes behind `in` are read, to no effect. */
#ifndef GS_SIGNAL_VECTOR_H
#define GS_SIGNAL_VECTOR_H

#include <stdint.h>
#include <string.h>

/* The kernels that routines stand in for: an export has the same sources for every target. */
#include "gs_signal_bank.h"
#include "gs_signal_fft_int16.h"
#include "gs_signal_frame.h"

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
static inline void gs_signal_vector_run(const gs_signal_vector_run_t *p, const void *in, void *out)
{
    p->compute(p->constants, p->table, in, out);
}

/* As gs_signal_auto_scale. */
static inline void gs_signal_vector_scale(const gs_signal_vector_scale_t *p, const int16_t *in, int16_t *out,
                                          int32_t *bits)
{
    p->compute(p->constants, bits, in, out);
    if (*bits < 0) {
        gs_signal_auto_scale(&(gs_signal_auto_scale_t){p->size}, in, out, bits);
    }
}

/* As gs_signal_rfft_int16. The last frame first: each is computed at the aligned address before its place, where nothing
   stands yet. */
static inline void gs_signal_vector_rfft(const gs_signal_vector_rfft_t *p, const int16_t *in, int16_t *out)
{
    const uint32_t count = 2 * p->points + 2;
    for (uint32_t frame = p->frames; frame-- > 0;) {
        int16_t *bins = out + frame * count;
        const uint32_t early = frame * count % 8u; /* words of a vector */
        p->compute(p->constants, p->table, in + frame * p->size, bins - early);
        if (early > 0) {
            memmove(bins, bins - early, count * sizeof *bins);
        }
    }
}

#endif
