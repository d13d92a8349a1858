"""Run the routines for the ESP32-S3 on this machine, in Python, so that they need no toolchain and no emulator.

The scalar instructions follow the Xtensa manual, and the vector instructions are those of `vector_reading.py`.
"""

from __future__ import annotations

import ctypes
from collections.abc import Callable, Sequence
from typing import Any, Final

import numpy as np

from tests.emu.vector_reading import Chip, signed

WORD: Final = 0xFFFFFFFF
WINDOW: Final = 1 << 24  # of the chip's addresses, around a pointer among the arguments
STEPS_MOST: Final = 1_000_000


def real(bits: int) -> np.float32:
    return np.uint32(bits).view(np.float32)


def bits_of(value: float) -> int:
    return int(np.float32(value).view(np.uint32))


def word_of(value: float) -> int:
    return 2**31 - 1 if np.isnan(value) else int(np.clip(np.float64(value), -(2**31), 2**31 - 1))


# What an instruction writes to its first operand, from the processor, that operand's old value and the other operands.
SCALAR: Final[dict[str, Callable[..., int]]] = {
    **dict.fromkeys(("mov", "movi", "rfr", "wfr", "mov.s"), lambda c, _, x: x),
    **dict.fromkeys(("add", "addi", "addmi"), lambda c, _, x, y: x + y),
    **dict.fromkeys(("l32i", "lsi"), lambda c, _, x, y: c.load(x + y, 4)),
    **{f"addx{n}": lambda c, _, x, y, n=n: n * x + y for n in (2, 4, 8)},
    **{f"subx{n}": lambda c, _, x, y, n=n: n * x - y for n in (2, 4, 8)},
    "l8ui": lambda c, _, x, y: c.load(x + y, 1),
    "l16ui": lambda c, _, x, y: c.load(x + y, 2),
    "l16si": lambda c, _, x, y: signed(c.load(x + y, 2), 16),
    "sub": lambda c, _, x, y: x - y,
    "neg": lambda c, _, x: -x,
    "abs": lambda c, _, x: abs(signed(x, 32)),
    "and": lambda c, _, x, y: x & y,
    "or": lambda c, _, x, y: x | y,
    "xor": lambda c, _, x, y: x ^ y,
    "min": lambda c, _, x, y: min(signed(x, 32), signed(y, 32)),
    "max": lambda c, _, x, y: max(signed(x, 32), signed(y, 32)),
    "minu": lambda c, _, x, y: min(x, y),
    "maxu": lambda c, _, x, y: max(x, y),
    "mull": lambda c, _, x, y: x * y,
    "mul16s": lambda c, _, x, y: signed(x, 16) * signed(y, 16),
    "clamps": lambda c, _, x, n: max(-(1 << n), min((1 << n) - 1, signed(x, 32))),
    "sext": lambda c, _, x, n: signed(x, n + 1),
    "extui": lambda c, _, x, low, n: x >> low & (1 << n) - 1,
    "nsau": lambda c, _, x: 32 - x.bit_length(),
    "slli": lambda c, _, x, n: x << n,
    "srli": lambda c, _, x, n: x >> n,
    "srai": lambda c, _, x, n: signed(x, 32) >> n,
    "sll": lambda c, _, x: x << 32 >> c.sar,
    "srl": lambda c, _, x: x >> c.sar,
    "sra": lambda c, _, x: signed(x, 32) >> c.sar,
    "src": lambda c, _, x, y: (x << 32 | y) >> c.sar,
    "moveqz": lambda c, old, x, y: old if y else x,
    "movnez": lambda c, old, x, y: x if y else old,
    "movltz": lambda c, old, x, y: x if y >> 31 else old,
    "movgez": lambda c, old, x, y: old if y >> 31 else x,
    "movt.s": lambda c, old, x, y: x if y else old,
    "movf.s": lambda c, old, x, y: old if y else x,
    "add.s": lambda c, _, x, y: bits_of(real(x) + real(y)),
    "sub.s": lambda c, _, x, y: bits_of(real(x) - real(y)),
    "mul.s": lambda c, _, x, y: bits_of(real(x) * real(y)),
    "olt.s": lambda c, _, x, y: int(real(x) < real(y)),
    "ole.s": lambda c, _, x, y: int(real(x) <= real(y)),
    "float.s": lambda c, _, x, n: bits_of(signed(x, 32) / 2**n),
    "floor.s": lambda c, _, x, n: word_of(np.floor(real(x) * 2**n)),
    "trunc.s": lambda c, _, x, n: word_of(real(x) * 2**n),
}
STORES: Final = {"s8i": 1, "s16i": 2, "s32i": 4, "ssi": 4}
BRANCHES: Final[dict[str, Callable[..., bool]]] = {
    "j": lambda: True,
    "beqz": lambda x: x == 0,
    "loopnez": lambda x: x == 0,
    "bnez": lambda x: x != 0,
    "bltz": lambda x: x >> 31 == 1,
}


class Memory:
    """Give the chip's addresses to this process's bytes around some pointers."""

    def __init__(self) -> None:
        self.offsets = [0]  # of each window
        self._addresses: dict[int, int] = {}

    def address_of(self, pointer: int) -> int:
        """Pointers into one array keep their distance, since routines compare them."""
        near = min(self._addresses, key=lambda known: abs(known - pointer), default=0)
        if abs(near - pointer) < WINDOW // 16:
            self._addresses[pointer] = self._addresses[near] + pointer - near
        else:
            self._addresses[pointer] = len(self.offsets) * WINDOW + WINDOW // 2 + pointer % 16
            self.offsets.append(pointer - self._addresses[pointer])
        return self._addresses[pointer]

    def __getitem__(self, part: slice) -> bytes:
        assert part.start >= WINDOW
        return ctypes.string_at(part.start + self.offsets[part.start // WINDOW], part.stop - part.start)

    def __setitem__(self, part: slice, data: bytes) -> None:
        assert part.start >= WINDOW
        ctypes.memmove(part.start + self.offsets[part.start // WINDOW], bytes(data), len(data))


class Processor(Chip):
    """Run routines, each with the registers that the last one left."""

    def __init__(self) -> None:
        super().__init__(np.arange(-64, 64), 12345, 6789, 3, 5, [0x5A5A5A5A] * 16, [0] * 16, b"", 0)
        self._files = {"a": self.a, "f": self.f, "b": [0] * 16}
        self._stack = np.zeros(96, np.uint8)

    # QACC stays in lanes for as long as it is used in that form, which saves most of the time.

    @property
    def qacc(self) -> int:
        return sum((int(value) & (1 << self._bits) - 1) << self._bits * i for i, value in enumerate(self._lanes))

    @qacc.setter
    def qacc(self, value: int) -> None:
        self.set_lanes([value], 320)

    def set_lanes(self, values: Any, bits: int) -> None:
        self._lanes, self._bits = values, bits

    def lanes(self, bits: int) -> Any:
        return self._lanes if bits == self._bits else super().lanes(bits)

    def load(self, address: int, size: int) -> int:
        assert address % size == 0
        return int.from_bytes(self.memory[address : address + size], "little")

    def assembled(self, text: str) -> list[tuple[str, list[Any]]]:
        """Return the instructions, each operand as a list and an index. A label is the number of an instruction."""
        lines, labels = [], {}
        for line in text.splitlines():
            if line.endswith(":"):
                labels[line[:-1]] = len(lines)
            elif line:
                lines.append(line.replace(",", "").split())

        def operand(word: str) -> tuple[list[int], int]:
            if word[0] in "afbq":
                return self._files.get(word[0], []), int(word[1:])
            return [labels[word] if word in labels else int(word)], 0

        scalar = {*SCALAR, *STORES, *BRANCHES, "ssai", "ssr", "ssl"}
        return [
            (name, [operand(word) if name in scalar else int(word.lstrip("afq")) for word in words])
            for name, *words in lines
        ]

    def call(self, code: list[tuple[str, list[Any]]], arguments: Sequence[int], are_pointers: Sequence[bool]) -> int:
        """Run a routine, and return what it leaves in a2."""
        self.memory = Memory()
        self.a[1] = self.memory.address_of(self._stack.ctypes.data + 15 & -16)
        for number, is_pointer in enumerate(are_pointers):
            self.a[2 + number] = self.memory.address_of(arguments[number]) if is_pointer else arguments[number] & WORD
        at = begin = end = turns = 0
        for _ in range(STEPS_MOST):
            if at == len(code):
                return signed(self.a[2], 32)
            (name, operands), at = code[at], at + 1
            if not operands or isinstance(operands[0], int):
                self.run(name, operands)
            else:
                values = [file[index] for file, index in operands]
                if name in SCALAR:
                    operands[0][0][operands[0][1]] = SCALAR[name](self, *values) & WORD
                elif name in STORES:
                    address, size = values[1] + values[2], STORES[name]
                    assert address % size == 0
                    self.memory[address : address + size] = values[0].to_bytes(4, "little")[:size]
                elif name in BRANCHES:
                    if name == "loopnez":
                        begin, (turns, end) = at, values
                    if BRANCHES[name](*values[:-1]):
                        at = values[-1]
                        continue
                else:
                    self.sar = 32 - values[0] % 32 if name == "ssl" else values[0] % 32
            if at == end and turns > 1:
                at, turns = begin, turns - 1
        raise AssertionError("the routine does not end")
