/* Layers of int16 values by routines for one processor's vector unit, written for the very layer (codegen/vector/).
   They are defined here, so that a build which lists the sources of the portable kernels needs no further one. */
#ifndef GS_Q8_VECTOR16_H
#define GS_Q8_VECTOR16_H

#include <stdint.h>
#include <string.h>

#include "gs_q8_elementwise.h"
#include "gs_q8_vector_run.h"

/* gs_q8_vector for int16; the parameters count bytes. */
static inline void gs_q8_vector16(const gs_q8_vector_t *p, const int16_t *in, int16_t *out, int8_t *scratch)
{
    gs_q8_vector_run(p, (const int8_t *)in, (int8_t *)out, scratch);
}

/* Compute `count` vectors of 8 elements. The inputs may begin anywhere, and `out` at a multiple of a vector's bytes. */
typedef void gs_q8_vector_each16_fn(const int8_t *constants, const int8_t *in0, const int8_t *in1, int8_t *out,
                                    int32_t count);

typedef struct {
    gs_q8_vector_each16_fn *compute;
    const int8_t *constants;
    gs_q8_nest_t nest;  /* its steps are in bytes */
    uint32_t out_bytes; /* of an element: 1 or 2 */
} gs_q8_vector_each16_t;

/* What does not fill vectors goes through a block, so that nothing behind the run is written. */
static inline void gs_q8_vector_run16(const gs_q8_vector_each16_t *p, const int8_t *in0, const int8_t *in1, int8_t *out)
{
    enum { LANES = 8, BLOCK = 32 };
    const uint32_t count = p->nest.dims[3];
    const uint32_t whole = ((uintptr_t)out & (LANES * p->out_bytes - 1)) == 0 ? count / LANES : 0;
    if (whole > 0) {
        p->compute(p->constants, in0, in1, out, (int32_t)whole);
    }
    _Alignas(16) int8_t block[BLOCK * sizeof(int16_t)];
    for (uint32_t done = whole * LANES; done < count; done += BLOCK) {
        const uint32_t size = count - done < BLOCK ? count - done : BLOCK;
        p->compute(p->constants, in0 + done * p->nest.step0[3], in1 + done * p->nest.step1[3], block,
                   (int32_t)((size + LANES - 1) / LANES));
        memcpy(out + done * p->out_bytes, block, size * p->out_bytes);
    }
}

/* Functions of two values and of one. Up to 32 bytes behind the inputs are read, to no effect; `out` may be an input
   that has its size. */
static inline void gs_q8_vector_pairs16(const gs_q8_vector_each16_t *p, const void *in0, const void *in1, void *out)
{
    const gs_q8_nest_t *nest = &p->nest;
    int8_t *to = out;
    for (uint32_t i = 0; i < nest->dims[0]; ++i) {
        for (uint32_t j = 0; j < nest->dims[1]; ++j) {
            for (uint32_t k = 0; k < nest->dims[2]; ++k, to += nest->dims[3] * p->out_bytes) {
                const uint32_t x = i * nest->step0[0] + j * nest->step0[1] + k * nest->step0[2];
                const uint32_t y = i * nest->step1[0] + j * nest->step1[1] + k * nest->step1[2];
                gs_q8_vector_run16(p, (const int8_t *)in0 + x, (const int8_t *)in1 + y, to);
            }
        }
    }
}

static inline void gs_q8_vector_map16(const gs_q8_vector_each16_t *p, const void *in, void *out)
{
    gs_q8_vector_run16(p, in, in, out);
}

#endif
