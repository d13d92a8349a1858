"""Nodes that the emulator has no room for are refused before any starts."""

from __future__ import annotations

from pathlib import Path

import pytest

import gossamer as gs
from gossamer.errors import ExperimentError

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]


def test_the_refusal_names_a_module_with_which_the_nodes_run(tmp_path: Path) -> None:
    experiment = {
        "experiment": {"nodes": 2, "rounds": 1},
        "data": {"set": "digits", "test_max": 5, "samples_per_node": 20, "common_validation": 10},
        "model": {"layers": [64, 12, 10], "node_init": "he"},
        "train": {"batch": 2, "local_steps": 1, "lr": 0.1},
        "policy": {"name": "gist", "segments": 1, "fifo": 100},
        "topology": {"kind": "line"},
    }
    with pytest.raises(ExperimentError, match=r'boards\.module = "n4r2"'):
        gs.run(experiment, on="emu", out=tmp_path / "emu", show=False)
    assert not (tmp_path / "emu").exists()
    emulated = gs.run(experiment, on="emu", set={"boards.module": "n4r2"}, out=tmp_path / "emu", show=False)
    simulated = gs.run(experiment, engine="numpy", out=tmp_path / "sim", show=False)
    assert (emulated.columns["weights_crc"] == simulated.columns["weights_crc"]).all()
