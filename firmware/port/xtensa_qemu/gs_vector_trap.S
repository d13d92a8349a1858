/* What vectors.S asks at a fault: whether it was an instruction of the ESP32-S3 that QEMU's processor lacks, which
   gs_vector_unit.c then carries out. The program goes on behind it, and the cycle counter as if it had taken one
   instruction.

   a2: the registers as vectors.S kept them. Returns only if nothing was done. */

    .set PC, 64
    .set SHIFT, 72
    .set TRAP_BYTES, 96

    /* A trap takes 50 instructions before it first reads the counter and after it writes it, of 1.28 cycles each under
       QEMU's -icount. Keep that number when changing this file or vectors.S; tests/emu/test_vector_unit.py checks it. */
    .set CYCLES, 64

    .macro nops count
    .rept \count
    _nop.n
    .endr
    .endm

    .section .vector_unit, "ax"
    .literal_position
    .align 4
    .global gs_board_carry_out
gs_board_carry_out:
    rsr a12, ccount
    mov a13, a2
    mov a14, a0
    mov a15, sp
    movi sp, stack_end
    call0 gs_vector_unit_do
    mov sp, a15
    bnez a2, 1f
    mov a0, a14
    ret

    /* Where the instruction is a hardware loop's last, the loop's end is still to be done. */
1:  l32i a2, a13, PC
    .byte 0x30, 0x01, 0x03      /* rsr.lend a3 */
    bne a2, a3, 2f
    .byte 0x30, 0x02, 0x03      /* rsr.lcount a3 */
    beqz a3, 2f
    addi a3, a3, -1
    .byte 0x30, 0x02, 0x13      /* wsr.lcount a3 */
    .byte 0x20, 0x00, 0x03      /* rsr.lbeg a2 */
2:  wsr a2, epc1
    l32i a2, sp, SHIFT
    wsr a2, sar
    l32i a4, sp, 16
    l32i a5, sp, 20
    l32i a6, sp, 24
    l32i a7, sp, 28
    l32i a8, sp, 32
    l32i a9, sp, 36

    /* The counter can only be set back by whole cycles, and in a loop the rounding errors would add up. So pad the time
       since its first reading to a multiple of 25 instructions, which are exactly 32 cycles. The cycles modulo 32 show
       that either n = (25 * cycles + 24) / 32 or n - 1 instructions have passed, modulo 25. */
    movi a3, 3f
    .begin no-transform
    rsr a2, ccount
    sub a2, a2, a12
    extui a2, a2, 0, 5
    addx4 a2, a2, a2
    addx4 a2, a2, a2
    addi a2, a2, 24
    srli a2, a2, 5
    addx2 a3, a2, a3
    jx a3
3:  nops 41
    rsr a2, ccount              /* 50 - n instructions after the last reading */
    sub a2, a2, a12
    extui a2, a2, 0, 5
    beqz a2, 4f
    nops 1                      /* It was n - 1. */
4:  nops 20                     /* The write is the 25th instruction after the reading. */
    .end no-transform
    addi a12, a12, -CYCLES
    wsr a12, ccount
    rsync
    l32i a0, sp, 0
    l32i a2, sp, 8
    l32i a3, sp, 12
    l32i a10, sp, 40
    l32i a11, sp, 44
    l32i a12, sp, 48
    l32i a13, sp, 52
    l32i a14, sp, 56
    l32i a15, sp, 60
    addi sp, sp, TRAP_BYTES
    rfe

    .section .vector_unit.bss, "aw", @nobits
    .align 16
    .space 2048
stack_end:
