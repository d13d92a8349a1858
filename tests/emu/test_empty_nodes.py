"""Nodes without samples give the simulation's bits in the emulator, and on virtual boards behind serial ports."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.hil import HilPlace
from gossamer.twin_emu.machines.virtual import VirtualBench
from tests.conformance.test_empty_nodes import CASES, with_empty_nodes
from tests.conformance.test_equal import first_difference, prepare, run
from tests.emu.test_place import all_rounds, started

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]


def test_emulated_nodes_and_boards_agree(tmp_path: Path) -> None:
    job = prepare(with_empty_nodes(tmp_path, **CASES["gist"]), tmp_path)
    simulated = run(job, "numpy", tmp_path)
    with started(job, tmp_path) as place:
        assert first_difference(simulated, all_rounds(place, 0, 3)) is None
    with HilPlace(job, tmp_path / "hil", VirtualBench(5, tmp_path / "boards")) as boards:
        boards.start(0)
        assert first_difference(simulated, all_rounds(boards, 0, 3)) is None
