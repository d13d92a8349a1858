/* The innermost steps of gs_blocks.c, which documents them, for Xtensa. */
#ifndef GS_BLOCKS_XTENSA_H
#define GS_BLOCKS_XTENSA_H

#include "gs_blocks.h"

/* clang-format off */

#define GS_SUMS_AS(use) \
    use(sum[0]), use(sum[1]), use(sum[2]), use(sum[3]), use(sum[4]), use(sum[5]), use(sum[6]), use(sum[7])

GS_INLINE void load_sums(float sum[GS_LOOP_SUMS], const float *from, int32_t step)
{
    __asm__ volatile("lsxp %0, %8, %9\n lsxp %1, %8, %9\n lsxp %2, %8, %9\n lsxp %3, %8, %9\n"
                     "lsxp %4, %8, %9\n lsxp %5, %8, %9\n lsxp %6, %8, %9\n lsxp %7, %8, %9\n"
                     : GS_SUMS_AS("=f"), "+&r"(from) : "r"(step) : "memory");
}

GS_INLINE void store_sums(float *to, int32_t step, const float sum[GS_LOOP_SUMS])
{
    __asm__ volatile("ssxp %2, %0, %1\n ssxp %3, %0, %1\n ssxp %4, %0, %1\n ssxp %5, %0, %1\n"
                     "ssxp %6, %0, %1\n ssxp %7, %0, %1\n ssxp %8, %0, %1\n ssxp %9, %0, %1\n"
                     : "+&r"(to) : "r"(step), GS_SUMS_AS("f") : "memory");
}

/* Products of the number in f4, or of the row in f4 to f7, with f0 to f3, and their sums. */
#define GS_TIMES_NUMBER "mul.s f0, f4, f0\n mul.s f1, f4, f1\n mul.s f2, f4, f2\n mul.s f3, f4, f3\n"
#define GS_TIMES_ROW "mul.s f0, f4, f0\n mul.s f1, f5, f1\n mul.s f2, f6, f2\n mul.s f3, f7, f3\n"
#define GS_ADD_FIRST "add.s %0, %0, f0\n add.s %1, %1, f1\n add.s %2, %2, f2\n add.s %3, %3, f3\n"
#define GS_ADD_SECOND "add.s %4, %4, f0\n add.s %5, %5, f1\n add.s %6, %6, f2\n add.s %7, %7, f3\n"

#define GS_FOUR_OF_B "ee.ldf.128.ip f3, f2, f1, f0, %[b], 16\n"
#define GS_LOAD(r0, r1, r2, r3, from, at) \
    "lsi " r0 ", " from ", " #at "\n lsi " r1 ", " from ", " #at " + 4\n" \
    "lsi " r2 ", " from ", " #at " + 8\n lsi " r3 ", " from ", " #at " + 12\n"

/* Add the number that `number` loads into f4, times a row of b. The row's last wide load is one of the two `last`, which
   decide where b goes. A row in the middle of 16 bytes takes three wide loads, which ignore the low bits of an address. */
#define GS_ADD_ROW(number, last_of_two, last_of_three, after_plain) \
    ".if %[loads] == 2\n" \
    GS_FOUR_OF_B number GS_TIMES_NUMBER GS_ADD_FIRST last_of_two GS_TIMES_NUMBER GS_ADD_SECOND \
    ".elseif %[loads] == 3\n" \
    GS_FOUR_OF_B number "mul.s f5, f4, f2\n mul.s f6, f4, f3\n" \
    GS_FOUR_OF_B "mul.s f7, f4, f0\n mul.s f0, f4, f1\n add.s %0, %0, f5\n add.s %1, %1, f6\n" \
    "mul.s f5, f4, f2\n mul.s f6, f4, f3\n add.s %2, %2, f7\n add.s %3, %3, f0\n" \
    last_of_three "mul.s f0, f4, f0\n mul.s f1, f4, f1\n" \
    "add.s %4, %4, f5\n add.s %5, %5, f6\n add.s %6, %6, f0\n add.s %7, %7, f1\n" \
    ".else\n" \
    GS_LOAD("f0", "f1", "f2", "f3", "%[b]", 0) number GS_TIMES_NUMBER GS_ADD_FIRST \
    GS_LOAD("f0", "f1", "f2", "f3", "%[b]", 16) after_plain GS_TIMES_NUMBER GS_ADD_SECOND \
    ".endif\n"
#define GS_LAST_OF_B "ee.ldf.128.xp f3, f2, f1, f0, %[b], %[b_rest]\n"

/* Run the instructions of one term over all lines. Further outputs, a colon and further inputs follow the term.
   firmware/toolchain/esp32s3.inc explains the label 9997. */
#define GS_OVER_LINES(term, ...) \
    __asm__ volatile("2:\n loopnez %[terms], 1f\n" term "1:\n" \
                     "add %[a], %[a], %[a_gap]\n add %[b], %[b], %[b_gap]\n addi %[lines], %[lines], -1\n" \
                     ".ifdef gs_loops_have_a_label\n bnez %[lines], 9997b\n.else\n bnez %[lines], 2b\n.endif\n" \
                     : GS_SUMS_AS("+f"), [a] "+&r"(a), [b] "+&r"(b), [lines] "+&r"(lines.count) __VA_ARGS__, \
                       [terms] "r"(terms.count), [a_gap] "r"(lines.a - (int32_t)terms.count * terms.a), \
                       [b_gap] "r"(lines.b - (int32_t)terms.count * terms.b), [loads] "i"(loads) \
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "memory")

GS_INLINE void add_lines(float sum[GS_LOOP_SUMS], const gs_blocks_factor_t factor, const uint32_t loads, const float *a,
                         const float *b, gs_blocks_terms_t terms, gs_blocks_terms_t lines, uint32_t columns)
{
    const int32_t moved = loads < GS_LOOP_SUMS ? 16 * ((int32_t)loads - 1) : 0; /* by the loads before the last */
    (void)columns;
    if (factor == GS_BLOCKS_NUMBER) {
        GS_OVER_LINES(GS_ADD_ROW("lsxp f4, %[a], %[a_next]\n", GS_LAST_OF_B, GS_LAST_OF_B, "add %[b], %[b], %[b_rest]\n"),
                      : [a_next] "r"(terms.a), [b_rest] "r"(terms.b - moved));
    } else if (factor == GS_BLOCKS_ROW) {
        GS_OVER_LINES(".if %[loads] == 2\n"
                      GS_FOUR_OF_B "ee.ldf.128.ip f7, f6, f5, f4, %[a], 16\n" GS_TIMES_ROW GS_ADD_FIRST
                      GS_LAST_OF_B "ee.ldf.128.xp f7, f6, f5, f4, %[a], %[a_rest]\n" GS_TIMES_ROW GS_ADD_SECOND
                      ".else\n"
                      GS_LOAD("f0", "f1", "f2", "f3", "%[b]", 0) GS_LOAD("f4", "f5", "f6", "f7", "%[a]", 0)
                      GS_TIMES_ROW GS_ADD_FIRST
                      GS_LOAD("f0", "f1", "f2", "f3", "%[b]", 16) GS_LOAD("f4", "f5", "f6", "f7", "%[a]", 16)
                      GS_TIMES_ROW GS_ADD_SECOND "add %[a], %[a], %[a_rest]\n add %[b], %[b], %[b_rest]\n"
                      ".endif\n",
                      : [a_rest] "r"(terms.a - moved), [b_rest] "r"(terms.b - moved));
    } else {
        /* A zero takes 6 cycles, and any other term 23 or more. The step of b hides the wait for the bits, so b begins one
           term early. A branch must stay inside a hardware loop, so the step of a comes last. */
        uint32_t bits;
        b = (const float *)((uintptr_t)b - (uintptr_t)terms.b);
        GS_OVER_LINES("l32i %[bits], %[a], 0\n add %[b], %[b], %[b_next]\n bnone %[bits], %[magnitude], 3f\n"
                      GS_ADD_ROW("wfr f4, %[bits]\n", "ee.ldf.128.ip f3, f2, f1, f0, %[b], -16\n",
                                 "ee.ldf.128.ip f3, f2, f1, f0, %[b], -32\n", "")
                      "3: add %[a], %[a], %[a_next]\n",
                      , [bits] "=&r"(bits) : [a_next] "r"(terms.a), [b_next] "r"(terms.b), [magnitude] "r"(0x7fffffff));
    }
}

/* clang-format on */

#undef GS_SUMS_AS
#undef GS_FOUR_OF_B
#undef GS_LAST_OF_B
#undef GS_LOAD
#undef GS_ADD_ROW
#undef GS_TIMES_NUMBER
#undef GS_TIMES_ROW
#undef GS_ADD_FIRST
#undef GS_ADD_SECOND
#undef GS_OVER_LINES

#endif
