/* GS_TUNED selects the training code that is tuned for the ESP32-S3: products that skip zeros (gs_sparse.h),
   convolutions in blocks of channels (gs_conv_blocks.h), normalization (gs_channels.h), hardware loops over vectors of
   floats (gs_loops.h) and shorter routines for division and square root (gs_short_math.h).

   It changes speed, never results. Builds for the chip and emulated nodes have it. Nodes whose instructions are counted
   do not, because the cost table describes loops whose work does not depend on the data (docs/results/speed.md). A build
   may set it to 0 or, with GS_LANES 1, to 1; other processors then get the same algorithms in plain C. */
#ifndef GS_TUNED_H
#define GS_TUNED_H

#include "gs_lane_count.h"

#ifndef GS_TUNED
#if defined(GS_WIDE_LOADS) && GS_LANES == 1
#define GS_TUNED 1
#else
#define GS_TUNED 0
#endif
#endif

#if GS_TUNED && GS_LANES != 1
#error "GS_TUNED is for processors without float vectors: set GS_LANES to 1, or GS_TUNED to 0"
#endif

/* Marks the definition of a function that runs at most once per batch. Tuned builds compile it for size, because their code
   takes RAM on a bare-metal node. */
#if GS_TUNED
#define GS_COLD __attribute__((cold))
#else
#define GS_COLD
#endif

#endif
