/* GS_LANES is the number of floats in one of the processor's vectors. A build may set it to 1, 2, 4, 8 or 16, which
   changes speed and never results. */
#ifndef GS_LANE_COUNT_H
#define GS_LANE_COUNT_H

#ifndef GS_LANES
#if defined(__GNUC__) && defined(__AVX512F__)
#define GS_LANES 16u
#elif defined(__GNUC__) && defined(__AVX__)
#define GS_LANES 8u
#elif defined(__GNUC__) && (defined(__SSE2__) || defined(__ARM_NEON))
#define GS_LANES 4u
#else
#define GS_LANES 1u
#endif
#endif

#endif
