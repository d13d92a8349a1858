"""Indices against a slow reading of SPEC.md 10.1, and any bytes at all."""

from __future__ import annotations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.node import naive
from tests.node.parts import Parts

BITMAP, DELTA, RICE = 1, 2, 4


def encode(parts: Parts, units: list[int], n_units: int) -> tuple[int, bytes]:
    out, coding = parts.room((n_units + 7) // 8), parts.ffi.new("uint8_t *")
    numbers = parts.give(np.array(units, np.uint32), "uint32_t")
    length = parts.lib.gs_index_encode(numbers, len(units), n_units, out, coding)
    return coding[0], parts.take(out).tobytes()[:length]


def decode(parts: Parts, coding: int, data: bytes, n_units: int) -> list[int] | None:
    numbers, ok = parts.room(n_units, "uint32_t"), parts.ffi.new("bool *")
    count = parts.lib.parts_decode(coding, parts.give(data), len(data), n_units, numbers, ok)
    return list(numbers)[:count] if ok[0] else None


def units_of() -> st.SearchStrategy[tuple[list[int], int]]:
    def choose(n_units: int) -> st.SearchStrategy[tuple[list[int], int]]:
        few = st.sets(st.integers(0, n_units - 1), max_size=12)
        dense = st.integers(0, 2**32).map(
            lambda seed: set(np.flatnonzero(np.random.default_rng(seed).random(n_units) < 0.5))
        )
        return (few | dense).map(lambda units: ([int(u) for u in sorted(units)], n_units))

    return (st.integers(1, 40) | st.integers(1, 5000)).flatmap(choose)


@pytest.mark.long
@given(units_of())
@settings(max_examples=120, deadline=None, derandomize=True)
def test_the_shortest_coding_is_taken_and_comes_back(parts: Parts, case: tuple[list[int], int]) -> None:
    units, n_units = case
    codes = [(BITMAP, naive.bitmap(units, n_units)), (DELTA, naive.delta(units)), (RICE, naive.rice(units))]
    assert encode(parts, units, n_units) == min(codes, key=lambda code: len(code[1]))  # the first of equals
    for coding, data in codes:
        assert decode(parts, coding, data, n_units) == units


@pytest.mark.parametrize("mean_gap", [4, 12, 60])
def test_long_codes_among_short_ones_cross_words_at_every_bit(parts: Parts, mean_gap: int) -> None:
    random = np.random.default_rng(mean_gap)
    for ones in range(25, 140):
        gaps = random.geometric(1 / mean_gap, 300)
        gaps[[0, 150, -1]] = ones * 2 ** (mean_gap.bit_length() - 2) + 1
        units = (np.cumsum(gaps) - 1).tolist()
        expected = naive.rice(units, min(range(8), key=lambda low: (gaps - 1 >> low).sum() + low * len(gaps)))
        assert encode(parts, units, 20 * units[-1]) == (RICE, expected)
        assert decode(parts, RICE, expected, units[-1] + 1) == units
        assert decode(parts, RICE, expected, units[-1]) is None


@pytest.mark.parametrize("low", [0, 1, 5, 23])
def test_a_rice_code_of_several_words_may_end_anywhere(parts: Parts, low: int) -> None:
    """`parts_decode` also aborts if reading words and reading bits disagree on a truncated code."""
    units = np.cumsum(np.random.default_rng(low).integers(1, 3 + 2**low, 40)).tolist()
    numbers, ok = parts.room(400, "uint32_t"), parts.ffi.new("bool *")
    whole = naive.rice(units, low)
    for data in (whole[:end] + tail for end in range(1, len(whole) + 1) for tail in (b"", b"\xff" * 9)):
        count = parts.lib.parts_decode(RICE, parts.give(data), len(data), 2**31, numbers, ok)
        assert list(numbers)[: max(0, count - 1)] == units[: max(0, count - 1)]
        assert not (ok[0] and data.endswith(b"\xff" * 9))
        assert data != whole or (ok[0] and list(numbers)[:count] == units)


def test_a_rice_code_by_hand(parts: Parts) -> None:
    # Gaps 5, 9, 2, 12, 7, 0 and two low bits: 1 0 10, 11 0 10, 0 01, 111 0 00, 1 0 11, 0 00, then seven ones.
    units = [5, 15, 18, 31, 39, 40]
    assert encode(parts, units, 90) == (RICE, bytes.fromhex("02b57834fe"))


def test_a_tie_is_a_bitmap(parts: Parts) -> None:
    assert encode(parts, [0, 8], 16) == (BITMAP, b"\x01\x01")
    assert encode(parts, [0, 8], 17) == (DELTA, b"\x00\x07")


@pytest.mark.parametrize(
    ("coding", "data", "n_units"),
    [
        (DELTA, "80 00", 300),  # 0, but not in its shortest form
        (DELTA, "81 80 00", 300),
        (DELTA, "80", 300),  # cut off
        (DELTA, "05 80", 300),
        (DELTA, "ac 02", 300),  # 300 of 300
        (DELTA, "00 00 00", 2),
        (DELTA, "ff ff ff ff 0f", 2**31),
        (DELTA, "ff ff ff ff 7f", 2**31),  # more than 32 bits
        (DELTA, "80 80 80 80 80 01", 2**31),
        (BITMAP, "01", 9),  # too short
        (BITMAP, "01 00 00", 9),  # too long
        (BITMAP, "01 02", 9),  # a spare bit
        (BITMAP, "", 1),
        (0, "", 8),  # codings without an index
        (3, "", 8),
        (5, "00", 8),
        (RICE, "", 8),
        (RICE, "18 00", 8),  # 24 low bits
        (RICE, "00 ff", 8),  # a byte of padding
        (RICE, "00 fe ff", 8),
        (RICE, "02 bf", 80),  # six ones, a zero, and one of two low bits
        (RICE, "00 f0 f7", 8),  # unit 11 of 8
        (RICE, "17 ff ff ff 7f 00 00 00", 300),
    ],
)
def test_what_no_encoder_writes_is_refused(parts: Parts, coding: int, data: str, n_units: int) -> None:
    raw, ok = bytes.fromhex(data), parts.ffi.new("bool *", True)
    parts.lib.parts_decode(coding, parts.give(raw), len(raw), n_units, parts.room(8, "uint32_t"), ok)
    assert not ok[0]


@pytest.mark.long
@given(
    st.sampled_from([BITMAP, DELTA, RICE]),
    st.lists(st.sampled_from([0, 1, 127, 128, 255]) | st.integers(0, 255), max_size=12),
    st.integers(1, 200),
)
@settings(max_examples=300, deadline=None, derandomize=True)
def test_any_bytes_are_decoded_to_what_encodes_to_them_or_refused(
    parts: Parts, coding: int, data: list[int], n_units: int
) -> None:
    raw = bytes(data)
    units = decode(parts, coding, raw, n_units)
    if units is not None:
        assert units == sorted(set(units))
        assert all(unit < n_units for unit in units)
        again = {BITMAP: naive.bitmap(units, n_units), DELTA: naive.delta(units)}
        assert (naive.rice(units, raw[0]) if coding == RICE else again[coding]) == raw
