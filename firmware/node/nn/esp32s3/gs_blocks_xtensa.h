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

GS_INLINE void gather_rows(float sum[GS_LOOP_SUMS], const uint32_t loads, const float *rows, uint32_t origin_bytes,
                           const gs_term_t *terms, uint32_t count)
{
    const float *b;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "l32i %[b], %[terms], 4\n lsxp f4, %[terms], %[eight]\n add %[b], %[b], %[rows]\n"
                     GS_ADD_ROW("", GS_FOUR_OF_B, GS_FOUR_OF_B, "")
                     "1:\n"
                     : GS_SUMS_AS("+f"), [terms] "+&r"(terms), [b] "=&r"(b)
                     : [count] "r"(count), [rows] "r"((uintptr_t)rows - origin_bytes), [eight] "r"(sizeof *terms),
                       [loads] "i"(loads)
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "memory");
}

/* Load or store half a row at c in f0 to f3. If the row begins in the middle of 16 bytes, the first half is its two ends,
   and the second half its aligned middle. */
#define GS_MOVE(move, a, b, c, d) \
    move " f0, %[c], " #a "\n" move " f1, %[c], " #b "\n" move " f2, %[c], " #c "\n" move " f3, %[c], " #d "\n"
#define GS_FIRST_HALF(wide, step, plain) \
    ".if %[loads] == 2\n" wide " f3, f2, f1, f0, %[c], " #step "\n" \
    ".elseif %[loads] == 3\n" GS_MOVE(plain, 0, 4, 24, 28) ".else\n" GS_MOVE(plain, 0, 4, 8, 12) ".endif\n"
#define GS_SECOND_HALF(wide, plain) \
    ".if %[loads] <= 3\n" wide " f3, f2, f1, f0, %[c], 0\n.else\n" GS_MOVE(plain, 16, 20, 24, 28) ".endif\n"
#define GS_ADD_PRODUCTS "add.s f0, f0, f4\n add.s f1, f1, f5\n add.s f2, f2, f6\n add.s f3, f3, f7\n"

/* No register is left for the factor, so each half loads it into that of its last product. The next term is read while the
   last sums are awaited. */
GS_INLINE void scatter_row(float *rows, const uint32_t loads, const float x[GS_LOOP_SUMS], const gs_term_t *terms,
                           uint32_t count)
{
    const uint32_t ends = loads == 3 ? 6 : 2;
    const uint32_t middle = loads == 3 ? 2 : 4;
    float *c;
    uint32_t at;
    __asm__ volatile("l32i %[at], %[terms], 4\n lsi f7, %[terms], 0\n"
                     "loopnez %[count], 1f\n"
                     "add %[c], %[at], %[rows]\n"
                     "mul.s f4, f7, %[x0]\n mul.s f5, f7, %[x1]\n mul.s f6, f7, %[x2]\n mul.s f7, f7, %[x3]\n"
                     GS_FIRST_HALF("ee.ldf.128.ip", 0, "lsi") GS_ADD_PRODUCTS
                     "lsi f7, %[terms], 0\n"
                     "mul.s f4, f7, %[x4]\n mul.s f5, f7, %[x5]\n mul.s f6, f7, %[x6]\n mul.s f7, f7, %[x7]\n"
                     GS_FIRST_HALF("ee.stf.128.ip", 16, "ssi")
                     ".if %[loads] == 3\n addi %[c], %[c], 8\n.endif\n"
                     GS_SECOND_HALF("ee.ldf.128.ip", "lsi") GS_ADD_PRODUCTS
                     "addi %[terms], %[terms], 8\n l32i %[at], %[terms], 4\n lsi f7, %[terms], 0\n"
                     GS_SECOND_HALF("ee.stf.128.ip", "ssi")
                     "1:\n"
                     : [terms] "+&r"(terms), [c] "=&r"(c), [at] "=&r"(at)
                     : [count] "r"(count), [rows] "r"(rows), [loads] "i"(loads), [x0] "f"(x[0]), [x1] "f"(x[1]),
                       [x2] "f"(x[ends]), [x3] "f"(x[ends + 1]), [x4] "f"(x[middle]), [x5] "f"(x[middle + 1]),
                       [x6] "f"(x[middle + 2]), [x7] "f"(x[middle + 3])
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "memory");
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
#undef GS_MOVE
#undef GS_FIRST_HALF
#undef GS_SECOND_HALF
#undef GS_ADD_PRODUCTS

#endif
