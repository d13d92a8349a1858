#include "gs_signal_vector.h"

#include <string.h>

#include "gs_signal_frame.h"

#define WORDS 8u /* of a vector */

void gs_signal_vector_run(const gs_signal_vector_run_t *p, const void *in, void *out)
{
    p->compute(p->constants, p->table, in, out);
}

void gs_signal_vector_scale(const gs_signal_vector_scale_t *p, const int16_t *in, int16_t *out, int32_t *bits)
{
    p->compute(p->constants, bits, in, out);
    if (*bits < 0) {
        gs_signal_auto_scale(&(gs_signal_auto_scale_t){p->size}, in, out, bits);
    }
}

/* The last frame first: each is computed at the aligned address before its place, where nothing stands yet. */
void gs_signal_vector_rfft(const gs_signal_vector_rfft_t *p, const int16_t *in, int16_t *out)
{
    const uint32_t count = 2 * p->points + 2;
    for (uint32_t frame = p->frames; frame-- > 0;) {
        int16_t *bins = out + frame * count;
        const uint32_t early = frame * count % WORDS;
        p->compute(p->constants, p->table, in + frame * p->size, bins - early);
        if (early > 0) {
            memmove(bins, bins - early, count * sizeof *bins);
        }
    }
}
