"""The programs that measure a board: what they are built from and how their reports are read, without a compiler."""

import zlib
from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import pytest

from gossamer.errors import RunError
from gossamer.twin_emu.cycles import bench
from gossamer.twin_emu.cycles.bench import Bench, Comparison, Measurement
from gossamer.twin_emu.cycles.rounds import RoundsProgram
from tests.emu.stand_ins import image, replace_in
from tests.emu.test_cycle_programs import INPUTS, two_layers
from tests.link_fakes import small_job


def row(name, *words):
    """Write a line as gs_report.h does."""
    return b"%s%s\r\n" % (name, b"".join(b" %08x" % word for word in words))


def bench_of(folder, monkeypatch, linked=None):
    monkeypatch.setattr(bench, "link", lambda *_, **__: linked)
    return Bench(two_layers(), INPUTS, folder)


def test_the_last_invocation_of_a_whole_report_is_read(tmp_path, monkeypatch):
    program = bench_of(tmp_path, monkeypatch)
    assert "BENCH_MARKS 3\n" in (tmp_path / "bench.h").read_text()
    assert "BENCH_MEMORY_BYTES 1040\n" in (tmp_path / "bench.h").read_text()
    assert (tmp_path / "probes.S").read_text().count("quou a6, a4, a5\n") == 64
    rows = [row(b"marks", 9), b"bench begins\n239998 kHz measured\n", row(b"probes", *[192] * 24)]
    rows += [row(b"marks", 0, 1, 2), row(b"outputs", 7), row(b"marks", 2**32 - 10, 30, 130), row(b"outputs", 8)]
    rows.append(b"bench ends\n")
    assert program.read(b"".join(rows), "board", 0.5) == Measurement([1.5] * 24, [20, 50], [7, 8], 239_998)
    for lost in 3, 7:
        with pytest.raises(RunError, match="incomplete"):
            program.read(b"".join(rows[:lost] + rows[lost + 1 :]), "board")
    with pytest.raises(RunError, match="cause 29 at 0x40370000"):
        program.read(row(b"fault", 29, 0x40370000), "board")


def test_a_bench_must_fit_the_ram_below_the_roms(tmp_path, monkeypatch):
    """That has 399,104 bytes. Code and 6 KiB of drivers round up to 16,384, and the other data take 6,441."""
    replace_in(monkeypatch, bench, "toolchain", find=Mock(), build_image=lambda *_, symbols, **__: symbols)
    linked = replace(image(), constant_bytes=2000 + 376_279)
    assert bench_of(tmp_path, monkeypatch, linked).for_board(160) == {"gs_clock_mhz": 160}
    with pytest.raises(RunError, match="399,104 bytes.*take 399,105"):
        bench_of(tmp_path, monkeypatch, replace(linked, bss_bytes=41)).for_board()


def test_a_measurement_is_compared_with_the_prediction():
    outputs = [[np.ones(6, np.int8), np.ones(24, np.int8)]]
    checksum = zlib.crc32(b"\1" * 6 + bytes(10) + b"\1" * 24 + bytes(8))
    measured = Measurement([3] * 24, [1100, 400], [checksum], None)
    found = Comparison(two_layers(), Measurement([2] * 24, [1000, 200], [], None), measured, outputs)
    assert found.equal and not replace(found, measured=replace(measured, checksums=[checksum ^ 1])).equal
    lines = [line.split() for line in found.lines()]
    assert (lines[1], lines[-1]) == (["add", "2.0", "3.0", "1.50"], ["total", "1,200", "1,500", "1.25"])


def test_phases_are_averaged_over_two_nodes_and_all_rounds_but_the_first(tmp_path):
    job = small_job(tmp_path, nodes=2, rounds=4, data={"samples_per_node": 8, "test_max": 8})
    program = RoundsProgram([job, job], tmp_path)
    assert (tmp_path / "rounds_cases.S").read_text().count(".byte") == 3, "an image and two shards, which both share"
    rows = [b"rounds begin\n", row(b"case", *range(0, 84, 12), 5, 6), row(b"case", *[120] * 7, 7, 8), b"rounds end\n"]
    found = program.read(b"".join(rows), "board", 0.5)
    assert (found.cycles.tolist(), found.checksums) == ([[*range(7)], [10] * 7], [[5, 6], [7, 8]])
    for lost in 1, 3:
        with pytest.raises(RunError, match="incomplete"):
            program.read(b"".join(rows[:lost] + rows[lost + 1 :]), "board")
