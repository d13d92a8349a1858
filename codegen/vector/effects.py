"""Describe what an instruction reads and writes, and in which pipeline stage.

A value that is written in stage d can be read in stage u by an instruction that issues d - u + 1 cycles later.

Source: Espressif, ESP32-S3 Technical Reference Manual, table 1.7-2 (extended instruction pipeline stages).
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final

MEMORY: Final = "memory"
_QACC: Final = ("qacc_l", "qacc_h")
_FUSED: Final = re.compile(r"(ee\.v.+)\.(?:ld|ldbc)\.(ip|xp|incp)")
_LOAD: Final = re.compile(r"ee\.(vld\.(128|[lh]\.64)|vldbc\.(8|16|32)|ld\.128\.usar)(\.[ix]p)?")
_STORE: Final = re.compile(r"ee\.vst\.(128|[lh]\.64)\.[ix]p")
_ACCUMULATOR: Final = re.compile(r"ee\.(ld|st)\.(accx|qacc_[lh])(\.[lh]\.\d+)?\.ip")
_LANEWISE: Final = re.compile(r"ee\.((vadds|vsubs|vmax|vmin|vcmp\.(eq|lt|gt))\.s\d+|andq|orq|xorq|notq|zero\.q)")
_SCALAR: Final = frozenset(
    "abs add addi addmi addx2 addx4 addx8 and clamps extui max maxu min minu mov movi neg nsa nsau or salt saltu sext "
    "slli srai srli sub subx2 subx4 subx8 xor".split()
)


@dataclass
class Effects:
    """Map the registers that an instruction reads and writes to the stage in which it does so."""

    reads: dict[str, int] = field(default_factory=dict)
    writes: dict[str, int] = field(default_factory=dict)

    def read(self, *names: str, stage: int = 1) -> Effects:
        """Add operands that are read; immediates are ignored."""
        self.reads |= {name: min(stage, self.reads.get(name, stage)) for name in names if name[0].isalpha()}
        return self

    def write(self, *names: str, stage: int = 1) -> Effects:
        """Add registers that are written."""
        self.writes |= dict.fromkeys(names, stage)
        return self


def split(line: str) -> tuple[str, list[str]]:
    """Return the mnemonic and the operands of a line."""
    name, *operands = line.replace(",", " ").split()
    return name, operands


@lru_cache(maxsize=8192)
def effects(line: str) -> Effects | None:
    """Describe an instruction. Returns None for labels, branches and unknown instructions, which nothing may cross."""
    if ";" in line or not line.strip():
        return None
    name, operands = split(line)
    if fused := _FUSED.fullmatch(name):
        count = 2 if fused[2] == "incp" else 3
        found = _arithmetic(fused[1], operands[count:])
        return found and found.read(MEMORY, *operands[1:count]).write(operands[1]).write(operands[0], stage=2)
    return _transfer(name, operands) or _arithmetic(name, operands) or _scalar(name, operands)


def _transfer(name: str, operands: Sequence[str]) -> Effects | None:
    found = Effects()
    if _LOAD.fullmatch(name):
        found.read(MEMORY, *operands[1:]).write(operands[0], stage=2).write(operands[1])
        return found.write("sar_byte") if "usar" in name else found
    if _STORE.fullmatch(name):
        return found.read(*operands).write(MEMORY, operands[1])
    if moved := _ACCUMULATOR.fullmatch(name):
        found.read(operands[0]).write(operands[0])
        if moved[1] == "st":
            return found.read(moved[2]).write(MEMORY)
        return found.read(MEMORY, *[moved[2]] * (moved[2] != "accx")).write(moved[2], stage=2)
    if name in ("ee.src.q.ld.ip", "ee.src.q.ld.xp"):
        return found.read(MEMORY, "sar_byte", *operands[1:]).write(operands[1], operands[3]).write(operands[0], stage=2)
    if name in ("l8ui", "l16si", "l16ui", "l32i"):
        return found.read(MEMORY, operands[1]).write(operands[0], stage=2)
    if name in ("s8i", "s16i", "s32i"):
        return found.read(*operands).write(MEMORY)
    return None


def _arithmetic(name: str, operands: Sequence[str]) -> Effects | None:
    found = Effects()
    accumulator = ("accx",) if name.endswith("accx") else _QACC
    if _LANEWISE.fullmatch(name):
        return found.read(*operands[1:]).write(operands[0])
    if re.fullmatch(r"ee\.(vmul\.[su]\d+|vs[lr]\.32)", name):
        return found.read("sar", *operands[1:]).write(operands[0], stage=2 if "vmul" in name else 1)
    if re.fullmatch(r"ee\.v(un)?zip\.\d+", name):
        return found.read(*operands).write(*operands)
    if re.fullmatch(r"ee\.vs?mulas\.[su]\d+\.(accx|qacc)", name):
        return found.read(*operands).read(*accumulator, stage=2).write(*accumulator, stage=2)
    if re.fullmatch(r"ee\.(zero|mov\.[su]\d+)\.(accx|qacc)", name):
        return found.read(*operands).write(*accumulator)
    if re.fullmatch(r"ee\.(srcmb\.s\d+\.qacc|srs\.accx)", name):
        return found.read(operands[1], *accumulator).write(operands[0], *accumulator)
    if name in ("ee.src.q", "ee.src.q.qup"):
        return found.read("sar_byte", *operands[1:]).write(*operands[: 1 + name.endswith("qup")])
    if name == "ee.movi.32.a":
        return found.read(operands[0]).write(operands[1])
    if name == "ee.movi.32.q":
        return found.read(operands[1]).write(operands[0])
    return None


def _scalar(name: str, operands: Sequence[str]) -> Effects | None:
    found = Effects()
    if name in _SCALAR:
        return found.read(*operands[1:]).write(operands[0])
    if name in ("mull", "mulsh", "muluh", "mul16s", "mul16u"):
        return found.read(*operands[1:]).write(operands[0], stage=2)
    if name in ("moveqz", "movnez", "movltz", "movgez"):
        return found.read(*operands).write(operands[0])
    if name in ("sra", "srl", "sll", "src"):
        return found.read("sar", *operands[1:]).write(operands[0])
    if name in ("ssr", "ssl", "ssai"):
        return found.read(*operands).write("sar")
    if name == "wur.sar_byte":
        return found.read(*operands).write("sar_byte")
    if name in ("rur.accx_0", "rur.accx_1", "rur.sar_byte"):
        return found.read("accx" if "accx" in name else "sar_byte").write(operands[0])
    return None
