"""Requantize a sum by one multiplication: the constants of a layer's channels, and the instructions."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Protocol

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import Activation, Tensor
from gossamer.codegen.lower.fixedpoint import split_multiplier
from gossamer.codegen.lower.quantized import clamp
from gossamer.codegen.lower.requantize import Channels, can_fit, fit_each, sum_bounds
from gossamer.codegen.lower.weights import Weights, factors
from gossamer.codegen.vector.assembly import NoKernelError, Routine


class Requantizer(Protocol):
    """Write the instructions that turn sums into outputs; what they need between is in registers."""

    def load(self, channel: str) -> None:
        """Read a channel's constants at an address, and step to the next."""

    def put(self, total: str, out: str) -> None:
        """Turn the sum in a register into a byte at an address."""


class Method(Protocol):
    """Say how a layer is requantized."""

    @property
    def table(self) -> NDArray[np.int32]:
        """Return constants [channels, words]."""

    def begin(self, routine: Routine) -> Requantizer:
        """Take the registers."""


@dataclass(frozen=True, eq=False)
class Formula:
    """Hold codegen.requantize's formula for a layer, each channel with its own shift."""

    left: int
    table: NDArray[np.int32]  # factor, offset, and where `has_two_sides` middle, below
    has_two_sides: bool
    least: int
    greatest: int

    def begin(self, routine: Routine) -> Requantizer:
        """Take the registers."""
        return _ByFormula(routine, self)


@dataclass(frozen=True, eq=False)
class Exact:
    """Do the arithmetic of tflite-micro itself, for channels without a formula."""

    table: NDArray[np.int32]  # bias, multiplier, half of what is shifted out, shift to the right
    zero_point: int
    least: int
    greatest: int

    def begin(self, routine: Routine) -> Requantizer:
        """Take the registers."""
        return _ByTwoRoundings(routine, self)


def methods(channels: Channels) -> tuple[Formula, NDArray[np.int64], Exact | None]:
    """Find a layer's formula, the channels that have none, and what to do with those. Raises NoKernelError."""
    found, has_formula = fit_each(channels, own_shifts=True)
    table = [found.factors, found.offsets]
    if found.below.any():
        table += [np.where(found.below > 0, found.middles, -(2**31)), found.below]
    ends = channels.least, channels.greatest
    formula = Formula(found.left, np.stack(table, 1).astype(np.int32), len(table) > 2, *ends)
    others = np.flatnonzero(~has_formula)
    return formula, others, _exact(channels.part(others)) if others.size else None


def _exact(channels: Channels) -> Exact:
    rights = -channels.shifts
    reach = np.maximum(abs(channels.low + channels.bias), abs(channels.high + channels.bias))
    half = 1 << (rights - 1).clip(0)
    if rights.min() < 1 or not can_fit(channels).all() or (reach + half).max() >= 1 << 31:
        raise NoKernelError("its sums may not fit 32 bits")
    table = np.stack([channels.bias, channels.multipliers, half, rights], 1)
    return Exact(table.astype(np.int32), channels.zero_point, channels.least, channels.greatest)


class Clamp:
    """Bring what is in a register between two ends."""

    def __init__(self, routine: Routine, least: int, greatest: int) -> None:
        self.routine, self.is_usual = routine, least <= -128 or greatest >= 127
        self.ends: list[tuple[str, str]] = []
        for name, number, usual in (("max", least, -128), ("min", greatest, 127)):
            if number != usual:
                self.ends.append((name, routine.register()))
                routine.op("movi", self.ends[-1][1], number)

    def put(self, value: str, out: str, offset: int = 0) -> None:
        """Clamp a register, and store its byte."""
        if self.is_usual:
            self.routine.op("clamps", value, value, 7)
        for name, end in self.ends:
            self.routine.op(name, value, value, end)
        self.routine.op("s8i", value, out, offset)


class _ByFormula:
    def __init__(self, routine: Routine, how: Formula) -> None:
        self.routine, self.how = routine, how
        self.factor, self.offset = routine.register(), routine.register()
        self.sides = [routine.register() for _ in range(3 if how.has_two_sides else 0)]
        self.clamp = Clamp(routine, how.least, how.greatest)

    def load(self, channel: str) -> None:
        registers = [self.factor, self.offset, *self.sides[:2]]
        for number, register in enumerate(registers):
            self.routine.op("l32i", register, channel, 4 * number)
        self.routine.op("ssr", self.factor)
        self.routine.op("addi", channel, channel, 4 * len(registers))

    def put(self, total: str, out: str) -> None:
        r = self.routine
        if self.how.left:
            r.op("slli", total, total, self.how.left)
        r.op("mulsh", total, total, self.factor)
        r.op("add", total, total, self.offset)
        if self.sides:
            middle, below, spare = self.sides
            r.op("salt", spare, total, middle)
            r.op("mull", spare, spare, below)
            r.op("sub", total, total, spare)
        r.op("sra", total, total)
        self.clamp.put(total, out)


class _ByTwoRoundings:
    def __init__(self, routine: Routine, how: Exact) -> None:
        self.routine, self.how = routine, how
        self.constants = [routine.register() for _ in range(4)]
        self.spare = routine.register()
        self.clamp = Clamp(routine, how.least, how.greatest)

    def load(self, channel: str) -> None:
        for number, register in enumerate(self.constants):
            self.routine.op("l32i", register, channel, 4 * number)
        self.routine.op("addi", channel, channel, 16)

    def put(self, total: str, out: str) -> None:
        r, spare = self.routine, self.spare
        bias, multiplier, half, right = self.constants
        r.op("add", total, total, bias)
        # The product of 64 bits, its bit 30 added once more, from bit 31 on.
        r.op("mull", spare, total, multiplier)
        r.op("mulsh", total, total, multiplier)
        r.ops("ssai 31", f"src {total}, {total}, {spare}", f"extui {spare}, {spare}, 30, 1")
        r.op("add", total, total, spare)
        # Halves away from 0.
        r.ops(f"srai {spare}, {total}, 31", f"add {total}, {total}, {spare}", f"add {total}, {total}, {half}")
        r.ops(f"ssr {right}", f"sra {total}, {total}")
        r.add(total, self.how.zero_point)
        self.clamp.put(total, out)


def channels_of(
    weights: Weights, rows: NDArray[Any], source: Tensor, output: Tensor, activation: Activation
) -> Channels:
    """Describe the outputs of a layer with weights [channels, terms]."""
    low, high = sum_bounds(rows)
    pairs = [split_multiplier(float(real)) for real in factors(source, weights, output)]
    multipliers, shifts = np.array(pairs, np.int64).T
    if shifts.max() > 30:
        raise NoKernelError("its requantization multiplier is too large")
    bias = weights.bias - source.zero_point * rows.sum(axis=1, dtype=np.int64)
    ends = clamp(weights.operator, activation, output)
    return Channels(multipliers, shifts, bias, low, high, output.zero_point, *ends)
