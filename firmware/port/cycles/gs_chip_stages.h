/* The pipeline stages in which vector instructions use and define their operands; for gs_chip_vector.c alone.
   An instruction without a row here is an error, so a new one needs its row from the manual.

   Source: Espressif, ESP32-S3 Technical Reference Manual 1.8, table 1.7-2. Stepping a pointer never stalls. */
#ifndef GS_CHIP_STAGES_H
#define GS_CHIP_STAGES_H

typedef struct {
    char file;           /* 'a', 'q' or 'f'; 0 for a number */
    uint8_t use, define; /* stages; 0 for never */
} operand_stages_t;

enum { ACCX = 1, QACC_L = 2, QACC_H = 4, QACC = QACC_L | QACC_H, SUMS = 3 };

typedef struct {
    enum { UNKNOWN, COMPUTES, LOADS, STORES } access;
    uint8_t bytes; /* that are loaded or stored */
    struct {
        uint8_t which, use, define;
    } sums;
    operand_stages_t operands[FIELDS_MOST]; /* in the order in which they are written */
} stages_t;

/* clang-format off */
#define NUMBER {0, 0, 0}
#define A_IN {'a', 1, 0}
#define A_OUT {'a', 0, 1}
#define F_IN {'f', 1, 0}
#define F_LATE {'f', 0, 2}
#define Q_IN {'q', 1, 0}
#define Q_OUT {'q', 0, 1}
#define Q_LATE {'q', 0, 2}
#define Q_BOTH {'q', 1, 1}

static const stages_t stages[INSTRUCTIONS] = {
    [GS_EE_VLD_128_IP] = {LOADS, 16, {0}, {Q_LATE, A_IN, NUMBER}},
    [GS_EE_VLD_128_XP] = {LOADS, 16, {0}, {Q_LATE, A_IN, A_IN}},
    [GS_EE_VLD_L_64_IP] = {LOADS, 8, {0}, {Q_LATE, A_IN, NUMBER}},
    [GS_EE_VLD_L_64_XP] = {LOADS, 8, {0}, {Q_LATE, A_IN, A_IN}},
    [GS_EE_VLD_H_64_IP] = {LOADS, 8, {0}, {Q_LATE, A_IN, NUMBER}},
    [GS_EE_VLD_H_64_XP] = {LOADS, 8, {0}, {Q_LATE, A_IN, A_IN}},
    [GS_EE_VLDBC_8_IP] = {LOADS, 1, {0}, {Q_LATE, A_IN, NUMBER}},
    [GS_EE_VLDBC_8] = {LOADS, 1, {0}, {Q_LATE, A_IN}},
    [GS_EE_LDF_128_IP] = {LOADS, 16, {0}, {F_LATE, F_LATE, F_LATE, F_LATE, A_IN, NUMBER}},
    [GS_EE_LDF_128_XP] = {LOADS, 16, {0}, {F_LATE, F_LATE, F_LATE, F_LATE, A_IN, A_IN}},
    [GS_EE_STF_128_IP] = {STORES, 16, {0}, {F_IN, F_IN, F_IN, F_IN, A_IN, NUMBER}},
    [GS_EE_STF_128_XP] = {STORES, 16, {0}, {F_IN, F_IN, F_IN, F_IN, A_IN, A_IN}},
    [GS_EE_LD_128_USAR_IP] = {LOADS, 16, {0}, {Q_LATE, A_IN, NUMBER}},
    [GS_EE_LD_128_USAR_XP] = {LOADS, 16, {0}, {Q_LATE, A_IN, A_IN}},
    [GS_EE_LD_QACC_H_H_32_IP] = {LOADS, 4, {QACC_H, 1, 2}, {A_IN, NUMBER}},
    [GS_EE_LD_QACC_H_L_128_IP] = {LOADS, 16, {QACC_H, 1, 2}, {A_IN, NUMBER}},
    [GS_EE_LD_QACC_L_H_32_IP] = {LOADS, 4, {QACC_L, 1, 2}, {A_IN, NUMBER}},
    [GS_EE_LD_QACC_L_L_128_IP] = {LOADS, 16, {QACC_L, 1, 2}, {A_IN, NUMBER}},
    [GS_EE_LD_ACCX_IP] = {LOADS, 8, {ACCX, 0, 2}, {A_IN, NUMBER}},
    [GS_EE_VST_128_IP] = {STORES, 16, {0}, {Q_IN, A_IN, NUMBER}},
    [GS_EE_VST_128_XP] = {STORES, 16, {0}, {Q_IN, A_IN, A_IN}},
    [GS_EE_VST_L_64_IP] = {STORES, 8, {0}, {Q_IN, A_IN, NUMBER}},
    [GS_EE_VST_L_64_XP] = {STORES, 8, {0}, {Q_IN, A_IN, A_IN}},
    [GS_EE_VST_H_64_IP] = {STORES, 8, {0}, {Q_IN, A_IN, NUMBER}},
    [GS_EE_VST_H_64_XP] = {STORES, 8, {0}, {Q_IN, A_IN, A_IN}},
    [GS_EE_ST_QACC_H_H_32_IP] = {STORES, 4, {QACC_H, 1, 0}, {A_IN, NUMBER}},
    [GS_EE_ST_QACC_H_L_128_IP] = {STORES, 16, {QACC_H, 1, 0}, {A_IN, NUMBER}},
    [GS_EE_ST_QACC_L_H_32_IP] = {STORES, 4, {QACC_L, 1, 0}, {A_IN, NUMBER}},
    [GS_EE_ST_QACC_L_L_128_IP] = {STORES, 16, {QACC_L, 1, 0}, {A_IN, NUMBER}},
    [GS_EE_ST_ACCX_IP] = {STORES, 8, {ACCX, 1, 0}, {A_IN, NUMBER}},
    [GS_EE_MOVI_32_A] = {COMPUTES, 0, {0}, {Q_IN, A_OUT, NUMBER}},
    [GS_EE_MOVI_32_Q] = {COMPUTES, 0, {0}, {Q_OUT, A_IN, NUMBER}},
    [GS_EE_VZIP_8] = {COMPUTES, 0, {0}, {Q_BOTH, Q_BOTH}},
    [GS_EE_VZIP_16] = {COMPUTES, 0, {0}, {Q_BOTH, Q_BOTH}},
    [GS_EE_VUNZIP_8] = {COMPUTES, 0, {0}, {Q_BOTH, Q_BOTH}},
    [GS_EE_VUNZIP_16] = {COMPUTES, 0, {0}, {Q_BOTH, Q_BOTH}},
    [GS_EE_ZERO_ACCX] = {COMPUTES, 0, {ACCX, 0, 1}, {NUMBER}},
    [GS_EE_ZERO_QACC] = {COMPUTES, 0, {QACC, 0, 1}, {NUMBER}},
    [GS_EE_ZERO_Q] = {COMPUTES, 0, {0}, {Q_OUT}},
    [GS_EE_MOV_S8_QACC] = {COMPUTES, 0, {QACC, 0, 1}, {Q_IN}},
    [GS_EE_MOV_S16_QACC] = {COMPUTES, 0, {QACC, 0, 1}, {Q_IN}},
    [GS_EE_ANDQ] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_ORQ] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_XORQ] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_NOTQ] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN}},
    [GS_EE_VADDS_S8] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VADDS_S8_LD_INCP] = {LOADS, 16, {0}, {Q_LATE, A_IN, Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VSUBS_S8] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VADDS_S16] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VADDS_S16_LD_INCP] = {LOADS, 16, {0}, {Q_LATE, A_IN, Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VSUBS_S16] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VMUL_S16] = {COMPUTES, 0, {0}, {Q_LATE, Q_IN, Q_IN}},
    [GS_EE_VMUL_S16_LD_INCP] = {LOADS, 16, {0}, {Q_LATE, A_IN, Q_LATE, Q_IN, Q_IN}},
    [GS_EE_VMAX_S8] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VMAX_S8_LD_INCP] = {LOADS, 16, {0}, {Q_LATE, A_IN, Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VMIN_S8] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VMIN_S8_LD_INCP] = {LOADS, 16, {0}, {Q_LATE, A_IN, Q_OUT, Q_IN, Q_IN}},
    [GS_EE_VMULAS_S8_ACCX] = {COMPUTES, 0, {ACCX, 2, 2}, {Q_IN, Q_IN}},
    [GS_EE_VMULAS_S8_ACCX_LD_IP] = {LOADS, 16, {ACCX, 2, 2}, {Q_LATE, A_IN, NUMBER, Q_IN, Q_IN}},
    [GS_EE_VMULAS_S8_ACCX_LD_XP] = {LOADS, 16, {ACCX, 2, 2}, {Q_LATE, A_IN, A_IN, Q_IN, Q_IN}},
    [GS_EE_VMULAS_S8_QACC] = {COMPUTES, 0, {QACC, 2, 2}, {Q_IN, Q_IN}},
    [GS_EE_VMULAS_S8_QACC_LD_IP] = {LOADS, 16, {QACC, 2, 2}, {Q_LATE, A_IN, NUMBER, Q_IN, Q_IN}},
    [GS_EE_VMULAS_S8_QACC_LD_XP] = {LOADS, 16, {QACC, 2, 2}, {Q_LATE, A_IN, A_IN, Q_IN, Q_IN}},
    [GS_EE_VMULAS_S8_QACC_LDBC_INCP] = {LOADS, 1, {QACC, 2, 2}, {Q_LATE, A_IN, Q_IN, Q_IN}},
    [GS_EE_VSMULAS_S8_QACC] = {COMPUTES, 0, {QACC, 2, 2}, {Q_IN, Q_IN, NUMBER}},
    [GS_EE_VSMULAS_S8_QACC_LD_INCP] = {LOADS, 16, {QACC, 2, 2}, {Q_LATE, A_IN, Q_IN, Q_IN, NUMBER}},
    [GS_EE_VSMULAS_S16_QACC] = {COMPUTES, 0, {QACC, 2, 2}, {Q_IN, Q_IN, NUMBER}},
    [GS_EE_VSMULAS_S16_QACC_LD_INCP] = {LOADS, 16, {QACC, 2, 2}, {Q_LATE, A_IN, Q_IN, Q_IN, NUMBER}},
    [GS_EE_VMULAS_S16_QACC] = {COMPUTES, 0, {QACC, 2, 2}, {Q_IN, Q_IN}},
    [GS_EE_VMULAS_S16_QACC_LD_IP] = {LOADS, 16, {QACC, 2, 2}, {Q_LATE, A_IN, NUMBER, Q_IN, Q_IN}},
    [GS_EE_VMULAS_S16_QACC_LD_XP] = {LOADS, 16, {QACC, 2, 2}, {Q_LATE, A_IN, A_IN, Q_IN, Q_IN}},
    [GS_EE_SRCMB_S8_QACC] = {COMPUTES, 0, {QACC, 1, 1}, {Q_OUT, A_IN, NUMBER}},
    [GS_EE_SRCMB_S16_QACC] = {COMPUTES, 0, {QACC, 1, 1}, {Q_OUT, A_IN, NUMBER}},
    [GS_EE_SRS_ACCX] = {COMPUTES, 0, {ACCX, 1, 1}, {A_OUT, A_IN, NUMBER}},
    [GS_EE_SRC_Q] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_SRC_Q_QUP] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN, Q_IN}},
    [GS_EE_SRC_Q_LD_IP] = {LOADS, 16, {0}, {Q_LATE, A_IN, NUMBER, Q_BOTH, Q_IN}},
    [GS_EE_VSL_32] = {COMPUTES, 0, {0}, {Q_OUT, Q_IN}},
    [GS_RUR_ACCX_0] = {COMPUTES, 0, {ACCX, 1, 0}, {A_OUT}},
    [GS_RUR_ACCX_1] = {COMPUTES, 0, {ACCX, 1, 0}, {A_OUT}},
    [GS_RUR_SAR_BYTE] = {COMPUTES, 0, {0}, {A_OUT}},
    [GS_WUR_SAR_BYTE] = {COMPUTES, 0, {0}, {A_IN}},
};
/* clang-format on */

#endif
