"""An author's rules on emulated processors, also as boards, hold the bits of the simulation."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.errors import GossamerError
from gossamer.hil.place import HilPlace
from gossamer.twin_emu import EmuPlace
from gossamer.twin_emu import place as emu_place
from gossamer.twin_emu.machines.virtual import VirtualBench
from tests.conformance.random_experiments import RULES
from tests.conformance.test_equal import first_difference, prepare, run
from tests.conformance.test_rules import tables
from tests.messages import mentions

pytestmark = pytest.mark.usefixtures("chain")


@pytest.mark.long
def test_the_bits_of_the_simulation(tmp_path: Path) -> None:
    options = tables("ranked_gist.py:RankedGist", segments=3)
    options["experiment"] |= {"nodes": 3, "rounds": 2}
    job = prepare(options, tmp_path)
    expected = run(job, "numpy", tmp_path)
    with EmuPlace(job, tmp_path / "emu") as place:
        place.start(0)
        assert first_difference(expected, [place.round(0), place.round(1)]) is None


@pytest.mark.long
def test_boards_are_flashed_with_the_rules(tmp_path: Path) -> None:
    options = tables("pull_segments.py:PullSegments")
    options["experiment"] |= {"nodes": 2, "rounds": 1}
    options["schedule"] = {"policy": str(RULES / "patient.py:Patient")}
    options["topology"] = {"kind": "full"}
    job = prepare(options, tmp_path)
    with HilPlace(job, tmp_path / "hil", VirtualBench(2, tmp_path / "boards")) as place:
        place.start(0)
        assert first_difference(run(job, "numpy", tmp_path), [place.round(0)]) is None


@pytest.mark.long
def test_a_program_without_the_rules_says_so(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    options = tables("one_peer.py:OnePeer")
    options["experiment"]["nodes"] = 2
    options["emu"] = {"on_loss": "stop"}
    monkeypatch.setattr(emu_place, "rules_sources", lambda job: ())
    with EmuPlace(prepare(options, tmp_path), tmp_path / "emu") as place, pytest.raises(GossamerError) as caught:
        place.start(0)
    assert mentions(str(caught.value), "RULES (-16)", "different rules", "none")
    assert mentions(str(caught.value), "flash", "OnePeer, Patient")
