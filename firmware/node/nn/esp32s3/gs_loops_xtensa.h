/* The loops of gs_loops.h, which documents them, for Xtensa. A float result can be used after four cycles and a loaded
   integer after two, so independent instructions stand between each one and its use. */
#ifndef GS_LOOPS_XTENSA_H
#define GS_LOOPS_XTENSA_H

/* Assemble an instruction only if the constant operand n is greater than i. */
#define GS_IF(i, text) ".if %[n] > " #i "\n" text "\n.endif\n"

/* clang-format off */

GS_INLINE float gs_loop_pass(float gate, float x)
{
    __asm__("olt.s b0, %[zero], %[gate]\n"
            "movf.s %[x], %[zero], b0\n"
            : [x] "+f"(x) : [gate] "f"(gate), [zero] "f"(0.0f) : "b0");
    return x;
}

GS_INLINE float gs_loop_relu(float x)
{
    __asm__("olt.s b0, %[zero], %[x]\n"
            "movf.s %[x], %[zero], b0\n"
            : [x] "+f"(x) : [zero] "f"(0.0f) : "b0");
    return x;
}

/* A zero takes 6 cycles, and any other number 7. */
GS_INLINE gs_term_t *gs_loop_list_spaced(gs_term_t *end, const float *x, uint32_t x_step_bytes, uint32_t count,
                                         uint32_t at_bytes, uint32_t step_bytes)
{
    uint32_t bits;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "l32i %[bits], %[x], 0\n"
                     "add %[x], %[x], %[x_step]\n"
                     "bnone %[bits], %[magnitude], 2f\n"
                     "s32i %[bits], %[end], 0\n s32i %[at], %[end], 4\n addi %[end], %[end], 8\n"
                     "2: add %[at], %[at], %[step]\n"
                     "1:\n"
                     : [end] "+&r"(end), [x] "+&r"(x), [at] "+&r"(at_bytes), [bits] "=&r"(bits)
                     : [count] "r"(count), [x_step] "r"(x_step_bytes), [step] "r"(step_bytes), [magnitude] "r"(0x7fffffff)
                     : "memory");
    return end;
}

#define GS_APPEND(bits, find_place, place) \
    "s32i " bits ", %[end], 0\n" find_place "\n s32i " place ", %[end], 4\n addi %[end], %[end], 8\n"

/* A zero costs a load and a branch that is not taken. The other numbers leave the loop for a moment, and each way
   out tests the numbers after its own. */
GS_INLINE gs_term_t *gs_loop_list_few(gs_term_t *end, const float *x, uint32_t fours, uint32_t at_bytes,
                                      uint32_t step_bytes)
{
    uint32_t x0, x1, x2, x3;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "l32i %[x0], %[x], 0\n l32i %[x1], %[x], 4\n l32i %[x2], %[x], 8\n l32i %[x3], %[x], 12\n"
                     "bany %[x0], %[magnitude], 10f\n bany %[x1], %[magnitude], 11f\n"
                     "bany %[x2], %[magnitude], 12f\n bany %[x3], %[magnitude], 13f\n"
                     "2: addi %[x], %[x], 16\n addx4 %[at], %[step], %[at]\n"
                     "1: j 3f\n"
                     "10: " GS_APPEND("%[x0]", "", "%[at]") "bnone %[x1], %[magnitude], 21f\n"
                     "11: " GS_APPEND("%[x1]", "add %[x0], %[step], %[at]", "%[x0]")
                     "21: bnone %[x2], %[magnitude], 22f\n"
                     "12: " GS_APPEND("%[x2]", "addx2 %[x0], %[step], %[at]", "%[x0]")
                     "22: bnone %[x3], %[magnitude], 2b\n"
                     "13: " GS_APPEND("%[x3]", "addx2 %[x0], %[step], %[at]\n add %[x0], %[x0], %[step]", "%[x0]")
                     "j 2b\n"
                     "3:\n"
                     : [end] "+&r"(end), [x] "+&r"(x), [at] "+&r"(at_bytes), [x0] "=&r"(x0), [x1] "=&r"(x1),
                       [x2] "=&r"(x2), [x3] "=&r"(x3)
                     : [count] "r"(fours), [step] "r"(step_bytes), [magnitude] "r"(0x7fffffff)
                     : "memory");
    return end;
}

GS_INLINE float gs_loop_sum_terms(const gs_term_t *terms, uint32_t count)
{
    float even = 0.0f, odd = count % 2 ? terms[count - 1].factor : 0.0f;
    __asm__("loopnez %[count], 1f\n"
            "lsxp f0, %[terms], %[eight]\n add.s %[even], %[even], f0\n"
            "lsxp f0, %[terms], %[eight]\n add.s %[odd], %[odd], f0\n"
            "1:\n"
            : [even] "+&f"(even), [odd] "+&f"(odd), [terms] "+&r"(terms)
            : [count] "r"(count / 2), [eight] "r"(sizeof *terms)
            : "f0", "memory");
    return even + odd;
}

GS_INLINE void gs_loop_dot_columns(float sum[GS_LOOP_ROWS], const float *const column[GS_LOOP_ROWS], uint32_t width,
                                   const gs_term_t *terms, uint32_t count)
{
    uint32_t at;
    __asm__("loopnez %[count], 1f\n"
            "l32i %[at], %[terms], 4\n"
            "lsi f4, %[terms], 0\n"
            "mull %[at], %[at], %[width]\n"
            "addi %[terms], %[terms], 8\n"
            "lsx f0, %[c0], %[at]\n lsx f1, %[c1], %[at]\n lsx f2, %[c2], %[at]\n lsx f3, %[c3], %[at]\n"
            "mul.s f0, f4, f0\n mul.s f1, f4, f1\n mul.s f2, f4, f2\n mul.s f3, f4, f3\n"
            "add.s %0, %0, f0\n add.s %1, %1, f1\n add.s %2, %2, f2\n add.s %3, %3, f3\n"
            "1:\n"
            : "+f"(sum[0]), "+f"(sum[1]), "+f"(sum[2]), "+f"(sum[3]), [terms] "+&r"(terms), [at] "=&r"(at)
            : [count] "r"(count), [width] "r"(width), [c0] "r"(column[0]), [c1] "r"(column[1]), [c2] "r"(column[2]),
              [c3] "r"(column[3])
            : "f0", "f1", "f2", "f3", "f4", "memory");
}

#define GS_FOUR(a, b, c, d) GS_IF(0, a) GS_IF(1, b) GS_IF(2, c) GS_IF(3, d)

GS_INLINE void gs_loop_add_lines(float *to, size_t to_line_bytes, float scale, const float *from,
                                 size_t from_line_bytes, const uint32_t width, uint32_t lines)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     GS_FOUR("lsi f0, %[from], 0", "lsi f1, %[from], 4", "lsi f2, %[from], 8", "lsi f3, %[from], 12")
                     GS_FOUR("mul.s f0, %[s], f0", "mul.s f1, %[s], f1", "mul.s f2, %[s], f2", "mul.s f3, %[s], f3")
                     GS_FOUR("lsi f4, %[to], 0", "lsi f5, %[to], 4", "lsi f6, %[to], 8", "lsi f7, %[to], 12")
                     GS_FOUR("add.s f4, f4, f0", "add.s f5, f5, f1", "add.s f6, f6, f2", "add.s f7, f7, f3")
                     "add %[from], %[from], %[from_line]\n"
                     GS_FOUR("ssi f4, %[to], 0", "ssi f5, %[to], 4", "ssi f6, %[to], 8", "ssi f7, %[to], 12")
                     "add %[to], %[to], %[to_line]\n"
                     "1:\n"
                     : [to] "+&r"(to), [from] "+&r"(from)
                     : [count] "r"(lines), [s] "f"(scale), [to_line] "r"(to_line_bytes),
                       [from_line] "r"(from_line_bytes), [n] "i"(width)
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "memory");
}

/* The eighth product has no register of its own and takes that of the first. */
GS_INLINE void gs_loop_dot(float sum[GS_LOOP_SUMS], const uint32_t sums, const gs_term_t *terms, uint32_t count,
                           const float *b, uint32_t origin_bytes, size_t step_bytes)
{
    const float *at;
    __asm__("loopnez %[count], 1f\n"
            "l32i %[at], %[terms], 4\n"
            "lsxp f7, %[terms], %[eight]\n"
            "add %[at], %[at], %[b]\n"
            "lsxp f0, %[at], %[step]\n"
            GS_IF(1, "lsxp f1, %[at], %[step]") GS_IF(2, "lsxp f2, %[at], %[step]") GS_IF(3, "lsxp f3, %[at], %[step]")
            GS_IF(4, "lsxp f4, %[at], %[step]") GS_IF(5, "lsxp f5, %[at], %[step]") GS_IF(6, "lsxp f6, %[at], %[step]")
            "mul.s f0, f7, f0\n"
            GS_IF(1, "mul.s f1, f7, f1") GS_IF(2, "mul.s f2, f7, f2") GS_IF(3, "mul.s f3, f7, f3")
            GS_IF(4, "mul.s f4, f7, f4") GS_IF(5, "mul.s f5, f7, f5") GS_IF(6, "mul.s f6, f7, f6")
            "add.s %0, %0, f0\n"
            GS_IF(7, "lsi f0, %[at], 0\n mul.s f0, f7, f0")
            GS_IF(1, "add.s %1, %1, f1") GS_IF(2, "add.s %2, %2, f2") GS_IF(3, "add.s %3, %3, f3")
            GS_IF(4, "add.s %4, %4, f4") GS_IF(5, "add.s %5, %5, f5") GS_IF(6, "add.s %6, %6, f6")
            GS_IF(7, "add.s %7, %7, f0")
            "1:\n"
            : "+f"(sum[0]), "+f"(sum[1]), "+f"(sum[2]), "+f"(sum[3]), "+f"(sum[4]), "+f"(sum[5]), "+f"(sum[6]),
              "+f"(sum[7]), [terms] "+&r"(terms), [at] "=&r"(at)
            : [count] "r"(count), [b] "r"((uintptr_t)b - origin_bytes), [step] "r"(step_bytes),
              [eight] "r"(sizeof *terms), [n] "i"(sums)
            : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "memory");
}

GS_INLINE void gs_loop_fill(gs_loop_row_t *panel, const float *from, size_t step_bytes, uint32_t count)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     ".irp i, 0, 4, 8, 12, 16, 20, 24, 28\n"
                     "lsxp f0, %[from], %[step]\n ssi f0, %[panel], \\i\n"
                     ".endr\n"
                     "add %[from], %[from], %[back]\n"
                     "addi %[panel], %[panel], 32\n"
                     "1:\n"
                     : [panel] "+&r"(panel), [from] "+&r"(from)
                     : [count] "r"(count), [step] "r"(step_bytes), [back] "r"(sizeof *from - GS_LOOP_SUMS * step_bytes)
                     : "f0", "memory");
}

GS_INLINE void gs_loop_moments(const gs_loop_adam_t *adam, const float *g, float *m, float *v, float *pairs,
                               uint32_t count)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsi f0, %[g], 0\n mul.s f1, f0, f0\n mul.s f0, %[rest1], f0\n"
                     "lsi f2, %[m], 0\n mul.s f2, %[beta1], f2\n mul.s f1, %[rest2], f1\n"
                     "lsi f3, %[v], 0\n mul.s f3, %[beta2], f3\n"
                     "add.s f2, f2, f0\n"
                     "addi %[g], %[g], 4\n"
                     "add.s f3, f3, f1\n"
                     "ssi f2, %[m], 0\n mul.s f2, %[a], f2\n"
                     "addi %[m], %[m], 4\n"
                     "mul.s f1, f3, %[c]\n ssi f3, %[v], 0\n"
                     "addi %[v], %[v], 4\n"
                     "ssi f2, %[pairs], 0\n ssi f1, %[pairs], 4\n"
                     "addi %[pairs], %[pairs], 8\n"
                     "1:\n"
                     : [g] "+&r"(g), [m] "+&r"(m), [v] "+&r"(v), [pairs] "+&r"(pairs)
                     : [count] "r"(count), [beta1] "f"(adam->beta1), [rest1] "f"(adam->rest1), [beta2] "f"(adam->beta2),
                       [rest2] "f"(adam->rest2), [a] "f"(adam->a), [c] "f"(adam->c)
                     : "f0", "f1", "f2", "f3", "memory");
}

GS_INLINE void gs_loop_outer(float *const row[GS_LOOP_ROWS], const float scale[GS_LOOP_ROWS], const uint32_t rows,
                             const gs_term_t *terms, uint32_t count)
{
    uint32_t at;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "l32i %[at], %[terms], 4\n"
                     "lsxp f8, %[terms], %[eight]\n"
                     "mul.s f0, %[s0], f8\n"
                     GS_IF(1, "mul.s f1, %[s1], f8") GS_IF(2, "mul.s f2, %[s2], f8") GS_IF(3, "mul.s f3, %[s3], f8")
                     "lsx f4, %[r0], %[at]\n"
                     GS_IF(1, "lsx f5, %[r1], %[at]") GS_IF(2, "lsx f6, %[r2], %[at]") GS_IF(3, "lsx f7, %[r3], %[at]")
                     "add.s f4, f4, f0\n"
                     GS_IF(1, "add.s f5, f5, f1") GS_IF(2, "add.s f6, f6, f2") GS_IF(3, "add.s f7, f7, f3")
                     "ssx f4, %[r0], %[at]\n"
                     GS_IF(1, "ssx f5, %[r1], %[at]") GS_IF(2, "ssx f6, %[r2], %[at]") GS_IF(3, "ssx f7, %[r3], %[at]")
                     "1:\n"
                     : [terms] "+&r"(terms), [at] "=&r"(at)
                     : [count] "r"(count), [r0] "r"(row[0]), [r1] "r"(row[1]), [r2] "r"(row[2]), [r3] "r"(row[3]),
                       [s0] "f"(scale[0]), [s1] "f"(scale[1]), [s2] "f"(scale[2]), [s3] "f"(scale[3]), [n] "i"(rows),
                       [eight] "r"(sizeof *terms)
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "f8", "memory");
}

GS_INLINE void gs_loop_scatter(float *to, const gs_term_t *terms, uint32_t count)
{
    uint32_t at;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "l32i %[at], %[terms], 4\n"
                     "lsi f0, %[terms], 0\n"
                     "lsx f1, %[to], %[at]\n"
                     "add.s f1, f1, f0\n"
                     "addi %[terms], %[terms], 8\n"
                     "ssx f1, %[to], %[at]\n"
                     "1:\n"
                     : [terms] "+&r"(terms), [at] "=&r"(at)
                     : [count] "r"(count), [to] "r"(to)
                     : "f0", "f1", "memory");
}

GS_INLINE void gs_loop_add_fours(float *to, const float *a, float scale, const float *b, uint32_t fours)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsxp f0, %[b], %[four]\n lsxp f1, %[b], %[four]\n lsxp f2, %[b], %[four]\n lsxp f3, %[b], %[four]\n"
                     "mul.s f0, %[s], f0\n mul.s f1, %[s], f1\n mul.s f2, %[s], f2\n mul.s f3, %[s], f3\n"
                     "lsxp f4, %[a], %[four]\n lsxp f5, %[a], %[four]\n lsxp f6, %[a], %[four]\n lsxp f7, %[a], %[four]\n"
                     "add.s f0, f4, f0\n add.s f1, f5, f1\n add.s f2, f6, f2\n add.s f3, f7, f3\n"
                     "ssi f0, %[to], 0\n ssi f1, %[to], 4\n ssi f2, %[to], 8\n ssi f3, %[to], 12\n"
                     "addi %[to], %[to], 16\n"
                     "1:\n"
                     : [to] "+&r"(to), [a] "+&r"(a), [b] "+&r"(b)
                     : [count] "r"(fours), [s] "f"(scale), [four] "r"(sizeof *to)
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "memory");
}

GS_INLINE float gs_loop_sum_fours(const float *x, uint32_t fours)
{
    float even = 0.0f, odd = 0.0f;
    __asm__("loopnez %[count], 1f\n"
            "lsxp f0, %[x], %[four]\n add.s %[even], %[even], f0\n lsxp f0, %[x], %[four]\n add.s %[odd], %[odd], f0\n"
            "lsxp f0, %[x], %[four]\n add.s %[even], %[even], f0\n lsxp f0, %[x], %[four]\n add.s %[odd], %[odd], f0\n"
            "1:\n"
            : [even] "+&f"(even), [odd] "+&f"(odd), [x] "+&r"(x)
            : [count] "r"(fours), [four] "r"(sizeof *x)
            : "f0", "memory");
    return even + odd;
}

GS_INLINE void gs_loop_clear_fours(float *to, uint32_t fours)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     "s32i %[zero], %[to], 0\n s32i %[zero], %[to], 4\n s32i %[zero], %[to], 8\n s32i %[zero], %[to], 12\n"
                     "addi %[to], %[to], 16\n"
                     "1:\n"
                     : [to] "+&r"(to) : [count] "r"(fours), [zero] "r"(0) : "memory");
}

GS_INLINE void gs_loop_copy_fours(float *to, const float *from, uint32_t fours)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsi f0, %[from], 0\n lsi f1, %[from], 4\n lsi f2, %[from], 8\n lsi f3, %[from], 12\n"
                     "ssi f0, %[to], 0\n ssi f1, %[to], 4\n ssi f2, %[to], 8\n ssi f3, %[to], 12\n"
                     "addi %[from], %[from], 16\n addi %[to], %[to], 16\n"
                     "1:\n"
                     : [to] "+&r"(to), [from] "+&r"(from) : [count] "r"(fours) : "f0", "f1", "f2", "f3", "memory");
}

GS_INLINE void gs_loop_convert_fours(float *to, const uint8_t *bytes, float scale, float offset, uint32_t fours)
{
    uint32_t one, other;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "l8ui %[one], %[bytes], 0\n l8ui %[other], %[bytes], 1\n"
                     "float.s f0, %[one], 0\n float.s f1, %[other], 0\n"
                     "l8ui %[one], %[bytes], 2\n l8ui %[other], %[bytes], 3\n"
                     "float.s f2, %[one], 0\n float.s f3, %[other], 0\n"
                     "mul.s f0, f0, %[s]\n mul.s f1, f1, %[s]\n mul.s f2, f2, %[s]\n mul.s f3, f3, %[s]\n"
                     "add.s f0, f0, %[o]\n add.s f1, f1, %[o]\n add.s f2, f2, %[o]\n add.s f3, f3, %[o]\n"
                     "addi %[bytes], %[bytes], 4\n"
                     "ssi f0, %[to], 0\n ssi f1, %[to], 4\n ssi f2, %[to], 8\n ssi f3, %[to], 12\n"
                     "addi %[to], %[to], 16\n"
                     "1:\n"
                     : [to] "+&r"(to), [bytes] "+&r"(bytes), [one] "=&r"(one), [other] "=&r"(other)
                     : [count] "r"(fours), [s] "f"(scale), [o] "f"(offset)
                     : "f0", "f1", "f2", "f3", "memory");
}

GS_INLINE void gs_loop_gate(float *values, const float *passed, uint32_t count)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsi f0, %[values], 0\n"
                     "lsxp f1, %[passed], %[four]\n"
                     "olt.s b0, %[zero], f0\n"
                     "movf.s f1, %[zero], b0\n"
                     "ssi f1, %[values], 0\n"
                     "addi %[values], %[values], 4\n"
                     "1:\n"
                     : [values] "+&r"(values), [passed] "+&r"(passed)
                     : [count] "r"(count), [zero] "f"(0.0f), [four] "r"(sizeof *values)
                     : "f0", "f1", "b0", "memory");
}

static inline void gs_loop_leak(float *to, const float *gates, const float *from, float slope, uint32_t count)
{
    if (GS_LOOP_IS_WIDE((uintptr_t)to | (uintptr_t)gates | (uintptr_t)from)) {
        __asm__ volatile("loopnez %[count], 1f\n"
                         "ee.ldf.128.ip f3, f2, f1, f0, %[from], 16\n"
                         ".irp i, 0, 1, 2, 3\n mul.s f1\\i, f\\i, %[slope]\n.endr\n"
                         "ee.ldf.128.ip f7, f6, f5, f4, %[gates], 16\n"
                         "olt.s b0, %[zero], f4\n movt.s f10, f0, b0\n olt.s b0, %[zero], f5\n movt.s f11, f1, b0\n"
                         "olt.s b0, %[zero], f6\n movt.s f12, f2, b0\n olt.s b0, %[zero], f7\n movt.s f13, f3, b0\n"
                         "ee.stf.128.ip f13, f12, f11, f10, %[to], 16\n"
                         "1:\n"
                         : [to] "+&r"(to), [gates] "+&r"(gates), [from] "+&r"(from)
                         : [count] "r"(count / 4), [slope] "f"(slope), [zero] "f"(0.0f)
                         : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "f10", "f11", "f12", "f13", "b0", "memory");
        count %= 4;
    }
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsxp f0, %[from], %[four]\n mul.s f1, f0, %[slope]\n"
                     "lsxp f2, %[gates], %[four]\n olt.s b0, %[zero], f2\n movt.s f1, f0, b0\n"
                     "ssxp f1, %[to], %[four]\n"
                     "1:\n"
                     : [to] "+&r"(to), [gates] "+&r"(gates), [from] "+&r"(from)
                     : [count] "r"(count), [slope] "f"(slope), [zero] "f"(0.0f), [four] "r"(sizeof *to)
                     : "f0", "f1", "f2", "b0", "memory");
}

GS_INLINE void gs_loop_relu6(float *to, const float *from, uint32_t count)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsxp f0, %[from], %[four]\n"
                     "olt.s b0, %[zero], f0\n movf.s f0, %[zero], b0\n"
                     "olt.s b0, f0, %[six]\n movf.s f0, %[six], b0\n"
                     "ssxp f0, %[to], %[four]\n"
                     "1:\n"
                     : [to] "+&r"(to), [from] "+&r"(from)
                     : [count] "r"(count), [zero] "f"(0.0f), [six] "f"(6.0f), [four] "r"(sizeof *to)
                     : "f0", "b0", "memory");
}

GS_INLINE void gs_loop_relu6_back(float *dz, const float *x, uint32_t count)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsi f0, %[dz], 0\n mul.s f1, f0, %[zero]\n"
                     "lsxp f2, %[x], %[four]\n olt.s b0, %[zero], f2\n movf.s f0, f1, b0\n"
                     "olt.s b0, f2, %[six]\n movf.s f0, f1, b0\n"
                     "ssxp f0, %[dz], %[four]\n"
                     "1:\n"
                     : [dz] "+&r"(dz), [x] "+&r"(x)
                     : [count] "r"(count), [zero] "f"(0.0f), [six] "f"(6.0f), [four] "r"(sizeof *dz)
                     : "f0", "f1", "f2", "b0", "memory");
}

GS_INLINE void gs_loop_drop(float *to, const float *from, float scale, uint32_t mask, uint32_t count)
{
    uint32_t bit;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsi f0, %[from], 0\n"
                     "mul.s f0, f0, %[s]\n"
                     "extui %[bit], %[mask], 0, 1\n srli %[mask], %[mask], 1\n addi %[from], %[from], 4\n"
                     "movnez.s f0, %[zero], %[bit]\n"
                     "ssi f0, %[to], 0\n"
                     "addi %[to], %[to], 4\n"
                     "1:\n"
                     : [to] "+&r"(to), [from] "+&r"(from), [mask] "+&r"(mask), [bit] "=&r"(bit)
                     : [count] "r"(count), [s] "f"(scale), [zero] "f"(0.0f)
                     : "f0", "memory");
}

/* Load or store four floats, and move on behind them. The constant operand `wide` says that they are aligned. */
#define GS_NEXT_FOUR(wide, plain, r0, r1, r2, r3, at) \
    ".if %[wide]\n" wide " " r3 ", " r2 ", " r1 ", " r0 ", " at ", 16\n.else\n" \
    ".irp r, " r0 ", " r1 ", " r2 ", " r3 "\n" plain " \\r, " at ", %[four]\n.endr\n.endif\n"
#define GS_LOAD_FOUR(at) GS_NEXT_FOUR("ee.ldf.128.ip", "lsxp", "f0", "f1", "f2", "f3", at)
#define GS_STORE_FOUR(at) GS_NEXT_FOUR("ee.stf.128.ip", "ssxp", "f0", "f1", "f2", "f3", at)
#define GS_ADD_FOUR(at) \
    GS_NEXT_FOUR("ee.ldf.128.ip", "lsxp", "f4", "f5", "f6", "f7", at) \
    "add.s f0, f0, f4\n add.s f1, f1, f5\n add.s f2, f2, f6\n add.s f3, f3, f7\n"

GS_INLINE void gs_loop_average_squares(float *z, const float *x, size_t right_bytes, size_t line_bytes, uint32_t fours,
                                       const bool wide)
{
    const float *right = gs_loop_from(x, right_bytes);
    const float *lower = gs_loop_from(x, line_bytes);
    const float *last = gs_loop_from(lower, right_bytes);
    __asm__ volatile("loopnez %[count], 1f\n"
                     GS_LOAD_FOUR("%[x]")
                     ".irp i, 0, 1, 2, 3\n add.s f\\i, %[zero], f\\i\n.endr\n"
                     GS_ADD_FOUR("%[right]") GS_ADD_FOUR("%[lower]") GS_ADD_FOUR("%[last]")
                     ".irp i, 0, 1, 2, 3\n mul.s f\\i, f\\i, %[quarter]\n.endr\n"
                     GS_STORE_FOUR("%[z]")
                     "1:\n"
                     : [z] "+&r"(z), [x] "+&r"(x), [right] "+&r"(right), [lower] "+&r"(lower), [last] "+&r"(last)
                     : [count] "r"(fours), [four] "r"(sizeof *x), [zero] "f"(0.0f), [quarter] "f"(0.25f), [wide] "i"(wide)
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "memory");
}

GS_INLINE void gs_loop_spread_squares(float *dx, const float *dz, size_t right_bytes, size_t line_bytes, uint32_t fours,
                                      const bool wide)
{
    float *right = gs_loop_to(dx, right_bytes);
    float *lower = gs_loop_to(dx, line_bytes);
    float *last = gs_loop_to(lower, right_bytes);
    __asm__ volatile("loopnez %[count], 1f\n"
                     GS_LOAD_FOUR("%[dz]")
                     ".irp i, 0, 1, 2, 3\n mul.s f\\i, f\\i, %[quarter]\n.endr\n"
                     ".irp i, 0, 1, 2, 3\n add.s f\\i, %[zero], f\\i\n.endr\n"
                     GS_STORE_FOUR("%[dx]") GS_STORE_FOUR("%[right]") GS_STORE_FOUR("%[lower]") GS_STORE_FOUR("%[last]")
                     "1:\n"
                     : [dx] "+&r"(dx), [dz] "+&r"(dz), [right] "+&r"(right), [lower] "+&r"(lower), [last] "+&r"(last)
                     : [count] "r"(fours), [four] "r"(sizeof *dx), [zero] "f"(0.0f), [quarter] "f"(0.25f), [wide] "i"(wide)
                     : "f0", "f1", "f2", "f3", "memory");
}

GS_INLINE void gs_loop_maxima(float *to, const float *first, const float *x, const uint32_t tap_bytes[GS_LOOP_TAPS],
                              uint32_t count)
{
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsxp f0, %[first], %[four]\n lsx f1, %[x], %[t1]\n lsx f2, %[x], %[t2]\n lsx f3, %[x], %[t3]\n"
                     "olt.s b0, f0, f1\n movt.s f0, f1, b0\n"
                     "olt.s b0, f0, f2\n movt.s f0, f2, b0\n"
                     "olt.s b0, f0, f3\n movt.s f0, f3, b0\n"
                     "addi %[x], %[x], 4\n"
                     "ssi f0, %[to], 0\n"
                     "addi %[to], %[to], 4\n"
                     "1:\n"
                     : [to] "+&r"(to), [first] "+&r"(first), [x] "+&r"(x)
                     : [count] "r"(count), [t1] "r"(tap_bytes[1]), [t2] "r"(tap_bytes[2]), [t3] "r"(tap_bytes[3]),
                       [four] "r"(sizeof *x)
                     : "f0", "f1", "f2", "f3", "b0", "memory");
}

/* f4 holds the place of the greatest tap as bits, and f5 to f7 those of the taps. */
GS_INLINE void gs_loop_pass_to_maxima(float *x, const uint32_t tap_bytes[GS_LOOP_TAPS], const float *dz, uint32_t count,
                                      bool relu)
{
    uint32_t best;
    __asm__ volatile("wfr f5, %[t1]\n wfr f6, %[t2]\n wfr f7, %[t3]\n"
                     "loopnez %[count], 1f\n"
                     "lsi f0, %[x], 0\n lsx f1, %[x], %[t1]\n lsx f2, %[x], %[t2]\n lsx f3, %[x], %[t3]\n"
                     "lsxp f8, %[dz], %[four]\n"
                     "add.s f8, %[zero], f8\n"
                     "mov.s f4, %[zero]\n"
                     "olt.s b0, f0, f1\n movt.s f0, f1, b0\n movt.s f4, f5, b0\n"
                     "olt.s b0, f0, f2\n movt.s f0, f2, b0\n movt.s f4, f6, b0\n"
                     "olt.s b0, f0, f3\n movt.s f0, f3, b0\n movt.s f4, f7, b0\n"
                     "moveqz.s f0, %[one], %[relu]\n"
                     "olt.s b0, %[zero], f0\n movf.s f8, %[zero], b0\n"
                     "rfr %[best], f4\n"
                     "ssi %[zero], %[x], 0\n ssx %[zero], %[x], %[t1]\n ssx %[zero], %[x], %[t2]\n ssx %[zero], %[x], %[t3]\n"
                     "ssx f8, %[x], %[best]\n"
                     "addi %[x], %[x], 4\n"
                     "1:\n"
                     : [x] "+&r"(x), [dz] "+&r"(dz), [best] "=&r"(best)
                     : [count] "r"(count), [t1] "r"(tap_bytes[1]), [t2] "r"(tap_bytes[2]), [t3] "r"(tap_bytes[3]),
                       [four] "r"(sizeof *x), [relu] "r"((uint32_t)relu), [zero] "f"(0.0f), [one] "f"(1.0f)
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "f8", "b0", "memory");
}

/* clang-format on */

#undef GS_APPEND
#undef GS_NEXT_FOUR
#undef GS_LOAD_FOUR
#undef GS_STORE_FOUR
#undef GS_ADD_FOUR
#undef GS_FOUR
#undef GS_IF

#endif
