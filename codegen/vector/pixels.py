"""Step through the pixels of a layer whose routine computes sixteen lanes of each at once."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.schedule import FUSED_STEPS

_STEPS: Final = range(-2048, 2048, 16)  # that fit a load of 16 bytes
_HALF_STEPS: Final = range(-1024, 1024, 8)  # that fit a load of 8 bytes
Tap = tuple[int, ...]  # how far each load of a tap steps


@dataclass(frozen=True)
class Steps:
    """Say in bytes where a layer's inputs and outputs are."""

    offsets: tuple[int, ...]  # of a window's taps
    out: int  # from one pixel of the output to the next
    pixels: int  # in a row of it
    pixel: int  # from one window to the next, and from one row of them
    row: int
    half: bool = False  # 8 channels of two pixels at a time, not 16 of one
    anywhere: bool = False  # taps may begin at any address
    lanes: int = LANES  # that are stored
    unit: int = LANES  # every pixel's outputs begin at a multiple of this

    @property
    def piece(self) -> int:
        """Return how many bytes one instruction stores."""
        together = LANES // 2 if self.half else self.lanes
        return next(size for size in (16, 8, 4, 1) if together % size == self.unit % size == 0)

    @property
    def stored_at(self) -> list[int]:
        """List where each lane's output is, relative to the output address after `Access.store`."""
        if self.half:
            return [lane % 8 + (lane // 8 - 2) * self.out for lane in range(LANES)]
        return [lane - self.out for lane in range(LANES)]

    @property
    def cycles(self) -> int:
        """Count the cycles that load the taps and store the outputs of one iteration."""
        loads = len(self.offsets) * (3 if self.anywhere else 1 + self.half)
        return loads + self.lanes // self.piece * (1 if self.piece > 4 else 2)


class Access:
    """Write loads and stores whose addresses step to where the next one begins."""

    def __init__(self, routine: Routine, steps: Steps) -> None:
        """Take registers for steps that instructions do not hold."""
        self.routine, self.layer = routine, steps
        places = [place + more for place in steps.offsets for more in ((0, steps.pixel) if steps.half else (0,))]
        following = places[0] + steps.pixel * (1 + steps.half)
        ahead = LANES if steps.anywhere else 0  # where the first of two loads leaves the address
        self.steps = [b - a - ahead for a, b in zip(places, (*places[1:], following), strict=True)]
        fitting = _HALF_STEPS if steps.half else _STEPS
        self.registers = routine.step_registers(step for step in (*self.steps, steps.out) if step not in fitting)
        self.number = 0

    @property
    def taps(self) -> list[Tap]:
        """List how far the loads of each tap step."""
        width = 1 + self.layer.half
        return [tuple(self.steps[at : at + width]) for at in range(0, len(self.steps), width)]

    @property
    def loads_once(self) -> bool:
        """Tell whether one instruction loads a tap."""
        return not self.layer.half and not self.layer.anywhere

    def next(self) -> int:
        """Return how far the next load steps."""
        self.number += 1
        return self.steps[(self.number - 1) % len(self.steps)]

    def op(self, name: str, vector: str, address: str, step: int, *factors: str) -> None:
        """Write a load or store with a step."""
        fits = _HALF_STEPS if name.endswith("64") else FUSED_STEPS if factors else _STEPS
        self.routine.stepping(name, (vector, address, *factors), step, fits, self.registers)

    def load(self, vector: str, tap: Tap, spare: str) -> None:
        """Load a tap from a4; another vector may be lost."""
        if self.layer.half:
            self.op("ee.vld.l.64", vector, "a4", tap[0])
            self.op("ee.vld.h.64", vector, "a4", tap[1])
        elif self.layer.anywhere:
            self.routine.op("ee.ld.128.usar.ip", vector, "a4", LANES)
            self.op("ee.vld.128", spare, "a4", tap[0])
            self.routine.op("ee.src.q", vector, vector, spare)
        else:
            self.op("ee.vld.128", vector, "a4", tap[0])

    def store(self, vector: str, spare: str = "") -> None:
        """Store the outputs of a pixel, or of two; pieces of fewer than 8 bytes pass through a spare register."""
        r, layer = self.routine, self.layer
        if layer.piece == LANES:
            self.op("ee.vst.128", vector, "a5", layer.out)
        elif layer.piece == 8:
            steps = (layer.out, layer.out) if layer.half else (8, layer.out - 8) if layer.lanes > 8 else (layer.out,)
            for part, step in zip("lh", steps, strict=False):
                self.op(f"ee.vst.{part}.64", vector, "a5", step)
        else:
            together = LANES // 2 if layer.half else layer.lanes
            for lane in range(0, layer.lanes, layer.piece):
                r.op("ee.movi.32.a", vector, spare, lane // 4) if lane % 4 == 0 else r.op("srli", spare, spare, 8)
                r.op("s32i" if layer.piece == 4 else "s8i", spare, "a5", lane % together)
                if (lane + layer.piece) % together == 0:
                    r.add("a5", layer.out)


def every_pixel(r: Routine, steps: Steps, turn: Callable[[], None]) -> None:
    """Repeat for all pixels, or pairs of them, of a6 rows from a4 on."""

    def turns(count: int) -> None:
        r.load("a7", count)
        with r.loop("a7"):
            turn()

    r.add("a4", steps.offsets[0])
    if steps.row == steps.pixels * steps.pixel and not (steps.half and steps.pixels % 2):  # one loop for all rows
        r.load("a7", steps.pixels // (1 + steps.half))
        r.op("mull", "a7", "a7", "a6")
        with r.loop("a7"):
            turn()
        return
    with r.loop("a6"):
        turns(steps.pixels // (1 + steps.half))
        if steps.half and steps.pixels % 2:  # the last pixel, and the one before it once more
            r.add("a4", -steps.pixel)
            r.add("a5", -steps.out)
            turns(1)
        r.add("a4", steps.row - steps.pixels * steps.pixel)
