"""The cycles and bytes by which routines, blocks and groups of rows are chosen, worked out by hand."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from gossamer.codegen.arena.storage import lay_out
from gossamer.codegen.esp32s3.cores import Splitter
from gossamer.codegen.ir import Padding
from gossamer.codegen.lower import Call, Struct, lower
from gossamer.codegen.rows.groups import Candidates
from gossamer.codegen.rows.schedule import Stage
from gossamer.codegen.vector import costs, layers, streaming
from gossamer.codegen.vector.columns import column
from gossamer.codegen.vector.places import Ends, Layer, Place, Runs, row_of
from tests.tflite.chains import Chain


def window(shape: tuple[int, ...], padding: Padding, stride: tuple[int, int]) -> tuple[layers.Window, Place]:
    w = layers.convolution(Chain(shape).conv(20, 3, padding=padding, stride=stride))
    row_bytes, has_band = row_of(w, True)
    return w, Place(column(w.places @ [row_bytes, w.pixel, 1]), row_bytes, has_band, False)


def test_cycles_of_a_pixel() -> None:
    """There are 24 pixels of 20 outputs, which are stored four at a time. A window has 9 vectors."""
    w, place = window((1, 8, 10, 16), Padding.VALID, (2, 1))
    lanes, dot = 144 + 9 + 8 + 57 + 80 / 24, 9 + 5 + 10 + (25 + 80 / 20) / 24
    assert costs.pixel(w, place, 4) == pytest.approx(lanes + 4 * dot)
    assert costs.pixel(w, replace(place, has_band=True, gathers=True), 4) == pytest.approx(lanes + 4 * dot + 10 + 36)
    assert costs.pixel(w, replace(place, anywhere=True), 4) == pytest.approx(2 * (lanes + 18) - 6)
    assert costs.pixel(replace(w, out=(1, 1)), place, 4) == 20 * (24 + 29)
    assert costs.weight_bytes(w, place, 4) == 20 * 144
    w, place = window((1, 8, 10, 32), Padding.VALID, (2, 1))  # 288 terms spill three times
    assert costs.pixel(w, replace(place, anywhere=True), 4) == pytest.approx(2 * (288 + 54 + 57 + 69 + 80 / 24) + 10)


@pytest.mark.parametrize(("limit", "block"), [(0, 1), (2847, 1), (2848, 2), (7000, 4), (9000, 7)])
def test_blocks_of_rows_fit_the_scratch(limit: int, block: int) -> None:
    """Each of 7 output rows takes 2 rows of the band, 3 columns of 9 vectors and 300 bytes of results."""
    w, place = window((1, 13, 9, 24), Padding.SAME, (2, 4))
    assert (place.row_bytes, place.has_band) == (32 + 240, True)
    place = replace(place, row_bytes=200, gathers=True, column=column(np.arange(144)))
    call = Layer(w, place, [], unpacked=128, runs=Runs(300, 20, 32, 3))(limit)
    band = (2 * block + 1) * 200 + 32 + 96 + 8
    found = [call.parameters.number(name) for name in ("block_rows", "band_bytes", "band_first")]
    assert (found, call.scratch_bytes) == ([block, band, 8], band + block * (432 + 300) + 32 + 128)


def test_large_layers_keep_their_rows_in_the_cache() -> None:
    """An output row reads 2 * 43 * 16 bytes and writes 11 * 20, and 16 KB hold ten of those."""
    for rows, parts, block in (83, 2, 41), (85, 2, 10), (85, 1, 42):
        w, place = window((1, rows, 43, 16), Padding.VALID, (2, 4))
        call = Layer(w, place, [Struct("part", {})] * parts)(0)
        assert (call.parameters.number("block_rows"), call.reads_past) == (block, 32 + 16)


def test_only_single_pixels_of_unfilled_vectors_are_gathered() -> None:
    for rows, channels, fits in (3, 20, True), (4, 20, False), (3, 32, False), (3, 12, False):
        w = layers.convolution(Chain((1, rows, 3, channels)).conv(None, 3, padding=Padding.VALID))
        assert [streaming.fits(w, Ends(True, is_aligned)) for is_aligned in (True, False)] == [fits, False]


def test_groups_of_rows() -> None:
    """With 2 rows of 128 bytes at each of 7 steps, the first layer keeps 2 more rows and the second one none."""
    chain = Chain((1, 12, 8, 4))
    operators = [chain.conv(16), chain.conv(None, 3), chain.conv(4)]
    calls = [replace(lower(operator), scratch_bytes=0) for operator in operators]
    stages = [Stage((one.input(0),), one.output, 1, (1, 3, 1)[at], at % 2) for at, one in enumerate(operators)]

    def strip_call(number: int, rows: int) -> Call:
        fields = {"part_count": 3, "band_row_bytes": 70, "band_bytes": 280, "gather": None}
        return replace(calls[number], scratch_bytes=100 * rows, parameters=Struct("gs_q8_vector_t", fields))

    found = Candidates(lay_out(chain.graph(), calls), dict(enumerate(stages)), strip_call)
    assert (found.least_bytes, found.fastest(623)) == (384 + 128 + 112, None)
    assert (found.fastest(3072), found.ram_bytes([])) == ([], 3072)
    for limit, blocks in (512 + 256 + 112, 12), (512 + 256 + 208, 6):
        (group,) = found.fastest(limit)
        cycles = 2 * 128 + 3 * (6 * 250 + blocks * (90 + 3 * 40) + 6 * 140 // 7) + blocks * 2 * 70 // 7
        assert (group.calls, found.ram_bytes([group]), group.cycles) == (range(3), limit, cycles)
    assert [sum(found.held(part).values()) for part in (range(2), range(1, 3), range(1, 2))] == [1536, 1536, 3072]


def test_what_the_second_core_saves() -> None:
    """An output takes 144 / 12 + 3 cycles, and 20,000 are worth sharing. The last layer writes to the caller."""
    chain = Chain((1, 10, 10, 16))
    operators = [chain.conv(16, 3), chain.conv(12, 3), chain.conv(32, 3)]
    splitter = Splitter(chain.graph(), list(map(lower, operators)), has_vectors=False)
    assert list(map(splitter.saved_cycles, operators)) == [1600 * 15 // 2, 0, 0]
    assert splitter.split(lower(operators[0]), 0).offsets[:2] == (4 * 160, 5 * 160)
