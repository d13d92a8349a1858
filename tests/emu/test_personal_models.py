"""Emulated processors test and report the personal models of the simulation."""

from __future__ import annotations

import pytest

from gossamer.twin_emu import EmuPlace
from tests.conformance.test_equal import first_difference, run
from tests.methods.tiny import experiment, job_of

pytestmark = [pytest.mark.usefixtures("chain"), pytest.mark.long]

LAYERS = [{"kind": "dense", "width": 6}, {"kind": "batch_norm"}, {"kind": "dropout", "rate": 0.25}]
MODEL = {"input": [1, 1, 3], "layers": [*LAYERS, {"kind": "dense", "width": 3}]}


def test_ditto_has_the_same_bits_everywhere_also_when_resumed(tmp_path):
    head = {"nodes": 3, "rounds": 3, "eval_every": 2}
    sections = {"experiment": head, "model": MODEL, "train": {"batch": 3, "local_steps": 2}}
    job, rows = job_of(experiment(tmp_path, "ditto", topology={"kind": "ring"}, **sections)), []
    for numbers in range(2), range(2, 3):
        with EmuPlace(job, tmp_path / "emu") as place:
            assert place.start(numbers[0]) == numbers[0]
            rows += map(place.round, numbers)
            place.save()
    for name in "numpy", "native", "host":
        assert first_difference(run(job, name, tmp_path), rows) is None, name
