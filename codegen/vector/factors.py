"""Find the constants that requantize the 16 lanes of QACC exactly as tflite-micro does.

A lane starts from a constant and accumulates its products; call the result Z. The vector unit can only multiply 16-bit
words, so Z is read in one of two forms (`outputs` has the instructions):

    narrow   X = Z saturated to 16 bits
             value = X * high + (X * low >> 15) + offset
    wide     X = Z >> j and L = Z - (X << j), which covers all 20 bits of a lane
             value = X * high + (X * low + (256 * L + fraction) * high + offset >> j + 8)

The output is `value >> shift`, clamped. Two optional terms are added to the value: one for layers with outputs below
their zero point, where tflite-micro rounds halves the other way, and a lift, which frees the choice of the start.

Both the formula and tflite-micro's result grow with the sum. So they are equal for every sum if they are equal on both
sides of each of tflite-micro's steps, and the search checks exactly that. A lane without a formula is patched: scalar
code repeats tflite-micro's arithmetic for it.

A lane saturates at 20 bits. Where that could change an output, the lane's upper bits are spilled at regular intervals
into a vector of bytes.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.lower.requantize import Channels, Ints, can_fit, steps
from gossamer.codegen.vector.assembly import NoKernelError
from gossamer.codegen.vector.columns import LANES

Mask = NDArray[np.bool_]

LIFT_UNIT: Final = 1 << 14
SPILL_LOW_BITS: Final = 5  # j of a group that spills
# Cycles per pixel: of the two forms from the start values to the store, and of what can be added to them.
NARROW_CYCLES, WIDE_CYCLES, SPILL_CYCLES = 35, 57, 23
_LIFT_CYCLES, _PATCH_CYCLES = 5, 32

_LANE: Final = 1 << 19
_WORD: Final = 1 << 15
_HIGH_MOST: Final = 32700
_FAR: Final = 1 << 60
# Spilled bits are added to the top byte of X with saturation. Within this bound Z is exact; beyond it, Z stays beyond.
_SPILLED_REACH: Final = 63 << 8 + SPILL_LOW_BITS
# Changes of a factor to try, in two rounds; the first nearly always suffices.
_NUDGES: Final = [np.outer(sizes, (1, -1)).reshape(-1) for sizes in ((1, 2), (3, 4, 6, 9, 16, 40, 100, 300, 1000))]


@dataclass(frozen=True)
class Form:
    """Select the instructions of a group; groups of equal form share a routine."""

    is_wide: bool
    has_sides: bool
    clamps: bool
    lifts: bool = False
    patches: int = 0
    spill_every: int = 0  # input vectors between two spills; 0 for no spills
    spill_bits: int = 0  # bits that stay in a lane


@dataclass(frozen=True, eq=False)
class Factors:
    """Hold the constants of 16 lanes; arrays are int64 [16]."""

    form: Form
    channels: Channels
    weights: Ints  # [16, terms]; zero in lanes whose output is constant
    low_bits: int  # j; 0 in the narrow form
    shift: int
    starts: Ints
    words: dict[str, Ints]  # high, low, offset, fraction, threshold, below, lift
    patched: Ints  # lane numbers
    cycles: int  # per pixel, without the products


def fit(channels: Channels, weights: NDArray[Any], vectors: Sequence[int]) -> Factors:
    """Find the cheapest form for up to 16 channels with weights [channels, terms], in the order of accumulation.

    `vectors` holds the number of terms of each input vector. Raises NoKernelError.
    """
    if not can_fit(channels).all():
        raise NoKernelError("its sums may not fit 32 bits")
    group = _Group(channels, weights, vectors)
    best = group.attempt(0, 0) if group.may_be_narrow else None
    # Of a spilled group, the top byte of X must have room for the spilled bits, which fixes j.
    forms = (
        [(True, SPILL_LOW_BITS)] if group.must_spill else [(False, 5), (False, 4), (False, 6), (True, SPILL_LOW_BITS)]
    )
    for extra_shift, (spills, low_bits), lifts in itertools.product((0, 1, 2, 4), forms, (False, True)):
        floor = WIDE_CYCLES + _LIFT_CYCLES * lifts + SPILL_CYCLES * spills + _PATCH_CYCLES * (extra_shift > 0)
        if best is None or floor < best.cycles:
            found = group.attempt(low_bits, extra_shift, lifts=lifts, spills=spills)
            if found and (best is None or found.cycles < best.cycles):
                best = found
        if best and not best.form.patches:  # the forms that follow take more cycles
            break
    if best is None:
        raise NoKernelError("its outputs depend on sums of more than 20 bits")
    return best


class _Group:
    """Hold what all attempts for a group have in common."""

    def __init__(self, channels: Channels, weights: NDArray[Any], vectors: Sequence[int]) -> None:
        used = np.arange(LANES) < len(weights)
        which = np.where(used, np.arange(LANES), 0)
        self.channels = channels = channels.part(which)
        least, low, high = steps(channels), channels.low[:, None], channels.high[:, None]
        inside = (least > low) & (least <= high)
        self.moves: Mask = inside.any(axis=1) & used
        inside &= self.moves[:, None]
        self.outputs = np.arange(channels.least + 1, channels.greatest + 1, dtype=np.int64)
        self.lowest = channels.least + (least <= low).sum(axis=1)
        # Per output: the least sum that reaches it and the greatest that does not, where such sums can occur.
        moves = self.moves[:, None]
        self.sums = np.stack([np.clip(least, low, high), np.clip(least - 1, low, high)]) * moves
        self.is_reached, self.is_missed = least <= np.where(moves, high, low), least > low
        self.first = np.where(self.moves, least.min(axis=1, where=inside, initial=_FAR), 0)
        self.last = np.where(self.moves, least.max(axis=1, where=inside, initial=-_FAR), 0)

        self.weights = weights[which].astype(np.int64) * moves
        ends = self.weights * 127, self.weights * -128
        self.up, self.down = np.cumsum(np.maximum(*ends), axis=1), np.cumsum(np.minimum(*ends), axis=1)
        self.vector_ends = np.cumsum(vectors) - 1
        self.scales = np.where(self.moves, channels.multipliers * 2.0 ** (channels.shifts - 31), 0)
        self.rights = np.maximum(-channels.shifts, 0)
        is_negative = (inside & (least + channels.bias[:, None] <= 0)).any(axis=1)
        self.two_sided: Mask = is_negative & (self.rights > 0)

        up, down, middle = self.up[:, -1], self.down[:, -1], (self.first + self.last) // 2
        self.may_be_narrow = bool((self.last - self.first < 2 * _WORD).all())
        self.must_spill = bool((np.maximum(up, -down) > 2 * _LANE + _WORD).any())
        # The starts with which saturation matters least, without spills and with them.
        self.best_starts = np.where(up - down < 2 * _LANE - _WORD, -(up + down) // 2, -middle // 2), -middle

    def attempt(self, low_bits: int, extra_shift: int, *, lifts: bool = False, spills: bool = False) -> Factors | None:
        """Fit one form. `extra_shift` gives lanes of small scale more bits, at the price of patching the largest."""
        has_sides = bool(self.two_sided.any())
        room = _HIGH_MOST / 2 ** (low_bits or has_sides) / max(self.scales.max(), 2.0**-30)
        shift = int(np.clip(np.floor(np.log2(room)) + extra_shift, 8, min(22, 26 - low_bits)))
        search = _Search(self, low_bits, shift, lifts, spills)
        lanes = np.arange(LANES)
        words, fits = search.check(lanes, search.factors)
        if not (lifts or self._holds(words["start"], spills).all()):
            return None  # a lift is cheaper than a patch
        for nudges in _NUDGES:
            missing = np.flatnonzero(~fits & (words["high"] < _WORD))
            if not missing.size:
                break
            nudged = search.factors[missing, None] + nudges
            others, found = search.check(np.repeat(missing, len(nudges)), nudged.reshape(-1))
            chosen = found.reshape(nudged.shape).argmax(axis=1) + np.arange(len(missing)) * len(nudges)
            fits[missing] = found[chosen]
            for name, values in others.items():
                words[name][missing] = values[chosen]
        starts = words.pop("start")
        fits &= self._holds(starts, spills)
        starts = np.where(fits, starts, self.best_starts[spills])
        patched = np.flatnonzero(~fits)
        if patched.size and not (low_bits and self._holds(starts, spills).all() and self._can_patch(patched)):
            return None
        every, bits = self._spills(starts) if spills else (0, 0)
        if spills and not every:
            return None
        clamps = (self.channels.least, self.channels.greatest) != (-128, 127)
        form = Form(low_bits > 0, has_sides, clamps, lifts, len(patched), every, bits)
        cycles = (WIDE_CYCLES if low_bits else NARROW_CYCLES) + _LIFT_CYCLES * lifts + _PATCH_CYCLES * len(patched)
        cycles += SPILL_CYCLES * max(1, (len(self.vector_ends) - 1) // every) if spills else 0
        words = {name: values * fits for name, values in words.items()}
        return Factors(form, self.channels, self.weights, low_bits, shift, starts, words, patched, cycles)

    def _holds(self, starts: Ints, spills: bool) -> Mask:
        """Tell which lanes saturate only where the remaining products cannot bring them back to a step."""
        first, last = self.first + starts, self.last + starts
        if spills:
            holds: Mask = (first > -_SPILLED_REACH) & (last <= _SPILLED_REACH)
            return holds
        start, up, down = starts[:, None], self.up, self.down
        returns_down = (start + up >= _LANE) & (_LANE - 1 + down[:, -1:] - down < last[:, None])
        returns_up = (start + down < -_LANE) & (-_LANE + up[:, -1:] - up >= first[:, None])
        holds = (abs(starts) < _LANE) & ~(returns_down | returns_up).any(axis=1)
        return holds

    def _can_patch(self, lanes: Ints) -> bool:
        """Tell whether the scalar code's rounding stays within int32."""
        channels = self.channels.part(lanes)
        reach = np.maximum(abs(channels.low + channels.bias), abs(channels.high + channels.bias))
        return bool(self.moves[lanes].all() and (reach + (1 << self.rights[lanes] >> 1) < 1 << 31).all())

    def _spills(self, starts: Ints) -> tuple[int, int]:
        """Return the longest interval in which no lane saturates, and the bits that a spill leaves; 0 for none."""
        reach = max((starts + self.up[:, -1]).max(), -(starts + self.down[:, -1]).min())
        bits = max(15, int(reach // 126).bit_length())
        count = len(self.vector_ends)
        up, down = (np.pad(sums[:, self.vector_ends], ((0, 0), (1, 0))) for sums in (self.up, self.down))
        every = 0
        for length in range(1, count + 1) if bits < 19 else ():
            cuts = [*range(0, count, length), count]
            if np.diff(up[:, cuts]).max() + (1 << bits) > _LANE or np.diff(down[:, cuts]).min() < -_LANE:
                break
            every = length
        return every, bits


class _Search:
    """Check candidate factors of one form, for many lanes at once."""

    def __init__(self, group: _Group, low_bits: int, shift: int, lifts: bool, spills: bool) -> None:
        self.group, self.low_bits, self.shift, self.lifts, self.spills = group, low_bits, shift, lifts, spills
        self.split = low_bits + 8 if low_bits else 15  # bits of a factor that are in its low word
        unit = 2.0 ** (shift + low_bits)
        # A constant lane has no products, so any scale will do: its start alone decides its output.
        scales = np.where(group.moves, group.scales, min(0.25, 32000 / unit))
        self.factors: Ints = np.rint(np.minimum(scales * unit, 2 * _WORD) * 2.0**self.split).astype(np.int64)
        rounding = 0.5 + np.where(group.rights > 0, 0.5 ** (group.rights + 1), 0)
        origins = group.channels.bias + (group.channels.zero_point + rounding) / scales
        self.origins = np.where(group.moves, origins, (group.lowest + 0.5) / scales)  # starts with output 0 at Z = 0
        self.scales = scales

    def check(self, lanes: Ints, factors: Ints) -> tuple[dict[str, Ints], Mask]:
        """Return the constants that go with the factors of some lanes, and whether they give every output."""
        group, j, split = self.group, self.low_bits, self.split
        high: Ints = factors + (1 << split - 1) >> split
        low: Ints = factors - (high << split)
        origins: NDArray[np.float64] = self.origins[lanes]
        lift = np.zeros_like(factors)
        if self.lifts:
            per_lift = LIFT_UNIT / (self.scales[lanes] * 2.0**self.shift)  # in units of Z
            wanted = (origins - group.best_starts[self.spills][lanes]) / per_lift
            lift = np.rint(np.clip(wanted, 1 - _WORD, _WORD - 1)).astype(np.int64)
            origins = origins - lift * per_lift
        starts = np.floor(np.clip(origins + (0 if j else 0.5), -(2.0**40), 2.0**40)).astype(np.int64)
        rights = group.rights[lanes]
        below = np.where(group.two_sided[lanes] & (rights <= self.shift), 1 << (self.shift - rights).clip(0), 0)
        threshold = np.clip(starts - group.channels.bias[lanes] >> j, 1 - _WORD, _WORD - 1)

        ends = (-_SPILLED_REACH, _SPILLED_REACH) if self.spills else (-_LANE, _LANE - 1) if j else (-_WORD, _WORD - 1)
        z = np.clip(group.sums[:, lanes] + starts[:, None], *ends)
        x = z >> j
        added = (lift * LIFT_UNIT)[:, None] - (x < threshold[:, None]) * below[:, None]
        if j:  # in units of the low word
            values = x * factors[:, None] + (z - (x << j)) * (256 * high)[:, None] + (added << split)
            goals = group.outputs << self.shift + split
            least, greatest = np.full_like(high, -_WORD), 255 * high + _WORD - 1
            is_monotone = ((256 << j) - 256) * high <= factors
        else:
            values = (x * factors[:, None] >> split) + added
            goals = group.outputs << self.shift
            least, greatest = np.abs(low) + 1 - _WORD, _WORD - 1 - np.abs(low)  # their sum does not saturate
            is_monotone = factors >= 0
        least = np.maximum(least, (goals - values[0]).max(axis=1, where=group.is_reached[lanes], initial=-_FAR))
        greatest = np.minimum(greatest, (goals - 1 - values[1]).min(axis=1, where=group.is_missed[lanes], initial=_FAR))
        offset = (least + greatest) // 2
        fraction = np.clip(offset // np.maximum(high, 1), 0, 255) * (j > 0)
        fits = (least <= greatest) & is_monotone & (high >= 0) & (high < _WORD) & (below < _WORD)
        words = {"high": high, "low": low, "offset": offset - fraction * high, "fraction": fraction}
        return words | {"threshold": -threshold, "below": below, "lift": lift, "start": starts}, fits
