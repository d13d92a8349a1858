"""Fitted formulas against tflite-micro's arithmetic, written out slowly, for every sum that can occur."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from gossamer.codegen.lower.fixedpoint import split_multiplier
from gossamer.codegen.lower.requantize import Channels, Fit, fit, fit_each, steps, sum_bounds

RANGES = ((-128, 127), (-128, 127), (0, 127), (-7, 90), (127, 127))


def slowly(total: int, multiplier: int, shift: int) -> int:
    """Rescale as gemmlowp's SaturatingRoundingDoublingHighMul and RoundingDivideByPOT do, one division at a time."""
    product = (total << max(shift, 0)) * multiplier
    nudged = product + ((1 << 30) if product >= 0 else 1 - (1 << 30))
    high = abs(nudged) // (1 << 31) * (1 if nudged >= 0 else -1)  # C truncates
    exponent = max(-shift, 0)
    remainder, threshold = high % (1 << exponent), ((1 << exponent) - 1) // 2 + (high < 0)
    return high // (1 << exponent) + (remainder > threshold)


def expected(channels: Channels, c: int, total: int) -> int:
    scaled = slowly(total + int(channels.bias[c]), int(channels.multipliers[c]), int(channels.shifts[c]))
    return min(max(scaled + channels.zero_point, channels.least), channels.greatest)


def drawn(seed: int, count: int = 10) -> Channels:
    """Draw the channels of a small layer: scales near each other or not, outputs on one side of 0 or on both."""
    random = np.random.default_rng(seed)
    low, high = sum_bounds(random.integers(-6, 7, (count, 2)))
    width = 2.0 ** random.uniform(-1, 12)
    factors = width / (high - low + 1) * 2.0 ** random.uniform(-1, 1, count)
    factors[0] *= random.choice([0, 1, 2.0**-9, 2.0**-30])
    pairs = np.array([split_multiplier(float(factor)) for factor in factors])
    bias = random.integers(-500, 500, count)
    least, greatest = RANGES[seed % len(RANGES)]
    zero_point = int(random.integers(-128, 128)) if seed % 3 else -128
    return Channels(pairs[:, 0], pairs[:, 1], bias, low, high, zero_point, least, greatest)


@pytest.mark.long
@pytest.mark.parametrize("own_shifts", [False, True])
def test_every_sum_that_can_occur(own_shifts: bool) -> None:
    fitted = corrected = 0
    for seed in range(20):
        channels = drawn(seed)
        found, has_formula = fit_each(channels, own_shifts=own_shifts)
        assert_holds(found, has_formula, own_shifts)
        fitted += int(has_formula.sum())
        corrected += int((found.below[has_formula] > 0).sum())
        for c in np.flatnonzero(has_formula).tolist():
            sums = np.arange(channels.low[c], channels.high[c] + 1)
            ours = found.outputs(np.tile(sums[:, None], len(has_formula)), channels.least, channels.greatest)[:, c]
            assert ours.tolist() == [expected(channels, c, total) for total in sums.tolist()], (seed, c)
    assert fitted >= 190 and corrected >= 30


def assert_holds(found: Fit, has_formula: np.ndarray, own_shifts: bool) -> None:
    """Check what kernels rely on."""
    shifts, factors = found.shifts[has_formula], found.factors[has_formula]
    assert ((shifts >= 1) & (shifts <= 23) & (factors >= 0) & (factors < 2**31)).all()
    assert (abs(found.offsets[has_formula]) < 2**31).all()
    assert (shifts == (factors & 31)).all() if own_shifts else len(set(shifts)) <= 1


def test_steps_are_where_outputs_change() -> None:
    for seed in range(12):
        channels = drawn(seed)
        for c, sums in enumerate(steps(channels)):
            for output, least in enumerate(sums.tolist(), channels.least + 1):
                if channels.low[c] < least <= channels.high[c]:
                    assert expected(channels, c, least - 1) < output <= expected(channels, c, least)


def test_sums_of_real_layers_around_their_steps() -> None:
    """Too many sums to see all: both sides of every step, and the ends."""
    random = np.random.default_rng(5)
    low, high = sum_bounds(random.integers(-127, 128, (40, 64)))
    pairs = np.array([split_multiplier(factor) for factor in random.uniform(0.0005, 0.004, 40).tolist()])
    channels = Channels(pairs[:, 0], pairs[:, 1], random.integers(-9999, 9999, 40), low, high, 5, -128, 127)
    found = fit(channels)
    assert found is not None and (found.below > 0).all()
    least = steps(channels)
    sums = np.concatenate([least - 1, least, low[:, None], high[:, None]], axis=1).clip(low[:, None], high[:, None]).T
    ours = found.outputs(sums, -128, 127)
    for c in range(40):
        assert ours[:, c].tolist() == [expected(channels, c, total) for total in sums[:, c].tolist()]


def test_sums_that_wrap_have_no_formula() -> None:
    channels = drawn(1)
    assert fit(channels) is not None
    bias = channels.bias.copy()
    bias[3] = 2**31 - 1
    _, has_formula = fit_each(replace(channels, bias=bias))
    assert has_formula.tolist() == [c != 3 for c in range(10)]
    assert fit(replace(channels, bias=bias)) is None
