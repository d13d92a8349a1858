"""Find formulas with one multiplication that turn the sums of output channels into tflite-micro's int8, to the bit.

Tflite-micro rounds a sum twice, after a 64-bit product and after a shift. Its output grows with the sum, so all that
counts is at which sums it steps, at most 255 of them. A formula that grows, too, and steps at the same sums is equal
for every sum. `fit` looks for

    y = high(sum << left, factor) + offset         high: the upper 32 bits of the product, floored
    if y < middle: y = y - below                   only where outputs on both sides of 0 need it
    output = clamp(y >> shift, least, greatest)

whose constants hold the bias and the zero points. All of it stays in int32 for every sum from `low` to `high`.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

Ints = NDArray[np.int64]

_INT32: Final = (-(2**31), 2**31 - 1)
_FEW_TRIES, _TRIES = 9, 119  # factors around the true one; nearly every fit needs one
_SHIFT_BITS: Final = 5  # of a factor that holds its own shift


@dataclass(frozen=True, eq=False)
class Channels:
    """Say how tflite-micro turns sums into int8: clamp(rescale(sum + bias, multiplier, shift) + zero_point).

    Arrays are int64 [channels]. `sum` is what the products alone add up to, from `low` to `high`; `bias` has the
    input's zero point folded in. Multipliers and shifts are those of `codegen.lower.fixedpoint.split_multiplier`.
    """

    multipliers: Ints
    shifts: Ints
    bias: Ints
    low: Ints
    high: Ints
    zero_point: int
    least: int
    greatest: int

    def part(self, which: NDArray[Any]) -> Channels:
        """Return some of the channels, by index or mask."""
        names = ("multipliers", "shifts", "bias", "low", "high")
        return replace(self, **{name: getattr(self, name)[which] for name in names})


@dataclass(frozen=True, eq=False)
class Fit:
    """Hold the constants of the formula above; arrays are int64 [channels]."""

    left: int
    shifts: Ints  # 1 to 23; all equal, or each the low five bits of its factor
    factors: Ints  # 0 to 2^31 - 1
    offsets: Ints
    below: Ints  # 0 where outputs need no correction
    middles: Ints  # (zero point + 1/2) << shift

    def outputs(self, sums: Ints, least: int, greatest: int) -> Ints:
        """Evaluate the formula for sums [..., channels]."""
        y = _high(sums << self.left, self.factors) + self.offsets
        y = y - np.where(y < self.middles, self.below, 0)
        outputs: Ints = np.clip(y >> self.shifts, least, greatest)
        return outputs


def sum_bounds(weights: NDArray[Any]) -> tuple[Ints, Ints]:
    """Return the least and the greatest sum of products with int8, for weights [channels, terms]."""
    negative = np.minimum(weights, 0).sum(axis=1, dtype=np.int64)
    positive = np.maximum(weights, 0).sum(axis=1, dtype=np.int64)
    return 127 * negative - 128 * positive, 127 * positive - 128 * negative


def steps(channels: Channels) -> Ints:
    """Return the least sums for which outputs reach least + 1, ..., greatest: int64 [channels, greatest - least].

    Where no sum of 32 bits does, or all do, the number lies beyond them. Sums must not wrap (`can_fit`).
    """
    outputs = np.arange(channels.least + 1, channels.greatest + 1, dtype=np.int64) - channels.zero_point
    multiplier, left = channels.multipliers[:, None], np.maximum(channels.shifts, 0)[:, None]
    right = np.maximum(-channels.shifts, 0)[:, None]
    # The least z = round(sum * multiplier / 2^31) that the second rounding, halves away from 0, takes to the output.
    half = np.where(right > 0, np.int64(1) << np.maximum(right - 1, 0), 0)
    z = (outputs << right) - half
    z = np.where((z < 0) & (right > 0), z + 1, z)
    z = np.clip(z, -(1 << 31), 1 << 31)  # no product leaves this
    numerator, denominator = (z << 31) - (1 << 30), np.maximum(multiplier, 1) << left
    least = -(-numerator // denominator)
    constant = np.where(outputs <= 0, -(1 << 33), 1 << 33)  # a multiplier of 0 makes all sums 0
    sums: Ints = np.where(multiplier == 0, constant, least) - channels.bias[:, None]
    return sums


def can_fit(channels: Channels) -> NDArray[np.bool_]:
    """Tell which channels' sums fit int32 with their bias, also shifted to the left: what wraps has no order."""
    left = np.maximum(channels.shifts, 0)
    ends = [
        channels.low,
        channels.high,
        (channels.low + channels.bias) << left,
        (channels.high + channels.bias) << left,
    ]
    inside: NDArray[np.bool_] = (_INT32[0] <= np.min(ends, axis=0)) & (np.max(ends, axis=0) <= _INT32[1])
    return inside


def fit(channels: Channels, *, own_shifts: bool = False) -> Fit | None:
    """Find the formula of every channel of a layer, or return None where one has none.

    All channels share one shift; with `own_shifts` each has its own, which is also the low five bits of its factor.
    """
    found, has_formula = fit_each(channels, own_shifts=own_shifts)
    return found if has_formula.all() else None


def fit_each(channels: Channels, *, own_shifts: bool = False) -> tuple[Fit, NDArray[np.bool_]]:
    """Do as `fit`, but tell which channels have a formula; what stands in the fit for the others is of no use."""
    possible = can_fit(channels)
    reach = int(max(-channels.low[possible].min(initial=-1), channels.high[possible].max(initial=0) + 1))
    left = min(31 - (reach - 1).bit_length(), 30)
    least = steps(channels)
    # What has one output only needs no factor: it shall not bound the others' shift.
    moves = ((least > channels.low[:, None]) & (least <= channels.high[:, None])).any(axis=1)
    channels = replace(
        channels, multipliers=np.where(moves, channels.multipliers, 0), shifts=np.where(moves, channels.shifts, -31)
    )
    shifts = _shifts(channels, left)
    possible &= shifts > 0
    if not own_shifts:
        shifts = np.full_like(shifts, shifts[possible].min(initial=31))
    shifts = np.maximum(shifts, 1)
    zeros = np.zeros_like(shifts)
    found = Fit(left, shifts, zeros, zeros.copy(), zeros.copy(), (2 * channels.zero_point + 1) << (shifts - 1))
    missing = np.flatnonzero(possible)
    for corrected, tries in ((False, _FEW_TRIES), (True, _TRIES)):
        search = _Search(channels.part(missing), least[missing], left, shifts[missing], corrected)
        waiting = np.arange(len(missing))
        for number in range(tries):
            if not waiting.size:
                break
            factors = search.factors(waiting, (number + 1) // 2 * (-1) ** number, own_shifts)
            offsets, fits = search.offsets(waiting, factors)
            done = missing[waiting[fits]]
            found.factors[done], found.offsets[done] = factors[fits], offsets[fits]
            found.below[done] = search.below[waiting[fits]]
            waiting = waiting[~fits]
        missing = missing[waiting]
    possible[missing] = False
    return found, possible


def _shifts(channels: Channels, left: int) -> Ints:
    """Return the greatest shifts with which neither a factor nor a result leaves int32."""
    real = channels.multipliers * 2.0 ** (channels.shifts - 31)
    reach = np.maximum(abs(channels.low + channels.bias), abs(channels.high + channels.bias))
    room = 31 - np.ceil(np.log2(reach * real + 130)).astype(np.int64)
    shifts: Ints = np.minimum(left - 1 - channels.shifts, room)
    return shifts


class _Search:
    """Tell which offsets go with a factor, for many channels at a time.

    An output is reached by the least sum that gives it and by no smaller one: two points say all, for the formula grows
    with the sum. Points outside the bounds are moved to them, or say nothing.
    """

    def __init__(self, channels: Channels, least: Ints, left: int, shifts: Ints, corrected: bool) -> None:
        low, high = channels.low[:, None], channels.high[:, None]
        outputs = np.arange(channels.least + 1, channels.greatest + 1, dtype=np.int64)
        self.channels, self.left, self.shifts = channels, left, shifts
        self.goals = outputs << shifts[:, None]
        self.reached, self.missed = np.clip(least, low, high), np.clip(least - 1, low, high)
        self.is_reached, self.is_missed = least <= high, least > low
        # Halves away from 0: below 0 an output needs one more unit of what the first rounding leaves.
        rights = -channels.shifts
        is_below = (self.is_reached & self.is_missed & (least + channels.bias[:, None] <= 0)).any(axis=1)
        is_below &= corrected & (0 < rights) & (rights <= shifts)
        self.below = np.where(is_below, 1 << (shifts - rights).clip(0), 0)
        self.middles = (2 * channels.zero_point + 1) << (shifts - 1)

    def factors(self, which: Ints, step: int, own_shifts: bool) -> Ints:
        """Return the factors that are some steps from the true ones."""
        down = self.left - 1 - self.channels.shifts[which] - self.shifts[which]
        factors: Ints = (self.channels.multipliers[which] + (1 << down >> 1)) >> down
        if own_shifts:
            factors = (factors & -(1 << _SHIFT_BITS)) | self.shifts[which]
            return factors + (step << _SHIFT_BITS)
        return factors + step + int(step * abs(step) / 16)

    def offsets(self, which: Ints, factors: Ints) -> tuple[Ints, NDArray[np.bool_]]:
        """Return the middle of the offsets with which channels are right, and whether there are any."""
        bias, below, middle = self.channels.bias[which, None], self.below[which, None], self.middles[which, None]
        ends = np.stack([self.channels.low[which], self.channels.high[which]])
        lowest, highest = _high(ends << self.left, factors)
        least = np.maximum(_INT32[0], _INT32[0] - lowest + below[:, 0])
        greatest = np.minimum(_INT32[1], _INT32[1] - highest)

        reached = self.reached[which]
        y = _high(reached << self.left, factors[:, None])
        negative = (reached + bias < 0) & (below > 0)
        needed = self.goals[which] - y + np.where(negative, below, 0)
        needed = np.maximum(needed, np.where(negative | (below == 0), _INT32[0], middle - y))
        least = np.maximum(least, needed.max(axis=1, initial=_INT32[0], where=self.is_reached[which]))

        missed = self.missed[which]
        y = _high(missed << self.left, factors[:, None])
        negative = (missed + bias < 0) & (below > 0)
        allowed = self.goals[which] - 1 - y + np.where(negative, below, 0)
        allowed = np.minimum(allowed, np.where(negative, middle - 1 - y, _INT32[1]))
        greatest = np.minimum(greatest, allowed.min(axis=1, initial=_INT32[1], where=self.is_missed[which]))
        return (least + greatest) // 2, (least <= greatest) & (0 <= factors) & (factors <= _INT32[1])


def _high(x: Ints, factors: Ints) -> Ints:
    return (x * factors) >> 32
