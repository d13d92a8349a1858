/* The floating-point instructions of the Xtensa LX7: their values and their stages. */
#include <math.h>

#include "gs_bytes.h"
#include "gs_chip.h"

#define USE_STAGE 2 /* so a loaded value can be used at once */
#define LOAD_STAGE 2
#define ARITHMETIC_STAGE 5 /* a result after 4 cycles */
#define CONVERSION_STAGE 3
#define SIGN 0x80000000u
#define DEFAULT_NAN 0x7fc00000u

static uint32_t use_bits(gs_chip_t *c, uint32_t number)
{
    gs_chip_await(c, c->f_ready[number], USE_STAGE);
    return c->f[number];
}

static float use(gs_chip_t *c, uint32_t number)
{
    return gs_float_of(use_bits(c, number));
}

/* Returns true, for "the instruction is known". */
static bool define(gs_chip_t *c, uint32_t number, uint32_t bits, int stage)
{
    c->f[number] = bits;
    c->f_ready[number] = c->tick + stage;
    return true;
}

/* Load or store at base + step, or at base and then add the step. */
static bool transfer(gs_chip_t *c, uint32_t number, uint32_t base_register, uint32_t step, bool stores, bool advances)
{
    const uint32_t base = gs_chip_use(c, base_register);
    const uint32_t address = advances ? base : base + step;
    if (stores) {
        gs_chip_write(c, address, 4, use_bits(c, number));
    } else {
        (void)define(c, number, gs_chip_read(c, address, 4), LOAD_STAGE);
    }
    if (advances) {
        gs_chip_define(c, base_register, base + step, 1);
    }
    return true;
}

/* add.s, sub.s, mul.s; madd.s, msub.s. */
static bool arithmetic(gs_chip_t *c, gs_fields_t i)
{
    const float x = use(c, i.s);
    const float y = use(c, i.t);
    const float z = i.op2 >= 4 ? use(c, i.r) : 0;
    const float value = i.op2 == 0 ? x + y : i.op2 == 1 ? x - y : i.op2 == 2 ? x * y : fmaf(i.op2 == 4 ? x : -x, y, z);
    const bool is_invalid = isnan(value) && !isnan(x) && !isnan(y) && !isnan(z); /* x86 would set the sign */
    return define(c, i.r, is_invalid ? DEFAULT_NAN : gs_bits_of(value), ARITHMETIC_STAGE);
}

/* round.s, trunc.s, floor.s, ceil.s; utrunc.s. A NaN gives the greatest number. */
static bool to_integer(gs_chip_t *c, gs_fields_t i)
{
    const double x = ldexp((double)use(c, i.s), (int)i.t);
    const double whole = i.op2 == 8 ? rint(x) : i.op2 == 10 ? floor(x) : i.op2 == 11 ? ceil(x) : trunc(x);
    const double greatest = i.op2 == 14 ? (double)UINT32_MAX : (double)INT32_MAX;
    gs_chip_define(c, i.r, (uint32_t)(int64_t)fmax((double)INT32_MIN, fmin(whole, greatest)), CONVERSION_STAGE);
    return true;
}

static bool fp1op(gs_chip_t *c, gs_fields_t i)
{
    switch (i.t) {
    case 0: /* mov.s */
        return define(c, i.r, use_bits(c, i.s), 1);
    case 1: /* abs.s */
        return define(c, i.r, use_bits(c, i.s) & ~SIGN, 1);
    case 4: /* rfr */
        gs_chip_define(c, i.r, use_bits(c, i.s), 1);
        return true;
    case 5: /* wfr */
        return define(c, i.r, gs_chip_use(c, i.s), 1);
    case 6: /* neg.s */
        return define(c, i.r, use_bits(c, i.s) ^ SIGN, 1);
    default:
        return false;
    }
}

static bool fp0(gs_chip_t *c, gs_fields_t i)
{
    if (i.op2 < 8) {
        return i.op2 != 3 && i.op2 <= 5 && arithmetic(c, i);
    }
    if (i.op2 == 12 || i.op2 == 13) { /* float.s, ufloat.s */
        const uint32_t x = gs_chip_use(c, i.s);
        return define(c, i.r, gs_bits_of(ldexpf(i.op2 == 12 ? (float)(int32_t)x : (float)x, -(int)i.t)),
                      CONVERSION_STAGE);
    }
    return i.op2 == 15 ? fp1op(c, i) : to_integer(c, i);
}

/* un.s, oeq.s, ueq.s, olt.s, ult.s, ole.s, ule.s. */
static bool compare(gs_chip_t *c, gs_fields_t i)
{
    const float x = use(c, i.s);
    const float y = use(c, i.t);
    const bool ordered[4] = {false, x == y, x < y, x <= y};
    const bool holds = ordered[i.op2 / 2] || (i.op2 % 2 == 1 && isunordered(x, y));
    c->booleans = (c->booleans & ~(1u << i.r)) | (uint32_t)holds << i.r;
    c->booleans_ready = c->tick + 1;
    return true;
}

static bool move_if(gs_chip_t *c, gs_fields_t i)
{
    if (i.op2 >= 12) {
        gs_chip_await(c, c->booleans_ready, 1);
    }
    const uint32_t condition = i.op2 < 12 ? gs_chip_use(c, i.t) : c->booleans >> i.t & 1;
    const uint32_t moved = use_bits(c, i.s);
    const uint32_t kept = use_bits(c, i.r);
    return define(c, i.r, gs_chip_moves(i.op2, condition) ? moved : kept, 1);
}

bool gs_chip_do_float(gs_chip_t *c, uint32_t word)
{
    const gs_fields_t i = gs_chip_fields(word);
    if (i.op0 == 3) { /* lsi, ssi, lsip, ssip */
        return i.r % 4 == 0 && transfer(c, i.t, i.s, 4 * i.imm8, (i.r & 4) != 0, (i.r & 8) != 0);
    }
    if (i.op0 != 0) {
        return false;
    }
    if (i.op1 == 8) { /* lsx, lsxp, ssx, ssxp */
        return (i.op2 & 10) == 0 && transfer(c, i.r, i.s, gs_chip_use(c, i.t), (i.op2 & 4) != 0, (i.op2 & 1) != 0);
    }
    if (i.op1 == 11) {
        return i.op2 >= 1 && i.op2 <= 13 && (i.op2 < 8 ? compare(c, i) : move_if(c, i));
    }
    return i.op1 == 10 && fp0(c, i);
}
