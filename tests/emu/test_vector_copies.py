"""The routines that copy unaligned bytes write only 0 to 15 to SAR_BYTE.

The chip and our emulator drop the higher bits. Espressif's QEMU keeps them, and then overwrites its own stack.
"""

from __future__ import annotations

import numpy as np
import pytest

from gossamer.codegen.vector.assembly import Routine, copy, narrow
from gossamer.codegen.vector.effects import split
from tests.emu.vector_reading import Chip

STACK, TO, FROM = 64, 256, 1024
MEMORY = np.random.default_rng(0).bytes(2048)
SCALAR = {
    "mov": lambda x: x,
    "movi": lambda x: x,
    "neg": lambda x: -x,
    "addi": lambda x, y: x + y,
    "sub": lambda x, y: x - y,
    "srli": lambda x, y: x >> y,
    "extui": lambda x, low, bits: x >> low & (1 << bits) - 1,
}


def memory_after(routine: Routine, to: int, source: int, count: int) -> bytes:
    chip = Chip(np.zeros(128), 0, 0, 0, 0, [0, STACK, to, source, count, *[0] * 11], [], MEMORY, 0)
    lines = [line.strip() for line in routine.lines]
    at, loop_begin, loop_end, turns = 0, 0, 0, 0
    while at < len(lines):
        line, at = lines[at], at + 1
        if line.endswith(":"):
            if at - 1 == loop_end and turns > 1:
                at, turns = loop_begin, turns - 1
            continue
        name, operands = split(line)
        if name in ("beqz", "bnez", "loopnez"):
            value, target = chip.a[int(operands[0][1:])], lines.index(f"{operands[1]}:")
            if name == "loopnez":
                loop_begin, loop_end, turns = at, target, value
            at = target if (value != 0) == (name == "bnez") else at
        elif name in SCALAR:
            values = [chip.a[int(it[1:])] if it.startswith("a") else int(it) for it in operands[1:]]
            chip.a[int(operands[0][1:])] = SCALAR[name](*values) & 0xFFFFFFFF
        else:
            numbers = [int(operand.lstrip("qa")) for operand in operands]
            assert name != "wur.sar_byte" or chip.a[numbers[0]] < 16
            chip.run(name, numbers)
    return bytes(chip.memory)


@pytest.mark.parametrize("channels", [3, 11, 19, 40])
@pytest.mark.parametrize("offset", [0, 1, 15])
def test_pixels_are_put_close_together(channels: int, offset: int) -> None:
    pixels, step = 7, -(-channels // 16) * 16
    expected = b"".join(MEMORY[FROM + pixel * step :][:channels] for pixel in range(pixels))
    after = memory_after(narrow(channels), TO + offset, FROM, pixels)
    assert after[TO : TO + offset + len(expected)] == MEMORY[TO : TO + offset] + expected


@pytest.mark.parametrize("count", [1, 15, 16, 49])
def test_bytes_are_copied(count: int) -> None:
    after = memory_after(copy(), TO, FROM + 5, count)
    assert after == MEMORY[:TO] + MEMORY[FROM + 5 :][:count] + MEMORY[TO + count :]
