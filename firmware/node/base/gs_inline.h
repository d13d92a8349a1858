/* How to tell the compiler that loops over the registers of a block must vanish, or the registers become memory; and that
   short loops shall become vectors, which gcc would first write out. Changes speed, never results. */
#ifndef GS_INLINE_H
#define GS_INLINE_H

#if defined(GS_NO_UNROLLING) /* for sanitizers, whose checks make unrolled blocks very slow to compile */
#define GS_INLINE static inline
#define GS_UNROLL
#define GS_SIDE_BY_SIDE
#elif defined(__clang__)
#define GS_INLINE static inline __attribute__((always_inline))
#define GS_UNROLL _Pragma("clang loop unroll(full)")
#define GS_SIDE_BY_SIDE
#elif defined(__GNUC__)
#define GS_INLINE static inline __attribute__((always_inline))
#define GS_UNROLL _Pragma("GCC unroll 8")
#define GS_SIDE_BY_SIDE _Pragma("GCC unroll 1")
#else
#define GS_INLINE static inline
#define GS_UNROLL
#define GS_SIDE_BY_SIDE
#endif

#ifdef __GNUC__
#define GS_RARELY(condition) __builtin_expect(condition, 0)
#else
#define GS_RARELY(condition) (condition)
#endif

#endif
