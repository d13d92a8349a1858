"""The ranking and the long sums of processors with vectors, against numpy's stable sort and serial additions."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer.native import FIRMWARE, find_compiler, shared_library
from tests.node.parts import BUILDS, Parts

F32 = np.float32
CDEF = """
void gs_rank_lanes_sort(const float *keys, uint32_t count, uint32_t *order, uint32_t *room);
void gs_rank_lanes_select(const float *keys, uint32_t count, uint32_t top, uint32_t *order, uint32_t *room);
void gs_rank_lanes_ascend(uint32_t *numbers, uint32_t count, uint32_t end, uint32_t *room);
float selection_sum(float total, const float *terms, uint32_t first, uint32_t end);
"""
SIZES = (1, 2, 7, 8, 31, 32, 33, 64, 257, 1000, 2047, 2048, 5003)


@pytest.fixture(scope="module", params=[8, *(pytest.param(lanes, marks=pytest.mark.long) for lanes in (2, 4, 16))])
def kernels(request, build_name):
    build = BUILDS[build_name]
    sources = [FIRMWARE / "node/methods/gs_rank_lanes.c", Path(__file__).with_name("selection.c")]
    flags = (*(flag for flag in build.flags if "GS_LANES" not in flag), f"-DGS_LANES={request.param}")
    return Parts(*shared_library("selection", sources, CDEF, flags, compiler=find_compiler(build.compiler)))


def kinds_of_keys(count):
    random = np.random.default_rng(count)
    updates = np.abs(random.normal(size=count) * (random.random(count) < 0.6)).astype(F32)
    yield updates
    yield np.sort(updates)
    yield random.choice(np.array([0, 1e-45, 0.5, 1, 3e38, np.inf, np.nan], F32), count)
    yield random.integers(0, 2**31, count, np.uint32).view(F32)
    yield (np.uint32(0x3F000000) ^ (np.uint32(1) << random.integers(0, 31, count, np.uint32))).view(F32)
    yield np.zeros(count, F32)
    yield np.ones(count, F32)
    # Only the keys that selection samples are large, so its estimate leaves too few candidates.
    misleading = updates.copy()
    misleading[[(i * 0x9E3779B9 % 2**32) * count >> 32 for i in range(1024)]] += 100
    yield misleading


def ranked(keys):
    return np.argsort(-keys.view(np.uint32).astype(np.int64), kind="stable")


@pytest.mark.parametrize("count", SIZES)
def test_the_greatest_key_comes_first_and_of_equals_the_lower_number(kernels, count):
    for keys in kinds_of_keys(count):
        order = kernels.room(count, "uint32_t")
        kernels.lib.gs_rank_lanes_sort(kernels.give(keys, "float"), count, order, kernels.room(count, "uint32_t"))
        assert list(order) == ranked(keys).tolist()


@pytest.mark.parametrize("count", SIZES)
def test_selection_finds_the_start_of_that_order(kernels, count):
    for keys in kinds_of_keys(count):
        for top in {1, 1 + count // 10, 1 + count // 2, max(1, count - 1), count}:
            order, room = kernels.room(count, "uint32_t"), kernels.room(count, "uint32_t")
            kernels.lib.gs_rank_lanes_select(kernels.give(keys, "float"), count, top, order, room)
            assert list(order)[:top] == sorted(ranked(keys)[:top])


@pytest.mark.parametrize("end", SIZES)
def test_a_part_of_the_order_is_sorted_and_its_neighbours_stay(kernels, end):
    shuffled = np.random.default_rng(end).permutation(end).astype(np.uint32)
    nearly_sorted = np.r_[np.arange(1, end), 0].astype(np.uint32)
    for numbers in shuffled, nearly_sorted, nearly_sorted[::-1], np.sort(shuffled):
        for first, count in (0, end), (end // 3, end // 5), (end // 2, end // 2):
            held, room = kernels.give(numbers, "uint32_t"), kernels.give(np.full(end, -1, np.int32), "uint32_t")
            kernels.lib.gs_rank_lanes_ascend(held + first, count, end, room)
            expected = numbers.copy()
            expected[first : first + count].sort()
            assert list(held) == expected.tolist()


def assert_adds_serially(kernels, total, terms, first=0):
    terms = np.asarray(terms, F32)
    with np.errstate(all="ignore"):
        expected = np.add.accumulate(np.r_[F32(total), terms[first:]])[-1]
    found = F32(kernels.lib.selection_sum(total, kernels.give(terms, "float"), first, len(terms)))
    assert found.tobytes() == expected.tobytes() or (np.isnan(found) and np.isnan(expected))


@pytest.mark.parametrize("count", [0, 1, 255, 256, 257, 512, 30_001])
def test_a_long_sum_has_the_bits_of_a_serial_one(kernels, count):
    random = np.random.default_rng(count)
    normal = random.normal(size=count)
    few_bits = random.integers(0, 64, count) / 16  # These often lie halfway between two floats.
    for terms in normal**2, normal**2 * 1e-42, normal**2 * 1e35, np.exp(5 * normal), normal, few_bits, 0 * normal:
        for total in 0.0, -0.0, 1.0, -1e4, 2.0**22 + 0.5, 2.0**24, np.inf, np.nan:
            assert_adds_serially(kernels, total, terms)
        assert_adds_serially(kernels, 1000.0, terms, first=3)


@pytest.mark.parametrize(
    "total", [-0.0, 2.0**23, 2.0**23 + 1, 2.0**24 - 300, 2.0**24 - 257, 2.0**24 - 256, 2.0**24 - 2]
)
@pytest.mark.parametrize("usual", [0.0, 0.25, 0.75, 1.25])
def test_one_unusual_term_counts_wherever_it_stands(kernels, total, usual):
    """From 2^23 to 2^24, floats are whole numbers. A term with a half is a tie, and others leave that range."""
    for unusual in 0.5, 1.5, 2.75, -0.0, -0.75, -3.0, 2.0**23, 2.0**87, np.inf, np.nan:
        for at in 0, 1, 15, 31, 100, 255:
            assert_adds_serially(kernels, total, np.where(np.arange(256) == at, unusual, usual))


def test_steps_that_overflow_a_word_together_are_noticed(kernels):
    assert_adds_serially(kernels, 1.0, np.r_[np.full(4, 2.0**127), np.full(4, 2.0), np.zeros(248)])
    assert_adds_serially(kernels, 2.0**-100, np.r_[np.full(4, 2.0**28), np.zeros(252)])
