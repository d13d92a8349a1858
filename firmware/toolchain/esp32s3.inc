# Instructions of the ESP32-S3's LX7 that an assembler for the smaller lx106 does not know, as macros that write their
# bytes. Included in front of what the compiler made (gossamer/toolchain/build.py).
#
# Source: Xtensa Instruction Set Architecture Reference Manual, formats RRR and RRI8, little-endian.

# Registers by number: gs_a3 is 3. A macro gets "a3" as text and pastes it behind "gs_".
.irp number, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15
.set gs_a\number, \number
.set gs_f\number, \number
.set gs_b\number, \number
.endr
.set gs_sp, 1

.macro gs_rrr op2, op1, r, s, t
  .byte ((\t) << 4), ((\r) << 4) | (\s), (\op2 << 4) | \op1
.endm

# Instructions as numbers of three and of four bytes.
.macro gs_code3 code
  .byte (\code) & 255, (\code) >> 8 & 255, (\code) >> 16 & 255
.endm
.macro gs_code4 code
  .byte (\code) & 255, (\code) >> 8 & 255, (\code) >> 16 & 255, (\code) >> 24 & 255
.endm

# Three registers.
.macro gs_define3 name, op2, op1
.macro \name r, s, t
  gs_rrr \op2, \op1, gs_\()\r, gs_\()\s, gs_\()\t
.endm
.endm

# Two registers; the third field is part of the code.
.macro gs_define2 name, op2, op1, t
.macro \name r, s
  gs_rrr \op2, \op1, gs_\()\r, gs_\()\s, \t
.endm
.endm

# Two registers and a number, of which `less` is subtracted.
.macro gs_define_number name, op2, op1, less
.macro \name r, s, number
  gs_rrr \op2, \op1, gs_\()\r, gs_\()\s, \number - \less
.endm
.endm

# A register and an address, of which the fourth is kept.
.macro gs_define_memory name, op
.macro \name t, s, offset
  .byte (gs_\()\t << 4) | 3, (\op << 4) | gs_\()\s, (\offset) / 4
.endm
.endm

# A branch on a boolean register reaches 128 bytes and nothing here can tell how far the target is: so the opposite
# branch skips a jump, behind which the assembler may put bytes to align what follows.
.macro gs_define_branch name, opposite
.macro \name s, target
9998:
  .byte 0x76, (\opposite << 4) | gs_\()\s, 9999f - 9998b - 4
  j \target
9999:
.endm
.endm

gs_define3 quou, 12, 2
gs_define3 quos, 13, 2
gs_define3 remu, 14, 2
gs_define3 rems, 15, 2

gs_define_number sext, 2, 3, 7
gs_define_number clamps, 3, 3, 7
gs_define3 min, 4, 3
gs_define3 max, 5, 3
gs_define3 minu, 6, 3
gs_define3 maxu, 7, 3

# A move if a boolean register is not set, or is. Labwired's ESP32-S3 lacks both: the board's program branches around a
# plain move instead, so that what is tested there is what boards run.
.ifdef gs_moves_are_branches
.macro gs_define_move name, unless
.macro \name r, s, condition
  .byte 0x76, (\unless << 4) | gs_\()\condition, 2
  gs_rrr 2, 0, gs_\()\r, gs_\()\s, gs_\()\s
.endm
.endm
gs_define_move movf, 1
gs_define_move movt, 0
.else
gs_define3 movf, 12, 3
gs_define3 movt, 13, 3
.endif

gs_define3 lsx, 0, 8
gs_define3 lsxp, 1, 8
gs_define3 ssx, 4, 8
gs_define3 ssxp, 5, 8

gs_define3 add.s, 0, 10
gs_define3 sub.s, 1, 10
gs_define3 mul.s, 2, 10
gs_define3 madd.s, 4, 10
gs_define3 msub.s, 5, 10
gs_define_number round.s, 8, 10, 0
gs_define_number trunc.s, 9, 10, 0
gs_define_number floor.s, 10, 10, 0
gs_define_number ceil.s, 11, 10, 0
gs_define_number float.s, 12, 10, 0
gs_define_number ufloat.s, 13, 10, 0
gs_define_number utrunc.s, 14, 10, 0
gs_define2 mov.s, 15, 10, 0
gs_define2 abs.s, 15, 10, 1
gs_define2 rfr, 15, 10, 4
gs_define2 wfr, 15, 10, 5
gs_define2 neg.s, 15, 10, 6

gs_define3 un.s, 1, 11
gs_define3 oeq.s, 2, 11
gs_define3 ueq.s, 3, 11
gs_define3 olt.s, 4, 11
gs_define3 ult.s, 5, 11
gs_define3 ole.s, 6, 11
gs_define3 ule.s, 7, 11
gs_define3 moveqz.s, 8, 11
gs_define3 movnez.s, 9, 11
gs_define3 movltz.s, 10, 11
gs_define3 movgez.s, 11, 11
gs_define3 movf.s, 12, 11
gs_define3 movt.s, 13, 11

gs_define_memory lsi, 0
gs_define_memory ssi, 4
gs_define_memory lsiu, 8
gs_define_memory ssiu, 12

gs_define_branch bf, 1
gs_define_branch bt, 0

# Hardware loops: what stands between here and `end`, at most 256 bytes, runs as often as the register says. The first
# instruction inside may not lie in two words, so it begins one; the jump is because the assembler pads with what is no
# instruction. Code that starts the same loop again can spare itself that jump by going to the label 9997.
.set gs_loops_have_a_label, 1
.macro gs_define_loop name, op
.macro \name s, end
  j 9997f
  .balign 4
  .byte 0
9997:
  .byte 0x76, (\op << 4) | gs_\()\s, \end - 9997b - 4
.endm
.endm

gs_define_loop loop, 8
gs_define_loop loopnez, 9
gs_define_loop loopgtz, 10

.include "vector_unit.inc"
