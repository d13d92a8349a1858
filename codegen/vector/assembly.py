"""Write routines for the ESP32-S3's vector unit, in assembler text that serves both calling conventions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Final

from gossamer.codegen.lower.calls import Function
from gossamer.codegen.vector.schedule import scheduled

# Routines keep what they need between loops in a frame: 12 words from the stack pointer on.
HEADER: Final = """\
#ifdef __XTENSA_CALL0_ABI__
#define BEGIN \\
    addi a1, a1, -80; s32i a0, a1, 48; s32i a12, a1, 52; s32i a13, a1, 56; s32i a14, a1, 60; s32i a15, a1, 64
#define END \\
    l32i a0, a1, 48; l32i a12, a1, 52; l32i a13, a1, 56; l32i a14, a1, 60; l32i a15, a1, 64; addi a1, a1, 80; ret
#else
#define BEGIN entry a1, 96; s32i a0, a1, 48
#define END l32i a0, a1, 48; retw
#endif
"""
_LOOP_BYTES: Final = 250  # a hardware loop holds 256, and the assembler may align what is in it
_UNROLLED_COPY: Final = 20  # vectors of a row, beyond which it is copied in a loop
_LOAD_LIMIT: Final = 1 << 19  # of the constants that `Routine.load` sets
_BRANCH_LINES: Final = 450  # bnez reaches 2,048 bytes back, and an instruction has up to 4


class NoKernelError(Exception):
    """Say why the vector unit does not compute a layer."""


class Routine(Function):
    """Collect the instructions of one function; its name is put in when the model's file is written."""

    def __init__(self, ctype: str) -> None:
        self.ctype = ctype
        self.lines: list[str] = []
        self._labels = 0
        self._free = [f"a{number}" for number in (0, 15, 14, 13, 12, 11, 10, 9, 8)]

    def op(self, name: str, *operands: str | int) -> None:
        """Write an instruction."""
        self.lines.append(f"    {name} {', '.join(map(str, operands))}".rstrip())

    def ops(self, *texts: str) -> None:
        """Write instructions as they stand."""
        self.lines += [f"    {text}" for text in texts]

    def register(self) -> str:
        """Take a register that no argument uses. Raises NoKernelError when there is none."""
        if not self._free:
            raise NoKernelError("it needs more registers than there are")
        return self._free.pop()

    def step_registers(self, steps: Iterable[int]) -> dict[int, str]:
        """Load address increments into the registers that are left, the most frequent first; the rest get none."""
        found = {}
        for step, _ in Counter(step for step in steps if abs(step) < _LOAD_LIMIT).most_common(len(self._free)):
            found[step] = self.register()
            self.load(found[step], step)
        return found

    def stepping(self, name: str, operands: Sequence[str], step: int, fits: range, held: Mapping[int, str]) -> None:
        """Write a vector load or store that increments its address, which is the second of its operands.

        The increment is an immediate if it `fits`, else a register of `step_registers`, else an addition of its own.
        """
        kind, by = ("ip", step) if step in fits else ("xp", held[step]) if step in held else ("ip", 0)
        self.op(f"{name}.{kind}", *operands[:2], by, *operands[2:])
        if by == 0:
            self.add(operands[1], step)

    def free(self, *registers: str) -> None:
        """Give registers back."""
        self._free += registers

    def label(self) -> str:
        """Return a new label."""
        self._labels += 1
        return f".L@_{self._labels}"

    def add(self, register: str, number: int, source: str | None = None) -> None:
        """Add a constant, without touching other registers."""
        source = source or register
        if number == 0 and source == register:
            return
        low = (number + 128) % 256 - 128
        high = number - low
        if -128 <= number <= 127:
            self.op("addi", register, source, number)
            return
        while high:
            part = max(-32768, min(32512, high))
            self.op("addmi", register, source, part)
            high, source = high - part, register
        if low:
            self.op("addi", register, register, low)

    def load(self, register: str, number: int) -> None:
        """Set a register to a constant."""
        if -2048 <= number <= 2047:
            self.op("movi", register, number)
            return
        self.op("movi", register, number >> 8)
        if not -2048 <= number >> 8 <= 2047:
            raise NoKernelError("a step is too long")
        self.op("slli", register, register, 8)
        if number & 255:
            low = number & 255
            self.add(register, low)

    @contextmanager
    def loop(self, count: str) -> Iterator[None]:
        """Repeat what is written inside `count` times, at least once; the register may be lost.

        A hardware loop where it is short enough; these do not nest.
        """
        place = len(self.lines)
        yield
        body = self.lines[place:]
        size = sum(4 if ".ld." in line or ".ldbc." in line else 3 for line in body)
        is_plain = size <= _LOOP_BYTES and not any(line.endswith(":") or " loop" in line for line in body)
        start = self.label()
        if is_plain:
            self.lines[place:] = [f"    loopnez {count}, {start}", *body, f"{start}:"]
            return
        self.lines[place:] = [f"{start}:", *body, f"    addi {count}, {count}, -1"]
        self._back(count, start)

    @contextmanager
    def loop_in_frame(self, word: int, spare: str) -> Iterator[None]:
        """Repeat what is written inside as often as a word of the frame says, at least once."""
        start = self.label()
        self.lines.append(f"{start}:")
        yield
        self.ops(f"l32i {spare}, a1, {4 * word}", f"addi {spare}, {spare}, -1", f"s32i {spare}, a1, {4 * word}")
        self._back(spare, start)

    def _back(self, count: str, start: str) -> None:
        """Go back to a label, unless a register is 0."""
        if len(self.lines) - self.lines.index(f"{start}:") <= _BRANCH_LINES:
            self.op("bnez", count, start)
            return
        end = self.label()
        self.ops(f"beqz {count}, {end}", f"j {start}")
        self.lines.append(f"{end}:")

    @property
    def text(self) -> str:
        """Return the function, with @ for its name and its instructions ordered around the pipeline's interlocks."""
        lines = scheduled(tuple(self.lines))
        return "\n".join(["    .global @", "    .align 4", "@:", "    BEGIN", *lines, "    END", ""])


def in_c(texts: Iterable[str]) -> Iterator[str]:
    """Yield the lines that define named routines at the end of a C file."""
    yield HEADER
    yield "#define GS_QUOTED(...) #__VA_ARGS__"
    yield '#define GS_LINE(...) GS_QUOTED(__VA_ARGS__) "\\n"'
    yield "__asm__("
    for line in map(str.strip, [".pushsection .text", *"".join(texts).splitlines(), ".popsection"]):
        yield f"    GS_LINE({line})" if line in ("BEGIN", "END") else f'    "{line}\\n"'
    yield ");"


def copy() -> Routine:
    """Copy a4 bytes from a3, anywhere, to a2, a multiple of 16; nothing behind them is written."""
    r = Routine("gs_q8_vector_copy_fn")
    r.ops("srli a5, a4, 4", "extui a6, a4, 0, 4", "ee.ld.128.usar.ip q0, a3, 16")
    end, single = r.label(), r.label()
    r.ops("extui a7, a5, 0, 1", "srli a5, a5, 1", f"beqz a7, {single}")
    r.ops("ee.vld.128.ip q1, a3, 16", "ee.src.q.qup q2, q0, q1", "ee.vst.128.ip q2, a2, 16")
    r.lines.append(f"{single}:")
    with r.loop("a5"):  # two vectors per iteration, so that neither waits for its load
        r.ops("ee.vld.128.ip q1, a3, 16", "ee.vld.128.ip q3, a3, 16", "ee.src.q.qup q2, q0, q1")
        r.ops("ee.vst.128.ip q2, a2, 16", "ee.src.q.qup q2, q0, q3", "ee.vst.128.ip q2, a2, 16")
    # Of the last vector the first a6 bytes: where they differ from what is there, and are meant.
    r.ops(f"beqz a6, {end}", "ee.vld.128.ip q1, a3, 0", "ee.src.q q2, q0, q1", "ee.vld.128.ip q3, a2, 0")
    r.ops("ee.xorq q2, q2, q3", "ee.zero.q q4", "ee.notq q5, q4", "movi a5, 16", "sub a5, a5, a6", "wur.sar_byte a5")
    r.ops("ee.src.q q5, q5, q4", "ee.andq q2, q2, q5", "ee.xorq q2, q2, q3", "ee.vst.128.ip q2, a2, 0")
    r.lines.append(f"{end}:")
    return r


def copy_rows(row_bytes: int, step: int) -> Routine:
    """Copy a4 rows of whole vectors, which follow each other from a3 on, to a2 and every `step` bytes after it."""
    r = Routine("gs_q8_vector_copy_fn")
    vectors = row_bytes // 16

    def move(count: int) -> None:
        for first in range(0, count, 8):
            registers = [f"q{number}" for number in range(min(8, count - first))]
            r.ops(*(f"ee.vld.128.ip {q}, a3, 16" for q in registers))
            r.ops(*(f"ee.vst.128.ip {q}, a2, 16" for q in registers))

    with r.loop("a4"):
        if vectors > _UNROLLED_COPY:
            r.load("a5", vectors // 2)
            with r.loop("a5"):
                move(2)
        move(vectors % 2 if vectors > _UNROLLED_COPY else vectors)
        r.add("a2", step - row_bytes)
    return r


def fill() -> Routine:
    """Write a4 vectors of the byte a3 from a2 on."""
    r = Routine("gs_q8_vector_fill_fn")
    r.ops("s8i a3, a1, 0", "ee.vldbc.8 q0, a1")
    with r.loop("a4"):
        r.ops("ee.vst.128.ip q0, a2, 16")
    return r


def narrow(channels: int) -> Routine:
    """Put a4 pixels, each of whole vectors from a3 on, close together from a2 on; writes nothing ahead of them.

    Behind the last one there is written up to the next multiple of 16.
    """
    r = Routine("gs_q8_vector_copy_fn")
    # q0 ends with what is ahead of the next byte, a5 is the address there, a6 says where the vector that has it goes.
    is_begun = r.label()
    r.ops("ee.ld.128.usar.ip q0, a2, 0", "ee.src.q q0, q0, q0", "addi a5, a2, -1", "neg a7, a2", "mov a6, a5")
    # SAR_BYTE has four bits. Espressif's QEMU keeps eight, and above 16 its ee.src.q overwrites QEMU's own stack.
    r.op("extui", "a7", "a7", 0, 4)
    r.ops("extui a2, a2, 0, 4", f"bnez a2, {is_begun}", "mov a6, a1")
    r.lines.append(f"{is_begun}:")
    rest = channels % 16
    r.op("movi", "a2", rest)
    with r.loop("a4"):
        for size in (*[16] * (channels // 16), *[rest] * (rest > 0)):
            r.ops("ee.vld.128.ip q1, a3, 16", "wur.sar_byte a7", "ee.src.q q2, q0, q1", "ee.src.q q3, q1, q1")
            # Both may go to one vector: then the second store counts, which has what is ahead.
            r.ops(f"addi a5, a5, {size}", "ee.vst.128.ip q3, a5, 0", "ee.vst.128.ip q2, a6, 0")
            r.op("mov", "a6", "a5")
            if size == 16:
                r.ops("ee.orq q0, q1, q1")
            else:
                r.ops(f"addi a7, a7, {-size}", "extui a7, a7, 0, 4", "wur.sar_byte a2", "ee.src.q q0, q0, q1")
    return r
