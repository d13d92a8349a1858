/* The integer instructions of the Xtensa LX7: their values and their stages.

   Source: Xtensa Instruction Set Architecture Reference Manual, whose opcode maps give the functions their names. */
#include "gs_chip.h"

#define LOAD_STAGE 2
#define MULTIPLY_STAGE 2
#define DIVIDE_STALLS 3 /* one more for a remainder */
#define LOOP_STALLS 2
#define PHYSICAL_REGISTERS 64u
#define WINDOW_OVERFLOW_CYCLES 17
#define WINDOW_UNDERFLOW_CYCLES 18

enum {
    SR_SAR = 3,
    SR_CPENABLE = 224,
    SR_INTENABLE = 228,
    SR_PS = 230,
    SR_VECBASE = 231,
    SR_CCOUNT = 234,
    SR_CCOMPARE0 = 240
};

static uint32_t extend(uint32_t value, uint32_t bits)
{
    return (uint32_t)((int32_t)(value << (32 - bits)) >> (32 - bits));
}

static bool is_less(uint32_t x, uint32_t y)
{
    return (int32_t)x < (int32_t)y;
}

/* Define a register in stage 1. Like the next few functions it returns true, for "the instruction is known". */
static bool result(gs_chip_t *c, uint32_t number, uint32_t value)
{
    gs_chip_define(c, number, value, 1);
    return true;
}

static bool jump_if(gs_chip_t *c, bool condition, uint32_t target)
{
    c->jumps = condition;
    c->target = target;
    return true;
}

/* --- calls ------------------------------------------------------------------------------------------------------ */

/* `step` is 0 for call0, and 1 to 3 for call4 to call12. */
static bool call(gs_chip_t *c, uint32_t target, uint32_t step)
{
    c->calls = true;
    c->call_step = step;
    gs_chip_define(c, 4 * step, step << 30 | (c->pc + 3), 1);
    return jump_if(c, true, target);
}

static bool enter(gs_chip_t *c, uint32_t stack_register, uint32_t frame_bytes)
{
    const uint32_t stack = gs_chip_use(c, stack_register);
    c->window += 4 * c->call_step;
    if (c->window + 16 > GS_REGISTER_FILE) {
        gs_chip_fail(c, "calls nest too deeply: registers", c->window);
    }
    gs_chip_define(c, stack_register, stack - frame_bytes, 1);
    if (c->window + 16 - c->lowest_window > PHYSICAL_REGISTERS) {
        c->lowest_window += 8;
        gs_chip_spend(c, GS_BRANCHES, WINDOW_OVERFLOW_CYCLES);
    }
    return true;
}

static bool go_back(gs_chip_t *c, bool is_windowed)
{
    const uint32_t address = gs_chip_use(c, 0);
    if (is_windowed) {
        if (4 * (address >> 30) > c->window) {
            gs_chip_fail(c, "return without a call, to", address);
        }
        c->window -= 4 * (address >> 30);
        if (c->window < c->lowest_window) {
            c->lowest_window = c->window;
            gs_chip_spend(c, GS_BRANCHES, WINDOW_UNDERFLOW_CYCLES);
        }
    }
    return jump_if(c, true, address & 0x3fffffff);
}

/* --- op0 = 0: three registers ----------------------------------------------------------------------------------- */

static bool st0(gs_chip_t *c, gs_fields_t i)
{
    switch (i.r) {
    case 0:
        if (i.t >= 12) {
            return call(c, gs_chip_use(c, i.s), i.t & 3);
        }
        if (i.t == 10) { /* jx */
            return jump_if(c, true, gs_chip_use(c, i.s));
        }
        return (i.t == 8 || i.t == 9) && go_back(c, i.t == 9);
    case 1: /* movsp */
        return result(c, i.t, gs_chip_use(c, i.s));
    case 2: /* isync, rsync, esync, dsync; memw, extw, nop */
        return i.s == 0 && (i.t <= 3 || i.t == 12 || i.t == 13 || i.t == 15);
    case 6: /* rsil */
        return result(c, i.t, 0);
    default:
        return false;
    }
}

static uint32_t leading_zeros(uint32_t value)
{
    return value != 0 ? (uint32_t)__builtin_clz(value) : 32;
}

static bool st1(gs_chip_t *c, gs_fields_t i)
{
    if (i.r == 4) { /* ssai */
        c->sar = i.s | (i.t & 1) << 4;
        return true;
    }
    if (i.r > 4 && i.r < 14) {
        return false;
    }
    const uint32_t x = gs_chip_use(c, i.s);
    if (i.r >= 14) { /* nsa, nsau */
        return result(c, i.t, i.r == 15 ? leading_zeros(x) : leading_zeros(is_less(x, 0) ? ~x : x) - 1);
    }
    const uint32_t amount = i.r < 2 ? x & 31 : x % 4 * 8; /* ssr, ssl; ssa8l, ssa8b */
    c->sar = i.r % 2 ? 32 - amount : amount;
    return true;
}

static bool rst0(gs_chip_t *c, gs_fields_t i)
{
    if (i.op2 == 0 || i.op2 == 4) {
        return i.op2 == 0 ? st0(c, i) : st1(c, i);
    }
    if (i.op2 == 5 || i.op2 == 7 || (i.op2 == 6 && i.s > 1)) {
        return false;
    }
    const uint32_t y = gs_chip_use(c, i.t);
    if (i.op2 == 6) { /* neg, abs */
        return result(c, i.r, i.s == 1 && !is_less(y, 0) ? y : 0 - y);
    }
    const uint32_t x = gs_chip_use(c, i.s);
    if (i.op2 < 4) {
        return result(c, i.r, i.op2 == 1 ? x & y : i.op2 == 2 ? x | y : x ^ y);
    }
    return result(c, i.r, (x << i.op2 % 4) + (i.op2 < 12 ? y : 0 - y)); /* add to addx8, sub to subx8 */
}

static bool rst1(gs_chip_t *c, gs_fields_t i)
{
    switch (i.op2) {
    case 0:
    case 1: /* slli */
        return result(c, i.r, (uint32_t)((uint64_t)gs_chip_use(c, i.s) << (32 - (i.t | i.op2 << 4))));
    case 2:
    case 3: /* srai */
        return result(c, i.r, (uint32_t)((int32_t)gs_chip_use(c, i.t) >> (i.s | (i.op2 & 1) << 4)));
    case 4: /* srli */
        return result(c, i.r, gs_chip_use(c, i.t) >> i.s);
    case 8:
    case 9:
    case 10: { /* src, srl, sll */
        const uint64_t high = i.op2 == 9 ? 0 : gs_chip_use(c, i.s);
        const uint64_t low = i.op2 == 10 ? 0 : gs_chip_use(c, i.t);
        return result(c, i.r, (uint32_t)((high << 32 | low) >> c->sar));
    }
    case 11: /* sra */
        return result(c, i.r, (uint32_t)((int64_t)(int32_t)gs_chip_use(c, i.t) >> c->sar));
    case 12:
    case 13: { /* mul16u, mul16s */
        const uint32_t x = gs_chip_use(c, i.s) & 0xffff;
        const uint32_t y = gs_chip_use(c, i.t) & 0xffff;
        gs_chip_define(c, i.r, i.op2 == 12 ? x * y : extend(x, 16) * extend(y, 16), MULTIPLY_STAGE);
        return true;
    }
    default:
        return false;
    }
}

static bool rst2(gs_chip_t *c, gs_fields_t i)
{
    if (i.op2 < 6 || i.op2 == 9) {
        return false;
    }
    const uint32_t x = gs_chip_use(c, i.s);
    const uint32_t y = gs_chip_use(c, i.t);
    const bool is_signed = i.op2 % 2 == 1;
    const int64_t wide_x = is_signed ? (int64_t)(int32_t)x : (int64_t)x;
    const int64_t wide_y = is_signed ? (int64_t)(int32_t)y : (int64_t)y;
    if (i.op2 < 8) { /* saltu, salt */
        return result(c, i.r, wide_x < wide_y);
    }
    if (i.op2 < 12) { /* mull, muluh, mulsh */
        const uint64_t product = (uint64_t)wide_x * (uint64_t)wide_y;
        gs_chip_define(c, i.r, (uint32_t)(i.op2 == 8 ? product : product >> 32), MULTIPLY_STAGE);
        return true;
    }
    if (y == 0) {
        gs_chip_fail(c, "division by zero of", x);
    }
    const bool is_remainder = i.op2 >= 14; /* quou, quos, remu, rems */
    gs_chip_spend(c, GS_INTERLOCKS, DIVIDE_STALLS + is_remainder);
    return result(c, i.r, (uint32_t)(is_remainder ? wide_x % wide_y : wide_x / wide_y));
}

static bool read_special(gs_chip_t *c, uint32_t number, uint32_t to)
{
    if (number != SR_SAR && number != SR_CCOUNT) {
        return false;
    }
    gs_chip_define(c, to, number == SR_SAR ? c->sar : (uint32_t)gs_chip_now(c), LOAD_STAGE);
    return true;
}

static bool write_special(gs_chip_t *c, uint32_t number, uint32_t from)
{
    if (number == SR_SAR) {
        c->sar = gs_chip_use(c, from) & 63;
        return true;
    }
    /* A program sets these up when it starts. They have no effect without interrupts. */
    return number == SR_CPENABLE || number == SR_INTENABLE || number == SR_PS || number == SR_VECBASE ||
           number == SR_CCOMPARE0;
}

static uint32_t clamp(uint32_t value, uint32_t bits)
{
    const uint32_t greatest = (1u << (bits - 1)) - 1;
    return extend(value, bits) == value ? value : is_less(value, 0) ? ~greatest : greatest;
}

static bool rst3(gs_chip_t *c, gs_fields_t i)
{
    if (i.op2 < 2) {
        return (i.op2 == 0 ? read_special : write_special)(c, i.r << 4 | i.s, i.t);
    }
    if (i.op2 >= 14) { /* rur and wur: registers of the vector unit */
        return false;
    }
    const uint32_t x = gs_chip_use(c, i.s);
    if (i.op2 < 4) { /* sext, clamps */
        return result(c, i.r, i.op2 == 2 ? extend(x, i.t + 8) : clamp(x, i.t + 8));
    }
    const uint32_t y = i.op2 < 12 ? gs_chip_use(c, i.t) : c->booleans >> i.t & 1;
    if (i.op2 < 8) { /* min, max, minu, maxu */
        return result(c, i.r, (i.op2 < 6 ? is_less(x, y) : x < y) == (i.op2 % 2 == 0) ? x : y);
    }
    return !gs_chip_moves(i.op2, y) || result(c, i.r, x);
}

static bool qrst(gs_chip_t *c, gs_fields_t i)
{
    switch (i.op1) {
    case 0:
        return rst0(c, i);
    case 1:
        return rst1(c, i);
    case 2:
        return rst2(c, i);
    case 3:
        return rst3(c, i);
    case 4:
    case 5: /* extui */
        return result(c, i.r, gs_chip_use(c, i.t) >> (i.s | (i.op1 & 1) << 4) & ((2u << i.op2) - 1));
    default:
        return false;
    }
}

/* --- loads, stores and constants -------------------------------------------------------------------------------- */

static bool load(gs_chip_t *c, gs_fields_t i, uint32_t index, uint32_t bytes, bool is_signed)
{
    const uint32_t value = gs_chip_read(c, gs_chip_use(c, i.s) + index * bytes, bytes);
    gs_chip_define(c, i.t, is_signed ? extend(value, 8 * bytes) : value, LOAD_STAGE);
    return true;
}

static bool store(gs_chip_t *c, gs_fields_t i, uint32_t index, uint32_t bytes)
{
    const uint32_t address = gs_chip_use(c, i.s) + index * bytes;
    gs_chip_write(c, address, bytes, gs_chip_use(c, i.t));
    return true;
}

static bool lsai(gs_chip_t *c, gs_fields_t i)
{
    switch (i.r) {
    case 0:
    case 1:
    case 2:
    case 9: /* l8ui, l16ui, l32i, l16si */
        return load(c, i, i.imm8, 1u << i.r % 4, i.r == 9);
    case 4:
    case 5:
    case 6:
        return store(c, i, i.imm8, 1u << i.r % 4);
    case 10: /* movi */
        return result(c, i.t, extend(i.imm8 | i.s << 8, 12));
    case 12:
    case 13: /* addi, addmi */
        return result(c, i.t, gs_chip_use(c, i.s) + (extend(i.imm8, 8) << (i.r == 13 ? 8 : 0)));
    default:
        return false;
    }
}

/* --- branches and loops ----------------------------------------------------------------------------------------- */

static bool loop(gs_chip_t *c, gs_fields_t i)
{
    const uint32_t count = gs_chip_use(c, i.s);
    const bool skips = (i.r == 9 && count == 0) || (i.r == 10 && !is_less(0, count)); /* loopnez, loopgtz */
    gs_chip_spend(c, GS_BRANCHES, LOOP_STALLS);
    c->loop_begin = c->pc + 3;
    c->loop_end = c->pc + 4 + i.imm8;
    c->loop_count = skips ? 0 : count - 1;
    return jump_if(c, skips, c->loop_end);
}

static bool si(gs_chip_t *c, gs_fields_t i, uint32_t word)
{
    static const uint32_t constants[16] = {0xffffffffu, 1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 16, 32, 64, 128, 256};
    const uint32_t near = c->pc + 4 + extend(i.imm8, 8);
    const uint32_t n = i.t % 4, m = i.t / 4;
    if (n == 0) { /* j */
        return jump_if(c, true, c->pc + 4 + extend(word >> 6, 18));
    }
    if (n == 3 && m == 0) {
        return enter(c, i.s, (word >> 12 & 4095) * 8);
    }
    if (n == 3 && m == 1 && i.r < 2) { /* bf, bt */
        gs_chip_await(c, c->booleans_ready, 1);
        return jump_if(c, (c->booleans >> i.s & 1) == i.r, near);
    }
    if (n == 3 && m == 1) {
        return i.r >= 8 && i.r <= 10 && loop(c, i);
    }
    const uint32_t x = gs_chip_use(c, i.s);
    if (n == 3) { /* bltui, bgeui */
        return jump_if(c, (x < (i.r < 2 ? 32768u << i.r : constants[i.r])) == (m == 2), near);
    }
    const uint32_t y = n == 1 ? 0 : constants[i.r]; /* beqz, bnez, bltz, bgez; beqi, bnei, blti, bgei */
    const bool holds = m < 2 ? x == y : is_less(x, y);
    return jump_if(c, holds == (m % 2 == 0), n == 1 ? c->pc + 4 + extend(word >> 12, 12) : near);
}

/* bnone, beq, blt, bltu, ball, bbc and bbci; from r = 8 on their opposites. */
static bool branch(gs_chip_t *c, gs_fields_t i)
{
    const uint32_t x = gs_chip_use(c, i.s);
    const uint32_t y = i.r % 8 >= 6 ? i.t | (i.r & 1) << 4 : gs_chip_use(c, i.t);
    const bool is_clear = (x >> (y & 31) & 1) == 0;
    const bool holds[8] = {(x & y) == 0, x == y, is_less(x, y), x < y, (~x & y) == 0, is_clear, is_clear, is_clear};
    return jump_if(c, holds[i.r % 8] == (i.r < 8), c->pc + 4 + extend(i.imm8, 8));
}

/* --- instructions of two bytes ---------------------------------------------------------------------------------- */

static bool st2(gs_chip_t *c, gs_fields_t i)
{
    if (i.t >= 8) { /* beqz.n, bnez.n */
        return jump_if(c, (gs_chip_use(c, i.s) != 0) == (i.t >= 12), c->pc + 4 + (i.r | (i.t & 3) << 4));
    }
    const uint32_t value = i.r | i.t << 4; /* movi.n */
    return result(c, i.s, value >= 96 ? value - 128 : value);
}

static bool st3(gs_chip_t *c, gs_fields_t i)
{
    if (i.r == 0) { /* mov.n */
        return result(c, i.t, gs_chip_use(c, i.s));
    }
    return i.r == 15 && (i.t == 3 || (i.t < 2 && go_back(c, i.t == 1))); /* nop.n; ret.n, retw.n */
}

bool gs_chip_do_core(gs_chip_t *c, uint32_t word)
{
    const gs_fields_t i = gs_chip_fields(word);
    switch (i.op0) {
    case 0:
        return qrst(c, i);
    case 1: { /* l32r */
        const uint32_t address = ((c->pc + 3) & ~3u) + ((word >> 8 | 0xffff0000u) << 2);
        gs_chip_define(c, i.t, gs_chip_read_literal(c, address), LOAD_STAGE);
        return true;
    }
    case 2:
        return lsai(c, i);
    case 5:
        return call(c, (c->pc & ~3u) + 4 + 4 * extend(word >> 6, 18), i.t & 3);
    case 6:
        return si(c, i, word);
    case 7:
        return branch(c, i);
    case 8:
        return load(c, i, i.r, 4, false);
    case 9:
        return store(c, i, i.r, 4);
    case 10: /* add.n */
        return result(c, i.r, gs_chip_use(c, i.s) + gs_chip_use(c, i.t));
    case 11: /* addi.n */
        return result(c, i.r, gs_chip_use(c, i.s) + (i.t != 0 ? i.t : 0xffffffffu));
    case 12:
        return st2(c, i);
    case 13:
        return st3(c, i);
    default:
        return false;
    }
}
