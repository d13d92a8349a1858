/* The ESP32-S3's vector unit, for QEMU's processor that has none: an instruction traps, and is carried out here
   (gs_vector_trap.S). Also mulsh, muluh and salt, which that processor lacks.

   Where an instruction does two things it reads all operands first: a load comes last.

   The cycle model (firmware/port/cycles) includes this file on the PC, with GS_VECTOR_HOSTED and its own GUEST,
   write_float and read_float. */
#include "gs_board.h"
#include "gs_vector_arithmetic.h"
#include "gs_vector_codes.h"

#define CAUSE_ILLEGAL 0u
#define FIELDS_MOST 6

/* Turns an address of the program into something that can be cast to a pointer. */
#ifndef GS_VECTOR_HOSTED
#define GUEST(address) (address)
#endif

/* --- decoding --------------------------------------------------------------------------------------------------- */

typedef struct {
    uint8_t bits, unit, is_signed;
    uint8_t places[8];
} field_t;

typedef struct {
    uint32_t mask, code;
    uint8_t bytes;
    uint8_t operands[FIELDS_MOST + 1]; /* ends with AT_NONE */
} instruction_t;

#define FIELD_NAME(name, ...) name,
enum { AT_NONE, GS_VECTOR_FIELDS(FIELD_NAME) };

#define FIELD(name, bits, unit, is_signed, ...) {bits, unit, is_signed, {__VA_ARGS__}},
static const field_t fields[] = {{0}, GS_VECTOR_FIELDS(FIELD)};

#define NAME(name, ...) name,
enum { GS_VECTOR_CODES(NAME) INSTRUCTIONS };

#define INSTRUCTION(name, mask, code, bytes, ...) {mask, code, bytes, {__VA_ARGS__}},
static const instruction_t instructions[INSTRUCTIONS] = {GS_VECTOR_CODES(INSTRUCTION)};

/* What was decoded, by address. */
#define KEPT 4096u
typedef struct {
    uint32_t word;
    int16_t number;
    int16_t operands[FIELDS_MOST];
} decoded_t;
static decoded_t kept[KEPT];

static uint32_t read_code(uint32_t pc)
{
    const uint32_t *words = (const uint32_t *)GUEST(pc & ~3u);
    const uint32_t shift = pc % 4 * 8;
    return shift == 0 ? words[0] : words[0] >> shift | words[1] << (32 - shift);
}

static const decoded_t *decode(uint32_t pc)
{
    const uint32_t word = read_code(pc);
    decoded_t *found = &kept[(pc ^ pc >> 12) % KEPT];
    if (found->word == word && word != 0) {
        return found;
    }
    int16_t number = 0;
    while (number < INSTRUCTIONS && (word & instructions[number].mask) != instructions[number].code) {
        ++number;
    }
    if (number == INSTRUCTIONS) {
        return NULL;
    }
    found->word = word;
    found->number = number;
    const uint8_t *operand = instructions[number].operands;
    for (int i = 0; operand[i] != AT_NONE; ++i) {
        const field_t *field = &fields[operand[i]];
        int32_t value = 0;
        for (int bit = 0; bit < field->bits; ++bit) {
            value |= (int32_t)(word >> field->places[bit] & 1) << bit;
        }
        if (field->is_signed && value >> (field->bits - 1) != 0) {
            value -= 1 << field->bits;
        }
        found->operands[i] = (int16_t)(value * field->unit);
    }
    return found;
}

/* --- memory: low bits of an address do not count, and the step is added to the address as it was ------------------ */

static void load(vector_t *to, uint32_t *address, uint32_t step)
{
    *to = *(const vector_t *)GUEST(*address & ~15u);
    *address += step;
}

static void store(const vector_t *from, uint32_t *address, uint32_t step)
{
    *(vector_t *)GUEST(*address & ~15u) = *from;
    *address += step;
}

/* Half a vector. */
static void load_half(int32_t *to, uint32_t *address, uint32_t step)
{
    const int32_t *from = (const int32_t *)GUEST(*address & ~7u);
    to[0] = from[0];
    to[1] = from[1];
    *address += step;
}

static void store_half(const int32_t *from, uint32_t *address, uint32_t step)
{
    int32_t *to = (int32_t *)GUEST(*address & ~7u);
    to[0] = from[0];
    to[1] = from[1];
    *address += step;
}

static void load_byte(vector_t *to, uint32_t *address, uint32_t step)
{
    *to = filled(*(const int8_t *)GUEST(*address));
    *address += step;
}

/* --- instructions ----------------------------------------------------------------------------------------------- */

/* Operands by place: a vector, a register of the program, a number. */
#define Q(place) (&q[found->operands[place]])
#define A(place) (&a[found->operands[place]])
#define N(place) ((uint32_t){(uint32_t)found->operands[place]})

static bool move_data(const decoded_t *found, uint32_t *a)
{
    switch (found->number) {
    case GS_EE_VLD_128_IP:
        load(Q(0), A(1), N(2));
        break;
    case GS_EE_VLD_128_XP:
        load(Q(0), A(1), *A(2));
        break;
    case GS_EE_VST_128_IP:
        store(Q(0), A(1), N(2));
        break;
    case GS_EE_VST_128_XP:
        store(Q(0), A(1), *A(2));
        break;
    case GS_EE_VLD_L_64_IP:
        load_half(&Q(0)->w[0], A(1), N(2));
        break;
    case GS_EE_VLD_L_64_XP:
        load_half(&Q(0)->w[0], A(1), *A(2));
        break;
    case GS_EE_VLD_H_64_IP:
        load_half(&Q(0)->w[2], A(1), N(2));
        break;
    case GS_EE_VLD_H_64_XP:
        load_half(&Q(0)->w[2], A(1), *A(2));
        break;
    case GS_EE_VST_L_64_IP:
        store_half(&Q(0)->w[0], A(1), N(2));
        break;
    case GS_EE_VST_L_64_XP:
        store_half(&Q(0)->w[0], A(1), *A(2));
        break;
    case GS_EE_VST_H_64_IP:
        store_half(&Q(0)->w[2], A(1), N(2));
        break;
    case GS_EE_VST_H_64_XP:
        store_half(&Q(0)->w[2], A(1), *A(2));
        break;
    case GS_EE_VLDBC_8:
        load_byte(Q(0), A(1), 0);
        break;
    case GS_EE_VLDBC_8_IP:
        load_byte(Q(0), A(1), N(2));
        break;
    case GS_EE_LD_QACC_L_L_128_IP:
        load_qacc((const uint8_t *)GUEST(*A(0) & ~15u), 0, 16);
        *A(0) += N(1);
        break;
    case GS_EE_LD_QACC_L_H_32_IP:
        load_qacc((const uint8_t *)GUEST(*A(0) & ~3u), 16, 4);
        *A(0) += N(1);
        break;
    case GS_EE_LD_QACC_H_L_128_IP:
        load_qacc((const uint8_t *)GUEST(*A(0) & ~15u), 20, 16);
        *A(0) += N(1);
        break;
    case GS_EE_LD_QACC_H_H_32_IP:
        load_qacc((const uint8_t *)GUEST(*A(0) & ~3u), 36, 4);
        *A(0) += N(1);
        break;
    case GS_EE_ST_QACC_L_L_128_IP:
        store_qacc((uint8_t *)GUEST(*A(0) & ~15u), 0, 16);
        *A(0) += N(1);
        break;
    case GS_EE_ST_QACC_L_H_32_IP:
        store_qacc((uint8_t *)GUEST(*A(0) & ~3u), 16, 4);
        *A(0) += N(1);
        break;
    case GS_EE_ST_QACC_H_L_128_IP:
        store_qacc((uint8_t *)GUEST(*A(0) & ~15u), 20, 16);
        *A(0) += N(1);
        break;
    case GS_EE_ST_QACC_H_H_32_IP:
        store_qacc((uint8_t *)GUEST(*A(0) & ~3u), 36, 4);
        *A(0) += N(1);
        break;
    case GS_EE_LD_128_USAR_IP:
        sar_byte = *A(1) & 15;
        load(Q(0), A(1), N(2));
        break;
    case GS_EE_LD_128_USAR_XP:
        sar_byte = *A(1) & 15;
        load(Q(0), A(1), *A(2));
        break;
    case GS_EE_LDF_128_IP:
    case GS_EE_LDF_128_XP:
        for (int i = 0; i < 4; ++i) { /* the last that is named comes from the lowest address */
            write_float(found->operands[3 - i], ((const uint32_t *)GUEST(*A(4) & ~15u))[i]);
        }
        *A(4) += found->number == GS_EE_LDF_128_IP ? N(5) : *A(5);
        break;
    case GS_EE_STF_128_IP:
    case GS_EE_STF_128_XP:
        for (int i = 0; i < 4; ++i) {
            ((uint32_t *)GUEST(*A(4) & ~15u))[i] = read_float(found->operands[3 - i]);
        }
        *A(4) += found->number == GS_EE_STF_128_IP ? N(5) : *A(5);
        break;
    case GS_EE_LD_ACCX_IP:
        accx = (int64_t)(*(const uint64_t *)GUEST(*A(0) & ~7u) << 24) >> 24;
        *A(0) += N(1);
        break;
    case GS_EE_ST_ACCX_IP:
        *(uint64_t *)GUEST(*A(0) & ~7u) = (uint64_t)accx & 0xffffffffffu;
        *A(0) += N(1);
        break;
    default:
        return false;
    }
    return true;
}

static bool compute(const decoded_t *found, uint32_t *a, uint32_t sar)
{
    vector_t result;
    switch (found->number) {
    case GS_EE_MOVI_32_A:
        *A(1) = (uint32_t)Q(0)->w[N(2)];
        break;
    case GS_EE_MOVI_32_Q:
        Q(0)->w[N(2)] = (int32_t)*A(1);
        break;
    case GS_EE_VZIP_8:
        zip(Q(0), Q(1), 1);
        break;
    case GS_EE_VZIP_16:
        zip(Q(0), Q(1), 2);
        break;
    case GS_EE_VUNZIP_8:
        unzip(Q(0), Q(1), 1);
        break;
    case GS_EE_VUNZIP_16:
        unzip(Q(0), Q(1), 2);
        break;
    case GS_EE_ZERO_ACCX:
        accx = 0;
        break;
    case GS_EE_ZERO_QACC:
        load_qacc((const uint8_t[40]){0}, 0, 40);
        break;
    case GS_EE_ZERO_Q:
        *Q(0) = filled(0);
        break;
    case GS_EE_MOV_S8_QACC:
        set_narrow(Q(0));
        break;
    case GS_EE_MOV_S16_QACC:
        set_wide(Q(0));
        break;
    case GS_EE_ANDQ:
        *Q(0) = and(Q(1), Q(2));
        break;
    case GS_EE_ORQ:
        *Q(0) = or(Q(1), Q(2));
        break;
    case GS_EE_XORQ:
        *Q(0) = xor(Q(1), Q(2));
        break;
    case GS_EE_VADDS_S8:
        *Q(0) = add8(Q(1), Q(2));
        break;
    case GS_EE_VSUBS_S8:
        *Q(0) = sub8(Q(1), Q(2));
        break;
    case GS_EE_VADDS_S16:
        *Q(0) = add16(Q(1), Q(2));
        break;
    case GS_EE_VSUBS_S16:
        *Q(0) = sub16(Q(1), Q(2));
        break;
    case GS_EE_VMAX_S8:
        *Q(0) = greatest8(Q(1), Q(2));
        break;
    case GS_EE_VMIN_S8:
        *Q(0) = least8(Q(1), Q(2));
        break;
    case GS_EE_NOTQ:
        result = filled(-1);
        *Q(0) = xor(Q(1), &result);
        break;
    case GS_EE_VMUL_S16:
        *Q(0) = multiply16(Q(1), Q(2), sar);
        break;
    case GS_EE_VADDS_S8_LD_INCP:
        *Q(2) = add8(Q(3), Q(4));
        load(Q(0), A(1), 16);
        break;
    case GS_EE_VADDS_S16_LD_INCP:
        *Q(2) = add16(Q(3), Q(4));
        load(Q(0), A(1), 16);
        break;
    case GS_EE_VMAX_S8_LD_INCP:
        *Q(2) = greatest8(Q(3), Q(4));
        load(Q(0), A(1), 16);
        break;
    case GS_EE_VMIN_S8_LD_INCP:
        *Q(2) = least8(Q(3), Q(4));
        load(Q(0), A(1), 16);
        break;
    case GS_EE_VMUL_S16_LD_INCP:
        *Q(2) = multiply16(Q(3), Q(4), sar);
        load(Q(0), A(1), 16);
        break;
    case GS_EE_VMULAS_S8_ACCX:
        add_to_accx(Q(0), Q(1));
        break;
    case GS_EE_VMULAS_S8_ACCX_LD_IP:
        add_to_accx(Q(3), Q(4));
        load(Q(0), A(1), N(2));
        break;
    case GS_EE_VMULAS_S8_ACCX_LD_XP:
        add_to_accx(Q(3), Q(4));
        load(Q(0), A(1), *A(2));
        break;
    case GS_EE_VMULAS_S8_QACC:
        add_to_narrow(Q(0), Q(1));
        break;
    case GS_EE_VMULAS_S8_QACC_LD_IP:
        add_to_narrow(Q(3), Q(4));
        load(Q(0), A(1), N(2));
        break;
    case GS_EE_VMULAS_S8_QACC_LD_XP:
        add_to_narrow(Q(3), Q(4));
        load(Q(0), A(1), *A(2));
        break;
    case GS_EE_VMULAS_S16_QACC:
        add_to_wide(Q(0), Q(1));
        break;
    case GS_EE_VMULAS_S16_QACC_LD_IP:
        add_to_wide(Q(3), Q(4));
        load(Q(0), A(1), N(2));
        break;
    case GS_EE_VMULAS_S16_QACC_LD_XP:
        add_to_wide(Q(3), Q(4));
        load(Q(0), A(1), *A(2));
        break;
    case GS_EE_VMULAS_S8_QACC_LDBC_INCP:
        add_to_narrow(Q(2), Q(3));
        load_byte(Q(0), A(1), 1);
        break;
    case GS_EE_VSMULAS_S8_QACC:
        add_scaled(Q(0), Q(1)->b[N(2)]);
        break;
    case GS_EE_VSMULAS_S8_QACC_LD_INCP:
        add_scaled(Q(2), Q(3)->b[N(4)]);
        load(Q(0), A(1), 16);
        break;
    case GS_EE_VSMULAS_S16_QACC:
        add_scaled_to_wide(Q(0), Q(1)->h[N(2)]);
        break;
    case GS_EE_VSMULAS_S16_QACC_LD_INCP:
        add_scaled_to_wide(Q(2), Q(3)->h[N(4)]);
        load(Q(0), A(1), 16);
        break;
    case GS_EE_SRCMB_S8_QACC:
        *Q(0) = shift_narrow(*A(1), N(2));
        break;
    case GS_EE_SRCMB_S16_QACC:
        *Q(0) = shift_wide(*A(1), N(2));
        break;
    case GS_EE_SRS_ACCX:
        accx = shift_right(N(2) ? add_half_register(accx, *A(1), 40) : accx, *A(1) & 63, 40);
        *A(0) = (uint32_t)saturate(accx, 32);
        break;
    case GS_EE_SRC_Q:
        *Q(0) = joined(Q(1), Q(2));
        break;
    case GS_EE_SRC_Q_QUP:
        result = joined(Q(1), Q(2));
        *Q(1) = *Q(2);
        *Q(0) = result;
        break;
    case GS_EE_SRC_Q_LD_IP:
        *Q(3) = joined(Q(3), Q(4));
        load(Q(0), A(1), N(2));
        break;
    case GS_EE_VSL_32:
        *Q(0) = left32(Q(1), sar);
        break;
    case GS_RUR_ACCX_0:
        *A(0) = (uint32_t)accx;
        break;
    case GS_RUR_ACCX_1:
        *A(0) = (uint32_t)(accx >> 32) & 255;
        break;
    case GS_RUR_SAR_BYTE:
        *A(0) = sar_byte;
        break;
    case GS_WUR_SAR_BYTE:
        sar_byte = *A(0) & 15;
        break;
    case GS_MULSH:
        *A(0) = (uint32_t)((int64_t)(int32_t)*A(1) * (int32_t)*A(2) >> 32);
        break;
    case GS_MULUH:
        *A(0) = (uint32_t)((uint64_t)*A(1) * *A(2) >> 32);
        break;
    case GS_SALT:
        *A(0) = (int32_t)*A(1) < (int32_t)*A(2);
        break;
    case GS_SALTU:
        *A(0) = *A(1) < *A(2);
        break;
    default:
        return false;
    }
    return true;
}

/* Called by gs_vector_trap.S; interrupts are off. */
bool gs_vector_unit_do(gs_trap_t *trap);
bool gs_vector_unit_do(gs_trap_t *trap)
{
    if (trap->cause != CAUSE_ILLEGAL) {
        return false;
    }
    const decoded_t *found = decode(trap->pc);
    if (found == NULL || !(move_data(found, trap->a) || compute(found, trap->a, trap->sar))) {
        return false;
    }
    trap->pc += instructions[found->number].bytes;
    return true;
}
