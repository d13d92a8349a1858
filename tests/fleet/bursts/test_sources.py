"""The table that says where a class's training data comes from (SPEC.md 16.11). All values are worked out by hand."""

from pathlib import Path
from typing import NamedTuple

import pytest

from gossamer.native import FAST, shared_library

CDEF = "void sources_run(const uint16_t (*)[4], uint32_t, uint32_t, uint32_t (*)[6]);"


class Share(NamedTuple):
    samples: int
    is_present: bool = False
    has_outline: bool = False
    is_given: bool = False


class Row(NamedTuple):
    present: int
    outlined: int
    in_weights: int
    outlined_of_boards: int
    is_tainted: bool = False
    is_fragile: bool = False


def count(shares, withdrawn=0):
    """Return a class's row, and the total of two such classes."""
    ffi, lib = shared_library("sources", [Path(__file__).with_name("sources.c")], CDEF, FAST)
    out = ffi.new("uint32_t[2][6]")
    lib.sources_run(shares, len(shares), withdrawn, out)
    return [Row(*row) for row in out]


def test_each_sample_has_one_source():
    present = [Share(1, is_present=True), Share(2, is_present=True, has_outline=True)]
    given = [Share(16, is_given=True), Share(32, has_outline=True, is_given=True)]
    assert count([*present, Share(4), Share(8, has_outline=True), *given]) == [Row(3, 40, 20, 8), Row(6, 80, 40, 16)]


@pytest.mark.parametrize(
    ("absent", "withdrawn", "is_tainted"), [(3, 1, False), (15, 2, True), (16, 2, False), (16, 3, True), (0, 9, False)]
)
def test_several_withdrawn_samples_taint_a_class_if_they_exceed_an_eighth(absent, withdrawn, is_tainted):
    assert count([Share(absent), Share(100, has_outline=True)], withdrawn)[0].is_tainted == is_tainted


@pytest.mark.parametrize(
    ("other", "is_fragile"),
    [(Share(4, is_present=True), True), (Share(5, is_present=True), False), (Share(8, has_outline=True), False)],
)
def test_a_class_is_fragile_without_an_outline_and_enough_present_samples(other, is_fragile):
    assert count([Share(20), other])[0].is_fragile == is_fragile
