/* Memory that begins at a cache line, for the ports that run on a PC. Windows has no aligned_alloc, and needs to know at the
   release that a block is aligned. */
#ifndef GS_ALIGNED_H
#define GS_ALIGNED_H

#include <stdlib.h>

#define GS_ALIGNED_BYTES 64u

#ifdef _WIN32
#include <malloc.h>
#endif

static inline void *gs_aligned_new(size_t bytes)
{
    const size_t whole = (bytes + GS_ALIGNED_BYTES - 1) / GS_ALIGNED_BYTES * GS_ALIGNED_BYTES;
#ifdef _WIN32
    return _aligned_malloc(whole, GS_ALIGNED_BYTES);
#else
    return aligned_alloc(GS_ALIGNED_BYTES, whole);
#endif
}

static inline void gs_aligned_free(void *memory)
{
#ifdef _WIN32
    _aligned_free(memory);
#else
    free(memory);
#endif
}

#endif
