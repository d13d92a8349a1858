/* The innermost loops of gs_channels.c, which documents them and their types, for Xtensa. */
#ifndef GS_CHANNELS_XTENSA_H
#define GS_CHANNELS_XTENSA_H

#include "gs_channels.h"

/* clang-format off */

/* One instruction for each of f0 to f3, which it calls f\\i. */
#define GS_EACH(instruction) ".irp i, 0, 1, 2, 3\n" instruction "\n.endr\n"

/* Load or store one channel of four positions, and go on to the next channel. */
#define GS_DOWN_ROWS(move, r0, r1, r2, r3, at) \
    move " " r0 ", " at ", %[step]\n" move " " r1 ", " at ", %[step]\n" \
    move " " r2 ", " at ", %[step]\n" move " " r3 ", " at ", %[back]\n"
#define GS_ROW_STEPS \
    [step] "r"(step * sizeof(float)), [back] "r"((1 - 3 * step) * sizeof(float)), \
    [row] "r"(norm->channels * sizeof(float)), [four] "r"(sizeof(float)), [count] "r"(norm->channels)

GS_INLINE void sum_columns(float sum[4], const float centre[4], const bool has_centre, const float *x, uint32_t count,
                           uint32_t channels, uint32_t positions, const bool wide)
{
    (void)count;
    __asm__ volatile("loopnez %[count], 1f\n"
                     ".if %[wide]\n ee.ldf.128.xp f3, f2, f1, f0, %[x], %[row]\n.else\n"
                     "lsi f1, %[x], 4\n lsi f2, %[x], 8\n lsi f3, %[x], 12\n lsxp f0, %[x], %[row]\n.endif\n"
                     ".if %[centred]\n"
                     "sub.s f0, f0, %[m0]\n sub.s f1, f1, %[m1]\n sub.s f2, f2, %[m2]\n sub.s f3, f3, %[m3]\n"
                     GS_EACH("mul.s f\\i, f\\i, f\\i")
                     ".endif\n"
                     "add.s %0, %0, f0\n add.s %1, %1, f1\n add.s %2, %2, f2\n add.s %3, %3, f3\n"
                     "1:\n"
                     : "+&f"(sum[0]), "+&f"(sum[1]), "+&f"(sum[2]), "+&f"(sum[3]), [x] "+&r"(x)
                     : [count] "r"(positions), [row] "r"(channels * sizeof *x), [centred] "i"(has_centre),
                       [m0] "f"(centre[0]), [m1] "f"(centre[1]), [m2] "f"(centre[2]), [m3] "f"(centre[3]), [wide] "i"(wide)
                     : "f0", "f1", "f2", "f3", "memory");
}

/* The products with h are added one turn later, when they are ready. The first turn adds -0, which changes no number. */
GS_INLINE channel_sums_t sum_slopes(channel_sums_t sums, float mean, float r, float gamma, const float *dz,
                                    const float *x, uint32_t channels, uint32_t positions)
{
    __asm__ volatile("wfr f3, %[minus_zero]\n wfr f4, %[minus_zero]\n"
                     "loopnez %[count], 1f\n"
                     "lsxp f0, %[x], %[row]\n sub.s f0, f0, %[mean]\n"
                     "lsxp f1, %[dz], %[row]\n add.s %0, %0, f3\n mul.s f2, f1, %[gamma]\n"
                     "mul.s f0, f0, %[r]\n"
                     "add.s %3, %3, f4\n add.s %1, %1, f1\n add.s %2, %2, f2\n"
                     "mul.s f3, f1, f0\n mul.s f4, f2, f0\n"
                     "1:\n"
                     "add.s %0, %0, f3\n add.s %3, %3, f4\n"
                     : "+&f"(sums.by_gamma), "+&f"(sums.by_beta), "+&f"(sums.q), "+&f"(sums.qh), [x] "+&r"(x),
                       [dz] "+&r"(dz)
                     : [count] "r"(positions), [row] "r"(channels * sizeof *x), [minus_zero] "r"(0x80000000u),
                       [mean] "f"(mean), [r] "f"(r), [gamma] "f"(gamma)
                     : "f0", "f1", "f2", "f3", "f4", "memory");
    return sums;
}

GS_INLINE void normalize_rows(const gs_channels_t *norm, const float *beta, const float *x, float *z, uint32_t step,
                              const bool relu)
{
    const float *mean = norm->mean;
    const float *gamma = norm->gamma;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsx f5, %[mean], %[row]\n lsxp f4, %[mean], %[four]\n"
                     "lsxp f6, %[gamma], %[four]\n lsxp f7, %[beta], %[four]\n"
                     GS_DOWN_ROWS("lsxp", "f0", "f1", "f2", "f3", "%[x]")
                     GS_EACH("sub.s f\\i, f\\i, f4")
                     GS_EACH("mul.s f\\i, f\\i, f5")
                     GS_EACH("mul.s f\\i, f6, f\\i")
                     GS_EACH("add.s f\\i, f\\i, f7")
                     ".if %[relu]\n" GS_EACH("olt.s b0, %[zero], f\\i\n movf.s f\\i, %[zero], b0") ".endif\n"
                     GS_DOWN_ROWS("ssxp", "f0", "f1", "f2", "f3", "%[z]")
                     "1:\n"
                     : [mean] "+&r"(mean), [gamma] "+&r"(gamma), [beta] "+&r"(beta), [x] "+&r"(x), [z] "+&r"(z)
                     : GS_ROW_STEPS, [zero] "f"(0.0f), [relu] "i"(relu)
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "b0", "memory");
}

/* f0 to f3 hold dz and then dx, f10 to f13 hold x and then h * s2, and f4 to f8 the channel's mean, r, gamma, s1 and s2. */
GS_INLINE void pass_rows(const gs_channels_t *norm, const float *s1, const float *dz, const float *x, float *dx,
                         uint32_t step, const bool of_batch)
{
    const float *mean = norm->mean;
    const float *gamma = norm->gamma;
    __asm__ volatile("loopnez %[count], 1f\n"
                     "lsx f5, %[mean], %[row]\n lsxp f4, %[mean], %[four]\n lsxp f6, %[gamma], %[four]\n"
                     "lsx f8, %[s1], %[row]\n lsxp f7, %[s1], %[four]\n"
                     GS_DOWN_ROWS("lsxp", "f10", "f11", "f12", "f13", "%[x]")
                     GS_DOWN_ROWS("lsxp", "f0", "f1", "f2", "f3", "%[dz]")
                     GS_EACH("sub.s f1\\i, f1\\i, f4")
                     GS_EACH("mul.s f1\\i, f1\\i, f5")
                     ".if %[batch]\n mul.s f5, f6, f5\n.else\n" GS_EACH("mul.s f\\i, f\\i, f6") ".endif\n"
                     GS_EACH("mul.s f1\\i, f1\\i, f8")
                     GS_EACH("sub.s f\\i, f\\i, f7")
                     GS_EACH("sub.s f\\i, f\\i, f1\\i")
                     GS_EACH("mul.s f\\i, f\\i, f5")
                     GS_DOWN_ROWS("ssxp", "f0", "f1", "f2", "f3", "%[dx]")
                     "1:\n"
                     : [mean] "+&r"(mean), [gamma] "+&r"(gamma), [s1] "+&r"(s1), [dz] "+&r"(dz), [x] "+&r"(x),
                       [dx] "+&r"(dx)
                     : GS_ROW_STEPS, [batch] "i"(of_batch)
                     : "f0", "f1", "f2", "f3", "f4", "f5", "f6", "f7", "f8", "f10", "f11", "f12", "f13", "memory");
}

/* clang-format on */

#undef GS_EACH
#undef GS_DOWN_ROWS
#undef GS_ROW_STEPS

#endif
