"""The constants that requantize 16 lanes, put into their documented formula and held against exact integers."""

from __future__ import annotations

import numpy as np
import pytest

from gossamer.codegen.ir import Array
from gossamer.codegen.lower.requantize import Channels
from gossamer.codegen.vector import factors
from gossamer.codegen.vector.assembly import NoKernelError
from gossamer.codegen.vector.factors import Factors

LANE = 1 << 19


def channels_of(weights: Array, scales: Array, bias: Array, zero_point: int) -> Channels:
    fractions, shifts = np.frexp(scales)
    ends = np.sort([weights * 127, weights * -128], axis=0).sum(2)
    return Channels(np.int64(fractions * 2**31), np.int64(shifts), np.int64(bias), *ends, zero_point, -128, 127)


def rounded_twice(c: Channels, sums: Array) -> Array:
    """Round as tflite-micro does: the product's halves up, and the shift's away from 0."""
    product = (2 * (sums + c.bias) * 2 ** c.shifts.clip(0) * c.multipliers + 2**31) // 2**32
    divisor = 2 ** (-c.shifts).clip(0)
    return (np.sign(product) * ((2 * abs(product) + divisor) // (2 * divisor)) + c.zero_point).clip(-128, 127)


def around_steps(c: Channels, scales: Array) -> Array:
    middles = np.int64((np.arange(-128, 129)[:, None] - c.zero_point - 0.5) / scales) - c.bias
    return np.vstack([*(middles + more for more in range(-3, 4)), c.low, c.high]).clip(c.low, c.high)


def by_formula(f: Factors, sums: Array) -> Array:
    w, j = f.words, f.low_bits
    assert all(-32768 <= word.min() <= word.max() <= 32767 for word in w.values())
    reach = LANE if j else 32768
    z = (f.starts + sums * f.weights.any(1)).clip(-reach, reach - 1)
    x = z >> j
    fine = (256 * (z % 2**j) + w["fraction"]) * w["high"] + w["offset"]
    low = x * w["low"] + fine >> j + 8 if j else (x * w["low"] >> 15) + w["offset"]
    added = w["lift"] * 2**14 * f.form.lifts - w["below"] * (x + w["threshold"] < 0) * f.form.has_sides
    return (x * w["high"] + low + added >> f.shift).clip(-128, 127)


# The terms of a sum, the logarithm of the scales and the zero point. 16 bits hold 255 steps down to a scale of 2^-8.
@pytest.mark.parametrize(
    ("terms", "logs", "zero_point", "cycles"),
    [
        (16, (-6, -4), -128, 35),
        (16, (-5, -4), 5, 35),
        (16, (-2, 2), -7, 35),
        (32, (-9, -8), -128, 57),
        (32, (-10, -8), 5, 57),
        (48, (-11, -10), 90, 57 + 5),  # the start for an output of 0 lies beyond 20 bits, so it takes a lift
        (320, (-10, -8), 3, 57 + 23 * 19),  # 32 terms and a rest of 16 bits would saturate, so each vector spills
    ],
)
def test_the_cheapest_form_is_exact(terms: int, logs: tuple[int, int], zero_point: int, cycles: int) -> None:
    draw = np.random.default_rng(terms)
    weights, scales = draw.choice([-110, 100, 120], (16, terms)), 2 ** draw.uniform(*logs, 16)
    scales[3], weights[5] = 2.0 ** logs[0], 0  # every step is a tie, and the output is constant
    channels = channels_of(weights, scales, draw.integers(-900, 900, 16), zero_point)
    found, sums = factors.fit(channels, weights, [16] * (terms // 16)), around_steps(channels, scales)
    assert np.array_equal(by_formula(found, sums), rounded_twice(channels, sums))
    assert (found.cycles, found.form.is_wide, found.form.has_sides) == (cycles, cycles > 35, zero_point > -128)


def test_a_lane_of_a_much_larger_scale_is_patched() -> None:
    weights, scales = np.full((16, 16), 127), np.array([*np.geomspace(0.0011, 0.0017, 15), 0.7])
    channels = channels_of(weights, scales, np.arange(16) * 77, 4)
    found, sums = factors.fit(channels, weights, [16]), around_steps(channels, scales)
    assert 15 in found.patched and found.cycles == 57 + 5 * found.form.lifts + 32 * len(found.patched) < 200
    assert not np.delete(by_formula(found, sums) - rounded_twice(channels, sums), found.patched, 1).any()


@pytest.mark.parametrize(("bias", "reason"), [(0, "20 bits"), (2**31 - 9, "32 bits")])
def test_sums_that_are_too_wide(bias: int, reason: str) -> None:
    weights = np.full((1, 320), 127)
    with pytest.raises(NoKernelError, match=reason):
        factors.fit(channels_of(weights, np.array([2.0**-14]), np.array([bias]), 0), weights, [16] * 20)


def test_saturation_is_allowed_only_where_no_input_shows_it() -> None:
    """Inputs drive the sum as far as it goes, and then back, in a lane that saturates and in one that does not."""
    draw = np.random.default_rng(1)
    weights, scales = draw.integers(-127, 128, (16, 90)), 2 ** draw.uniform(-10, -6, 16)
    channels = channels_of(weights, scales, draw.integers(-200_000, 200_000, 16), 0)
    starts = np.arange(-590_000, 600_000, 40_000)[:, None, None, None] + np.zeros((2, 91, 16), int)
    lane, exact = starts, 0
    for term, weight in enumerate(weights.T):
        rises = (term < np.arange(91)[:, None]) ^ np.array([False, True])[:, None, None]
        products = np.where(rises == (weight > 0), 127, -128) * weight
        lane, exact = (lane + products).clip(-LANE, LANE - 1), exact + products
    is_same = (rounded_twice(channels, lane - starts) == rounded_twice(channels, exact)).all((1, 2))
    group = factors._Group(channels, weights, [90])
    holds = np.array([group._holds(start[0, 0], False) for start in starts])
    assert not (holds & ~is_same).any() and holds.sum() > 0.9 * is_same.sum() > 100


@pytest.mark.parametrize(("weight", "start", "bits"), [(20, 0, 15), (-60, 1_800_000, 16), (127, -3_500_000, 17)])
def test_spills_are_as_rare_as_saturation_allows(weight: int, start: int, bits: int) -> None:
    """A spill leaves less than 2^bits in the lane, and all that is spilled fits a byte."""
    weights = np.full((1, 320), weight)
    group = factors._Group(channels_of(weights, np.array([0.003]), np.array([0]), 0), weights, [2] * 160)
    every = (LANE - 2**bits) // (2 * max(127 * weight, -128 * weight))
    assert group._spills(np.full(16, start) * group.moves) == (every, bits)
