/* The innermost steps of gs_panel.c for Xtensa, whose loops in hardware and indexed loads no compiler here uses. Products and
   sums are set apart so that none waits for the one before. */
#ifndef GS_PANEL_XTENSA_H
#define GS_PANEL_XTENSA_H

#include "../../base/gs_inline.h"
#include "../gs_panel.h"

/* Load a row of the panel to f0 to f3, and a number of a to f4; go on to the next term. A build for the ESP32-S3 defines
   GS_WIDE_LOADS: other chips and most emulators lack ee.ldf.128, and no macro of the compiler tells. */
#ifdef GS_WIDE_LOADS
#define GS_LOAD_TERM \
    "ee.ldf.128.ip f3, f2, f1, f0, %[b], 16\n" \
    "lsxp f4, %[a], %[a_k]\n"
#else
#define GS_LOAD_TERM \
    "lsi f0, %[b], 0\n" \
    "lsi f1, %[b], 4\n" \
    "lsi f2, %[b], 8\n" \
    "lsi f3, %[b], 12\n" \
    "lsi f4, %[a], 0\n" \
    "addi %[b], %[b], 16\n" \
    "add %[a], %[a], %[a_k]\n"
#endif

#define GS_FOUR_SUMS "+f"(sum[0]), "+f"(sum[1]), "+f"(sum[2]), "+f"(sum[3])
#define GS_EIGHT_SUMS GS_FOUR_SUMS, "+f"(sum[4]), "+f"(sum[5]), "+f"(sum[6]), "+f"(sum[7])

GS_INLINE float load(const float *from, size_t bytes)
{
    float value;
    __asm__ volatile("lsx %0, %1, %2" : "=f"(value) : "r"(from), "r"(bytes) : "memory");
    return value;
}

GS_INLINE void store(float *to, size_t bytes, float value)
{
    __asm__ volatile("ssx %0, %1, %2" : : "f"(value), "r"(to), "r"(bytes) : "memory");
}

GS_INLINE void add_terms(float *sum, const uint32_t rows, const uint32_t columns, const float *a, size_t a_r_bytes,
                         size_t a_k_bytes, const gs_panel_row_t *b, uint32_t terms)
{
    if (rows == 2) {
        __asm__("loopnez %[terms], 1f\n"
                "lsx f5, %[a], %[a_r]\n" GS_LOAD_TERM "mul.s f6, f0, f5\n"
                "mul.s f0, f0, f4\n"
                "mul.s f7, f1, f5\n"
                "mul.s f1, f1, f4\n"
                "add.s %4, %4, f6\n"
                "mul.s f6, f2, f5\n"
                "mul.s f2, f2, f4\n"
                "mul.s f5, f3, f5\n"
                "mul.s f3, f3, f4\n"
                "add.s %0, %0, f0\n"
                "add.s %5, %5, f7\n"
                "add.s %1, %1, f1\n"
                "add.s %6, %6, f6\n"
                "add.s %2, %2, f2\n"
                "add.s %7, %7, f5\n"
                "add.s %3, %3, f3\n"
                "1:\n"
                : GS_EIGHT_SUMS, [a] "+&r"(a), [b] "+&r"(b)
                : [terms] "r"(terms), [a_k] "r"(a_k_bytes), [a_r] "r"(a_r_bytes)
                : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "memory");
    } else if (rows == 1) {
        __asm__("loopnez %[terms], 1f\n" GS_LOAD_TERM "mul.s f0, f0, f4\n"
                "mul.s f1, f1, f4\n"
                "mul.s f2, f2, f4\n"
                "mul.s f3, f3, f4\n"
                "add.s %0, %0, f0\n"
                "add.s %1, %1, f1\n"
                "add.s %2, %2, f2\n"
                "add.s %3, %3, f3\n"
                "1:\n"
                : GS_FOUR_SUMS, [a] "+&r"(a), [b] "+&r"(b)
                : [terms] "r"(terms), [a_k] "r"(a_k_bytes)
                : "f0", "f1", "f2", "f3", "f4", "memory");
    } else if (columns == 2) {
        __asm__("loopnez %[terms], 1f\n"
                "lsi f0, %[b], 0\n"
                "lsi f2, %[a], 0\n"
                "lsi f1, %[b], 4\n"
                "lsx f3, %[a], %[a_r]\n"
                "mul.s f4, f0, f2\n"
                "mul.s f2, f1, f2\n"
                "mul.s f5, f0, f3\n"
                "mul.s f3, f1, f3\n"
                "add.s %0, %0, f4\n"
                "lsx f4, %[a], %[a_r2]\n"
                "add.s %1, %1, f2\n"
                "lsx f2, %[a], %[a_r3]\n"
                "add.s %2, %2, f5\n"
                "add.s %3, %3, f3\n"
                "mul.s f3, f0, f4\n"
                "mul.s f4, f1, f4\n"
                "mul.s f5, f0, f2\n"
                "mul.s f2, f1, f2\n"
                "add %[a], %[a], %[a_k]\n"
                "add.s %4, %4, f3\n"
                "add.s %5, %5, f4\n"
                "addi %[b], %[b], 16\n"
                "add.s %6, %6, f5\n"
                "add.s %7, %7, f2\n"
                "1:\n"
                : GS_EIGHT_SUMS, [a] "+&r"(a), [b] "+&r"(b)
                : [terms] "r"(terms), [a_k] "r"(a_k_bytes), [a_r] "r"(a_r_bytes), [a_r2] "r"(2 * a_r_bytes),
                  [a_r3] "r"(3 * a_r_bytes)
                : "f0", "f1", "f2", "f3", "f4", "f5", "memory");
    } else {
        __asm__("loopnez %[terms], 1f\n"
                "lsi f4, %[b], 0\n"
                "lsi f0, %[a], 0\n"
                "lsx f1, %[a], %[a_r]\n"
                "lsx f2, %[a], %[a_r2]\n"
                "lsx f3, %[a], %[a_r3]\n"
                "mul.s f0, f4, f0\n"
                "mul.s f1, f4, f1\n"
                "mul.s f2, f4, f2\n"
                "mul.s f3, f4, f3\n"
                "add %[a], %[a], %[a_k]\n"
                "addi %[b], %[b], 16\n"
                "add.s %0, %0, f0\n"
                "add.s %1, %1, f1\n"
                "add.s %2, %2, f2\n"
                "add.s %3, %3, f3\n"
                "1:\n"
                : GS_FOUR_SUMS, [a] "+&r"(a), [b] "+&r"(b)
                : [terms] "r"(terms), [a_k] "r"(a_k_bytes), [a_r] "r"(a_r_bytes), [a_r2] "r"(2 * a_r_bytes),
                  [a_r3] "r"(3 * a_r_bytes)
                : "f0", "f1", "f2", "f3", "f4", "memory");
    }
}

#endif
