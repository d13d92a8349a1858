"""Write short sequences of instructions, each of which tests one number of the cycle model on a board."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

REPEATS: Final = 64
MEMORY_BYTES: Final = 16 * (REPEATS + 1)  # a sequence may advance by one vector
# a2 points to memory, a4 and a5 hold 1, and a6 is free.
PROBES: Final = {
    "add": "add a6, a6, a4",
    "load, use": "l32i a6, a2, 0; add a6, a6, a4",
    "store, load": "s32i a4, a2, 0; l32i a6, a2, 0",
    "multiply, use": "mull a6, a4, a5; add a6, a6, a4",
    "divide": "quou a6, a4, a5",
    "taken branch": "bnez a4, 1f; nop; 1:",
    "hardware loop of one turn": "loop a4, 1f; add a6, a6, a4; 1:",
    "float multiply-add, dependent": "madd.s f0, f1, f1",
    "float load, use": "lsi f1, a2, 16; mul.s f2, f1, f1",
    "vector load, use": "ee.vld.128.ip q0, a2, 0; ee.vadds.s8 q1, q0, q0",
    "vector store, load": "ee.vst.128.ip q2, a2, 0; ee.vld.128.ip q0, a2, 0",
    "vector multiply, use": "ee.vmul.s16 q1, q0, q0; ee.vadds.s16 q2, q1, q1",
    "multiply-add with a load": "ee.vmulas.s8.accx.ld.ip q2, a2, 0, q0, q1",
    "multiply-add, read ACCX": "ee.vmulas.s8.accx q0, q1; rur.accx_0 a6",
    "load QACC, multiply-add": "ee.ld.qacc_l.l.128.ip a2, 0; ee.vmulas.s8.qacc q0, q1",
    "multiply-add, shift QACC": "ee.vmulas.s8.qacc q0, q1; ee.srcmb.s8.qacc q2, a4, 0",
    # With these, what takes over 5 % of a reference model's time has a probe (benchmarks/instruction_forms.py).
    "vector load": "ee.vld.128.ip q0, a2, 16",
    "vector store": "ee.vst.128.ip q2, a2, 0",
    "convolution step, int8": "ee.vsmulas.s8.qacc.ld.incp q2, a2, q0, q1, 0",
    "convolution step, int16": "ee.vsmulas.s16.qacc.ld.incp q2, a2, q0, q1, 0",
    "depthwise step, int8": "ee.vmulas.s8.qacc.ld.ip q2, a2, 16, q0, q1",
    "multiply-add, shift QACC, int16": "ee.vmulas.s16.qacc q0, q1; ee.srcmb.s16.qacc q2, a4, 0",
    "byte load, subtract, store": "l8ui a6, a2, 0; sub a6, a6, a4; s8i a6, a2, 1",
    "convert to float, use": "float.s f1, a4, 0; add.s f2, f1, f1",
}


def assembly() -> Iterator[str]:
    """Define gs_bench_probes of firmware/port/bench/main.c."""
    yield ".text"
    for number, sequence in enumerate(PROBES.values()):
        yield f".align 4; probe{number}: movi a4, 1; movi a5, 1; rsr a3, ccount"
        yield from [sequence] * REPEATS
        yield "rsr a2, ccount; sub a2, a2, a3; ret"
    yield ".data; .align 4; .global gs_bench_probes; gs_bench_probes:"
    yield from (f".word probe{number}" for number in range(len(PROBES)))
