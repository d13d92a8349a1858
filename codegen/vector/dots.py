"""Write dot products of one vector of bytes with many rows, one row at a time in ACCX."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.lower.requantize import Ints
from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.scalars import borrowed, repeated

READS_PAST: Final = 2 * LANES  # after the vector, and after the last row
_HELD_MOST: Final = 6  # q6 and q7 take the rows


@dataclass(frozen=True)
class Dots:
    """Multiply rows of `terms` bytes, each aligned and padded to whole vectors, with a vector that begins anywhere.

    The vector stays in registers if it fits; otherwise it is copied to an aligned stage.
    """

    terms: int

    @property
    def vectors(self) -> int:
        """Count the vectors of a row."""
        return -(-self.terms // LANES)

    @property
    def row_bytes(self) -> int:
        """Count the bytes of a row with its padding."""
        return LANES * self.vectors

    @property
    def stage_bytes(self) -> int:
        """Count the bytes of the stage."""
        return self.row_bytes + READS_PAST if self.vectors > _HELD_MOST else 0

    def padded(self, rows: Ints) -> bytes:
        """Lay out rows of weights. Their padding is 0, so the bytes after the vector have no effect."""
        return np.pad(rows.reshape(-1, self.terms), ((0, 0), (0, -self.terms % LANES))).astype(np.int8).tobytes()

    def load(self, r: Routine, source: str, stage: str, mask: str = "") -> None:
        """Take the vector from an address. `mask` points to a mask that clears its padding, if the rows' is not 0."""
        with borrowed(r, 2) as (address, to):
            r.ops(f"mov {address}, {source}", f"ee.ld.128.usar.ip q6, {address}, 16")
            if self.stage_bytes:
                r.op("mov", to, stage)
                with repeated(r, self.vectors - 1):
                    r.ops(f"ee.vld.128.ip q7, {address}, 16", "ee.src.q.qup q0, q6, q7", f"ee.vst.128.ip q0, {to}, 16")
            held = range(1 if self.stage_bytes else self.vectors)
            for number in held:
                r.ops(f"ee.vld.128.ip q7, {address}, 16", f"ee.src.q.qup q{number}, q6, q7")
            if mask:
                r.ops(f"ee.vld.128.ip q7, {mask}, 0", f"ee.andq q{held[-1]}, q{held[-1]}, q7")
            if self.stage_bytes:
                r.op("ee.vst.128.ip", "q0", to, 0)

    def multiply(self, r: Routine, to: str, row: str, stage: str) -> None:
        """Put the product with one row into a register, and advance the row's address to the next."""
        r.ops(f"ee.vld.128.ip q6, {row}, 16", *[f"ee.vld.128.ip q7, {row}, 16"] * (self.vectors > 1), "ee.zero.accx")
        if self.stage_bytes:
            r.ops(f"mov {to}, {stage}", f"ee.vld.128.ip q0, {to}, 16", f"ee.vld.128.ip q1, {to}, 16")
            with repeated(r, self.vectors // 2):
                for weights, x in ("q6", "q0"), ("q7", "q1"):
                    r.op("ee.vmulas.s8.accx.ld.ip", weights, row, LANES, weights, x)
                    r.op("ee.vld.128.ip", x, to, LANES)
            r.ops(*["ee.vmulas.s8.accx q6, q0"] * (self.vectors % 2))
            r.add(row, LANES * (self.vectors % 2 - 2))
        for number in range(0 if self.stage_bytes else self.vectors):
            weights = f"q{6 + number % 2}"
            if number + 2 < self.vectors:
                r.op("ee.vmulas.s8.accx.ld.ip", weights, row, LANES, weights, f"q{number}")
            else:
                r.op("ee.vmulas.s8.accx", weights, f"q{number}")
        r.op("rur.accx_0", to)
