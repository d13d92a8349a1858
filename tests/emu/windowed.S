/* Calls a function of the windowed convention from code of the other: gs_call_windowed(a2 to a7), the function in a9.
   The assembler knows none of it. */
    .text
    .literal_position
    .align 4
    .global gs_call_windowed
gs_call_windowed:
    addi sp, sp, -32
    s32i a0, sp, 0
    s32i a12, sp, 4
    s32i a13, sp, 8
    s32i a14, sp, 12
    s32i a15, sp, 16
    mov a15, a7
    rsr a7, ps
    s32i a7, sp, 20
    movi a8, 0
    .byte 0x80, 72, 0x13        /* wsr.windowbase a8: it is 0 already */
    movi a8, 1
    .byte 0x80, 73, 0x13        /* wsr.windowstart a8 */
    movi a8, 0x40000            /* PS.WOE */
    or a7, a7, a8
    wsr a7, ps
    rsync
    mov a10, a2
    mov a11, a3
    mov a12, a4
    mov a13, a5
    mov a14, a6
    .byte 0xe0, 0x09, 0x00      /* callx8 a9 */
    mov a2, a10
    l32i a7, sp, 20
    wsr a7, ps
    rsync
    l32i a0, sp, 0
    l32i a12, sp, 4
    l32i a13, sp, 8
    l32i a14, sp, 12
    l32i a15, sp, 16
    addi sp, sp, 32
    ret
